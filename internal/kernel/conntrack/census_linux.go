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

// BySource counts the connections that each address has opened, except closed TCP connections. It reads the whole table.
func (c *Conn) BySource(ctx context.Context) (map[netip.Addr]int, error) {
	out := make(map[netip.Addr]int)
	for _, ipv6 := range []bool{false, true} {
		family := make(map[netip.Addr]int)
		err := c.read(ctx, filter{ipv6: ipv6}, func() { clear(family) }, func(e *entry) {
			if netstate.Protocol(e.original.protocol) != netstate.TCP || e.state != tcpTimeWait && e.state != tcpClose {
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
