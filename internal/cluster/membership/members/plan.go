// Package members decides which hosts of a cluster run an etcd member, and updates etcd's member list to match.
//
// Two members tolerate no more failures than one. So a cluster has one member until it has three hosts, and then three
// members, any one of which may fail. The leader's host decides; the other hosts follow the member list.
package members

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

// Enough is the target number of etcd members. A cluster with fewer hosts than this runs a single member.
const Enough = 3

// Wanted returns how many voting etcd members a cluster should have, given the number of hosts that could run one.
func Wanted(hosts int) int {
	if hosts >= Enough {
		return Enough
	}
	return 1
}

// Host is a host that is or could become an etcd member.
type Host struct {
	Address netip.Addr
	// Alive is true if the host has sent a heartbeat recently.
	Alive bool
	// Failed is true if the host has lately been a learner that did not become ready.
	Failed bool
}

// Member is an entry in etcd's member list.
type Member struct {
	ID uint64
	// Address is the address of the member's host.
	Address netip.Addr
	// Learner is true for a member that replicates data but does not vote yet.
	Learner bool
	// Started is true once the host has started the member, and Ready once the member has caught up with the leader.
	Started, Ready bool
	// Since is when this host first saw the learner. Overdue is true if the learner is still not ready after membership.LearnerTime.
	Since   time.Time
	Overdue bool
}

// change lists the members to remove, add as learners and promote, in that order.
type change struct {
	remove  []uint64
	learn   []netip.Addr
	promote []uint64
}

// Settled reports whether the etcd member list is complete, leaving [Client.Lead] nothing to change. The list must have
// the target size, and every member must vote and run on an administrator host. The administrators parameter lists the
// addresses of the administrator hosts.
func Settled(members []Member, administrators []netip.Addr) bool {
	return len(members) == Wanted(len(administrators)) && !slices.ContainsFunc(members, func(m Member) bool { return m.Learner || !slices.Contains(administrators, m.Address) })
}

// plan returns the next change to the etcd member list. The "own" parameter is the address of the etcd leader, which is
// never removed.
func plan(members []Member, hosts []Host, own netip.Addr) (c change) {
	alive := make(map[netip.Addr]bool)
	for _, h := range hosts { // a reinstalled host may be listed twice
		alive[h.Address] = alive[h.Address] || h.Alive
	}
	var voters, learners, others []Member
	for _, m := range members {
		_, known := alive[m.Address]
		switch {
		case m.Address != own && (!known || (m.Learner && !alive[m.Address])):
			c.remove = append(c.remove, m.ID) // the member's host has left the cluster, or the member is a learner whose host is down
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
		untried, failed := candidates(members, hosts)
		c.learn = append(untried, failed...)
		c.learn = c.learn[:min(lacking, len(c.learn))]
		return c
	}
	// Remove an overdue learner only if an untried host can replace it. Otherwise keep it, since it may still become ready.
	untried, _ := candidates(members, hosts)
	for _, m := range learners {
		if m.Overdue && len(c.remove) < len(untried) {
			c.remove = append(c.remove, m.ID)
		}
	}
	// Promote the learners only once all of them are ready, so that the cluster is not left with exactly two voting
	// members.
	if !slices.ContainsFunc(learners, func(m Member) bool { return !m.Ready }) {
		for _, m := range learners {
			c.promote = append(c.promote, m.ID)
		}
	}
	return c
}

// candidates returns the addresses of the live hosts that are not members yet, sorted.
func candidates(members []Member, hosts []Host) (untried, failed []netip.Addr) {
	sorted := slices.SortedFunc(slices.Values(hosts), func(a, b Host) int { return cmp.Compare(a.Address.String(), b.Address.String()) })
	for _, h := range sorted {
		switch {
		case !h.Alive || slices.ContainsFunc(members, func(m Member) bool { return m.Address == h.Address }):
		case h.Failed:
			failed = append(failed, h.Address)
		default:
			untried = append(untried, h.Address)
		}
	}
	return slices.Compact(untried), slices.Compact(failed)
}
