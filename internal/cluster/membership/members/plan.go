// Package members decides which hosts of a cluster keep its store, and has the store's members agree.
//
// One member is as good as two: of two, each is needed. So a cluster has one, and from three hosts on it has three, of
// which any may fail. The host whose member leads decides; the others see in the list of members what they are to do.
package members

import (
	"cmp"
	"net/netip"
	"slices"
)

// Enough is how many hosts keep the store of a cluster that has as many.
const Enough = 3

// Host is one of the cluster's.
type Host struct {
	Address netip.Addr
	// Alive says that it has reported lately.
	Alive bool
}

// Member is a member of the store.
type Member struct {
	ID uint64
	// Address is that of its host.
	Address netip.Addr
	// Learner says that it gets all data, and has no vote yet.
	Learner bool
	// Started says that its host has run it, and Ready that it has caught up.
	Started, Ready bool
}

// change is what is to be done to the list of members, one after the other.
type change struct {
	remove  []uint64
	learn   []netip.Addr
	promote []uint64
}

// Settled reports whether members are right for the administrator hosts at some addresses, so that Lead would change nothing.
func Settled(members []Member, administrators []netip.Addr) bool {
	want := 1
	if len(administrators) >= Enough {
		want = Enough
	}
	return len(members) == want && !slices.ContainsFunc(members, func(m Member) bool { return m.Learner || !slices.Contains(administrators, m.Address) })
}

// plan says what the host that leads is to do next; own is its address. Its member always stays.
func plan(members []Member, hosts []Host, own netip.Addr) (c change) {
	alive := make(map[netip.Addr]bool)
	for _, h := range hosts { // a host that was installed anew may be there twice
		alive[h.Address] = alive[h.Address] || h.Alive
	}
	var voters, learners, others []Member
	for _, m := range members {
		_, known := alive[m.Address]
		switch {
		case m.Address != own && (!known || m.Learner && !alive[m.Address]):
			c.remove = append(c.remove, m.ID) // its host has left, or does not come
		case m.Learner:
			learners = append(learners, m)
		default:
			voters = append(voters, m)
		}
		if m.Address != own {
			others = append(others, m)
		}
	}
	if len(c.remove) > 0 {
		return c
	}
	if len(alive) < Enough {
		for _, m := range others {
			c.remove = append(c.remove, m.ID)
		}
		return c
	}
	if lacking := Enough - len(voters) - len(learners); lacking > 0 {
		c.learn = candidates(members, hosts)
		c.learn = c.learn[:min(lacking, len(c.learn))]
		return c
	}
	// All at once: a single one more would make two.
	if !slices.ContainsFunc(learners, func(m Member) bool { return !m.Ready }) {
		for _, m := range learners {
			c.promote = append(c.promote, m.ID)
		}
	}
	return c
}

// candidates are the hosts that could keep the store, too.
func candidates(members []Member, hosts []Host) (out []netip.Addr) {
	for _, h := range hosts {
		if h.Alive && !slices.ContainsFunc(members, func(m Member) bool { return m.Address == h.Address }) {
			out = append(out, h.Address)
		}
	}
	slices.SortFunc(out, func(a, b netip.Addr) int { return cmp.Compare(a.String(), b.String()) })
	return slices.Compact(out)
}
