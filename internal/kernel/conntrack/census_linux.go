package conntrack

import (
	"context"
	"maps"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// TCP states that nftables' "ct count" leaves out (include/uapi/linux/netfilter/nf_conntrack_tcp.h).
const tcpTimeWait, tcpClose = 7, 8

// counts reports whether the connection limit counts an entry. It leaves out closed TCP connections, and those on the fast
// path, whose entries stay in the first state for a second.
func (e *entry) counts() bool {
	closed, brief := e.state == tcpTimeWait || e.state == tcpClose, e.state == tcpFirst && e.timeout <= 1
	return netstate.Protocol(e.original.protocol) != netstate.TCP || (!closed && !brief)
}

// BySource counts the connections that each address has opened, as the connection limit does. It reads the whole table.
func (c *Conn) BySource(ctx context.Context) (map[netip.Addr]int, error) {
	out := make(map[netip.Addr]int)
	for _, ipv6 := range []bool{false, true} {
		family := make(map[netip.Addr]int)
		err := c.read(ctx, filter{ipv6: ipv6}, func() { clear(family) }, func(e *entry) {
			if e.counts() {
				family[e.original.source.Addr()]++
			}
		})
		if err != nil {
			return nil, cnm.Wrap("conntrack: count connections", explain(err))
		}
		maps.Copy(out, family)
	}
	return out, nil
}
