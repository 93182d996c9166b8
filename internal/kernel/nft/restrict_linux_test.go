package nft_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

const silence = 300 * time.Millisecond // after which what is dropped counts as such

// bridged is a bridge with containers, each with the addresses 10.0.0.N and fd00::N.
type bridged struct {
	*scratch
	containers []string
}

func newBridged(t testing.TB, count int) *bridged { return newScratch(t, nft.Options{}).bridge(count) }

func (s *scratch) bridge(count int) *bridged {
	b, t := &bridged{scratch: s}, s.t
	b.run("ip", "link", "add", "br-1", "type", "bridge")
	b.run("ip", "link", "set", "br-1", "up")
	b.run("ip", "addr", "add", "10.0.0.254/24", "dev", "br-1")
	b.run("ip", "addr", "add", "fd00::ff/64", "dev", "br-1", "nodad")
	for i := range count {
		namespace := kerneltest.NewNamespace(t)
		b.containers = append(b.containers, namespace)
		name := fmt.Sprintf("veth%d", i+1)
		b.run("ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", namespace)
		b.run("ip", "link", "set", name, "master", "br-1", "up")
		b.run("nsenter", "--net="+namespace, "ip", "link", "set", "eth0", "up")
		b.run("nsenter", "--net="+namespace, "ip", "addr", "add", fmt.Sprintf("10.0.0.%d/24", i+1), "dev", "eth0")
		b.run("nsenter", "--net="+namespace, "ip", "addr", "add", fmt.Sprintf("fd00::%d/64", i+1), "dev", "eth0", "nodad")
		kerneltest.Serve(t, namespace, fmt.Sprint("c", i+1), 80)
		kerneltest.Serve(t, namespace, fmt.Sprint("c", i+1), 90)
	}
	return b
}

// want asks a container from a namespace, by both families.
func (b *bridged) want(from string, to int, protocol string, port int, reached bool) {
	b.t.Helper()
	for _, address := range []string{fmt.Sprintf("10.0.0.%d:%d", to, port), fmt.Sprintf("[fd00::%d]:%d", to, port)} {
		limit := silence
		if reached {
			limit = kerneltest.Limit
		}
		answer, err := kerneltest.Ask(from, protocol, address, limit)
		if (err == nil) != reached || (reached && !strings.HasPrefix(answer, fmt.Sprint("c", to))) {
			b.t.Errorf("%s %s: answer %q, error %v; to be reached: %v", protocol, address, answer, err, reached)
		}
	}
}

func TestRestricted(t *testing.T) {
	b := newBridged(t, 3)
	one, two, three, host := b.containers[0], b.containers[1], b.containers[2], b.namespace
	b.want(two, 1, "tcp", 80, true)
	const first, second = "0000000a", "ff000001"
	intents := parse(t,
		"restrict veth1 place 0 by "+first, "restrict veth1 place 1 by "+second,
		"ports tcp:80 by "+first, "permit 10.0.0.2 by "+first, "permit fd00::2 by "+first,
		"ports udp:85-95 by "+second, "ports icmp by "+second, "permit 10.0.0.252/30 by "+second, "permit fd00::f0/124 by "+second,
		"permit 10.0.0.3 by "+second, "permit fd00::3 by "+second)
	b.apply(changes(netstate.Add, "network/1", intents...))
	if listed := b.run("nft", "list", "ruleset"); !strings.Contains(listed, "veth1") {
		t.Errorf("nft shows %s", listed)
	}
	for _, c := range []struct {
		from     string
		protocol string
		port     int
		reached  bool
	}{
		{two, "tcp", 80, true}, {two, "tcp", 90, false}, {two, "udp", 80, false}, {two, "udp", 90, false},
		{three, "tcp", 80, false}, {three, "udp", 90, true}, {three, "udp", 80, false},
		{host, "tcp", 80, false}, {host, "udp", 90, true},
	} {
		b.want(c.from, 1, c.protocol, c.port, c.reached)
	}
	// The container itself reaches all, and is answered.
	for _, protocol := range []string{"tcp", "udp"} {
		b.want(one, 2, protocol, 80, true)
		b.want(two, 3, protocol, 90, true)
	}
	var want []string
	for _, i := range intents {
		want = append(want, "network/1 "+i.String())
	}
	sortTexts := cmp.Transformer("sort", func(all []string) map[string]bool {
		out := make(map[string]bool)
		for _, one := range all {
			out[one] = true
		}
		return out
	})
	if diff := cmp.Diff(want, b.observed(), sortTexts); diff != "" {
		t.Errorf("observed (-want +got):\n%s", diff)
	}
	b.apply(changes(netstate.Remove, "network/1", intents...))
	b.want(three, 1, "tcp", 90, true)
	if tables := b.run("nft", "list", "tables"); strings.Contains(tables, "policy") {
		t.Errorf("without policies there are tables:\n%s", tables)
	}
}

// TestRestrictedAgain has another program take the table, and leave a part of it.
func TestRestrictedAgain(t *testing.T) {
	b := newBridged(t, 2)
	restrict := changes(netstate.Add, "network/1", parse(t, "restrict veth1 place 0 by 00000001")...)
	other := changes(netstate.Add, "network/2", parse(t, "guard br-1")...)
	b.apply(append(restrict, other...))
	for _, damage := range [][]string{
		{"delete", "table", "bridge", "libnetwork-test-policy"}, {"flush", "chain", "bridge", "libnetwork-test-policy", "permitted"}, {"flush", "ruleset"},
	} {
		b.want(b.containers[1], 1, "tcp", 80, false)
		b.run("nft", damage...)
		b.want(b.containers[1], 1, "tcp", 80, true)
		if left := b.observed(); len(left) > 1 {
			t.Errorf("after %q there is %q", damage, left)
		}
		b.apply(append(restrict, other...))
	}
	b.want(b.containers[1], 1, "tcp", 80, false)
	// What is left of a table goes with the next change.
	b.run("nft", "flush", "chain", "bridge", "libnetwork-test-policy", "prerouting")
	b.observed()
	b.apply(changes(netstate.Remove, "network/2", parse(t, "guard br-1")...))
	b.want(b.containers[1], 1, "tcp", 80, true)
}

// TestRestrictedFlood has a container send to many others at once: what it takes is bounded, and the answers for others arrive.
func TestRestrictedFlood(t *testing.T) {
	b := newBridged(t, 3)
	b.apply(changes(netstate.Add, "network/1", parse(t, "restrict veth1 place 0 by 00000001", "restrict veth2 place 0 by 00000001")...))
	const floods = 20_000
	begin := time.Now()
	err := kerneltest.Do(b.containers[0], func() error {
		conn, err := net.ListenPacket("udp4", ":0")
		if err != nil {
			return err
		}
		defer conn.Close() //nolint:errcheck // nothing to lose
		for i := range floods {
			if _, err := conn.WriteTo([]byte("?"), &net.UDPAddr{IP: net.IPv4(10, 0, 0, 3), Port: 1000 + i}); err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	most := 2100 + int(time.Since(begin).Milliseconds()) // the burst, and 1000 a second
	b.want(b.containers[1], 3, "udp", 80, true)
	known := strings.Count(b.run("nft", "list", "set", "bridge", "libnetwork-test-policy", "asked4"), "expires")
	if known < 1000 || known > most {
		t.Errorf("%d conversations are remembered of %d", known, floods)
	}
}

// TestRestrictedFragments sends datagrams that take several packets.
func TestRestrictedFragments(t *testing.T) {
	b := newBridged(t, 2)
	b.apply(changes(netstate.Add, "network/1", parse(t, "restrict veth1 place 0 by 00000001", "permit 10.0.0.2 by 00000001", "permit fd00::2 by 00000001", "ports udp:7 by 00000001")...))
	for _, address := range []string{"10.0.0.1", "fd00::1"} {
		for port, want := range map[int]bool{7: true, 8: false} {
			var server, client net.Conn
			to := &net.UDPAddr{IP: net.ParseIP(address), Port: port}
			err := errors.Join(
				kerneltest.Do(b.containers[0], func() (err error) { server, err = net.ListenUDP("udp", to); return err }),
				kerneltest.Do(b.containers[1], func() (err error) { client, err = net.DialUDP("udp", nil, to); return err }))
			if err != nil {
				t.Fatal(err)
			}
			limit := silence
			if want {
				limit = kerneltest.Limit
			}
			sent, got := make([]byte, 5000), make([]byte, 6000)
			_, err = client.Write(sent)
			if err = errors.Join(err, server.SetReadDeadline(time.Now().Add(limit))); err != nil {
				t.Fatal(err)
			}
			if n, err := server.Read(got); (err == nil && n == len(sent)) != want {
				t.Errorf("%s: got %d bytes, %v; want them: %v", to, n, err, want)
			}
			_, _ = server.Close(), client.Close()
		}
	}
}

// BenchmarkRestricted asks a container without a policy, and with one that permits 100,000 neighbours, in turns. It reports the
// tenth percentile of a request by TCP and by UDP, and of a new connection, in microseconds, and how much more it is with the policy:
// the median of the differences between neighbouring rounds.
func BenchmarkRestricted(b *testing.B) {
	const pairs, requests, rounds = 100_000, 2000, 10
	n := newBridged(b, 2)
	n.apply(changes(netstate.Add, "network/1", parse(b, "inbound ipv4 br-1 published", "allow br-1 to br-1", "guard br-1", "hairpin 10.0.0.0/24 on br-1",
		"masquerade 10.0.0.0/24")...)) // as each network has
	var intents []netstate.Intent
	for i := range pairs {
		address := netip.AddrFrom4([4]byte{10, byte(1 + i>>16), byte(i >> 8), byte(i)})
		intents = append(intents, netstate.Intent{Kind: netstate.Permit, Source: address, PolicyNumber: 1})
	}
	intents = append(intents, parse(b, "permit 10.0.0.2 by 00000001", "ports all by 00000001", "restrict veth1 place 0 by 00000001")...)
	tenth := func(all []float64) float64 { slices.Sort(all); return all[len(all)/10] }
	for b.Loop() {
		took, more := make(map[string][]float64), make(map[string][]float64)
		for range rounds {
			for _, restricted := range []bool{false, true} {
				if restricted {
					n.apply(changes(netstate.Add, "network/1", intents...))
				}
				for _, what := range []string{"tcp", "udp", "connect"} {
					var one float64
					if what == "connect" {
						one = tenth(connects(b, n.containers, requests/10))
					} else {
						one = tenth(exchange(b, n.containers, what, requests))
					}
					took[what] = append(took[what], one)
					if restricted {
						more[what] = append(more[what], one-took[what][len(took[what])-2])
					}
				}
				if restricted {
					n.apply(changes(netstate.Remove, "network/1", intents...))
				}
			}
		}
		for what := range took {
			slices.Sort(took[what])
			slices.Sort(more[what])
			b.ReportMetric(took[what][rounds], what+"-µs")
			b.ReportMetric(more[what][rounds/2], what+"-more-µs")
		}
	}
}

// exchange sends bytes back and forth between a server in the first namespace and a client in the second.
func exchange(b *testing.B, namespaces []string, protocol string, count int) []float64 {
	b.Helper()
	var server io.Closer
	var client net.Conn
	serve := func(read func([]byte) error) {
		for buffer := make([]byte, 1); read(buffer) == nil; {
		}
	}
	err := kerneltest.Do(namespaces[0], func() error {
		if protocol == "udp" {
			packets, err := net.ListenUDP("udp4", &net.UDPAddr{Port: 7})
			server = packets
			go serve(func(buffer []byte) error {
				_, from, err := packets.ReadFromUDPAddrPort(buffer)
				if err == nil {
					_, err = packets.WriteToUDPAddrPort(buffer, from)
				}
				return err
			})
			return err
		}
		listener, err := net.Listen("tcp4", ":7")
		server = listener
		go func() {
			if conn, err := listener.Accept(); err == nil {
				serve(func(buffer []byte) error {
					if _, err := conn.Read(buffer); err != nil {
						return err
					}
					_, err := conn.Write(buffer)
					return err
				})
			}
		}()
		return err
	})
	if err == nil {
		err = kerneltest.Do(namespaces[1], func() (err error) { client, err = net.Dial(protocol, "10.0.0.1:7"); return err })
	}
	if err != nil {
		b.Fatal(err)
	}
	defer server.Close() //nolint:errcheck // nothing to lose
	defer client.Close() //nolint:errcheck // the same
	out := make([]float64, 0, count)
	for buffer := make([]byte, 1); len(out) < count; {
		begun := time.Now()
		if _, err := client.Write(buffer); err != nil {
			b.Fatal(err)
		}
		if _, err := client.Read(buffer); err != nil {
			b.Fatal(err)
		}
		out = append(out, float64(time.Since(begun).Nanoseconds())/1000)
	}
	return out
}

// connects makes connections to the container, one after the other.
func connects(b *testing.B, namespaces []string, count int) (out []float64) {
	b.Helper()
	err := kerneltest.Do(namespaces[1], func() error {
		for range count {
			begun := time.Now()
			conn, err := net.Dial("tcp", "10.0.0.1:80")
			if err != nil {
				return err
			}
			out = append(out, float64(time.Since(begun).Nanoseconds())/1000)
			_ = conn.Close()
		}
		return nil
	})
	if err != nil {
		b.Fatal(err)
	}
	return out
}
