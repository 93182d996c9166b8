package address

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/builtin"
)

// SubnetUse describes the address usage of one subnet.
type SubnetUse struct {
	Pool netip.Prefix
	// Range, if valid, is the part of the pool that automatic addresses come from.
	Range   netip.Prefix
	Gateway netip.Addr
	// Holders lists the allocated addresses and their users, sorted by address.
	Holders []Holder
	// Available is the number of addresses left for automatic allocation, capped at math.MaxUint64. Available is valid
	// only if Known is true, because not every IPAM driver reports the number. In a cluster network it includes the
	// addresses that hosts keep as spares, or for a recreated container.
	Available uint64
	Known     bool
}

// Holder identifies the gateway, auxiliary address entry or endpoint that uses an allocated address.
type Holder struct {
	Address netip.Addr
	// Kind is "gateway", "auxiliary" or "endpoint".
	Kind string
	// Name is the name of the endpoint or auxiliary address, and ID is the endpoint's ID.
	Name, ID string
	// Container is the ID of the container that the endpoint is attached to. It is set only for endpoints on this host.
	Container string
	// Host is the engine ID of the endpoint's host; empty for this host.
	Host string
}

// poolStatus is implemented by IPAM drivers that can report a pool's usage.
type poolStatus interface {
	Status(poolID string) (builtin.Status, error)
}

// Use returns the address usage of each of a network's subnets, IPv4 first. remotes holds the other hosts' endpoints by
// ID, or is nil while they are unknown. The view's would not do: it is not refreshed for endpoints without a container.
func (f *Feature) Use(n *cnm.Network, remotes map[string]*cnm.RemoteEndpoint) ([]SubnetUse, error) {
	v := f.Core.View()
	manager, _, err := f.Drivers.Manager(n.IPAM.Driver)
	if err != nil {
		return nil, err
	}
	teller, tells := manager.(poolStatus)
	holders := endpointHolders(v, n)
	var out []SubnetUse
	for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
		use := SubnetUse{Pool: subnet.Pool.Prefix, Gateway: subnet.Gateway.Addr()}
		for _, conf := range slices.Concat(n.IPAM.IPv4, n.IPAM.IPv6) {
			if conf.Pool == use.Pool {
				use.Range = conf.SubPool
			}
		}
		if use.Gateway.IsValid() {
			use.Holders = append(use.Holders, Holder{Address: use.Gateway, Kind: "gateway"})
		}
		for name, address := range subnet.Aux {
			use.Holders = append(use.Holders, Holder{Address: address, Kind: "auxiliary", Name: name})
		}
		use.Holders = append(use.Holders, holders[subnet.Pool.ID]...)
		use.Holders = append(use.Holders, holdersElsewhere(remotes, use.Pool)...)
		slices.SortFunc(use.Holders, func(a, b Holder) int {
			return cmp.Or(a.Address.Compare(b.Address), strings.Compare(a.Kind, b.Kind), strings.Compare(a.Name, b.Name))
		})
		if f.Drivers.Shared(n) { // asking the allocator would need a store query
			use.Available, use.Known = unused(use, idleElsewhere(remotes, n, use.Pool)), remotes != nil
		} else if tells {
			status, err := teller.Status(subnet.Pool.ID)
			if err != nil {
				return nil, err
			}
			use.Available, use.Known = status.Available, true
		}
		if use.Available > 0 && use.Available < math.MaxUint64 && f.skipsRouter(n, use) {
			use.Available--
		}
		out = append(out, use)
	}
	return out, nil
}

// skipsRouter reports whether IPAM counts a subnet's first address as available, although it is left to the router on the
// parent link.
func (f *Feature) skipsRouter(n *cnm.Network, u SubnetUse) bool {
	driver, isBuiltin := f.Drivers.Drivers[n.Driver]
	if !isBuiltin {
		return false
	}

	plan, _ := driver.Plan(n) // the options were checked when the network was created
	router := cnm.RouterAddress(u.Pool)
	isHeld := slices.ContainsFunc(u.Holders, func(h Holder) bool { return h.Address == router })
	return plan.Parent && !isHeld && cmp.Or(u.Range, u.Pool).Contains(router)
}

// unused counts the addresses of a subnet's range that neither its holders nor so many others have.
func unused(u SubnetUse, others int) uint64 {
	const countable = 63 // host bits
	from := cmp.Or(u.Range, u.Pool)
	bits := from.Addr().BitLen() - from.Bits()
	if bits > countable {
		return math.MaxUint64
	}
	taken := make(map[netip.Addr]bool)
	if u.Pool.Addr().BitLen()-u.Pool.Bits() > 1 { // a point-to-point subnet reserves nothing
		taken[u.Pool.Addr()] = true
		if u.Pool.Addr().Is4() {
			taken[broadcast(u.Pool)] = true
		}
	}
	for _, h := range u.Holders {
		taken[h.Address] = true
	}
	maps.DeleteFunc(taken, func(a netip.Addr, _ bool) bool { return !from.Contains(a) })
	size := uint64(1) << bits
	return size - min(size, uint64(len(taken)+others))
}

// broadcast returns the highest address of an IPv4 prefix.
func broadcast(p netip.Prefix) netip.Addr {
	bytes := p.Addr().As4()
	binary.BigEndian.PutUint32(bytes[:], binary.BigEndian.Uint32(bytes[:])|math.MaxUint32>>p.Bits())
	return netip.AddrFrom4(bytes)
}

// idleElsewhere counts the other hosts' endpoints without a container, if subnet is the network's only one of its family. Their
// records do not say which address they hold.
func idleElsewhere(remotes map[string]*cnm.RemoteEndpoint, n *cnm.Network, subnet netip.Prefix) (count int) {
	if (subnet.Addr().Is4() && len(n.Subnets4) > 1) || (subnet.Addr().Is6() && len(n.Subnets6) > 1) {
		return 0
	}
	for _, p := range remotes {
		if len(p.Addresses) == 0 && !p.Service {
			count++
		}
	}
	return count
}

// holdersElsewhere returns the addresses in subnet that endpoints on other hosts use.
func holdersElsewhere(remotes map[string]*cnm.RemoteEndpoint, subnet netip.Prefix) (out []Holder) {
	for id, p := range remotes {
		for _, address := range p.Addresses {
			if subnet.Contains(address) {
				out = append(out, Holder{Address: address, Kind: "endpoint", Name: p.Name, ID: id, Host: p.Node})
			}
		}
	}
	return out
}

// endpointHolders returns the addresses that the network's local endpoints use, by pool ID.
func endpointHolders(v *cnm.View, n *cnm.Network) map[string][]Holder {
	holders := make(map[string][]Holder)
	for _, ep := range v.EndpointsOf(n.ID) {
		holder := Holder{Kind: "endpoint", Name: ep.Name, ID: ep.ID}
		if sb := v.Sandbox(ep.SandboxID); sb != nil {
			holder.Container = sb.ContainerID
		}
		for pool, prefix := range map[string]netip.Prefix{ep.Pool4: ep.IPv4, ep.Pool6: ep.IPv6} {
			if prefix.IsValid() {
				holder.Address = prefix.Addr()
				holders[pool] = append(holders[pool], holder)
			}
		}
	}
	return holders
}
