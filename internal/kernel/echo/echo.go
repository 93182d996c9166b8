// Package echo pings addresses from a network namespace, with ICMP echo requests (RFC 792, RFC 4443).
package echo

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"github.com/docker/libnetwork/internal/kernel/netns"
)

const (
	// Limit is the total time to wait for a reply.
	Limit = 500 * time.Millisecond
	// tries is how many times a request is sent, so that one lost packet does not count as a failure.
	tries = 2
	// steps is the number of short timeouts into which the wait for a ping reply is split. A stall of this process then
	// uses up only one of them, so replies that arrived during the stall are still read.
	steps = 5
	// pace is the time between two rounds of a series of pings. Sending them all at once could overflow a queue, and so
	// cause the packet loss that the series is meant to measure.
	pace = 5 * time.Millisecond
	// The combined size of the IP and ICMP headers in bytes, for IPv4 and IPv6.
	headers4, headers6 = 28, 48
	// maxPacket is the maximum size of an IP packet.
	maxPacket = 1<<16 - 1
	// readBuffer is the socket's receive buffer size in bytes. It holds the replies that arrive before the reader runs.
	readBuffer = 1 << 20
)

// Request is one ping.
type Request struct {
	To netip.Addr
	// Size is the length of the whole packet in bytes. Smaller values are raised to the size of the headers.
	Size int
}

// Ask sends the pings from a namespace, all at once, and returns each one's round-trip time, or zero if no reply came
// within Limit. An error means that nothing could be sent.
func Ask(ctx context.Context, namespace string, requests []Request) ([]time.Duration, error) {
	return ask(ctx, namespace, requests, false, 0)
}

// AskWhole pings as [Ask] does, but forbids fragmentation and ignores the kernel's cached path MTU.
func AskWhole(ctx context.Context, namespace string, requests []Request) ([]time.Duration, error) {
	return ask(ctx, namespace, requests, true, 0)
}

// Series sends each request the given number of times, without retries, and returns the round-trip times of each one's replies.
func Series(ctx context.Context, namespace string, requests []Request, count int) ([][]time.Duration, error) {
	trips, err := ask(ctx, namespace, slices.Repeat(requests, count), false, len(requests))
	out := make([][]time.Duration, len(requests))
	for i, trip := range trips {
		if trip != 0 {
			out[i%len(out)] = append(out[i%len(out)], trip)
		}
	}
	return out, errors.Join(err, ctx.Err())
}

func ask(ctx context.Context, namespace string, requests []Request, whole bool, round int) ([]time.Duration, error) {
	out := make([]time.Duration, len(requests))
	var group sync.WaitGroup
	errs := make([]error, 2)
	for i, is6 := range []bool{false, true} {
		a := &asking{requests: requests, answered: out, is6: is6, whole: whole, round: round, id: int(rand.Uint32() & 0xffff)}
		for _, r := range requests {
			if r.To.Is6() == is6 {
				a.left++
			}
		}
		if a.left > 0 {
			group.Go(func() { errs[i] = a.run(ctx, namespace) })
		}
	}
	group.Wait()
	return out, errors.Join(errs...)
}

// asking holds the socket and the progress of the pings that one call of [Ask] sends in one address family.
type asking struct {
	requests []Request
	is6      bool
	whole    bool
	id       int
	conn     *net.IPConn
	// round is the number of requests in each round of a series, or zero if the requests are not part of a series.
	round int

	mu sync.Mutex // guards the fields below
	// sent holds the send time of each try, by ICMP sequence number.
	sent     map[int]time.Time
	answered []time.Duration
	left     int
}

func (a *asking) run(ctx context.Context, namespace string) error {
	network, local := "ip4:icmp", net.IPv4zero
	if a.is6 {
		network, local = "ip6:ipv6-icmp", net.IPv6unspecified
	}
	inside, err := netns.Open(namespace)
	if err != nil {
		return err
	}
	defer inside.Close() //nolint:errcheck // read only
	if err = inside.Do(func() (err error) { a.conn, err = net.ListenIP(network, &net.IPAddr{IP: local}); return err }); err != nil {
		return err
	}
	defer a.conn.Close()                 //nolint:errcheck // nothing to lose
	_ = a.conn.SetReadBuffer(readBuffer) // on failure, the default buffer just holds fewer replies
	if a.whole {
		if err := dontFragment(a.conn, a.is6); err != nil {
			return err
		}
	}
	stop := context.AfterFunc(ctx, func() { _ = a.conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	a.sent = make(map[int]time.Time)
	done := make(chan struct{})
	go func() {
		defer close(done)
		a.read()
	}()
	for try := range tries {
		if try == 0 || a.round == 0 {
			a.send(try)
		}
		for range steps {
			select {
			case <-done:
				return nil
			case <-time.After(Limit / tries / steps):
			}
		}
	}
	_ = a.conn.SetDeadline(time.Now()) // cannot fail on an open socket
	<-done
	return nil
}

// send sends the requests that have no reply yet. A request that cannot be sent stays unanswered.
func (a *asking) send(try int) {
	kind := icmp.Type(ipv4.ICMPTypeEcho)
	headers := headers4
	if a.is6 {
		kind, headers = ipv6.ICMPTypeEchoRequest, headers6
	}
	data := make([]byte, maxPacket)
	for i, r := range a.requests {
		if a.round > 0 && i > 0 && i%a.round == 0 {
			time.Sleep(pace)
		}
		a.mu.Lock()
		due, number := r.To.Is6() == a.is6 && a.answered[i] == 0, try*len(a.requests)+i
		if due {
			a.sent[number] = time.Now()
		}
		a.mu.Unlock()
		if !due {
			continue
		}
		size := min(max(r.Size-headers, 0), maxPacket-headers)
		message, err := (&icmp.Message{Type: kind, Body: &icmp.Echo{ID: a.id, Seq: number, Data: data[:size]}}).Marshal(nil)
		if err == nil {
			_, _ = a.conn.WriteTo(message, &net.IPAddr{IP: r.To.AsSlice(), Zone: r.To.Zone()})
		}
	}
}

// read receives replies until all have arrived or the deadline passes.
func (a *asking) read() {
	reply, protocol := icmp.Type(ipv4.ICMPTypeEchoReply), 1
	if a.is6 {
		reply, protocol = ipv6.ICMPTypeEchoReply, 58
	}
	buffer := make([]byte, maxPacket)
	for {
		n, from, err := a.conn.ReadFrom(buffer)
		if errors.Is(err, syscall.EMSGSIZE) {
			continue // a router rejected a request as too large
		}
		if err != nil {
			return
		}
		now := time.Now()
		answer, err := icmp.ParseMessage(protocol, buffer[:n])
		if err != nil || answer.Type != reply {
			continue // not an echo reply; a raw socket receives all ICMP packets
		}
		body, ok := answer.Body.(*icmp.Echo)
		if !ok || body.ID != a.id {
			continue
		}
		a.mu.Lock()
		i, sent := body.Seq%len(a.requests), a.sent[body.Seq]
		if !sent.IsZero() && a.answered[i] == 0 && from.String() == a.requests[i].To.String() {
			a.answered[i] = max(now.Sub(sent), 1)
			a.left--
		}
		end := a.left == 0
		a.mu.Unlock()
		if end {
			return
		}
	}
}
