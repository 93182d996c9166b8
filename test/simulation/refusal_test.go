package simulation

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

// This file checks that operations succeed while the cluster is calm: all hosts follow the store, and none has been removed.
// Distances and a full disk are no excuse, except on the host with that disk. A container's start is also checked at other times.

func (s *simulation) calm() bool {
	return s.Store.Quorum() && !slices.ContainsFunc(s.order, func(h *host) bool { return !h.inSync() || h.Uplink.Revoked() })
}

// noteTrouble records whether the cluster is calm, and which starts may fail for what they ask.
func (s *simulation) noteTrouble(endpoints []storedEndpoint) {
	for _, h := range s.order {
		if h.DiskFull() {
			h.lastFull = time.Now()
		} else {
			h.lastRoom = time.Now()
		}
	}
	if !s.calm() {
		s.lastTrouble = time.Now()
	}
	for _, c := range s.containers {
		c.excused = c.excused || (c.attached == nil && s.collides(c, endpoints, s.pending))
	}
}

// diskTime is how long a host may take to notice that its disk has room again.
const diskTime = 35 * time.Second

func (h *host) hasRoom() bool { return !h.DiskFull() && time.Since(h.lastFull) > diskTime }

// undisturbed reports whether the cluster has been calm since a time, and a host's disk has room.
func (s *simulation) undisturbed(h *host, since time.Time) bool {
	return s.lastTrouble.Before(since) && s.calm() && h.Running() && h.hasRoom()
}

// collides reports whether another endpoint may have the name or address that a starting container asks for, or the last free address.
func (s *simulation) collides(c *container, endpoints []storedEndpoint, pending int) bool {
	if s.declaring > 0 && c.address.IsValid() {
		return true
	}
	used := make(map[netip.Addr]bool)
	for _, other := range s.containers {
		if other == c || other.network.ID != c.network.ID {
			continue
		}
		if other.name == c.name || (other.attached == nil && c.address.IsValid()) {
			return true
		}
		for _, address := range other.addresses {
			used[address] = true
		}
	}
	for _, e := range endpoints {
		if e.NetworkID == c.network.ID && e.Name == c.name && e.Node != c.host.ID() {
			return true
		}
		for _, address := range e.Addresses {
			used[address] = used[address] || (e.NetworkID == c.network.ID && e.Name != c.name)
		}
	}
	free := poolSize(c.network) - 2*pending // each operation may take an address and a VIP
	for address, is := range used {
		if is && address.Is4() {
			free--
		}
	}
	// The address may be meant for a network of the same name that could not be created.
	outside := c.address.IsValid() && !c.network.IPAM.IPv4[0].Pool.Contains(c.address)
	return used[c.address] || outside || free < 0 || len(s.Store.List(networkKeys+c.network.ID)) == 0
}

// outcome is what a container's start must come to.
type outcome string

const (
	anyOutcome       outcome = ""
	startsWhileCalm  outcome = "succeeds in a calm cluster"
	startsRegardless outcome = "succeeds although another host is out"
	refusedAsTaken   outcome = "is refused a running container's name or address"
	refusedAsFull    outcome = "is refused on a full disk"
)

// The counters of all starts, and of those whose outcome is checked.
const allStarts, judgedStarts = "starts", "starts that are judged"

// expect returns the outcome that the manual promises for a start that has just returned with err.
func (s *simulation) expect(c *container, err error) outcome {
	h := c.host
	follows := h.Running() && !h.Uplink.Revoked() && s.Store.Quorum() && c.began.Sub(h.lastFault) > syncTime
	switch calm := s.undisturbed(h, c.began); {
	case h.DiskFull() && h.lastRoom.Before(c.began):
		return refusedAsFull
	case !follows || !h.hasRoom():
		return anyOutcome
	case slices.ContainsFunc(s.containers, c.losesTo):
		return refusedAsTaken
	case c.excused:
		return anyOutcome
	case calm:
		return startsWhileCalm
	case c.address.IsValid() || errors.Is(err, cnm.Exhausted): // a host that is out keeps its addresses, and acknowledges no release
		return anyOutcome
	}
	return startsRegardless
}

// losesTo reports whether another container has had the name or address that c asks for during all of its start.
func (c *container) losesTo(other *container) bool {
	h := other.host
	steady := other.attached != nil && !other.stopping && other.started.Before(c.began) && h.inSync() && h.hasRoom() && !h.Uplink.Revoked()
	return steady && other.network.ID == c.network.ID && !c.spansRestore &&
		((other.name == c.name && other.holdsName()) || slices.Contains(other.addresses, c.address))
}

// checkStart checks the outcome of a container's start.
func (s *simulation) checkStart(c *container, err error) error {
	s.stats.add(allStarts)
	want := s.expect(c, err)
	if want == anyOutcome {
		return nil
	}
	s.stats.add(judgedStarts)
	s.stats.add("checked: a start " + string(want))
	switch starts := want == startsWhileCalm || want == startsRegardless; {
	case starts && err != nil:
		return fmt.Errorf("%s does not start, without a reason: %w", c, err)
	case !starts && err == nil:
		return fmt.Errorf("%s starts; want that it %s", c, want)
	case !starts:
	case slices.ContainsFunc(s.order, func(h *host) bool { return h.DiskFull() }):
		s.stats.add("checked: a start beside a full disk")
	case len(s.distances) > 0:
		s.stats.add("checked: a start among distant hosts")
	}
	return nil
}

// checkRefusal returns an error if an operation has failed for another reason than what it asked for.
func (s *simulation) checkRefusal(h *host, what kind, start time.Time, err error) error {
	full := errors.Is(err, syscall.ENOSPC)
	failed := full || slices.ContainsFunc([]error{engine.Unavailable, engine.Timeout, cnm.Internal}, func(k error) bool { return errors.Is(err, k) })
	if (failed && s.undisturbed(h, start)) || (full && what == stopContainer) {
		return fmt.Errorf("%s cannot %s, without a reason: %w", h, what, err)
	}
	return nil
}
