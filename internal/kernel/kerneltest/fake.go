package kerneltest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
)

// Fake is an in-memory kernel.Host. It models the kernel behaviour that callers depend on: both ends of a veth pair are
// deleted together, also with their namespace; addresses and routes are deleted with their link; a route needs a link
// that is up and a gateway in its subnet.
type Fake struct {
	mu     sync.Mutex // guards the fields below
	spaces map[string]*fakeSpace
	// pinned holds the paths of the namespaces that Create or Bind made.
	pinned map[string]bool
	next   byte // last byte of the latest generated MAC address
	notify map[int]func([]string)
	// announced counts the addresses for which a gratuitous ARP or neighbour advertisement was requested.
	announced int
	closed    bool
	// intents holds the firewall's current rules, and wanted the rules that Restore puts back. Both are keyed by
	// netstate.Part.Owner.
	intents, wanted map[string][]netstate.Intent
	// disturbed holds the callbacks to run when another program changes the firewall.
	disturbed []func()
	// channels holds the IPsec channels to other hosts.
	channels []netstate.SAPair
	// lacks holds the features that the fake kernel does not have.
	lacks map[kernel.Feature]bool
}

type fakeSpace struct {
	links     map[string]*fakeLink
	addrs     []ownedAddr
	routes    []netstate.Route
	neighbors []netstate.Neighbor
	forwards  []netstate.Forward
	limits    []netstate.Limit
	sysctls   map[string]string
	tables    []netstate.Table
}

type ownedAddr struct {
	netstate.Addr
	foreign bool
}

type fakeLink struct {
	netstate.Link
	owner string
	// was is an adopted link's original kind.
	was netstate.Kind
	// peer is the other end of a pair, in the namespace peerSpace.
	peer      *fakeLink
	peerSpace *fakeSpace
}

// NewFake returns a Fake whose host namespace has only the loopback.
func NewFake() *Fake {
	return &Fake{
		spaces: map[string]*fakeSpace{"": newFakeSpace()}, pinned: make(map[string]bool), notify: make(map[int]func([]string)),
		intents: make(map[string][]netstate.Intent), wanted: make(map[string][]netstate.Intent), lacks: make(map[kernel.Feature]bool),
	}
}

func newFakeSpace() *fakeSpace {
	lo := &fakeLink{Link: netstate.Link{Name: "lo", Kind: netstate.Existing, MTU: 65536, Down: true}}
	return &fakeSpace{links: map[string]*fakeLink{"lo": lo}, sysctls: make(map[string]string)}
}

// Plant adds a link and its addresses to a namespace, as another program would.
func (f *Fake) Plant(namespace string, link netstate.Link, addresses ...netip.Prefix) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.spaces[namespace]
	s.links[link.Name] = &fakeLink{Link: link}
	for _, a := range addresses {
		s.addrs = append(s.addrs, ownedAddr{netstate.Addr{Link: link.Name, Prefix: a}, true})
	}
}

// Vanish deletes a link as another program would.
func (f *Fake) Vanish(namespace, link string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.delete(f.spaces[namespace], link)
}

// Announced returns the number of addresses for which a gratuitous ARP or neighbour advertisement was requested.
func (f *Fake) Announced() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.announced
}

// Apply implements kernel.Host. It applies the changes to the in-memory state, and notifies watchers of removals.
func (f *Fake) Apply(ctx context.Context, changes netstate.Changes) error {
	if err := ctx.Err(); err != nil {
		return cnm.E("apply", cnm.Timeout, err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range changes {
		if err := f.apply(c); err != nil {
			return cnm.E("apply", cnm.KindOf(err), fmt.Errorf("%s: %w", c, err))
		}
	}
	takes := func(c netstate.Change) bool { return c.Verb == netstate.Delete || c.Verb == netstate.Remove }
	if slices.ContainsFunc(changes, takes) {
		for _, notify := range f.notify {
			notify([]string{""})
		}
	}
	return nil
}

func (f *Fake) apply(c netstate.Change) error {
	s, ok := f.spaces[c.Namespace]
	takesAway := c.Verb == netstate.Delete || c.Verb == netstate.Remove
	if !ok && takesAway {
		return nil
	}
	if !ok {
		return notFound("namespace %q: does not exist", c.Namespace)
	}
	switch o := c.Object.(type) {
	case netstate.Link:
		return f.applyLink(s, c, o)
	case netstate.Sysctl:
		return s.write(o)
	case netstate.Intent:
		return f.applyIntent(c, o)
	case netstate.Table:
		if e, is := o.(netstate.Encryption); is && s.links[e.Link] == nil {
			return notFound("link %q: does not exist", e.Link)
		}
		s.applyTable(o)
		return nil
	case netstate.SAPair:
		f.applyChannel(c.Verb, o)
		return nil
	}
	link, ok := s.links[netstate.LinkOf(c.Object)]
	switch {
	case !ok && takesAway:
		return nil
	case !ok:
		return notFound("link %q: does not exist", netstate.LinkOf(c.Object))
	}
	switch o := c.Object.(type) {
	case netstate.Addr:
		s.applyAddr(c.Verb, o, link)
	case netstate.Route:
		return s.applyRoute(c.Verb, o, link)
	case netstate.Neighbor:
		s.neighbors = slices.DeleteFunc(s.neighbors, func(n netstate.Neighbor) bool { return n.Link == o.Link && n.IP == o.IP })
		if c.Verb == netstate.Add {
			s.neighbors = insertSorted(s.neighbors, o)
		}
	case netstate.Forward:
		s.forwards = slices.DeleteFunc(s.forwards, func(n netstate.Forward) bool {
			return n.Link == o.Link && n.MAC == o.MAC && (!o.MAC.IsZero() || n.Host == o.Host)
		})
		if c.Verb == netstate.Add {
			s.forwards = insertSorted(s.forwards, o)
		}
	case netstate.Limit:
		return f.applyLimit(s, c.Verb, o)
	}
	return nil
}

func (f *Fake) applyLink(s *fakeSpace, c netstate.Change, want netstate.Link) error {
	have, ok := s.links[want.Name]
	switch {
	case c.Verb == netstate.Delete:
		if ok && have.owner == c.Owner && have.Kind == netstate.Adopted {
			f.giveBack(s, have)
		} else if ok && have.owner == c.Owner {
			f.delete(s, want.Name)
		}
		return nil
	case c.Verb == netstate.Create && ok:
		if want.Adopt && have.owner == "" && (have.Kind == want.Kind || want.Kind == netstate.VLAN) {
			return nil
		}
		if have.owner != c.Owner || have.Kind != want.Kind {
			return cnm.E("", cnm.Exists, fmt.Errorf("link %q: exists and is not managed by libnetwork", want.Name))
		}
	case c.Verb == netstate.Create:
		if err := f.create(s, want); err != nil {
			return err
		}
		have = s.links[want.Name]
	case !ok:
		return notFound("link %q: does not exist", want.Name)
	}
	if c.Verb == netstate.Raise {
		if err := f.checkLoad(have.Link, want.Carries); err != nil {
			return err
		}
		have.Down = false
		return nil
	}
	return f.update(s, have, c.Owner, want)
}

func (f *Fake) create(s *fakeSpace, want netstate.Link) error {
	if err := checkLink(want); err != nil {
		return err
	}
	if _, ok := s.links[want.Master]; want.Master != "" && !ok {
		return notFound("bridge %q: does not exist", want.Master)
	}
	if f.lacks[kernel.Feature(want.Kind)] {
		return kernel.Absent(kernel.Feature(want.Kind))
	}
	made := &fakeLink{Link: netstate.Link{Name: want.Name, Kind: want.Kind, MAC: f.newMAC(), MTU: netstate.DefaultMTU, Down: true}}
	switch want.Kind {
	case netstate.Bridge, netstate.Dummy, netstate.IFB, netstate.Tap, netstate.WireGuard:
	case netstate.VXLAN:
		made.Tunnel = want.Tunnel
	case netstate.Adopted:
		adopted, err := f.adopt(want)
		if err != nil {
			return err
		}
		made = adopted
	case netstate.Macvlan, netstate.IPvlan, netstate.VLAN:
		if err := f.hang(made, want); err != nil {
			return err
		}
	case netstate.Veth:
		other, ok := f.spaces[want.Peer.Namespace]
		if !ok {
			return notFound("namespace %q: does not exist", want.Peer.Namespace)
		}
		if other.links[want.Peer.Name] != nil {
			return cnm.E("", cnm.Exists, fmt.Errorf("link %q: exists in namespace %q", want.Peer.Name, want.Peer.Namespace))
		}
		born := &fakeLink{
			Link: netstate.Link{Name: want.Peer.Name, Kind: netstate.Veth, MAC: f.newMAC(), MTU: netstate.DefaultMTU, Down: true},
			peer: made, peerSpace: s,
		}
		made.peer, made.peerSpace, made.Peer = born, other, want.Peer
		other.links[want.Peer.Name] = born
	default:
		return cnm.E("", cnm.Unsupported, fmt.Errorf("link %q: cannot create a link of kind %q", want.Name, want.Kind))
	}
	s.links[want.Name] = made
	return nil
}

func checkLink(want netstate.Link) error {
	switch {
	case want.Name == "" || len(want.Name) > 15 || strings.ContainsAny(want.Name, "/ "):
		return cnm.E("", cnm.Invalid, fmt.Errorf("link %q: is no name", want.Name))
	case want.MTU != 0 && (want.MTU < 68 || want.MTU > 65535):
		return cnm.E("", cnm.Invalid, fmt.Errorf("link %q: MTU %d is out of bounds", want.Name, want.MTU))
	case kernel.CheckParented(want) != nil:
		return cnm.E("", cnm.Invalid, kernel.CheckParented(want))
	case want.Kind == netstate.Veth && want.Peer.Name == "":
		return cnm.E("", cnm.Invalid, fmt.Errorf("link %q: is created with its peer, not on its own", want.Name))
	}
	return nil
}

func (f *Fake) newMAC() netstate.MAC {
	f.next++
	return netstate.MAC{2, 0xfa, 0xce, 0, 0, f.next}
}

func (f *Fake) update(s *fakeSpace, have *fakeLink, owner string, want netstate.Link) error {
	if !want.MAC.IsZero() {
		have.MAC = want.MAC
	}
	if want.Kind == netstate.Adopted {
		have.owner = owner
	}
	if want.Kind == netstate.Existing || want.Kind == netstate.Adopted {
		have.MTU = cmp.Or(want.MTU, have.MTU)
		return nil
	}
	if _, ok := s.links[want.Master]; want.Master != "" && !ok {
		return notFound("bridge %q: does not exist", want.Master)
	}
	have.owner, have.NoIPv6, have.Master = owner, want.NoIPv6, want.Master
	have.Isolated, have.Hairpin, have.Checked = want.Isolated, want.Hairpin, want.Checked
	if want.Parent == "" || want.MTU != 0 {
		have.MTU = cmp.Or(want.MTU, netstate.DefaultMTU)
	}
	return nil
}

// delete deletes a link, its veth peer, the links that have it as their parent, and everything configured on them.
func (f *Fake) delete(s *fakeSpace, name string) {
	s.delete(name)
	if s != f.spaces[""] {
		return
	}
	for _, other := range f.spaces {
		for _, link := range slices.Collect(maps.Values(other.links)) {
			if link.Parent == name {
				f.delete(other, link.Name)
			}
		}
	}
}

func (s *fakeSpace) delete(name string) {
	link, ok := s.links[name]
	if !ok {
		return
	}
	delete(s.links, name)
	s.addrs = slices.DeleteFunc(s.addrs, func(a ownedAddr) bool { return a.Link == name })
	s.routes = slices.DeleteFunc(s.routes, func(r netstate.Route) bool { return r.Link == name })
	s.neighbors = slices.DeleteFunc(s.neighbors, func(n netstate.Neighbor) bool { return n.Link == name })
	s.forwards = slices.DeleteFunc(s.forwards, func(n netstate.Forward) bool { return n.Link == name })
	s.limits = slices.DeleteFunc(s.limits, func(l netstate.Limit) bool { return l.Link == name || l.Through == name })
	s.tables = slices.DeleteFunc(s.tables, func(t netstate.Table) bool { e, is := t.(netstate.Encryption); return is && e.Link == name })
	for _, port := range s.links {
		if port.Master == name {
			port.Master = ""
		}
	}
	if link.peer != nil {
		link.peer.peer = nil
		link.peerSpace.delete(link.peer.Name)
	}
}

func (s *fakeSpace) applyAddr(verb netstate.Verb, a netstate.Addr, link *fakeLink) {
	same := func(o ownedAddr) bool { return o.Addr == a }
	s.addrs = slices.DeleteFunc(s.addrs, same)
	if verb == netstate.Add {
		s.addrs = append(s.addrs, ownedAddr{Addr: a})
		return
	}
	// Removing a link's last IPv4 address also removes its IPv4 routes.
	if a.Prefix.Addr().Is4() && !slices.ContainsFunc(s.addrs, func(o ownedAddr) bool { return o.Link == a.Link && o.Prefix.Addr().Is4() }) {
		s.routes = slices.DeleteFunc(s.routes, func(r netstate.Route) bool { return r.Link == a.Link && r.Destination.Addr().Is4() })
	}
}

func (s *fakeSpace) applyRoute(verb netstate.Verb, r netstate.Route, link *fakeLink) error {
	if verb == netstate.Remove {
		s.routes = slices.DeleteFunc(s.routes, func(o netstate.Route) bool { return o == r })
		return nil
	}
	if link.Down {
		return cnm.E("", cnm.Invalid, fmt.Errorf("link %q: is down", r.Link))
	}
	near := func(p netip.Prefix, on string) bool { return on == r.Link && p.Masked().Contains(r.Gateway) }
	if r.Gateway.IsValid() &&
		!slices.ContainsFunc(s.addrs, func(a ownedAddr) bool { return near(a.Prefix, a.Link) }) &&
		!slices.ContainsFunc(s.routes, func(o netstate.Route) bool { return !o.Gateway.IsValid() && near(o.Destination, o.Link) }) {
		return cnm.E("", cnm.Invalid, fmt.Errorf("gateway %s: is not near", r.Gateway))
	}
	s.routes = slices.DeleteFunc(s.routes, func(o netstate.Route) bool {
		return o.Destination == r.Destination && o.Metric == r.Metric
	})
	s.routes = append(s.routes, r)
	return nil
}

func (s *fakeSpace) write(o netstate.Sysctl) error {
	parts := strings.Split(o.Key, "/")
	if len(parts) < 3 || parts[0] != "net" || slices.Contains(parts, "..") {
		return cnm.E("", cnm.Invalid, fmt.Errorf("sysctl %q: want a key below net/", o.Key))
	}
	if parts[2] == "conf" && len(parts) > 3 && s.links[parts[3]] == nil && parts[3] != "all" && parts[3] != "default" {
		if o.Optional {
			return nil
		}
		return notFound("sysctl %q: does not exist", o.Key)
	}
	s.sysctls[o.Key] = o.Value
	return nil
}

func notFound(format string, args ...any) error {
	return cnm.E("", cnm.NotFound, fmt.Errorf(format, args...))
}

// Observe implements kernel.Host. It returns the in-memory state of the namespaces.
func (f *Fake) Observe(_ context.Context, namespaces ...string) ([]netstate.Part, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var out []netstate.Part
	for _, namespace := range slices.Compact(slices.Sorted(slices.Values(namespaces))) {
		if s, ok := f.spaces[namespace]; ok {
			out = append(out, s.parts(namespace)...)
		}
		if namespace == "" {
			out = append(out, f.filtered()...)
			if len(f.channels) > 0 {
				out = append(out, netstate.Part{Owner: netstate.ChannelOwner, Channels: slices.Clone(f.channels)})
			}
		}
	}
	return out, nil
}

func (s *fakeSpace) parts(namespace string) []netstate.Part {
	parts := make(map[string]*netstate.Part)
	part := func(owner string) *netstate.Part {
		if parts[owner] == nil {
			parts[owner] = &netstate.Part{Owner: owner, Namespace: namespace}
		}
		return parts[owner]
	}
	for _, name := range slices.Sorted(maps.Keys(s.links)) {
		link := s.links[name]
		p := part(link.owner)
		p.Links = append(p.Links, link.Link)
	}
	slices.SortFunc(s.addrs, func(a, b ownedAddr) int {
		return cmp.Or(cmp.Compare(a.Link, b.Link), cmp.Compare(a.Prefix.String(), b.Prefix.String()))
	})
	for _, a := range s.addrs {
		p := part("")
		if !a.foreign {
			p = part(s.links[a.Link].owner)
		}
		p.Addrs = append(p.Addrs, a.Addr)
	}
	slices.SortFunc(s.routes, func(a, b netstate.Route) int { return cmp.Compare(a.String(), b.String()) })
	for _, r := range s.routes {
		p := part(s.links[r.Link].owner)
		p.Routes = append(p.Routes, r)
	}
	for _, n := range s.neighbors {
		p := part(s.links[n.Link].owner)
		p.Neighbors = append(p.Neighbors, n)
	}
	for _, n := range s.forwards {
		p := part(s.links[n.Link].owner)
		p.Forwards = append(p.Forwards, n)
	}
	slices.SortFunc(s.limits, func(a, b netstate.Limit) int { return cmp.Compare(a.String(), b.String()) })
	for _, l := range s.limits {
		p := part(s.links[l.Link].owner)
		p.Limits = append(p.Limits, l)
	}
	var out []netstate.Part
	for _, owner := range slices.Sorted(maps.Keys(parts)) {
		out = append(out, *parts[owner])
	}
	return out
}

// Watch implements kernel.Host. It calls notify after each Apply that removes something, until ctx is done.
func (f *Fake) Watch(ctx context.Context, notify func([]string)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return cnm.E("watch", cnm.Unavailable, errors.New("the host is closed"))
	}
	id := len(f.notify)
	f.notify[id] = notify
	context.AfterFunc(ctx, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.notify[id] = func([]string) {}
	})
	return nil
}

// Close implements kernel.Host. It ends all watches.
func (f *Fake) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	clear(f.notify)
	return nil
}
