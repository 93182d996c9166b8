package simulation

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// This file has the checks that hold once the faults have ended.

const (
	// settleTime is how long the cluster may take to converge: two of the periodic comparisons with the store.
	settleTime = 70 * time.Second
	// admitTime is how long a host stays admitted to a network after its last container there has gone.
	admitTime = 30 * time.Second
)

// finish ends all faults, and checks the state that the cluster converges to.
func (s *simulation) finish() {
	s.Logf("EVENT end all faults")
	s.Store.SetQuorum(true)
	s.restartElections()
	for _, h := range s.order {
		h.SetDiskFull(false)
		h.reconnect()
		if !h.removed && !h.Running() {
			h.Start()
			h.changed.Store(true)
		}
	}
	s.eventually("end the operations", s.idle)
	s.wait(time.Second)
	s.eventually("converge", func() error {
		s.operate()
		return cmp.Or(s.idle(), s.converged())
	})
	s.wait(admitTime + syncTime)
	if s.failed() {
		return
	}
	s.fail(s.converged())
	s.compareWithFreshStart()
}

func (s *simulation) idle() error {
	if s.pending > 0 {
		return fmt.Errorf("%d operations have not returned", s.pending)
	}
	return nil
}

func (s *simulation) eventually(what string, check func() error) {
	end := time.Now().Add(settleTime)
	for pause := 500 * time.Millisecond; !s.failed(); pause = min(2*pause, 5*time.Second) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			s.fail(fmt.Errorf("the cluster does not %s: %w", what, err))
		}
		s.wait(pause)
	}
}

func (s *simulation) members() []*host {
	return slices.DeleteFunc(slices.Clone(s.order), func(h *host) bool { return h.removed })
}

func (s *simulation) storedNetworks() map[string]*engine.Network {
	out := make(map[string]*engine.Network)
	for _, entry := range s.Store.List(networkKeys) {
		n := new(engine.Network)
		s.fail(json.Unmarshal(entry.Value, n))
		out[n.ID] = n
	}
	return out
}

// operate does what the manual asks of the operator after a fault.
func (s *simulation) operate() {
	if s.pending > 0 {
		return
	}
	members, networks := s.members(), s.storedNetworks()
	for _, h := range members {
		for _, n := range h.View().Networks() {
			replaced := func(other *engine.Network) bool { return other.Name == n.Name || other.TunnelID == n.TunnelID }
			if networks[n.ID] == nil && slices.ContainsFunc(slices.Collect(maps.Values(networks)), replaced) {
				s.vacate(h, n)
			}
		}
	}
	for _, h := range s.order { // a removal has failed halfway, or a restore has undone it
		if h.removed && (len(s.Store.List(hostKeys+h.ID())) > 0 || slices.ContainsFunc(s.storedEndpoints(), func(e storedEndpoint) bool { return e.Node == h.ID() })) {
			s.removeHost(members[0], h, true)
			return
		}
	}
	s.deleteSharedVIP(members[0])
	for _, c := range slices.Clone(s.containers) { // a restore has given a container the address of another, or of a created service
		shares := func(other *container) bool {
			return other.network.ID == c.network.ID && !other.host.removed && slices.ContainsFunc(other.addresses, func(a netip.Addr) bool { return slices.Contains(c.addresses, a) })
		}
		hasVIP := func(e storedEndpoint) bool {
			return e.Service && !e.Implied && e.NetworkID == c.network.ID && slices.ContainsFunc(e.Addresses, func(a netip.Addr) bool { return slices.Contains(c.addresses, a) })
		}
		others := slices.DeleteFunc(slices.Clone(s.containers), func(o *container) bool { return o == c })
		if !c.host.removed && (slices.ContainsFunc(others, shares) || slices.ContainsFunc(s.storedEndpoints(), hasVIP)) {
			s.stopContainer(c)
		}
	}
}

// deleteSharedVIP deletes one of two services to which a restore has given the same VIP.
func (s *simulation) deleteSharedVIP(h *host) {
	services := slices.DeleteFunc(s.storedEndpoints(), func(e storedEndpoint) bool { return !e.Service })
	for _, e := range services {
		shares := func(other storedEndpoint) bool {
			return other.id != e.id && other.NetworkID == e.NetworkID && slices.ContainsFunc(other.Addresses, func(a netip.Addr) bool { return slices.Contains(e.Addresses, a) })
		}
		if n := h.View().Network(e.NetworkID); n != nil && !e.Implied && slices.ContainsFunc(services, shares) {
			s.Logf("EVENT %s: delete service %s, which shares its VIP", h, e.Name)
			s.begin(h, deleteService, func(d *engine.Engine) error { return s.deleteService(d, n, e.Name) }, nil)
			return
		}
	}
}

// vacate deletes a host's containers and services in a network that the store has lost, and whose name another network has taken.
func (s *simulation) vacate(h *host, n *engine.Network) {
	for _, c := range s.clients(h) {
		if c.network.ID == n.ID {
			s.stopContainer(c)
		}
	}
	for _, ep := range h.View().EndpointsOf(n.ID) {
		if ep.Balanced && !ep.Implied {
			s.begin(h, deleteService, func(d *engine.Engine) error { return d.DeleteEndpoint(s.ctx, ep, false) }, nil)
		}
	}
}

// converged returns an error unless the store and all members agree with the list of containers.
func (s *simulation) converged() error {
	networks, endpoints := s.storedNetworks(), s.storedEndpoints()
	var all []*container
	var attached []*rig.Container
	for _, h := range s.members() {
		if err := s.hostConverged(h, networks); err != nil {
			return fmt.Errorf("%s: %w", h, err)
		}
		for _, c := range s.clients(h) {
			all, attached = append(all, c), append(attached, c.attached)
		}
	}
	if err := cmp.Or(s.storeConverged(endpoints, all), s.floatingConverged(), s.routeConverged(s.restored), rig.Connected(attached...)); err != nil {
		return err
	}
	for _, c := range all {
		neighbors := slices.DeleteFunc(slices.Clone(all), func(other *container) bool { return other.network.ID != c.network.ID })
		if err := cmp.Or(s.namesConverged(c, neighbors, endpoints), s.policiesConverged(c, neighbors)); err != nil {
			return fmt.Errorf("%s: %w", c, err)
		}
	}
	return nil
}

func describe(n *engine.Network) string {
	text := fmt.Sprintf("%s %.12s", n.Name, n.ID)
	for _, p := range n.Policies {
		text += " " + p.Name
	}
	return text
}

func (s *simulation) hostConverged(h *host, networks map[string]*engine.Network) error {
	var has, want []string
	for _, n := range h.View().Networks() {
		has = append(has, describe(n))
	}
	for _, n := range networks {
		want = append(want, describe(n))
	}
	slices.Sort(has)
	slices.Sort(want)
	failures := slices.DeleteFunc(h.Failures(), func(f core.Failure) bool {
		return errors.Is(f.Err, cnm.Exhausted) && networks[f.ID] != nil && s.poolFull(networks[f.ID])
	})
	switch self := h.Self(); {
	case !slices.Equal(has, want):
		return fmt.Errorf("has the networks %q, and the store %q", has, want)
	case len(h.View().Sandboxes()) != len(s.clients(h)):
		return fmt.Errorf("has %d sandboxes for %d containers", len(h.View().Sandboxes()), len(s.clients(h)))
	case len(self.Keys) > 1:
		return fmt.Errorf("is still rotating its key, and waits for %q", self.Waits)
	case len(failures) > 0:
		return fmt.Errorf("has the failures %v", failures)
	}
	return nil
}

// poolSize returns how many IPv4 addresses a network has for endpoints.
func poolSize(n *engine.Network) int {
	const reserved = 2 // the network's and the broadcast address
	return 1<<(32-n.Subnets4[0].Pool.Prefix.Bits()) - reserved
}

// poolFull reports whether containers and services have all IPv4 addresses of a network. Resting and spare addresses do not count.
func (s *simulation) poolFull(n *engine.Network) bool {
	free := poolSize(n)
	for _, e := range s.storedEndpoints() {
		if e.NetworkID == n.ID && slices.ContainsFunc(e.Addresses, netip.Addr.Is4) {
			free--
		}
	}
	return free <= 0
}

// storeConverged checks that the store has exactly the containers, and a service for each that needs one while there is an address for it.
func (s *simulation) storeConverged(endpoints []storedEndpoint, all []*container) error {
	for _, c := range all {
		if !slices.ContainsFunc(endpoints, func(e storedEndpoint) bool {
			return e.id == c.attached.Endpoint.ID && slices.Equal(sorted(e.Addresses), sorted(c.addresses))
		}) {
			return fmt.Errorf("the store lacks %s", c)
		}
		if c.service != "" && !s.poolFull(c.network) && !slices.ContainsFunc(endpoints, func(e storedEndpoint) bool { return e.NetworkID == c.network.ID && e.Name == c.service }) {
			return fmt.Errorf("the store lacks the service of %s", c)
		}
	}
	for _, e := range endpoints {
		if (!e.Service || e.Implied) && !slices.ContainsFunc(all, func(c *container) bool {
			return c.attached.Endpoint.ID == e.id || (e.Service && c.network.ID == e.NetworkID && c.memberOf(e.Name))
		}) {
			return fmt.Errorf("the store has %+v, without a container", e)
		}
	}
	return nil
}

func addressesOf(containers []*container, selected func(*container) bool) (out []netip.Addr) {
	for _, c := range containers {
		if selected(c) {
			out = append(out, c.addresses...)
		}
	}
	return sorted(out)
}

// namesConverged checks a container's DNS answers and VIPs.
func (s *simulation) namesConverged(client *container, neighbors []*container, endpoints []storedEndpoint) error {
	got, balancers := client.balancers(), make(map[netip.Addr][]netip.Addr)
	for _, name := range s.queriedNames(client.network.ID) {
		service, tasks := strings.CutPrefix(name, "tasks.")
		want := addressesOf(neighbors, func(c *container) bool { return c.memberOf(service) || (c.name == name && c.holdsName()) })
		i := slices.IndexFunc(endpoints, func(e storedEndpoint) bool { return e.Service && e.NetworkID == client.network.ID && e.Name == service })
		switch {
		case i >= 0 && !tasks:
			for _, vip := range endpoints[i].Addresses {
				balancers[vip] = slices.DeleteFunc(slices.Clone(want), func(a netip.Addr) bool { return a.Is4() != vip.Is4() })

				local := addressesOf(neighbors, func(c *container) bool { return c.host == client.host && c.memberOf(service) })
				local = slices.DeleteFunc(local, func(a netip.Addr) bool { return a.Is4() != vip.Is4() })
				if slices.Equal(got[vip], local) && mayStayLocal(client, service, neighbors) {
					balancers[vip] = local
				}
			}
			want = sorted(endpoints[i].Addresses)
		case i < 0 && tasks:
			want = nil
		}
		if got := client.resolve(name); !slices.Equal(got, want) {
			return fmt.Errorf("resolves %s to %v, want %v", name, got, want)
		}
	}
	for _, m := range []map[netip.Addr][]netip.Addr{got, balancers} {
		maps.DeleteFunc(m, func(_ netip.Addr, backends []netip.Addr) bool { return len(backends) == 0 })
	}
	if !maps.EqualFunc(got, balancers, slices.Equal) {
		return fmt.Errorf("has the VIPs %v, want %v", got, balancers)
	}
	return nil
}

// mayStayLocal reports whether a client may use only its own host's backends of a service. It may if it is a backend of another
// service, of which each host has the same share.
func mayStayLocal(client *container, service string, neighbors []*container) bool {
	findShares := func(name string) map[*host]float64 {
		members := slices.DeleteFunc(slices.Clone(neighbors), func(c *container) bool { return !c.memberOf(name) })

		shares := map[*host]float64{}
		for _, c := range members {
			shares[c.host]++
		}
		for h := range shares {
			shares[h] /= float64(len(members))
		}
		return shares
	}

	return !client.memberOf(service) && slices.ContainsFunc([]string{client.service, client.alias}, func(own string) bool {
		return own != "" && maps.Equal(findShares(own), findShares(service))
	})
}

// policiesConverged checks which policies restrict a container, and which sources they permit.
func (s *simulation) policiesConverged(c *container, neighbors []*container) error {
	restricted, permitted, shared := make(map[uint32]bool), make(map[uint32][]netip.Addr), make(map[uint32]uint32)
	for _, part := range c.host.Observed() {
		for _, i := range part.Intents {
			if i.Kind == netstate.Restrict && part.Owner == c.attached.Endpoint.Owner() {
				restricted[i.PolicyNumber] = true
			} else if i.Kind == netstate.Share {
				shared[i.PolicyNumber] = i.Sources
			} else if i.Kind == netstate.Permit && i.Source.IsGlobalUnicast() {
				permitted[i.PolicyNumber] = append(permitted[i.PolicyNumber], i.Source)
			}
		}
	}
	for _, p := range c.host.View().Network(c.network.ID).Policies {
		from, to, _ := strings.Cut(p.Name, "-to-")
		got, want := sorted(permitted[cmp.Or(shared[p.Number], p.Number)]), addressesOf(neighbors, func(c *container) bool { return c.app == from })
		if restricted[p.Number] != (c.app == to) || (c.app == to && !slices.Equal(got, want)) {
			return fmt.Errorf("policy %s restricts it: %t; it permits %v, want %v", p.Name, restricted[p.Number], got, want)
		}
	}
	return nil
}

// compareWithFreshStart restarts all members on empty kernels, which must come to hold what the old ones held.
func (s *simulation) compareWithFreshStart() {
	s.Logf("EVENT start all members on empty kernels")
	before := make(map[*host][]string)
	for _, h := range s.members() {
		before[h] = s.picture(h)
	}
	for _, h := range s.order {
		h.Kill()
		h.changed.Store(true)
		h.lastFault = time.Now()
	}
	s.restartElections()
	for _, h := range s.members() {
		h.ResetKernel()
		h.Start()
	}
	s.eventually("equal a fresh start", func() error {
		s.wait(0)
		for _, h := range s.members() {
			if fresh := s.picture(h); !slices.Equal(before[h], fresh) {
				return errors.New(h.String() + " differs (- only before, + only fresh):" + missing("\n- ", before[h], fresh) + missing("\n+ ", fresh, before[h]))
			}
		}
		return cmp.Or(s.floatingConverged(), s.routeConverged(false))
	})
}

func missing(mark string, lines, from []string) (text string) {
	for _, line := range lines {
		if !slices.Contains(from, line) {
			text += mark + line
		}
	}
	return text
}

// picture returns a host's kernel as sorted lines: its own namespace and those of its containers.
func (s *simulation) picture(h *host) (lines []string) {
	namespaces := []string{""}
	for _, c := range s.clients(h) {
		namespaces = append(namespaces, c.namespace)
		lines = append(lines, fmt.Sprint(c.namespace, " VIPs ", c.balancers()))
	}
	parts, err := h.Kernel().Observe(s.ctx, namespaces...)
	s.fail(err)
	for _, p := range parts {
		for i, link := range p.Links {
			if link.MAC[1] == 0xfa && link.MAC[2] == 0xce { // chosen by the fake kernel
				p.Links[i].MAC = netstate.MAC{}
			}
		}
		prefix := p.Namespace + " " + p.Owner + " "
		lines = slices.Concat(lines, render(prefix, p.Links), render(prefix, p.Addrs), render(prefix, p.Routes), render(prefix, p.Neighbors),
			render(prefix, p.Forwards), render(prefix, p.Limits), render(prefix, p.Intents))
	}
	for _, namespace := range namespaces {
		for _, table := range h.Kernel().Tables(namespace) {
			switch table.(type) {
			case netstate.Balancers, netstate.Floating: // the first is listed above, and another host may win the election
			default:
				content, err := json.Marshal(table)
				s.fail(err)
				lines = append(lines, fmt.Sprintf("%s %s %s", namespace, table, content))
			}
		}
	}
	slices.Sort(lines)
	return lines
}

func render[T fmt.Stringer](prefix string, objects []T) (lines []string) {
	for _, o := range objects {
		lines = append(lines, prefix+o.String())
	}
	return lines
}
