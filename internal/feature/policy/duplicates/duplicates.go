// Package duplicates finds the containers of an overlay network that hold the same address. That happens when a store has
// forgotten who holds an address, as after a recovery, a restore or a split.
//
// Firewall rules know a container only by its address, so they give such an address only the rights that all its holders have.
package duplicates

import (
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/netstate"
)

// Holder is a container's endpoint in an overlay network. Exactly one of Local and Remote is set.
type Holder struct {
	// ID is the endpoint's ID.
	ID     string
	Local  *cnm.Endpoint
	Remote *cnm.RemoteEndpoint
}

// Local returns the Holder for an endpoint of this host.
func Local(ep *cnm.Endpoint) Holder { return Holder{ID: ep.ID, Local: ep} }

// Remote returns the Holder for an endpoint of another host.
func Remote(id string, r *cnm.RemoteEndpoint) Holder { return Holder{ID: id, Remote: r} }

func (h Holder) mac() netstate.MAC {
	if h.Local != nil {
		return h.Local.MAC
	}
	return h.Remote.MAC
}

// Addresses returns the addresses from which the container can send, including the IPv6 link-local address that is derived from
// its MAC address. An endpoint that is in no container has none.
func (h Holder) Addresses() []netip.Addr {
	switch {
	case h.mac().IsZero(), h.Local != nil && h.Local.SandboxID == "":
		return nil
	case h.Local != nil:
		return append(cnm.Addresses(h.Local), linkoption.LinkLocal(h.Local.MAC))
	}
	return append(slices.Clone(h.Remote.Addresses), linkoption.LinkLocal(h.Remote.MAC))
}

// hasRemote reports whether a remote endpoint, which may be nil, holds an address.
func hasRemote(r *cnm.RemoteEndpoint, address netip.Addr) bool {
	return r != nil && !r.MAC.IsZero() && (slices.Contains(r.Addresses, address) || address == linkoption.LinkLocal(r.MAC))
}

// Finder looks up the holders of addresses in one network. It is not safe for concurrent use.
type Finder struct {
	view    *cnm.View
	network *cnm.Network
	// forwarding is nil until this process has programmed the network's tunnel.
	forwarding *cnm.Forwarding
	// local indexes this host's containers by address. It is built when it is first needed.
	local map[netip.Addr][]Holder
}

// In returns a Finder for a network.
//
// The other hosts' containers are those of the network's [cnm.Forwarding] record, which changes only by commits. Until that
// record exists, the kernel may still have the tunnel entries of the previous process, so the last known endpoints count.
func In(v *cnm.View, n *cnm.Network) *Finder {
	return &Finder{view: v, network: n, forwarding: v.Forwarding(n.ID)}
}

// Others returns the containers, apart from h, that hold one of h's addresses.
func (f *Finder) Others(h Holder, address netip.Addr) (others []Holder) {
	if f.network.TunnelID == 0 {
		return nil
	}

	if h.Local == nil { // a host never gives an address to two of its own containers
		others = append(others, f.localAt(address)...)
	}
	if f.mayHaveOtherRemote(h, address) {
		others = append(others, f.remoteAt(address)...)
	}
	return slices.DeleteFunc(others, func(other Holder) bool { return other.ID == h.ID })
}

// Shares reports whether another container holds any of h's addresses.
func (f *Finder) Shares(h Holder) bool {
	return slices.ContainsFunc(h.Addresses(), func(address netip.Addr) bool { return len(f.Others(h, address)) > 0 })
}

// LocalHolders returns this host's endpoints that hold an address of a remote endpoint, which may be nil.
func (f *Finder) LocalHolders(id string, r *cnm.RemoteEndpoint) (out []*cnm.Endpoint) {
	if r == nil {
		return nil
	}
	for _, address := range Remote(id, r).Addresses() {
		for _, h := range f.localAt(address) {
			out = append(out, h.Local)
		}
	}
	return out
}

// Owns reports whether the firewall rules for an address belong to h, given the address's other holders. A rule can have only
// one owner. That is the local container if there is one, and otherwise the network, which owns the rules of all remote containers.
func (h Holder) Owns(others []Holder) bool {
	return h.Local != nil || !slices.ContainsFunc(others, func(other Holder) bool { return other.Local != nil })
}

// mayHaveOtherRemote rules out most addresses by the forwarding record's counts, at a cost that does not grow with the cluster.
func (f *Finder) mayHaveOtherRemote(h Holder, address netip.Addr) bool {
	if f.forwarding == nil {
		return true
	}

	count := f.forwarding.ByAddress.Get(address)
	if address == linkoption.LinkLocal(h.mac()) {
		count += f.forwarding.ByMAC.Get(h.mac())
	}
	if hasRemote(f.forwarding.Endpoints.Get(h.ID), address) {
		count--
	}
	return count > 0
}

func (f *Finder) localAt(address netip.Addr) []Holder {
	if f.local == nil {
		f.local = make(map[netip.Addr][]Holder)
		for _, ep := range f.view.EndpointsOf(f.network.ID) {
			for _, held := range Local(ep).Addresses() {
				f.local[held] = append(f.local[held], Local(ep))
			}
		}
	}
	return f.local[address]
}

func (f *Finder) remoteAt(address netip.Addr) (out []Holder) {
	remotes := cnm.RemotesOf(f.view, f.network.ID)
	if f.forwarding != nil {
		remotes = f.forwarding.Endpoints
	}

	for id, r := range remotes.All() {
		if hasRemote(r, address) {
			out = append(out, Remote(id, r))
		}
	}
	return out
}
