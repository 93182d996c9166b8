package service

import (
	"bytes"
	"crypto/sha256"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// groupCount is how many groups a network's VIPs are divided into. A change of a service copies one group, and compares pointers to
// the rest: 100 of each is the least for 10,000 services.
const groupCount = 128

func groupOf(vip netip.Addr) int {
	address := vip.As16()
	return int(address[15]^address[14]) % groupCount
}

// behind is where connections to a VIP go.
type behind struct {
	// members are sorted.
	members  []netip.Addr
	affinity bool
}

// group has some VIPs of a network. Once a client has seen it, a copy takes its place for each change.
type group struct {
	behind map[netip.Addr]behind
	// shared has the services without affinity, which are the same for all clients.
	shared *netstate.BalancerGroup
}

func (g *group) has(vip netip.Addr, is behind) bool {
	var was behind
	if g != nil {
		was = g.behind[vip]
	}
	return slices.Equal(was.members, is.members) && (was.affinity == is.affinity || len(is.members) == 0)
}

func (g *group) clone() *group {
	if g == nil {
		return &group{make(map[netip.Addr]behind), &netstate.BalancerGroup{Slots: make(map[netip.Addr][]netip.Addr)}}
	}
	return &group{maps.Clone(g.behind), &netstate.BalancerGroup{Slots: maps.Clone(g.shared.Slots)}}
}

func (g *group) set(vip netip.Addr, is behind) {
	delete(g.behind, vip)
	delete(g.shared.Slots, vip)
	if len(is.members) == 0 {
		return
	}
	if g.behind[vip] = is; !is.affinity {
		g.shared.Slots[vip] = slots(is.members, enough(len(is.members)))
	}
}

// sticky reports whether the group has services with affinity.
func (g *group) sticky() bool { return len(g.behind) > len(g.shared.Slots) }

// of returns the group as a client with these endpoints has it.
func (g *group) of(own []*cnm.Endpoint, before func(vip netip.Addr) netip.Addr) *netstate.BalancerGroup {
	out := &netstate.BalancerGroup{Slots: maps.Clone(g.shared.Slots)}
	for vip, b := range g.behind {
		if b.affinity {
			out.Slots[vip] = []netip.Addr{choose(own, b.members, before(vip))}
		}
	}
	return out
}

// choose returns a client's backend under session affinity: its current one, while that exists. Clients without one divide
// themselves among the members: the one whose address gives the highest hash with the client's name is chosen (Thaler and Ravishankar,
// "Using name-based mappings to increase hit rates", 1998).
func choose(own []*cnm.Endpoint, members []netip.Addr, before netip.Addr) (best netip.Addr) {
	if slices.Contains(members, before) {
		return before
	}
	var client, most []byte
	for _, ep := range own {
		client = append(client, ep.ID...)
	}
	for _, member := range members {
		if sum := sha256.Sum256(append(slices.Clip(client), member.AsSlice()...)); bytes.Compare(sum[:], most) > 0 {
			most, best = sum[:], member
		}
	}
	return best
}
