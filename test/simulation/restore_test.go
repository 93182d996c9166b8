package simulation

import (
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

// restores tracks the one limit that the checks allow for. A restored store forgets who has claimed and released an address since the
// backup, so such an address may get a second holder, or pass its rights on. It also forgets which hosts have joined a network since,
// so no release waits for them until they have caught up. The cluster must still converge.
type restores struct {
	// holder has the endpoint that the store has had last at each address.
	holder map[location]string
	// moved has the addresses that have changed hands since the backup, and forgotten those that had at a restore.
	moved, forgotten map[location]bool
	// unlisted has, for each host that has not caught up since a restore, the networks in which the store lost all its containers.
	unlisted map[*host][]string
	// restored is true once the store has been restored.
	restored bool
}

func newRestores() restores {
	return restores{
		holder: make(map[location]string), moved: make(map[location]bool), forgotten: make(map[location]bool), unlisted: make(map[*host][]string),
	}
}

func (s *simulation) noteBackup() { clear(s.moved) }

// noteRestore is called right after a restore, with the endpoints that the store had until then.
func (s *simulation) noteRestore(before []storedEndpoint) {
	s.restored = true
	stored := s.storedEndpoints()
	for _, c := range s.containers {
		listed := func(e storedEndpoint) bool { return e.Node == c.host.ID() && e.NetworkID == c.network.ID && !e.Service }
		if !slices.ContainsFunc(stored, listed) {
			s.unlisted[c.host] = append(s.unlisted[c.host], c.network.ID)
		}
	}
	for _, e := range stored { // a deleted service is back until its host withdraws it, and that host may free the VIP first
		if e.Service && !slices.ContainsFunc(before, func(b storedEndpoint) bool { return b.id == e.id }) {
			for _, address := range e.Addresses {
				s.forgotten[location{e.NetworkID, address}] = true
			}
		}
	}
	for at := range s.moved {
		s.forgotten[at] = true
	}
	for _, c := range s.containers { // the store may forget a claim whose address no kernel has yet
		c.spansRestore = c.spansRestore || c.attached == nil
	}
	for _, h := range s.order {
		h.lastFault = time.Now()
	}
}

func (s *simulation) noteHeld(at location, c *container) {
	if c.attached == nil || c.since.Equal(time.Now()) {
		s.moved[at] = true
	}
	if c.spansRestore {
		s.forgotten[at] = true
	}
}

// hasLostService reports whether a host has a service at a floating address in a network that a restore has removed from the store.
// Such a service stays until the operator deletes it.
func (s *simulation) hasLostService(h *host, address netip.Addr) bool {
	v := h.View()
	at := func(ep *engine.Endpoint) bool {
		return slices.Contains(cnm.FloatingAddresses(ep.IngressPorts), address)
	}
	return s.restored && slices.ContainsFunc(v.Networks(), func(n *engine.Network) bool {
		return len(s.Store.List(networkKeys+n.ID)) == 0 && slices.ContainsFunc(v.EndpointsOf(n.ID), at)
	})
}

func (s *simulation) noteStored(at location, id string) {
	if s.holder[at] != id {
		s.holder[at], s.moved[at] = id, true
	}
}
