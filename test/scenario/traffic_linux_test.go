package scenario

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/scenario/model"
)

// Payloads that need fragments, and many segments.
const largeDatagram, largeStream = 4000, 64 << 10

// route is a probe with its addresses.
type route struct {
	model.Probe
	namespace string
	source    netip.Addr // of a client outside
	to        netip.AddrPort
}

func (l *lab) route(p model.Probe) route {
	r, address, port := route{Probe: p}, l.address(p.Name, p.Network, p.IPv6), 80
	switch {
	case p.From.Container != "":
		r.namespace = l.servers[p.From].namespace
	case p.From.Host != 0:
		r.namespace = l.host(p.From.Host).namespace()
	default:
		r.namespace, r.source = l.servers[model.Source{}].namespace, outsideAddress(p.From.Outside, p.IPv6)
	}
	switch {
	case p.Path == model.Egress:
		address = outsideAddress(model.Office, p.IPv6)
	case p.Path == model.Named:
		address = outsideAddress(model.Stranger, p.IPv6)
	case p.Loopback:
		address, port = netip.MustParseAddr([]string{"127.0.0.1", "::1"}[digit(p.IPv6)]), p.Port
	case p.Host != 0 && p.Host == p.From.Host:
		address, port = l.host(p.Host).local(p.IPv6), p.Port
	case p.Host != 0:
		address, port = lanAddress(p.Host, p.IPv6), p.Port
	}
	r.to = netip.AddrPortFrom(address, uint16(port))
	return r
}

// siteHeader precedes a message to model.OutsideName, since an egress policy allows only that site at the name's address.
const siteHeader = "PUT / HTTP/1.1\r\nHost: " + model.OutsideName + "\r\n\r\n"

// dial gives each UDP socket a port that the lab has not used: conntrack would take it for an earlier flow.
func (l *lab) dial(r route, limit time.Duration) (conn net.Conn, err error) {
	if !r.to.IsValid() {
		return nil, errors.New("the target has no address")
	}
	dialer := net.Dialer{Timeout: limit, LocalAddr: &net.TCPAddr{IP: r.source.AsSlice()}}
	if r.UDP {
		dialer.LocalAddr = &net.UDPAddr{IP: r.source.AsSlice(), Port: 10000 + int(l.sockets.Add(1)%22000)}
	}
	err = kerneltest.Do(r.namespace, func() (err error) {
		conn, err = dialer.Dial(r.Protocol(), r.to.String())
		return err
	})
	if err == nil && r.Path == model.Named && !r.UDP && r.to.Port() == 80 {
		_, _ = io.WriteString(conn, siteHeader) // the next write reports a failure
	}
	return conn, err
}

// ticket identifies the messages of one attempt, so that a server can say who sent them.
type ticket struct {
	number uint32
	// arrived is called with the lab's lock held, however late that is.
	arrived func(receiver string)
	// fate says what the servers did with the messages. The lab's lock guards it.
	fate []string
}

func (l *lab) ticket(arrived func(receiver string)) *ticket {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := &ticket{number: uint32(len(l.tickets)), arrived: arrived}
	l.tickets = append(l.tickets, t)
	return t
}

func (l *lab) arrived(number uint32, receiver string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tickets[number].arrived(receiver)
	l.tickets[number].note(receiver + " received it")
}

// replyFailed records that a server could not send its reply.
func (l *lab) replyFailed(number uint32, receiver string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tickets[number].note(fmt.Sprintf("%s could not reply: %v", receiver, err))
}

func (t *ticket) note(event string) {
	if !slices.Contains(t.fate, event) {
		t.fate = append(t.fate, event)
	}
}

// echo sends a message and reads it back. It skips late replies to earlier datagrams. An error says whether the message or
// the reply was lost.
func (l *lab) echo(conn net.Conn, t *ticket, size int, limit time.Duration) error {
	message, reply := bytes.Repeat([]byte{'x'}, size), make([]byte, size)
	binary.BigEndian.PutUint32(message, t.number)
	if err := conn.SetDeadline(time.Now().Add(limit)); err != nil {
		return err
	}
	_, err := conn.Write(message)
	for err == nil && !bytes.Equal(message, reply) {
		_, err = io.ReadFull(conn, reply)
	}
	if err == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return fmt.Errorf("%w (%s)", err, cmp.Or(strings.Join(t.fate, "; "), "no server received it"))
}

// send sends a message from a new socket.
func (l *lab) send(r route, t *ticket, size int, limit time.Duration) error {
	conn, err := l.dial(r, limit)
	if err != nil {
		return err
	}
	return errors.Join(l.echo(conn, t, size, limit), conn.Close())
}

// flow is a UDP socket that stays open across steps.
type flow struct {
	net.Conn
	// established says that a server has received from it. Policies leave such a flow open.
	established atomic.Bool
}

// flow returns the long-lived socket of a route. It is replaced when the address at either end changes.
func (l *lab) flow(r route) (*flow, error) {
	conn, err := l.dial(r, time.Second)
	if err != nil {
		return nil, err
	}
	ends := func(c net.Conn) string { return fmt.Sprint(c.LocalAddr().(*net.UDPAddr).IP, c.RemoteAddr()) }
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.flows[r.Probe]
	if old != nil && ends(old) == ends(conn) {
		return old, conn.Close()
	}
	if old != nil {
		err = old.Close()
	}
	l.flows[r.Probe] = &flow{Conn: conn}
	return l.flows[r.Probe], err
}
