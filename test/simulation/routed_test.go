package simulation

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// This file checks the routed floating address.

const commandTimeout = 6 * time.Second

// prepareRouter sets up the router if a history uses it. Of five commands, one fails, one hangs, and one takes effect just within its time
// limit, which may be after a successor's.
func (s *simulation) prepareRouter(h history) {
	if !slices.ContainsFunc(h.events, func(e event) bool { return e.floating.routed }) {
		return
	}
	s.routed = &floatingState{address: netip.MustParseAddr("203.0.113.100"), informed: make(map[*host]bool)}
	refused := errors.New("refused")
	outcomes := []rig.Outcome{{Delay: commandTimeout - time.Millisecond}, {}, {Err: refused}, {Delay: time.Second}, {Delay: time.Hour, Err: refused}}
	s.Router.Behave(func(a rig.Attempt) rig.Outcome {
		s.stats.add("checked: a command starts with quorum")
		if !a.Quorum {
			s.fail(fmt.Errorf("%s starts its command without quorum", a.Host))
		}
		return outcomes[(a.Number+len(h.events))%len(outcomes)]
	})
}

// routedOf returns the routed addresses in a host's configuration. Every fourth host has none.
func (s *simulation) routedOf(host int) []engine.RoutedAddress {
	if s.routed == nil || host%4 == 2 {
		return nil
	}
	return []engine.RoutedAddress{{Address: s.routed.address, Command: []string{"/bin/move"}, Timeout: commandTimeout}}
}

// routeConverged checks that exactly the candidates answer at the routed address, that all members name one of them as the holder, and
// that the route ends there. A restore can bring back a holder that never knew of its successor, and which runs its command only when it
// restarts: mayStray excuses that.
func (s *simulation) routeConverged(mayStray bool) error {
	f := s.routed
	if f == nil {
		return nil
	}
	s.readCandidates(f, s.storedEndpoints())
	candidates := filter(f.candidates, func(h *host) bool { return !h.removed && h.Routed != nil })
	if answering := filter(s.members(), func(h *host) bool { return slices.Contains(h.Floating(), f.address) }); !slices.Equal(answering, candidates) {
		return fmt.Errorf("%v answer at %s, and the candidates are %v", answering, f.address, candidates)
	}
	if len(candidates) == 0 {
		return nil
	}
	var holder string
	for _, h := range s.members() {
		all := h.FloatingAddresses()
		i := slices.IndexFunc(all, func(a engine.FloatingAddress) bool { return a.Address == f.address })
		if i < 0 || all[i].Pending || all[i].CommandError+all[i].Fault+all[i].Problem != "" || (holder != "" && all[i].Host != holder) {
			return fmt.Errorf("%s reports %+v, and others the holder %q", h, all, holder)
		}
		holder = all[i].Host
	}
	i := slices.IndexFunc(candidates, func(h *host) bool { return h.Name == holder })
	if to := s.Router.Route(f.address); i < 0 || (to != candidates[i].Host && !mayStray) {
		return fmt.Errorf("%s is routed to %v; its holder is %s, and the candidates are %v", f.address, to, holder, candidates)
	}
	s.stats.add("checked: the route ends at a live holder")
	return nil
}
