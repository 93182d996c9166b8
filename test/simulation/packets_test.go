package simulation

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file checks that no packet passes which the policies forbid for its real sender, whichever container the firewall takes
// the sender for, and whether or not the receiver's host is still in the cluster.

// firewall holds the ingress rules that a host's kernel has.
type firewall struct {
	// restricted has the numbers of the policies that apply to each owner's link.
	restricted map[string][]uint32
	// sources has the addresses that each policy permits.
	sources map[uint32][]netip.Addr
}

func readFirewall(h *host) firewall {
	f := firewall{restricted: make(map[string][]uint32), sources: make(map[uint32][]netip.Addr)}
	shared := make(map[uint32]uint32)
	for _, part := range h.Observed() {
		for _, i := range part.Intents {
			switch {
			case i.Kind == netstate.Restrict:
				f.restricted[part.Owner] = append(f.restricted[part.Owner], i.PolicyNumber)
			case i.Kind == netstate.Share:
				shared[i.PolicyNumber] = i.Sources
			case i.Kind == netstate.Permit && i.Source.IsGlobalUnicast():
				f.sources[i.PolicyNumber] = append(f.sources[i.PolicyNumber], i.Source)
			}
		}
	}

	for number, list := range shared {
		f.sources[number] = f.sources[list]
	}
	return f
}

// checkPackets checks each packet that a container can send to a container that policies select.
func (s *simulation) checkPackets(endpoints []storedEndpoint) error {
	before := s.storedSince
	s.storedSince = make(map[string]time.Time)
	for _, e := range endpoints {
		if len(e.Addresses) > 0 {
			s.storedSince[e.id] = cmp.Or(before[e.id], time.Now())
		}
	}

	for _, receiver := range s.containers {
		if receiver.attached == nil || receiver.stopping || receiver.host.removed {
			continue
		}
		numbers := receiver.host.firewall.restricted[receiver.attached.Endpoint.Owner()]
		if err := s.checkSenders(receiver, numbers); err != nil {
			return err
		}
	}
	return s.checkDeparted()
}

// checkSenders checks who gets through the policies with these numbers.
func (s *simulation) checkSenders(receiver *container, numbers []uint32) error {
	h := receiver.host
	n := h.View().Network(receiver.network.ID)
	if n == nil || len(numbers) == 0 {
		return nil
	}

	var allowedApps []string
	for _, number := range numbers {
		i := slices.IndexFunc(n.Policies, func(p engine.Policy) bool { return p.Number == number })
		if i < 0 {
			return nil // the kernel has a policy that the host is still committing
		}
		from, _, _ := strings.Cut(n.Policies[i].Name, "-to-")
		allowedApps = append(allowedApps, from)
	}

	for _, sender := range s.containers {
		if sender == receiver || sender.network.ID != n.ID || sender.host.removed || slices.Contains(allowedApps, sender.app) {
			continue
		}
		for _, address := range sender.addresses {
			permits := func(number uint32) bool { return slices.Contains(h.firewall.sources[number], address) }
			if slices.ContainsFunc(numbers, permits) && s.connected(sender, h) && s.mustKnow(h, sender, address) {
				return fmt.Errorf("%s reaches %s from %s, although the policies allow only %q", sender, receiver, address, allowedApps)
			}
		}
	}
	return nil
}

// mustKnow reports whether a host has had the chance to learn that a container holds an address. If a restore has made the
// store forget that, the container's host must publish it first.
func (s *simulation) mustKnow(h *host, c *container, address netip.Addr) bool {
	if !s.forgotten[location{c.network.ID, address}] && !slices.Contains(s.unlisted[h], c.network.ID) {
		return true
	}
	if c.attached == nil || c.stopping {
		return false
	}

	since, stored := s.storedSince[c.attached.Endpoint.ID]
	return c.host == h || (stored && time.Since(since) > learnTime && h.inSync())
}

// leave takes a host out of the cluster as "dnet cluster leave --force" does. Its containers first get a second interface, as
// Docker's containers have one, and keep running with it.
func (s *simulation) leave(h *host) {
	var restricted []*container
	for _, c := range s.clients(h) {
		err := h.EditContainer(s.ctx, c.attached.Sandbox, func(sb *engine.Sandbox, _ []*engine.Endpoint) {
			sb.Runtime.Uplink = cnm.Uplink{Gateway: fmt.Sprint("veth", c.id)}
		})
		if err == nil && len(readFirewall(h).restricted[c.attached.Sandbox.Owner()]) > 0 {
			restricted = append(restricted, c)
		}
	}

	s.containers = slices.DeleteFunc(s.containers, func(c *container) bool { return c.host == h })
	s.departed = append(s.departed, restricted...)
	h.Uplink.Revoke()
	s.begin(h, leaveCluster, func(d *engine.Engine) error { return d.Cluster().Leave(s.ctx) }, func(err error) {
		if err == nil && h.Running() {
			h.Stop()
			h.Configure = func(config *engine.Config) { config.Shared = nil }
			h.Start()
		}
	})
}

// checkDeparted checks that a container which policies selected when its host left the cluster still has a filter on its other
// interface. No policy of the simulation allows a client there.
func (s *simulation) checkDeparted() error {
	for _, c := range s.departed {
		if len(c.host.firewall.restricted[c.attached.Sandbox.Owner()]) == 0 {
			return fmt.Errorf("%s is open to everyone, since its host has left the cluster", c)
		}
	}
	return nil
}

// addSplit ends some histories with a restore that gives an address a second holder, while a policy allows only one of the two.
// One of the hosts may then restart without quorum, or leave the cluster. Independent random events rarely meet like that.
func addSplit(seed uint64, base history) history {
	const stream = 10
	g := &generator{Rand: rand.New(rand.NewPCG(seed, stream)), history: base}
	g.placeHosts(false)
	for _, e := range base.events {
		g.follow(e)
		g.lastID = max(g.lastID, e.container.id)
	}
	if !g.oneIn(6) || len(g.members) < 2 {
		return base
	}

	for _, i := range g.members {
		g.events = append(g.events, event{kind: freeDisk, host: i}, event{kind: reconnect, host: i}, event{kind: startDaemon, host: i})
	}
	order := g.Perm(len(g.members))
	away, staying, serving := g.members[order[0]], g.members[order[1]], g.member()
	apps := pick(g, []string{"front", "back"}, []string{"back", "front"})
	network := networkSpec{name: splitNetwork, bits: 24, encrypted: g.oneIn(2), ipv6: g.oneIn(3)}
	contested := address4(splitNetwork, 100)
	start := func(host, id int, app string, address netip.Addr) event {
		spec := containerSpec{id: id, name: app, app: app, address: address}
		return event{kind: startContainer, host: host, network: network, container: spec, pause: 2 * time.Second}
	}

	g.events = append(g.events,
		event{kind: regainQuorum, pause: 5 * time.Second},
		event{kind: createNetwork, host: staying, network: network, pause: 3 * time.Second},
		event{kind: createPolicy, host: staying, network: network, from: "front", to: "db", pause: time.Second},
		start(serving, g.lastID+1, "db", netip.Addr{}),
		event{kind: backUp},
		start(away, g.lastID+2, apps[0], contested),
		event{kind: cutFromStore, host: away},
		event{kind: restore, pause: 5 * time.Second},
		start(staying, g.lastID+3, apps[1], contested),
		event{kind: reconnect, host: away, pause: syncTime + 2*learnTime})

	switch g.IntN(3) {
	case 0:
		g.events = append(g.events, event{kind: loseQuorum}, event{kind: killDaemon, host: serving}, event{kind: startDaemon, host: serving, pause: time.Second})
	case 1:
		g.events = append(g.events, event{kind: leaveCluster, host: serving, pause: 5 * time.Second})
	}
	return g.history
}

// splitNetwork is the network of addSplit. It is none of networkNames, so its subnet is 10.0.0.0/24.
const splitNetwork = "split"
