package lineage

import "net/netip"

// Position is the place of an entry in a Raft log.
type Position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// Question is a host's request for an etcd member's Report.
type Question struct {
	Known Known `json:"known"`
	// Confirm asks the member to find out first whether it has quorum.
	Confirm bool `json:"confirm,omitempty"`
	// From is the sender's own report, if the sender is an etcd member.
	From *Report `json:"from,omitempty"`
}

// Report is an etcd member's description of its own state. A member can give it without quorum.
type Report struct {
	// Starting is true while the member has not read its data. The other fields are then empty.
	Starting bool `json:"starting,omitempty"`
	// Cluster and Member are etcd's IDs. They are 0 while a new member, which has no data, looks for its peers.
	Cluster uint64 `json:"cluster,omitempty"`
	Member  uint64 `json:"member,omitempty"`
	// Becomes is the ID that the cluster has assigned to a new member whose Member field is still 0.
	Becomes uint64 `json:"becomes,omitempty"`
	// Members is the etcd member's own member list. Known is the newest membership that its host has seen.
	Members map[uint64]Stage `json:"members,omitempty"`
	Known   Known            `json:"known,omitzero"`
	History History          `json:"history,omitzero"`
	// Committed is the last entry that the member knows to be committed.
	Committed Position `json:"committed,omitzero"`
	// Logged is the last entry of the log. It is known only until the member first has a leader, and zero from then on.
	Logged Position `json:"logged,omitzero"`
	// Led is true while the member has a leader.
	Led bool `json:"led,omitempty"`
	// Successor is true if the member is a successor of the Known in the question.
	Successor bool `json:"successor,omitempty"`
	// Quorum is true if Question.Confirm was set, and the member has completed a linearizable read.
	Quorum bool `json:"quorum,omitempty"`
	// CAKey is true if the member's host has the CA key.
	CAKey bool `json:"ca_key,omitempty"`
	// Strangers are the hosts that treat this etcd member as a peer, but are not in its member list.
	Strangers []netip.Addr `json:"strangers,omitempty"`
}

func (r *Report) hasData() bool { return r.Member != 0 }

// conflicts reports whether two etcd members have logs that Raft cannot reconcile. A leader panics if a follower has such a log.
func conflicts(a, b *Report) bool {
	if !a.hasData() || !b.hasData() {
		return false
	}
	return a.Cluster != b.Cluster || Forked(a.History, b.History) || outvotes(a, b) || outvotes(b, a)
}

// outvotes reports whether b would elect a, although a lacks entries that b has committed.
func outvotes(a, b *Report) bool {
	return a.lacks(b) && a.Logged.Term > max(b.Logged.Term, b.Committed.Term)
}

// lacks reports whether r's log is known to end before the last entry that o has committed.
func (r *Report) lacks(o *Report) bool {
	return r.Logged.Index != 0 && r.Logged.Index < o.Committed.Index
}

// Apart reports whether two etcd members have split up: own is missing from peer's member list, or their logs conflict.
func Apart(own, peer *Report) bool {
	return own.hasData() && peer.hasData() && (peer.Members[own.Member] == Unknown || conflicts(own, peer))
}

// Dismisses reports whether peer's report proves that the member described by own is no longer part of the cluster. The report must
// answer a [Question] with Known set to own.Known and Confirm set to true.
func Dismisses(own, peer *Report) bool { return peer.Quorum && peer.Successor && Apart(own, peer) }

// Admits reports whether the member own may exchange Raft traffic with a peer. Others has the recent reports of the
// remaining members.
func Admits(own, peer *Report, others []*Report) bool {
	if own.Starting || peer.Starting || conflicts(own, peer) {
		return false
	}
	// A new member looks up its ID, by address, in the first member list that it gets. Refuse it while our list lacks its new ID, because
	// the list may still have a former ID for that address.
	if peer.Becomes != 0 && own.Members[peer.Becomes] == Unknown {
		return false
	}
	// The peer has a leader, but has not committed all the entries that this member has. Refuse it for now. If the peer merely lags, it
	// catches up in a moment. If it has lost the entries, its side's first write reveals the fork.
	if own.hasData() && !own.Led && peer.Led && peer.Members[peer.Member] == Voter && peer.Committed.Index < own.Committed.Index {
		return false
	}
	// Two members that have both lost committed entries must not elect each other while a third member still has the
	// entries.
	for _, third := range others {
		if own.lacks(third) && peer.lacks(third) && own.Members[third.Member] == Voter && !conflicts(own, third) && !conflicts(peer, third) {
			return false
		}
	}
	return true
}
