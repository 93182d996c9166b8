// Package lineage decides which of two states of the built-in etcd descends from the other. Raft assumes that no member
// ever forgets. A reverted disk, a recovery and a restore all break that, and leave hosts with data that has forked.
//
// [Known] decides which etcd members a host may use: only its successors, which are the members whose membership is the same or descends
// from it. [History] shows where two copies of the data have forked, and [Report] whether two members may exchange Raft traffic. The
// package does no I/O.
package lineage

import (
	"encoding/json"
	"maps"
)

// Generation counts the recoveries and restores of a cluster. It is zero until the first.
type Generation struct {
	Number uint64 `json:"number,omitempty"`
	// Origin is random. It tells apart two recoveries that could not see each other, and so chose the same number.
	Origin string `json:"origin,omitempty"`
}

// Stage is an etcd member's place in its life cycle: learner, voter, then removed. It never decreases, because etcd never reuses a member
// ID.
type Stage uint8

// The stages of a member, in order.
const (
	Unknown Stage = iota
	Learner
	Voter
	Removed
)

// Known is the newest etcd membership that a host has seen. The zero Known accepts every member. It is never modified.
type Known struct {
	Generation Generation `json:"generation,omitzero"`
	// Members holds the stage of each etcd member, by ID. Removed members are dropped when a later member is added. That is safe because
	// IDs are random: a host that knows the new member's ID has also seen all earlier changes.
	Members map[uint64]Stage `json:"members,omitempty"`
}

// Names in gRPC metadata. A client sends its Known with each request, and a member answers with its Generation.
const (
	KnownKey      = "dnet-known"
	GenerationKey = "dnet-generation"
)

// Metadata returns k as gRPC metadata.
func (k Known) Metadata() map[string]string {
	text, _ := json.Marshal(k) // cannot fail
	return map[string]string{KnownKey: string(text)}
}

// Equal reports whether k and o have the same generation, and the same members at the same stages.
func (k Known) Equal(o Known) bool {
	return k.Generation == o.Generation && maps.Equal(k.Members, o.Members)
}

// SucceededBy reports whether a store is a successor of k: it has a higher generation, or the same generation and every
// change of membership in k. The stage function returns the stage that a member has in that store.
func (k Known) SucceededBy(generation Generation, stage func(id uint64) Stage) bool {
	if generation != k.Generation {
		return generation.Number > k.Generation.Number
	}
	for id, known := range k.Members {
		if stage(id) < known {
			return false
		}
	}
	return true
}

// Learn returns k, updated with a generation and member list. They must come from an etcd member that has quorum and is a successor of k.
func (k Known) Learn(generation Generation, listed map[uint64]Stage) Known {
	out := Known{Generation: generation, Members: maps.Clone(listed)}
	if generation != k.Generation {
		return out
	}
	added := false
	for id := range listed {
		added = added || k.Members[id] == Unknown
	}
	for id, stage := range k.Members {
		if listed[id] == Unknown && (stage != Removed || !added) {
			out.Members[id] = Removed
		}
	}
	return out
}

// Merge combines k and o. If their generations differ, it returns the one with the higher number, and k if the numbers
// are equal.
func (k Known) Merge(o Known) Known {
	switch {
	case o.Generation.Number > k.Generation.Number:
		return o
	case o.Generation != k.Generation:
		return k
	}
	out := Known{Generation: k.Generation, Members: make(map[uint64]Stage)}
	maps.Copy(out.Members, k.Members)
	for id, stage := range o.Members {
		out.Members[id] = max(stage, out.Members[id])
	}
	return out
}
