package address

import (
	"cmp"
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
	// only if Known is true, because not every IPAM driver reports the number.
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

// Use returns the address usage of each of a network's subnets, IPv4 first.
func (f *Feature) Use(n *cnm.Network) ([]SubnetUse, error) {
	v := f.Core.View()
	manager, _, err := f.Drivers.Manager(n.IPAM.Driver)
	if err != nil {
		return nil, err
	}
	teller, tells := manager.(poolStatus)
	tells = tells && !f.Drivers.Shared(n) // skip pools in the cluster store, whose usage would need a store query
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
		use.Holders = append(use.Holders, holdersElsewhere(v, n, use.Pool)...)
		slices.SortFunc(use.Holders, func(a, b Holder) int {
			return cmp.Or(a.Address.Compare(b.Address), strings.Compare(a.Kind, b.Kind), strings.Compare(a.Name, b.Name))
		})
		if tells {
			status, err := teller.Status(subnet.Pool.ID)
			if err != nil {
				return nil, err
			}
			use.Available, use.Known = status.Available, true
		}
		out = append(out, use)
	}
	return out, nil
}

// holdersElsewhere returns the addresses in subnet that endpoints on other hosts use.
func holdersElsewhere(v *cnm.View, n *cnm.Network, subnet netip.Prefix) (out []Holder) {
	for id, p := range v.Remotes(n.ID) {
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
