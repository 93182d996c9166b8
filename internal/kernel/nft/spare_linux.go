package nft

import (
	"context"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/netstate"
)

// The egress tables and the trace table exist only while they have rules, and creating them takes ten times as long as
// starting a container. A program that runs one confined job after another would pay that for each. So once a container has
// brought its own policy, the Filter keeps the tables by spare rules, which match no packet. It hides them from Observe,
// and removes them with the last other rule, or at Close. After a crash, the next repair removes them.

const (
	spareOwner = "spare"
	// spareLink is no link's name, because it contains a slash.
	spareLink = "spare/none"
)

func changeSpare(verb netstate.Verb, kind netstate.IntentKind) netstate.Change {
	intent := netstate.Intent{Kind: kind, PolicyNumber: netstate.PendingPolicy}
	if kind == netstate.Trace {
		intent = netstate.Intent{Kind: netstate.Trace, Link: spareLink}
	}
	return netstate.Change{Verb: verb, Owner: spareOwner, Object: intent}
}

func removeSpares() netstate.Changes {
	return netstate.Changes{
		changeSpare(netstate.Remove, netstate.Enforce), changeSpare(netstate.Remove, netstate.CheckNames), changeSpare(netstate.Remove, netstate.Trace),
	}
}

// withSpares returns the changes together with those of the spare rules. The caller holds f.mu.
func (f *Filter) withSpares(changes netstate.Changes) netstate.Changes {
	addsOwnPolicy := func(c netstate.Change) bool {
		return c.Verb == netstate.Add && c.Object.(netstate.Intent).Kind == netstate.Enforce && strings.HasPrefix(c.Owner, "sandbox/")
	}
	if slices.ContainsFunc(changes, addsOwnPolicy) && !f.options.Transient {
		f.hasSpares = true
		changes = append(slices.Clip(changes), changeSpare(netstate.Add, netstate.Enforce))
		if slices.ContainsFunc(changes, func(c netstate.Change) bool { return checksNames(c.Object.(netstate.Intent)) }) {
			changes = append(changes, changeSpare(netstate.Add, netstate.CheckNames))
		}
		if slices.ContainsFunc(changes, isTrace) {
			changes = append(changes, changeSpare(netstate.Add, netstate.Trace))
		}
		return changes
	}

	if !f.hasSpares || !f.leavesOnlySpares(changes) {
		return changes
	}
	f.hasSpares = false
	return slices.Concat(changes, removeSpares())
}

func (f *Filter) leavesOnlySpares(changes netstate.Changes) bool {
	left := len(f.present)
	for _, c := range slices.Concat(changes, removeSpares()) {
		if c.Verb == netstate.Add {
			return false
		}
		if f.present[entry{c.Owner, c.Object.(netstate.Intent)}] {
			left--
		}
	}
	return left <= 0
}

// dropSpares removes the spare rules, if the Filter has added them.
func (f *Filter) dropSpares() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.hasSpares {
		return nil
	}

	f.hasSpares = false
	return f.applyLocked(context.Background(), removeSpares())
}
