package kernel

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/parallel"
)

func (h *host) Observe(ctx context.Context, names ...string) ([]netstate.Part, error) {
	spaces, err := h.existing(names)
	defer func() {
		for _, s := range spaces {
			s.release()
		}
	}()
	if err != nil {
		return nil, cnm.Wrap("observe", err)
	}
	peers := &peerFinder{links: make(map[string][]rtnl.Link), byID: make(map[int32]string), hostID: make(map[string]int32)}
	links, errs := make([][]rtnl.Link, len(spaces)), make([]error, len(spaces))
	parallel.Each(len(spaces), func(i int) { links[i], errs[i] = spaces[i].conn.Links(ctx) })
	for i, s := range spaces {
		if s.name == "" {
			links[i] = slices.DeleteFunc(links[i], func(l rtnl.Link) bool { return h.reaper.isDying(l.Index) })
		}
		peers.links[s.name] = links[i]
	}
	if err := cmp.Or(cmp.Or(errs...), peers.identify(ctx, spaces)); err != nil {
		return nil, cnm.Wrap("observe", err)
	}
	own := make([][]netstate.Part, len(spaces))
	parallel.Each(len(spaces), func(i int) { own[i], errs[i] = h.observeSpace(ctx, spaces[i], peers) })
	if err := cmp.Or(errs...); err != nil {
		return nil, cnm.Wrap("observe", err)
	}
	parts := slices.Concat(own...)
	if len(spaces) > 0 && spaces[0].name == "" {
		filtered, err := h.firewall.observe(ctx)
		if err != nil {
			return nil, cnm.Wrap("observe", err)
		}
		channels, err := h.observeChannels(ctx, spaces[0])
		if err != nil {
			return nil, cnm.Wrap("observe", err)
		}
		parts = slices.Concat(parts, filtered, channels)
	}
	return parts, nil
}

// existing opens those of the named namespaces that exist, sorted and without duplicates. The caller must release them,
// even if an error is returned too.
func (h *host) existing(names []string) ([]*openNamespace, error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	spaces, errs := make([]*openNamespace, len(names)), make([]error, len(names))
	parallel.Each(len(names), func(i int) {
		if spaces[i], errs[i] = h.space(names[i]); errors.Is(errs[i], cnm.NotFound) {
			errs[i] = nil
		}
	})
	return slices.DeleteFunc(spaces, func(s *openNamespace) bool { return s == nil }), cmp.Or(errs...)
}

// peerFinder finds the other end of the host's veth pairs.
type peerFinder struct {
	links map[string][]rtnl.Link // by namespace
	byID  map[int32]string       // namespace names by their netnsid on the host
	// hostID maps each namespace's name to the ID (netnsid) by which that namespace refers to the host's namespace.
	hostID map[string]int32
}

func (p *peerFinder) identify(ctx context.Context, spaces []*openNamespace) error {
	if len(spaces) < 2 || spaces[0].name != "" {
		return nil
	}
	fds := make([]int, len(spaces)-1)
	for i, s := range spaces[1:] {
		fds[i] = s.namespace.FD()
	}
	ids, err := spaces[0].conn.NamespaceIDs(ctx, fds...)
	if err != nil {
		return err
	}
	for i, s := range spaces[1:] {
		if ids[i] >= 0 {
			p.byID[ids[i]] = s.name
		}
		if !slices.ContainsFunc(p.links[s.name], hasParent) {
			continue
		}
		host, err := s.conn.NamespaceIDs(ctx, spaces[0].namespace.FD())
		if err != nil {
			return err
		}
		p.hostID[s.name] = host[0]
	}
	return nil
}

// of returns the peer of a veth link that is on the host. To report each pair only once, it returns the zero Peer if
// the given link was itself created as the peer. Pairs are always created from the host. If both ends are on the host,
// the end created as the peer has the lower index, because the kernel registers it first (veth_newlink in
// drivers/net/veth.c).
func (p *peerFinder) of(link rtnl.Link) netstate.Peer {
	namespace := ""
	if link.HasPeerNamespace {
		var known bool
		if namespace, known = p.byID[link.PeerNamespaceID]; !known {
			return netstate.Peer{}
		}
	}
	for _, candidate := range p.links[namespace] {
		if candidate.Index != link.Peer || candidate.Kind != link.Kind {
			continue
		}
		if namespace == "" && candidate.Index > link.Index {
			return netstate.Peer{}
		}
		return netstate.Peer{Namespace: namespace, Name: candidate.Name}
	}
	return netstate.Peer{}
}

// picture collects the observed kernel state of one namespace, grouped by the network, endpoint or sandbox that owns
// it.
type picture struct {
	namespace    string
	addrProtocol bool              // the kernel stores IFA_PROTO
	links        map[int]rtnl.Link // by index
	owners       map[int]string    // by link index
	parts        map[string]*netstate.Part
}

func (p *picture) part(owner string) *netstate.Part {
	if p.parts[owner] == nil {
		p.parts[owner] = &netstate.Part{Owner: owner, Namespace: p.namespace}
	}
	return p.parts[owner]
}

// partOf returns the netstate.Part in which to record an address, route or neighbour found on a link. An object with
// our protocol number belongs to the Part of the network or endpoint that owns the link. Any other object belongs to
// the Part for other programs' objects.
func (p *picture) partOf(link int, protocol uint8) *netstate.Part {
	if protocol != rtnl.Protocol {
		return p.part("")
	}
	return p.part(p.owners[link])
}

// acceptRedirects is the namespace-wide sysctl for accepting ICMP redirects. Per-link sysctls need not be read, because
// the kernel reports them with the link.
const acceptRedirects = "net/ipv4/conf/all/accept_redirects"

func (h *host) observeSpace(ctx context.Context, s *openNamespace, peers *peerFinder) ([]netstate.Part, error) {
	p := &picture{
		namespace: s.name, addrProtocol: h.addrProtocol, links: make(map[int]rtnl.Link),
		owners: make(map[int]string), parts: make(map[string]*netstate.Part),
	}
	for _, link := range peers.links[s.name] {
		p.links[link.Index] = link
		owner, ours := h.owner(link)
		if ours && owner == "" && s.name == "" {
			owner = netstate.Unmarked + link.Name
		}
		p.owners[link.Index] = owner
	}
	for _, link := range peers.links[s.name] {
		part := p.part(p.owners[link.Index])
		described := p.describe(link, peers)
		if s.name == "" && part.Owner != "" {
			described.Drift = h.drift(link)
		}
		if source := h.adoptedName(link); source != "" {
			described = netstate.Link{Name: link.Name, Kind: netstate.Adopted, Source: source, MAC: described.MAC, MTU: link.MTU, Down: !link.Up}
		}
		part.Links = append(part.Links, described)
		for _, setting := range link.Settings {
			key := "net/" + setting.Family + "/conf/" + link.Name + "/" + setting.Name
			part.Sysctls = append(part.Sysctls, netstate.Sysctl{Key: key, Value: strconv.Itoa(int(setting.Value))})
		}
	}
	keys := []string{acceptRedirects}
	if s.name == "" {
		keys = []string{netstate.Forwarding4, netstate.Forwarding6}
	}
	for _, key := range keys {
		if value, err := s.sysctls.Read(key); err == nil {
			if s.name == "" && value == netstate.ForwardingForContainers {
				value = "1" // report containers-only forwarding as "1", the value in the networks' desired state
			}
			part := p.part("")
			part.Sysctls = append(part.Sysctls, netstate.Sysctl{Key: key, Value: value})
		}
	}
	if err := p.addTables(ctx, s.conn); err != nil {
		return nil, err
	}
	if err := p.addLimits(ctx, s.conn); err != nil {
		return nil, err
	}
	if s.name == "" {
		if err := h.fastPaths.observe(ctx, s.conn, p); err != nil {
			return nil, err
		}
	}
	var parts []netstate.Part
	for _, part := range p.parts {
		sortPart(part)
		parts = append(parts, *part)
	}
	slices.SortFunc(parts, func(a, b netstate.Part) int { return cmp.Compare(a.Owner, b.Owner) })
	return parts, nil
}

func (p *picture) describe(link rtnl.Link, peers *peerFinder) netstate.Link {
	out := netstate.Link{Name: link.Name, Kind: netstate.Kind(link.Kind), MTU: link.MTU, NoIPv6: link.NoIPv6, Isolated: link.Port.Isolated, Hairpin: link.Port.Hairpin, Down: !link.Up,
		Checked: link.Port.Checked,
		Mode:    link.Mode, Flag: link.Flag, VLANID: link.VLANID, Tunnel: link.Tunnel}
	switch {
	case link.Loop:
		out.Kind = netstate.Existing
	case link.Kind == "":
		out.Kind = "physical"
	case p.owners[link.Index] != "":
		out.Kind = kindOf(link)
	}
	if mac, err := netstate.MACFrom(link.MAC); err == nil {
		out.MAC = mac
	}
	if link.Master != 0 {
		out.Master = p.links[link.Master].Name
	}
	switch out.Kind {
	case netstate.Veth:
		if p.namespace == "" {
			out.Peer = peers.of(link)
		}
	case netstate.Macvlan, netstate.IPvlan, netstate.VLAN:
		out.Parent = peers.parentOf(p.namespace, link)
	}
	return out
}

func (p *picture) addTables(ctx context.Context, conn *rtnl.Conn) error {
	addrs, err := conn.Addrs(ctx)
	if err != nil {
		return err
	}
	for _, a := range addrs {
		if kernelMade(a) {
			continue
		}
		part := p.partOf(a.Link, a.Protocol)
		if !p.addrProtocol {
			// This kernel does not store IFA_PROTO, which marks our addresses. Assume that the address belongs to the
			// network or endpoint that owns the link.
			part = p.part(p.owners[a.Link])
		}
		part.Addrs = append(part.Addrs, netstate.Addr{Link: p.links[a.Link].Name, Prefix: a.Prefix})
	}
	routes, err := p.routes(ctx, conn)
	if err != nil {
		return err
	}
	only := make(map[netip.Prefix]bool)
	for _, r := range routes {
		only[r.Destination] = only[r.Destination] || r.Unreachable
	}
	for _, r := range routes {
		if r.Protocol == unix.RTPROT_KERNEL || r.Link == 0 || r.Unreachable {
			continue // a route without a link is a multipath route, which we never create
		}
		part := p.partOf(r.Link, r.Protocol)
		part.Routes = append(part.Routes, netstate.Route{
			Destination: r.Destination, Gateway: r.Gateway, Link: p.links[r.Link].Name, Metric: r.Metric, MTU: r.MTU,
			Only: only[r.Destination] && r.Protocol == rtnl.Protocol,
		})
	}
	if p.namespace != "" {
		return nil // we add no neighbours or tunnels in containers
	}
	neighbors, err := conn.Neighbors(ctx)
	if err != nil {
		return err
	}
	for _, n := range neighbors {
		part := p.partOf(n.Link, n.Protocol)
		part.Neighbors = append(part.Neighbors, netstate.Neighbor{Link: p.links[n.Link].Name, IP: n.IP, MAC: n.MAC})
	}
	return p.addForwards(ctx, conn)
}

// addForwards adds the FDB entries of our VXLAN links to p. All entries of those links count as ours.
func (p *picture) addForwards(ctx context.Context, conn *rtnl.Conn) error {
	for _, link := range p.links {
		if link.Kind != string(netstate.VXLAN) || p.owners[link.Index] == "" {
			continue
		}
		forwards, err := conn.Forwards(ctx, link.Index)
		if err != nil {
			return err
		}
		part := p.part(p.owners[link.Index])
		for _, f := range forwards {
			part.Forwards = append(part.Forwards, netstate.Forward{Link: link.Name, MAC: f.MAC, Host: f.Host})
		}
	}
	return nil
}

// routes returns the routes that Observe reports for a namespace. For the host, it returns all routes. For a container,
// it returns only our own routes, because the container may have added any number of others. If none of ours is a
// default route, it also returns the container's default routes.
func (p *picture) routes(ctx context.Context, conn *rtnl.Conn) ([]rtnl.Route, error) {
	if p.namespace == "" {
		return conn.Routes(ctx)
	}
	own, err := conn.OwnRoutes(ctx)
	if err != nil || slices.ContainsFunc(own, func(r rtnl.Route) bool { return r.Destination.Bits() == 0 }) {
		return own, err
	}
	others, err := conn.DefaultRoutes(ctx)
	return append(own, others...), err
}

// kernelMade reports whether the kernel assigned the address itself: a loopback address, or a link's IPv6 link-local
// address.
func kernelMade(a rtnl.Addr) bool {
	address := a.Prefix.Addr()
	return a.Protocol != rtnl.Protocol && (address.IsLoopback() || (address.Is6() && address.IsLinkLocalUnicast()))
}

func sortPart(p *netstate.Part) {
	slices.SortFunc(p.Links, func(a, b netstate.Link) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortFunc(p.Addrs, func(a, b netstate.Addr) int {
		return cmp.Or(cmp.Compare(a.Link, b.Link), comparePrefix(a.Prefix, b.Prefix))
	})
	slices.SortFunc(p.Routes, func(a, b netstate.Route) int {
		return cmp.Or(comparePrefix(a.Destination, b.Destination), cmp.Compare(a.Metric, b.Metric),
			cmp.Compare(a.Link, b.Link), a.Gateway.Compare(b.Gateway))
	})
	slices.SortFunc(p.Limits, func(a, b netstate.Limit) int {
		return cmp.Or(cmp.Compare(a.Link, b.Link), cmp.Compare(a.Through, b.Through))
	})
	slices.SortFunc(p.Forwards, func(a, b netstate.Forward) int {
		return cmp.Or(cmp.Compare(a.Link, b.Link), slices.Compare(a.MAC[:], b.MAC[:]))
	})
	slices.SortFunc(p.Neighbors, func(a, b netstate.Neighbor) int {
		return cmp.Or(cmp.Compare(a.Link, b.Link), a.IP.Compare(b.IP))
	})
}

func comparePrefix(a, b netip.Prefix) int {
	return cmp.Or(a.Addr().Compare(b.Addr()), cmp.Compare(a.Bits(), b.Bits()))
}
