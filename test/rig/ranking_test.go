package rig_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster/liveness"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// backendState is a backend's state, as set by its runtime and by the operator.
type backendState struct {
	health                                       string
	signalled, marked, disabled, drained, silent bool
}

func (s backendState) usable() bool   { return s.health == "" && !s.disabled && !s.drained }
func (s backendState) stopping() bool { return s.signalled || s.marked }

// rankLab has a published service with two backends and a client on each host.
type rankLab struct {
	*rig.Cluster
	shop              *engine.Network
	service           *engine.Endpoint
	backends, clients []*rig.Container
	states            map[*rig.Container]backendState
	preferLocal       bool
	// lost is true if the hosts that are cut off have been so for longer than liveness.LostAfter.
	lost bool
}

func newRankLab(c *rig.Cluster) *rankLab {
	l, draft := &rankLab{Cluster: c, states: make(map[*rig.Container]backendState)}, rig.Overlay("shop", false)
	draft.Internal = false // or no published port leads to its backends
	var err error
	l.shop, err = c.Hosts()[0].CreateNetwork(c.T.Context(), draft)
	must(c, err)
	l.service = portLab{c, l.shop}.create(c.Hosts()[0], l.shop, "web", 8080)
	for _, h := range c.Hosts() {
		l.clients = append(l.clients, h.MustAttach(l.shop, engine.Endpoint{Name: "client-" + h.String()}))
		for i := range 2 {
			l.backends = append(l.backends, h.MustAttach(l.shop, engine.Endpoint{Name: fmt.Sprint("web", i, "-", h), Service: "web"}))
		}
	}
	return l
}

func (l *rankLab) set(b *rig.Container, s backendState) {
	ctx, h := l.T.Context(), b.Host
	l.states[b] = s
	must(l.Cluster, h.EditContainer(ctx, b.Sandbox, func(sb *engine.Sandbox, _ []*engine.Endpoint) {
		sb.Runtime.Health, sb.Runtime.Stopping, sb.Runtime.NotListening = s.health, s.signalled, s.silent
	}))
	switch {
	case s.drained:
		must(l.Cluster, h.DrainMember(ctx, b.Endpoint, 0))
	case s.disabled:
		must(l.Cluster, h.DisableMember(ctx, b.Endpoint))
	default:
		must(l.Cluster, h.EnableMember(ctx, b.Endpoint))
	}
	if s.marked {
		must(l.Cluster, h.MarkStopping(ctx, b.Endpoint))
	}
}

// shuffle gives the backends random states, and cuts off some hosts. In some rounds few backends are ready, so that the
// lower ranks get tested too.
func (l *rankLab) shuffle(random *rand.Rand) {
	for _, h := range l.Hosts() {
		h.Uplink.SetCut(false)
	}
	l.Advance(20 * time.Second)
	l.preferLocal, l.lost = random.IntN(2) == 0, random.IntN(4) == 0
	must(l.Cluster, l.Hosts()[0].UpdateService(l.T.Context(), l.shop, l.service.ID, func(draft *engine.Endpoint) error {
		draft.PreferLocal = l.preferLocal
		return nil
	}))
	unusable := []backendState{{health: "unhealthy"}, {health: "starting"}, {health: "paused"}, {disabled: true}, {drained: true}}
	usable, stopping, silent := random.Float64(), random.Float64(), random.Float64()
	for _, b := range l.backends {
		var s backendState
		if random.Float64() > usable {
			s = unusable[random.IntN(len(unusable))]
		}
		if random.Float64() < stopping {
			s.signalled = random.IntN(2) == 0
			s.marked = !s.signalled
		}
		s.silent = random.Float64() < silent
		l.set(b, s)
	}
	l.Advance(2 * time.Second)
	for _, h := range l.Hosts() {
		h.Uplink.SetCut(random.IntN(4) == 0)
	}
	l.Advance(8 * time.Second)
	if l.lost {
		l.Advance(liveness.LostAfter)
	}
}

// expected returns the names of the candidates that should get a host's connections according to the manual, and the number of
// their rank.
func (l *rankLab) expected(candidates []*rig.Container, from *rig.Host, preferLocal, tryDown bool) (names []string, tier int) {
	var tiers [6][]string
	for _, b := range candidates {
		s, down := l.states[b], b.Host != from && (b.Host.Uplink.Cut() || from.Uplink.Cut())
		ready := s.usable() && !s.stopping()
		listens := !s.silent && !down
		for i, is := range []bool{
			ready && listens && preferLocal && b.Host == from, ready && listens, s.usable() && listens, ready && !down, s.usable() && !down, ready && tryDown,
		} {
			if is {
				tiers[i] = append(tiers[i], b.Endpoint.Name)
			}
		}
	}
	for i, names := range tiers {
		if names != nil {
			return slices.Sorted(slices.Values(names)), i
		}
	}
	return nil, len(tiers)
}

// afterForwarding returns the backends that get the connections for which a published port has chosen the named ones. The port
// only forwards to a backend's host, which then picks the best of its own backends.
func (l *rankLab) afterForwarding(chosen []string) (names []string) {
	for _, h := range l.Hosts() {
		own := slices.DeleteFunc(slices.Clone(l.backends), func(b *rig.Container) bool { return b.Host != h })
		if slices.ContainsFunc(own, func(b *rig.Container) bool { return slices.Contains(chosen, b.Endpoint.Name) }) {
			best, _ := l.expected(own, h, false, false)
			names = append(names, best...)
		}
	}
	slices.Sort(names)
	return names
}

// called returns the sorted names of the backends for which the callback is true.
func (l *rankLab) called(is func(*rig.Container) bool) (names []string) {
	for _, b := range l.backends {
		if is(b) {
			names = append(names, b.Endpoint.Name)
		}
	}
	slices.Sort(names)
	return names
}

func (l *rankLab) holding(addresses []netip.Addr) []string {
	return l.called(func(b *rig.Container) bool { return slices.Contains(addresses, addressOf(b)) })
}

func slotsOf(h *rig.Host) []netstate.IngressSlot {
	for _, table := range h.Kernel().Tables("") {
		if ingress, is := table.(netstate.Ingress); is && len(ingress.Ports) > 0 {
			return ingress.Ports[0].IPv4
		}
	}
	return nil
}

// behindPort finds the backends of a host's published port, by following each slot through the kernel of the host to which
// it forwards. It also returns the number of slots that lead to no backend.
func (l *rankLab) behindPort(entry *rig.Host) (names []string, dropped int) {
	hosts, tables := map[int]*rig.Host{0: entry}, make(map[*rig.Host][]netstate.IngressSlot)
	for _, h := range l.Hosts() {
		tables[h] = slotsOf(h)
		for _, peer := range entry.View().Self().IngressTunnels[0].Hosts {
			if peer.ID == h.ID() {
				hosts[peer.Number] = h
			}
		}
	}
	targets := make(map[*rig.Host][]netip.Addr)
	for i, slot := range tables[entry] {
		h := hosts[slot.Host]
		if i >= len(tables[h]) || !tables[h][i].Target.IsValid() {
			dropped++
			continue
		}
		targets[h] = append(targets[h], tables[h][i].Target.Addr())
	}
	return l.called(func(b *rig.Container) bool {
		return slices.ContainsFunc(cnm.BackendAddresses(b.Host.View(), b.Endpoint), func(a netip.Addr) bool { return slices.Contains(targets[b.Host], a) })
	}), dropped
}

// check compares the VIP rules, published port, DNS answers and "why" output of a client's host with the manual's ranking.
// It returns the rank that gets the VIP's connections.
func (l *rankLab) check(when string, client *rig.Container) (tier int) {
	l.T.Helper()
	h := client.Host
	same := func(what string, got, want []string) {
		l.T.Helper()
		if !slices.Equal(got, want) {
			l.T.Fatalf("%s, on %s, %s: %v, want %v; prefer-local %t, lost %t, states %+v", when, h, what, got, want, l.preferLocal, l.lost, l.states)
		}
	}
	want, tier := l.expected(l.backends, h, l.preferLocal, true)
	same("the VIP's rules", l.holding(client.Backends(l.service.IPv4.Addr())), want)
	said, to := why.AtVIP(h.View(), h.View().Members(client.Sandbox.ID), l.shop.ID, "web", true, func(string) string { return "" })
	same("why, for the VIP", l.called(func(b *rig.Container) bool { return len(to) > 0 && strings.Contains(said, b.Endpoint.Name) }), want)

	want, _ = l.expected(l.backends, h, false, true)
	same("DNS", l.holding(h.Naming.Resolve(client.Sandbox.ID, "tasks.web").Addresses), want)

	want, _ = l.expected(l.backends, h, l.preferLocal, !l.lost)
	got, dropped := l.behindPort(h)
	same(fmt.Sprintf("the port's slots, of which %d end nowhere", dropped), append(got, make([]string, dropped)...), l.afterForwarding(want))
	counts := make(map[string]int)
	for _, b := range l.backends {
		if slices.Contains(want, b.Endpoint.Name) {
			counts[strings.TrimPrefix(b.Host.ID(), h.ID())]++ // this host is ""
		}
	}
	if answer, _ := h.PublishedAt(netstate.SCTP, 8080, false); !maps.Equal(answer.Ready, counts) {
		l.T.Fatalf("%s, on %s, why counts the port's backends as %v, want %v", when, h, answer.Ready, counts)
	}
	return tier
}

// For any mix of backend states and unreachable hosts, the VIP's rules, the published port's slots, DNS and why must follow
// the same ranking. That must also be true immediately after a daemon restarts.
func TestAllFollowTheRanking(t *testing.T) {
	random := rand.New(rand.NewPCG(kerneltest.Seed(t), 0))
	rig.Run(t, 3, func(c *rig.Cluster) {
		l, tiers := newRankLab(c), make(map[int]bool)
		for round := 0; round < kerneltest.Count(15, 300) || len(tiers) < 7; round++ {
			l.shuffle(random)
			for _, client := range l.clients {
				tiers[l.check(fmt.Sprint("in round ", round), client)] = true
			}
			client := l.clients[random.IntN(len(l.clients))]
			if random.IntN(2) == 0 {
				client.Host.Kill()
			}
			client.Host.Stop()
			client.Host.Start()
			for step := range 12 {
				l.check(fmt.Sprintf("in round %d, %d half seconds after a restart", round, step), client)
				c.Advance(time.Second / 2)
			}
		}
	})
}

// A daemon's saved list of unreachable hosts may be out of date when it restarts. One answered probe must override it, and a
// reboot must discard it.
func TestRestartBesideAHostThatIsBack(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		l, h, other := newRankLab(c), c.Hosts()[0], c.Hosts()[2]
		missReturn := func() {
			other.Uplink.SetCut(true)
			c.Advance(2 * liveness.LostAfter)
			l.check("during the outage", l.clients[0])
			writes := h.DiskWrites()
			c.Advance(10 * time.Minute)
			if more := h.DiskWrites() - writes; more > 0 {
				c.T.Errorf("%d writes to the disk while a host stays down", more)
			}
			h.Stop()
			other.Uplink.SetCut(false)
		}
		missReturn()
		h.Start()
		if h.Shared.Down(other.ID()) {
			c.T.Error("names and addresses may be taken from the host, on an earlier process's word")
		}
		c.Advance(time.Second)
		l.check("a second after the start", l.clients[0])
		h.Kill()
		h.Start()
		l.check("at the next start", l.clients[0])

		missReturn()
		h.ResetKernel()
		h.Start()
		if down := h.View().Elsewhere(l.shop.ID).Down; len(down) > 0 {
			c.T.Errorf("with a new kernel, the hosts %v count as down", down)
		}
	})
}
