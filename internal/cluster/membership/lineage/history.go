package lineage

import (
	"encoding/json"
	"slices"
	"time"
)

// HistoryKey is the etcd key of the History. It lies outside the records' prefix, so that workers cannot write it.
const HistoryKey = "libnetwork.history"

// maxRuns is how many runs a History keeps. If two histories are more runs apart, there is no telling which descends from which.
const maxRuns = 64

// Run is a period of the history. A new run begins whenever an etcd member starts, before it serves a client. Data can fork only at such
// a start, so each branch begins with a run that the other lacks. Revisions alone cannot reveal a fork, because both branches go on to
// use the same revision numbers.
type Run struct {
	// ID is random.
	ID string `json:"id"`
	// After is the last revision of the run before.
	After int64 `json:"after,omitempty"`
	// Restored is true if the run began with a restore, which renumbers the revisions.
	Restored bool `json:"restored,omitempty"`
	// Newest is [Content.Newest] at the revision After. A record with a later creation time belongs to this run or a
	// later one.
	Newest time.Time `json:"newest,omitzero"`
}

// History lists the runs that have led to one copy of the etcd data. Comparing two histories shows where they forked.
type History struct {
	Generation Generation `json:"generation,omitzero"`
	Runs       []Run      `json:"runs,omitempty"`
	// Revision is the etcd revision that the copy has reached.
	Revision int64 `json:"revision,omitempty"`
}

// DecodeHistory decodes the value of HistoryKey. written is the revision at which the key was last modified, and read is the store's
// revision at the time of reading. A missing or invalid value gives a history without runs.
func DecodeHistory(value []byte, written, read int64) History {
	var h History
	if json.Unmarshal(value, &h) != nil {
		h = History{}
	}
	// Correct the last run's starting point: the member that wrote the key could not know which revision the write would get.
	if last := len(h.Runs) - 1; last >= 0 && !h.Runs[last].Restored {
		h.Runs[last].After = written - 1
	}
	h.Revision = read
	return h
}

// Begin returns the value of HistoryKey with one more run, which follows h.Revision.
func (h History) Begin(run Run) []byte {
	run.After = h.Revision
	h.Runs = append(slices.Clone(h.Runs), run)
	h.Runs, h.Revision = h.Runs[max(0, len(h.Runs)-maxRuns):], 0
	value, _ := json.Marshal(h) // cannot fail
	return value
}

// branch describes how one of two histories continues from the last run that they share.
type branch struct {
	// end is the last revision of the shared run in this history, and later holds the runs after it.
	end   int64
	later []Run
}

func (h History) branchAfter(run int) branch {
	if later := h.Runs[run+1:]; len(later) > 0 {
		return branch{later[0].After, later}
	}
	return branch{end: h.Revision}
}

// within reports whether b is a prefix of o, so that o contains all of b's writes.
func (b branch) within(o branch) bool { return len(b.later) == 0 && b.end <= o.end }

func (b branch) renumbered() bool {
	return slices.ContainsFunc(b.later, func(r Run) bool { return r.Restored })
}

// part finds the last run that a and b share, and returns each history's branch from there. ordered is false if no shared run is found,
// but one may have been dropped because of maxRuns.
func part(a, b History) (ofA, ofB branch, ordered bool) {
	for i, run := range slices.Backward(a.Runs) {
		if j := slices.IndexFunc(b.Runs, func(r Run) bool { return r.ID == run.ID }); j >= 0 {
			return a.branchAfter(i), b.branchAfter(j), true
		}
	}
	return a.branchAfter(-1), b.branchAfter(-1), len(a.Runs) < maxRuns && len(b.Runs) < maxRuns
}

// Forked reports whether each history is known to have writes that the other lacks.
func Forked(a, b History) bool {
	ofA, ofB, ordered := part(a, b)
	return ordered && !ofA.within(ofB) && !ofB.within(ofA)
}

// Succession is a request to start a new [Generation], addressed to the only etcd member of a recovered or restored cluster.
type Succession struct {
	// Above is the highest generation that any host has reported.
	Above uint64 `json:"above"`
	// Backup is the history of the backup, and Newest is [Content.Newest] of the backup. Both are set only in a
	// restore.
	Backup *History  `json:"backup,omitempty"`
	Newest time.Time `json:"newest,omitzero"`
}

// Begin is like [History.Begin], for the first run of the generation.
func (s Succession) Begin(h History, run Run) []byte {
	if s.Backup != nil {
		h, run.Restored, run.Newest = *s.Backup, true, s.Newest
	}
	h.Generation = Generation{Number: max(h.Generation.Number, s.Above) + 1, Origin: run.ID}
	return h.Begin(run)
}
