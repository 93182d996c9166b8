package simulation

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
)

// Key prefixes in the cluster store.
const (
	hostKeys     = "global/host/"
	networkKeys  = "global/network/"
	endpointKeys = "global/endpoint/"
)

// This file has the checks that hold at any time. They compare the kernels, the DNS answers and the store with the specs of the
// containers, and use no code that the product evaluates policies or names with.

// location is an address in a network.
type location struct {
	networkID string
	address   netip.Addr
}

type rightKind string

const (
	policyRight  rightKind = "permits it as app"
	backendRight rightKind = "balances to it for service"
	nameRight    rightKind = "resolves to it the name"
)

// right is something that a host gives to whichever container has an address.
type right struct {
	location
	kind rightKind
	// names are the label or names that entitle a container to it.
	names []string
}

func (c *container) entitled(r right) bool {
	return slices.ContainsFunc(r.names, func(name string) bool {
		if r.kind == policyRight {
			return name == c.app
		}
		return (r.kind == nameRight && name == c.name) || c.memberOf(strings.TrimPrefix(name, "tasks."))
	})
}

func (c *container) memberOf(service string) bool { return c.service == service || c.alias == service }

// storedEndpoint has the fields of an endpoint's record in the store that the checks need.
type storedEndpoint struct {
	id                    string
	Node, NetworkID, Name string
	Addresses             []netip.Addr
	Service, Implied      bool
	IngressHosts          []string
	IngressPorts          []struct{ HostIP netip.Addr }
}

func (s *simulation) storedEndpoints() (out []storedEndpoint) {
	for _, entry := range s.Store.List(endpointKeys) {
		e, known := s.decoded[string(entry.Value)]
		if !known {
			s.fail(json.Unmarshal(entry.Value, &e))
			s.decoded[string(entry.Value)] = e
		}
		e.id = path.Base(entry.Key)
		out = append(out, e)
	}
	return out
}

func (s *simulation) check() error {
	for _, h := range s.order {
		h.removed = h.Uplink.Revoked()
		if !h.Running() || h.disconnected || h.delayed || !s.Store.Quorum() {
			h.lastFault = time.Now()
		}
		if h.changed.Swap(false) {
			s.readAddresses(h)
			h.rights, h.floating = s.readRights(h), h.Floating()
			h.firewall = readFirewall(h)
		}
	}
	endpoints := s.storedEndpoints()
	s.noteTrouble(endpoints)
	holders := make(map[location]*container)
	for _, c := range s.containers {
		for _, address := range c.addresses {
			at := location{c.network.ID, address}
			s.noteHeld(at, c)
			if other := holders[at]; other != nil && !c.host.removed && !s.forgotten[at] {
				return fmt.Errorf("%s and %s both have %s", other, c, address)
			} else if !c.host.removed {
				holders[at] = c
			}
		}
	}
	return errors.Join(
		s.checkStore(endpoints, holders), s.checkNames(), s.checkRights(holders), s.checkFloating(endpoints),
		s.checkPolicies(), s.checkServices(endpoints), s.checkPackets(endpoints),
	)
}

func (s *simulation) readAddresses(h *host) {
	for _, c := range s.containers {
		if c.host != h || (c.attached != nil && !c.stopping && c.addresses != nil) {
			continue
		}
		parts, err := h.Kernel().Observe(s.ctx, c.namespace)
		s.fail(err)
		if c.addresses == nil {
			c.since = time.Now()
		}
		c.addresses = nil
		for _, p := range parts {
			for _, a := range p.Addrs {
				if a.Prefix.Addr().IsGlobalUnicast() {
					c.addresses = append(c.addresses, a.Prefix.Addr())
				}
				if a.Prefix.Addr().Is4() && a.Prefix.Addr().IsGlobalUnicast() {
					s.had[c.id] = a.Prefix.Addr()
				}
			}
		}
	}
}

// clients returns a host's running containers.
func (s *simulation) clients(h *host) (out []*container) {
	for _, c := range s.containers {
		if c.host == h && c.attached != nil && !c.stopping {
			out = append(out, c)
		}
	}
	return out
}

// queriedNames returns the names that DNS is asked for in a network: all that a container or service has ever had there.
func (s *simulation) queriedNames(networkID string) []string {
	out := slices.Concat(s.names[networkID], serviceNames(), aliasNames())
	for _, service := range serviceNames() {
		out = append(out, "tasks."+service)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// readRights returns the rights that a host gives in the networks in which it has containers.
func (s *simulation) readRights(h *host) (out []right) {
	seen := make(map[string]bool)
	for _, c := range s.clients(h) {
		if id := c.network.ID; !seen[id] {
			seen[id] = true
			s.noteOwnVIPs(h, id)
			out = slices.Concat(out, s.permits(h, id), s.answers(c))
		}
		for vip, backends := range c.balancers() {
			for _, backend := range backends {
				out = append(out, right{location{c.network.ID, backend}, backendRight, s.services[location{c.network.ID, vip}]})
			}
		}
	}
	return out
}

// permits returns the sources that a host's firewall permits by the policies of a network.
func (s *simulation) permits(h *host, networkID string) (out []right) {
	n := h.View().Network(networkID)
	if n == nil {
		return nil
	}
	for _, part := range h.Observed() {
		for _, intent := range part.Intents {
			if intent.Kind != netstate.Permit || !intent.Source.IsGlobalUnicast() {
				continue
			}
			if i := slices.IndexFunc(n.Policies, func(p engine.Policy) bool { return p.Number == intent.PolicyNumber }); i >= 0 {
				from, _, _ := strings.Cut(n.Policies[i].Name, "-to-")
				out = append(out, right{location{networkID, intent.Source}, policyRight, []string{from}})
			}
		}
	}
	return out
}

// answers returns what a container's DNS server answers, and notes the VIPs of services.
func (s *simulation) answers(c *container) (out []right) {
	if !c.host.Running() {
		return nil
	}
	for _, name := range s.queriedNames(c.network.ID) {
		for _, address := range c.resolve(name) {
			at := location{c.network.ID, address}
			out = append(out, right{at, nameRight, []string{name}})
			if slices.Contains(serviceNames(), name) {
				s.noteVIP(at, name)
			}
		}
	}
	return out
}

func (s *simulation) noteVIP(at location, name string) {
	if !slices.Contains(s.services[at], name) {
		s.services[at] = append(s.services[at], name)
	}
}

// noteOwnVIPs notes the VIPs of a host's services, which its daemon may have programmed but not published before it died.
func (s *simulation) noteOwnVIPs(h *host, networkID string) {
	for _, ep := range h.View().EndpointsOf(networkID) {
		for _, address := range cnm.Addresses(ep) {
			if ep.Balanced {
				s.noteVIP(location{networkID, address}, ep.Name)
			}
		}
	}
}

func (c *container) resolve(name string) []netip.Addr {
	answer, _ := c.host.Resolve(c.attached.Sandbox.ID, name) // a sandbox without a record gets no answer
	return sorted(answer.Addresses)
}

// balancers returns the backends of each VIP in the container's namespace.
func (c *container) balancers() map[netip.Addr][]netip.Addr {
	out := make(map[netip.Addr][]netip.Addr)
	for _, table := range c.host.Kernel().Tables(c.namespace) {
		if b, is := table.(netstate.Balancers); is {
			for vip, slots := range b.Except(netstate.Balancers{}) {
				out[vip] = sorted(slots)
			}
		}
	}
	return out
}

func sorted(addresses []netip.Addr) []netip.Addr {
	return slices.Compact(slices.SortedFunc(slices.Values(addresses), netip.Addr.Compare))
}

// checkStore checks that the store has each name and address of a network once, and that no container has a service's VIP.
func (s *simulation) checkStore(endpoints []storedEndpoint, holders map[location]*container) error {
	names, addresses := make(map[[2]string]storedEndpoint), make(map[location]storedEndpoint)
	for _, e := range endpoints {
		if other, twice := names[[2]string{e.NetworkID, e.Name}]; twice && other.Node != e.Node { // a host withdraws its own leftovers soon
			return fmt.Errorf("the store has two endpoints of one name: %+v and %+v", other, e)
		}
		names[[2]string{e.NetworkID, e.Name}] = e
		for _, address := range e.Addresses {
			at := location{e.NetworkID, address}
			s.noteStored(at, e.id)
			if !e.Service {
				continue
			}
			s.noteVIP(at, e.Name)
			if other, twice := addresses[at]; twice && !s.forgotten[at] {
				return fmt.Errorf("two services have %s: %+v and %+v", address, other, e)
			}
			addresses[at] = e
			if holders[at] != nil && !s.forgotten[at] {
				return fmt.Errorf("%s has %s, the VIP of %+v", holders[at], address, e)
			}
		}
	}
	return nil
}

// syncTime is how long a host may take to catch up with the store after a fault.
const syncTime = 15 * time.Second

func (h *host) inSync() bool { return !h.removed && time.Since(h.lastFault) > syncTime }

// checkNames checks that no two containers hold one name. A host that is behind the store may not know yet that it has lost one,
// and one with a full disk cannot record that.
func (s *simulation) checkNames() error {
	holders := make(map[[2]string]*container)
	for _, c := range s.containers {
		if c.attached == nil || c.stopping || !c.host.inSync() || !c.host.hasRoom() || !c.holdsName() {
			continue
		}
		if other := holders[[2]string{c.network.ID, c.name}]; other != nil {
			return fmt.Errorf("%s and %s both hold their name", other, c)
		}
		holders[[2]string{c.network.ID, c.name}] = c
	}
	return nil
}

func (c *container) holdsName() bool {
	ep := c.host.View().Endpoint(c.attached.Endpoint.ID)
	return ep != nil && !ep.Yielded
}

// checkRights checks that each right leads to no container, or to one that is entitled to it.
func (s *simulation) checkRights(holders map[location]*container) error {
	for _, h := range s.order {
		if h.inSync() {
			delete(s.unlisted, h)
		}
		passed := func(r right) bool {
			c := holders[r.location]
			return c != nil && !c.entitled(r) && s.connected(c, h) && !s.forgotten[r.location] && !slices.Contains(s.unlisted[h], r.networkID)
		}
		if h.removed || !slices.ContainsFunc(h.rights, passed) {
			continue
		}
		h.rights = s.readRights(h) // DNS answers can change without the kernel
		if i := slices.IndexFunc(h.rights, passed); i >= 0 {
			r := h.rights[i]
			return fmt.Errorf("%s has %s, and %s %s %s", holders[r.location], r.address, h, r.kind, r.names)
		}
	}
	return nil
}

// connected reports whether the kernel of a container's host exchanges frames with another host in the container's network. It
// ignores partitions, which may end at any moment. A host that is fenced off is not admitted.
func (s *simulation) connected(c *container, h *host) bool {
	return c.host == h || (c.host.Admits(h.Host, c.network.TunnelID) && h.Admits(c.host.Host, c.network.TunnelID))
}
