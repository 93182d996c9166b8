package cnm

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	// hostAccessEntry stands for Network.HostAccess in a PolicyHistory. It is not a valid policy name.
	hostAccessEntry = "/host-access"
	// supersededEntry stands for Network.Superseded in the same way.
	supersededEntry = "/superseded"
	// nameClaimsEntry stands for Network.NameClaims.
	nameClaimsEntry = "/names"
	// trustedEntry stands for the option OptTrustedInterfaces.
	trustedEntry = "/trusted-interfaces"
	// maxDeletedPolicies is the number of deleted policies that a PolicyHistory remembers.
	maxDeletedPolicies = 50
)

// PolicyHistory records when each policy of a cluster network was last changed. It lets a host tell a deleted policy
// from one that the cluster store has lost in a recovery. All times are Unix milliseconds.
//
// In stored data, a policy may have changed without its history. The store's version of such a policy wins.
type PolicyHistory struct {
	// Changed has the time at which each policy was created, edited or deleted, by name.
	Changed map[string]int64 `json:"changed,omitempty"`
	// Forgotten is the time of the latest deletion that was dropped from Changed.
	Forgotten int64 `json:"forgotten,omitempty"`
	// Reset is the time of the last forced restore, which discards changes on purpose.
	Reset int64 `json:"reset,omitempty"`
}

func (h PolicyHistory) equal(other PolicyHistory) bool {
	return h.Forgotten == other.Forgotten && h.Reset == other.Reset && maps.Equal(h.Changed, other.Changed)
}

// lastChange returns when the named policy was last changed. A policy without an entry may have been deleted and
// forgotten, so it gets the time of the latest forgotten deletion.
func (h PolicyHistory) lastChange(name string) int64 { return cmp.Or(h.Changed[name], h.Forgotten) }

// newerThan returns the sorted names of the policies whose last change the other history lacks.
func (h PolicyHistory) newerThan(other PolicyHistory) (names []string) {
	if other.Reset > h.Reset { // a forced restore has discarded h's changes
		return nil
	}

	for name, changed := range h.Changed {
		if changed > other.lastChange(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// IncludesPolicyChanges reports whether n has all the policy changes of another record of the same network.
func IncludesPolicyChanges(n, other *Network) bool {
	return n.PolicyHistory.Reset == other.PolicyHistory.Reset && len(other.PolicyHistory.newerThan(n.PolicyHistory)) == 0
}

// RecordPolicyChanges sets draft.PolicyHistory to the history of the network's previous record, plus an entry for each
// policy that draft adds, edits or deletes.
func RecordPolicyChanges(previous, draft *Network, now time.Time) {
	changes := make(map[string]int64)
	markChanged := func(name string) {
		changes[name] = max(now.UnixMilli(), previous.PolicyHistory.lastChange(name)+1) // the hosts' clocks may differ
	}

	for _, p := range slices.Concat(previous.Policies, draft.Policies) {
		before, after := previous.Policy(p.Name), draft.Policy(p.Name)
		if before == nil || after == nil || !samePolicy(*before, *after) {
			markChanged(p.Name)
		}
	}
	if previous.HostAccess != draft.HostAccess {
		markChanged(hostAccessEntry)
	}
	if !SameSupersessions(previous.Superseded, draft.Superseded) {
		markChanged(supersededEntry)
	}
	if !previous.NameClaims.Equal(draft.NameClaims) {
		markChanged(nameClaimsEntry)
	}
	if previous.TrustedInterfaces() != draft.TrustedInterfaces() {
		markChanged(trustedEntry)
	}

	draft.PolicyHistory = previous.PolicyHistory.withChanges(changes, draft)
}

// withChanges returns a copy of h with the given change times added, by policy name. Of the entries for policies that n
// no longer has, it keeps only the newest maxDeletedPolicies.
func (h PolicyHistory) withChanges(changes map[string]int64, n *Network) PolicyHistory {
	h.Changed = maps.Collect(maps.All(h.Changed)) // unlike maps.Clone, this never returns nil
	maps.Copy(h.Changed, changes)

	// List the deleted policies, oldest deletion first.
	deleted := slices.DeleteFunc(slices.Sorted(maps.Keys(h.Changed)), func(name string) bool {
		return name == hostAccessEntry || name == supersededEntry || name == nameClaimsEntry || name == trustedEntry || n.Policy(name) != nil
	})
	slices.SortStableFunc(deleted, func(a, b string) int { return cmp.Compare(h.Changed[a], h.Changed[b]) })

	excess := max(0, len(deleted)-maxDeletedPolicies)
	for _, name := range deleted[:excess] {
		h.Forgotten = max(h.Forgotten, h.Changed[name])
		delete(h.Changed, name)
	}
	return h
}

// MergePolicies combines two records of a network: this host's (own) and the cluster store's (stored). The store lacks
// some of this host's policy changes only if it has gone back to older data, as after a restore.
//
// merged is a copy of stored with these changes applied again, and lost describes each change for the user. If the
// store lacks no change, merged is stored itself.
func MergePolicies(own, stored *Network) (merged *Network, lost []string) {
	newerHere := own.PolicyHistory.newerThan(stored.PolicyHistory)
	if len(newerHere) == 0 {
		return stored, nil
	}

	// Drop the store's version of each policy that is newer here. The loop adds this host's, unless it was deleted.
	merged = new(*stored)
	isOutdated := func(p Policy) bool { return slices.Contains(newerHere, p.Name) }
	merged.Policies = slices.DeleteFunc(slices.Clone(stored.Policies), isOutdated)

	changes := make(map[string]int64)
	for _, name := range newerHere {
		changes[name] = own.PolicyHistory.Changed[name]
		switch p := own.Policy(name); {
		case name == hostAccessEntry && own.HostAccess != stored.HostAccess:
			merged.HostAccess = own.HostAccess
			lost = append(lost, "the host access setting of network "+own.Name)
		case name == supersededEntry && !SameSupersessions(own.Superseded, stored.Superseded):
			merged.Superseded = own.Superseded
			lost = append(lost, "the list of superseded data of network "+own.Name)
		case name == nameClaimsEntry && len(own.NameClaims) > 0 && !own.NameClaims.Equal(stored.NameClaims): // 0.10.0 kept only the entry
			merged.NameClaims = own.NameClaims
			lost = append(lost, "the owners of the names in network "+own.Name)
		case name == trustedEntry && own.TrustedInterfaces() != stored.TrustedInterfaces():
			merged.SetTrustedInterfaces(own.TrustedInterfaces())
			lost = append(lost, "the trusted interfaces of network "+own.Name)
		case p != nil:
			merged.Policies = append(merged.Policies, *p)
			lost = append(lost, "policy "+name+"."+own.Name)
		case stored.Policy(name) != nil:
			lost = append(lost, "the removal of policy "+name+"."+own.Name)
		}
	}

	slices.SortFunc(merged.Policies, func(a, b Policy) int { return strings.Compare(a.Name, b.Name) })
	merged.PolicyHistory = stored.PolicyHistory.withChanges(changes, merged)
	return merged, lost
}

// HasStoredPolicies reports whether this host's record of a network is up to date with the cluster store's policies.
func HasStoredPolicies(own, stored *Network) bool {
	merged, _ := MergePolicies(own, stored)
	return SamePolicies(own, merged)
}
