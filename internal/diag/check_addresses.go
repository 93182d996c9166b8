package diag

import (
	"cmp"
	"encoding/binary"
	"math"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// fullSubnets reports the networks that have no address left for another container.
func fullSubnets(e engine.Inside) (out []complaint) {
	for _, n := range e.View().Networks() {
		uses, err := e.AddressUse(n.ID)
		if err != nil {
			out = append(out, unchecked("%v", err))
			continue
		}
		for _, ipv6 := range []bool{false, true} {
			family := slices.DeleteFunc(slices.Clone(uses), func(u engine.SubnetUse) bool { return u.Pool.Addr().Is6() != ipv6 })
			idle := 0 // other hosts' endpoints without a container, whose records do not say which address they hold
			if len(family) == 1 {
				idle = len(slices.DeleteFunc(e.Elsewhere(n.ID), func(p *cluster.Place) bool { return len(p.Addresses) > 0 }))
			}
			if len(family) > 0 && !slices.ContainsFunc(family, func(u engine.SubnetUse) bool { return !isFull(n, u, idle) }) {
				out = append(out, warn("remove containers, or re-create the network with a larger --subnet; this lists the addresses: "+shellcmd.Line("dnet network inspect", n.Name),
					"subnet %s of network %q is full: no further container can start on it", cmp.Or(family[0].Range, family[0].Pool), n.Name))
			}
		}
	}
	return out
}

// isFull reports whether a subnet is known to have no free address. A cluster network's allocator does not tell, so its addresses
// are counted: those of its holders, and the given number of others.
func isFull(n *cnm.Network, u engine.SubnetUse, others int) bool {
	const mostCounted = 20 // host bits; no cluster fills a larger subnet
	if u.Known {
		return u.Available == 0
	}
	from := cmp.Or(u.Range, u.Pool)
	bits := from.Addr().BitLen() - from.Bits()
	if n.Scope != cnm.Global || !from.IsValid() || bits > mostCounted {
		return false
	}
	free := 1<<bits - others
	if from.Contains(u.Pool.Addr()) { // the subnet's own address
		free--
	}
	if from.Addr().Is4() && from.Contains(lastAddress(u.Pool)) { // the broadcast address
		free--
	}
	for _, h := range u.Holders {
		if from.Contains(h.Address) {
			free--
		}
	}
	return free <= 0
}

// lastAddress returns the highest address of an IPv4 prefix.
func lastAddress(p netip.Prefix) netip.Addr {
	bytes := p.Addr().As4()
	binary.BigEndian.PutUint32(bytes[:], binary.BigEndian.Uint32(bytes[:])|math.MaxUint32>>p.Bits())
	return netip.AddrFrom4(bytes)
}
