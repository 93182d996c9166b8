package conntrack

import (
	"context"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Connection identifies an open connection by its protocol, its client (From) and its server (To).
type Connection struct {
	Protocol uint8 // IANA protocol number
	From, To netip.AddrPort
}

// Open returns the open inbound connections to the addresses: TCP and SCTP connections on which a side may still send,
// and UDP flows with traffic both ways for more than two seconds. Each has its destination after DNAT, which is the
// address of its socket.
func (c *Conn) Open(ctx context.Context, addresses []netip.Addr) (out []Connection, err error) {
	all, err := byFamily(addresses, normalAddress)
	if err != nil {
		return nil, cnm.Wrap("conntrack: look for open connections", err)
	}
	for i, addresses := range all { // IPv4, then IPv6
		if len(addresses) == 0 {
			continue
		}
		wanted := make(map[netip.Addr]bool)
		for _, address := range addresses {
			wanted[address] = true
		}

		f := filter{ipv6: i == 1}
		if len(addresses) == 1 && !f.ipv6 { // the kernel can filter by one address, and only in IPv4
			f.original.destination = netip.AddrPortFrom(addresses[0], 0)
		}

		before := len(out)
		discardPartialDump := func() { out = out[:before] }
		err := c.read(ctx, f, discardPartialDump, func(e *entry) {
			to := e.original.destination
			inbound := wanted[to.Addr()] && !wanted[e.original.source.Addr()]
			if inbound && e.open() {
				out = append(out, Connection{e.original.protocol, e.original.source, e.reply.source})
			}
		})
		if err != nil {
			return nil, cnm.Wrap("conntrack: look for open connections", explain(err))
		}
	}
	return out, nil
}

// States of connections (include/uapi/linux/netfilter/nf_conntrack_tcp.h and nf_conntrack_sctp.h).
const (
	tcpFirst, tcpLast   = 1, 5 // range of open TCP states: from the first SYN until both sides have closed
	sctpFirst, sctpLast = 2, 4 // range of open SCTP states: from the first INIT until one side shuts down
)

func (e *entry) open() bool {
	switch netstate.Protocol(e.original.protocol) {
	case netstate.TCP:
		return e.state >= tcpFirst && e.state <= tcpLast
	case netstate.SCTP:
		return e.state >= sctpFirst && e.state <= sctpLast
	case netstate.UDP:
		return e.lasting
	}
	return false
}

// ReplyTo returns the address to which a connection's replies are sent, and whether conntrack has seen a reply. After SNAT,
// that address differs from the connection's source. It is zero if the connection is not tracked.
func (c *Conn) ReplyTo(ctx context.Context, of Connection) (to netip.Addr, replied bool, _ error) {
	f := filter{ipv6: of.From.Addr().Is6()}
	if !f.ipv6 {
		f.original.destination = netip.AddrPortFrom(of.To.Addr(), 0)
	}
	err := c.read(ctx, f, func() {}, func(e *entry) {
		if e.original.connection() == of {
			to, replied = e.reply.destination.Addr(), e.replied
		}
	})
	if err != nil {
		return to, false, cnm.Wrap("conntrack: look up a connection", explain(err))
	}
	return to, replied, nil
}
