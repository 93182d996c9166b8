package simulation

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/engine"
)

// This file checks floating addresses. It reads the candidates from the store, and the holders from the kernels.

const (
	// failoverTime and healTime are the manual's: until another host takes over, and until one holder remains.
	failoverTime = 2 * time.Second
	healTime     = 5 * time.Second
	// learnTime is how long a host that follows the store may take to learn of a service and to save it.
	learnTime = 2 * time.Second
)

// floatingState is what the simulation knows about a floating address.
type floatingState struct {
	address netip.Addr
	// candidates are the hosts that all services at the address admit; none without a service. changed is when they last changed.
	candidates []*host
	changed    time.Time
	// informed has the hosts that must know the current candidates, with or without the store.
	informed map[*host]bool
	holders  []*host
	// wrong has the current violations, each with the time by which it must end.
	wrong map[string]time.Time
}

func newFloatingStates() (out []*floatingState) {
	for _, address := range floatingAddresses() {
		out = append(out, &floatingState{address: address, informed: make(map[*host]bool)})
	}
	return out
}

// restartElections gives the elections their full time again, after a host has failed or returned.
func (s *simulation) restartElections() {
	for _, f := range s.floating {
		f.wrong = nil
	}
}

// createFloating creates a service at a floating address.
func (s *simulation) createFloating(h *host, n *engine.Network, e event) {
	draft := engine.Endpoint{Name: e.service, NetworkID: n.ID, Balanced: true, ServiceOptions: engine.ServiceOptions{IngressHosts: e.floating.hosts}}
	s.fail(engine.PublishFloating(e.floating.at.String() + ":80")(&draft))
	if e.floating.routed {
		s.fail(engine.PublishFloating(netip.AddrPortFrom(s.routed.address, e.floating.at.Port()).String() + ":80")(&draft))
	}
	start := time.Now()
	s.begin(h, e.kind, func(d *engine.Engine) error { _, err := d.CreateEndpoint(s.ctx, draft); return err }, func(err error) {
		if errors.Is(err, engine.Unsupported) && s.undisturbed(h, start) {
			s.fail(fmt.Errorf("a floating address is refused: %w", err))
		}
	})
}

func (s *simulation) checkFloating(endpoints []storedEndpoint) (err error) {
	for _, f := range s.floating {
		s.readCandidates(f, endpoints)
		before := f.holders
		f.holders = filter(s.order, func(h *host) bool { return slices.Contains(h.floating, f.address) })
		if err == nil && len(f.candidates)+len(f.holders)+len(f.wrong) > 0 {
			err = cmp.Or(s.checkHolders(f), s.checkStays(f, before))
		}
	}
	return err
}

func filter(hosts []*host, keep func(*host) bool) (out []*host) {
	for _, h := range hosts {
		if keep(h) {
			out = append(out, h)
		}
	}
	return out
}

func (s *simulation) readCandidates(f *floatingState, endpoints []storedEndpoint) {
	candidates, declared := s.order, false
	for _, e := range endpoints {
		if slices.Contains(e.IngressPorts, struct{ HostIP netip.Addr }{f.address}) {
			declared = true
			candidates = filter(candidates, func(h *host) bool { return len(e.IngressHosts) == 0 || slices.Contains(e.IngressHosts, h.Name) })
		}
	}
	if !declared {
		candidates = nil
	}
	if !slices.Equal(candidates, f.candidates) {
		f.candidates, f.changed = candidates, time.Now()
		clear(f.informed)
	}
	for _, h := range s.order {
		// A host may be ahead of the store with its own change, or have deleted its view from a full disk.
		if h.removed || time.Since(h.lastEdit) < syncTime || (!h.Running() && !h.hasRoom()) {
			delete(f.informed, h)
		} else if h.inSync() && h.hasRoom() && time.Since(f.changed) > learnTime {
			f.informed[h] = true
		}
	}
}

// checkHolders returns an error if a violation has lasted for longer than the manual allows.
func (s *simulation) checkHolders(f *floatingState) error {
	for what, deadline := range f.wrong { // nothing has changed since the last call
		if time.Now().After(deadline) {
			return fmt.Errorf("floating address %s: %s, for %s too long", f.address, what, time.Since(deadline))
		}
	}
	wrong := make(map[string]time.Time)
	note := func(limit time.Duration, what string) { wrong[what] = cmp.Or(f.wrong[what], time.Now().Add(limit)) }
	up := func(h *host) bool { return h.Running() && f.informed[h] }
	for side := range 2 {
		reachable := func(h *host) bool { return h.side == side && !h.Uplink.Cut() }
		switch holders := filter(f.holders, reachable); {
		case len(holders) == 0 && slices.ContainsFunc(filter(f.candidates, reachable), up):
			note(s.failoverLimit(reachable), fmt.Sprint("no holder on side ", side))
		case len(holders) > 1 && slices.ContainsFunc(holders, func(h *host) bool { return h.Running() }): // stopped daemons cannot settle it
			note(healTime, fmt.Sprint("several holders on side ", side))
		}
	}
	for _, h := range f.holders {
		if up(h) && !slices.Contains(f.candidates, h) && !s.hasLostService(h, f.address) {
			note(failoverTime, h.Name+" holds it and is no candidate")
		}
	}
	for what := range f.wrong {
		if _, lasts := wrong[what]; !lasts {
			s.stats.add("checked: the end of " + strings.TrimRight(what, " 01"))
		}
	}
	f.wrong = wrong
	return nil
}

// failoverLimit returns how long some hosts may be without a holder. One whose tunnels may reach no other member lets others go first.
func (s *simulation) failoverLimit(among func(*host) bool) time.Duration {
	const cutOffWait = 500 * time.Millisecond
	if len(filter(s.order, func(h *host) bool { return among(h) && h.Running() && !h.removed && h.hasRoom() })) < 2 {
		return failoverTime + cutOffWait
	}
	return failoverTime
}

// checkStays checks that the only holder keeps the address while the cluster is calm.
func (s *simulation) checkStays(f *floatingState, before []*host) error {
	if len(before) != 1 || slices.Contains(f.holders, before[0]) || s.pending > 0 {
		return nil
	}
	if h := before[0]; f.informed[h] && slices.Contains(f.candidates, h) && s.undisturbed(h, time.Now()) {
		return fmt.Errorf("%s has given up the floating address %s, without a reason", h, f.address)
	}
	return nil
}

// floatingConverged checks that each address with a candidate among the members has one holder, and that all members name it.
func (s *simulation) floatingConverged() error {
	for _, f := range s.floating {
		member := func(h *host) bool { return !h.removed }
		candidates, holders := filter(f.candidates, member), filter(f.holders, member)
		kept := slices.ContainsFunc(f.holders, func(h *host) bool { return h.removed && !h.Running() }) // by its kernel
		switch {
		case kept && len(holders) <= 1, len(holders) == 0 && len(candidates) == 0:
			continue
		case len(f.holders) != 1 || len(holders) != 1 || !slices.Contains(candidates, holders[0]):
			return fmt.Errorf("floating address %s has the holders %v, and the candidates %v", f.address, f.holders, candidates)
		}
		for _, h := range s.members() {
			all := h.FloatingAddresses()
			if !slices.ContainsFunc(all, func(a engine.FloatingAddress) bool { return a.Address == f.address && a.Host == holders[0].Name }) {
				return fmt.Errorf("%s holds %s, and %s reports %+v", holders[0], f.address, h, all)
			}
		}
	}
	return nil
}
