package flows

import (
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/feature/policy/egress"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// departedTime is how long logged packets are still attributed to a deleted container. The kernel may deliver the
	// container's last packets after the deletion.
	departedTime = 2 * time.Second
	// maxPeers is the maximum number of entries in the cache that maps an IP address to a flow's source or
	// destination.
	maxPeers = 1 << 12
)

// directory looks up containers for logged packets: local containers by bridge port or address, and remote ones by
// address.
type directory struct {
	f         *Feature
	residents map[string]*resident // by sandbox ID
	byLink    map[string]attachment
	byAddress map[netip.Addr]attachment
	departed  []*resident
	// entered holds the bridge port of each recent connection whose verdict is left to later rules. Without br_netfilter,
	// the IP-layer rules log no port.
	entered map[connection]string
	// peers caches which container or machine has an IP address. The cache is cleared after any commit. A commit is
	// detected by comparing the generation field below with Feature.generation.
	peers      map[peerKey]End
	generation uint64
}

// resident is a container of this host.
type resident struct {
	*Container
	links     []string
	addresses []netip.Addr
	names     *names
	// left is when the container was deleted, or when an update replaced this entry. It is zero until then.
	left time.Time
	// lastRules is set just before the sandbox is deleted, if its connections are logged.
	lastRules *egress.Snapshot
}

// isGone reports whether the container left so long ago that no more of its packets are expected.
func (r *resident) isGone(now time.Time) bool {
	return !r.left.IsZero() && now.Sub(r.left) > departedTime
}

// attachment is a local container together with one of its networks. A gateway link counts as part of the container's
// first network.
type attachment struct {
	*resident
	membership
	gateway bool
}

type peerKey struct {
	networkID string
	address   netip.Addr
}

func newDirectory(f *Feature) *directory {
	d := &directory{
		f: f, residents: make(map[string]*resident), byLink: make(map[string]attachment), byAddress: make(map[netip.Addr]attachment),
		entered: make(map[connection]string), peers: make(map[peerKey]End),
	}
	v := f.Core.View()
	for _, sb := range v.Sandboxes() {
		d.update(v, []string{sb.ID})
	}
	return d
}

// update refreshes the directory after a change to the given sandboxes.
func (d *directory) update(v *cnm.View, sandboxIDs []string) {
	clear(d.peers)
	now := time.Now()
	for len(d.departed) > 0 && d.departed[0].isGone(now) {
		d.forget(d.departed[0])
		d.departed = d.departed[1:]
	}
	for _, id := range sandboxIDs {
		resolved, was := new(names), d.residents[id]
		if was != nil {
			resolved, was.left, d.departed = was.names, now, append(d.departed, was)
			delete(d.residents, id)
		}
		if sb := v.Sandbox(id); sb != nil {
			d.add(v, sb, resolved)
		}
		if is := d.residents[id]; was != nil && is != nil && was.pending() {
			d.f.table.describe(was.Container, is.Container, d.f.egress)
		}
	}
}

// forget removes a departed container's links and addresses, unless a newer container has taken them over.
func (d *directory) forget(r *resident) {
	for _, link := range r.links {
		if d.byLink[link].resident == r {
			delete(d.byLink, link)
		}
	}
	for _, address := range r.addresses {
		if d.byAddress[address].resident == r {
			delete(d.byAddress, address)
		}
	}
}

func (d *directory) add(v *cnm.View, sb *cnm.Sandbox, resolved *names) {
	r := &resident{Container: containerOf(v, sb), names: resolved}
	r.Node, d.residents[sb.ID] = d.f.Node, r
	if len(r.memberships) == 0 {
		return
	}
	ports, _ := d.f.ports(v, sb) // already succeeded during the commit; on error, the container is still found by its addresses
	attach := func(owner, networkID string, addresses []netip.Addr) {
		a := attachment{r, r.memberships[0], true}
		if i := slices.IndexFunc(r.memberships, func(m membership) bool { return m.networkID == networkID }); i >= 0 {
			a = attachment{r, r.memberships[i], false}
		}
		for _, p := range ports {
			if p.owner == owner {
				d.byLink[p.link], r.links = a, append(r.links, p.link)
				d.f.Log.RememberPort(p.link)
			}
		}
		for _, address := range addresses {
			d.byAddress[address], r.addresses = a, append(r.addresses, address)
		}
	}
	for _, ep := range v.Members(sb.ID) {
		attach(ep.Owner(), ep.NetworkID, append(cnm.Addresses(ep), linkoption.LinkLocal(ep.MAC)))
	}
	attach(sb.Owner(), "", sb.Runtime.Uplink.Addresses())
}

// at returns the local container that is attached to the named bridge port. If there is none, it returns the local
// container that has the given address.
func (d *directory) at(link string, address netip.Addr) (attachment, bool) {
	if a, found := d.byLink[link]; found {
		return a, true
	}
	a, found := d.byAddress[address]
	return a, found
}

// notePort remembers the bridge port of a packet that will be logged again.
func (d *directory) notePort(p netstate.LoggedPacket) {
	if len(d.entered) >= maxRepeats {
		clear(d.entered)
	}
	d.entered[connection{from: p.From, to: p.To, protocol: p.Protocol}] = p.In
}

// notedPort returns the bridge port that notePort has remembered for a packet's connection, or "".
func (d *directory) notedPort(p netstate.LoggedPacket, now time.Time) string {
	link := d.entered[connection{from: p.From, to: p.To, protocol: p.Protocol}]
	if a, found := d.byLink[link]; !found || a.isGone(now) {
		return ""
	}
	return link
}

func (a attachment) end(address netip.Addr) End {
	return End{Address: address, Container: a.Container, Network: a.network}
}

// peer identifies the container, host or external machine that has an address, as seen from the given container and
// network. The packet's bridge port on that side, if known, takes precedence, because another container may have taken over
// the address since the packet was logged.
func (d *directory) peer(from attachment, link string, address netip.Addr) End {
	if a, found := d.byLink[link]; found && d.byAddress[address].resident != a.resident && slices.Contains(a.addresses, address) {
		return d.withService(d.f.Core.View().Network(a.networkID), a.end(address))
	}

	if now := d.f.generation.Load(); now != d.generation || len(d.peers) >= maxPeers {
		d.generation = now
		clear(d.peers)
	}
	key := peerKey{from.networkID, address}
	end, known := d.peers[key]
	if !known {
		end = d.find(from.networkID, address)
		d.peers[key] = end
	}
	return end
}

// find identifies the container, host or external machine that has an address. It looks in the given network first,
// because two networks can use the same address.
func (d *directory) find(networkID string, address netip.Addr) End {
	v := d.f.Core.View()
	local, isLocal := d.byAddress[address]
	n := v.Network(networkID)
	maybeRemote := n != nil && n.Scope == cnm.Global && (!isLocal || local.networkID != n.ID)
	if maybeRemote && within(n, address) {
		for p := range cnm.RemotesOf(v, n.ID).Values() {
			if slices.Contains(p.Addresses, address) {
				return d.withService(n, End{Address: address, Container: containerAt(n, p), Network: n.Name})
			}
		}
	}
	if isLocal {
		return d.withService(v.Network(local.networkID), local.end(address))
	}
	return End{Address: address, Host: slices.ContainsFunc(v.Networks(), func(n *cnm.Network) bool {
		return slices.ContainsFunc(slices.Concat(n.Subnets4, n.Subnets6), func(s cnm.Subnet) bool { return s.Gateway.Addr() == address })
	})}
}

func within(n *cnm.Network, address netip.Addr) bool {
	return slices.ContainsFunc(slices.Concat(n.Subnets4, n.Subnets6), func(s cnm.Subnet) bool { return s.Pool.Prefix.Contains(address) })
}

// withService sets end.Service to the name of a service that has end.Container as a backend. The service must be
// inferred, because a logged packet shows only the backend's address: the VIP was already translated in the client's
// namespace.
func (d *directory) withService(n *cnm.Network, end End) End {
	if n == nil {
		return end
	}
	labels := end.Container.labelsIn(n.Name)
	consider := func(name string) {
		if (end.Service == "" || name < end.Service) && cnm.Selected(map[string]string{cnm.LabelName: name}, labels) {
			end.Service = name
		}
	}
	for _, ep := range d.f.Core.View().EndpointsOf(n.ID) {
		if ep.Balanced {
			consider(ep.Name)
		}
	}
	for p := range cnm.RemotesOf(d.f.Core.View(), n.ID).Values() {
		if p.Service {
			consider(p.Name)
		}
	}
	return end
}
