package mounted

import (
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
)

// A fresh clone, as in each run of a CI job, has a Record change for every file. A host that has summarized a tree remembers it,
// so these changes travel as runs over that tree's entries.

// RecordRun stands for the Record changes of consecutive entries of a tree.
type RecordRun struct {
	Count int
	// Record is nil for entries without such a change.
	Record *RecordAttributes
}

// RecordAttributes is the part of a Record change that does not follow from the host's entry.
type RecordAttributes struct {
	// These are those of Change.Is.
	Mode     fs.FileMode
	UID, GID int
	// Mark lacks its version.
	Mark Mark
}

// listRecordable returns the names over which the runs of a tree go.
func (t Tree) listRecordable() []string { return t.listBuckets(1, func(int) bool { return true }) }

// Pack returns the batch with runs in the place of its Record changes, for the trees that a host has summarized in a report.
func (b Batch) Pack(host *Report) Batch {
	records := map[string]Change{}
	for _, change := range b.Changes {
		if change.Operation == Record {
			records[change.Path] = change
		}
	}

	b.Records = map[string][]RecordRun{}
	for _, root := range slices.Sorted(maps.Keys(host.Trees)) {
		if tree := host.Trees[root]; tree.Summary != nil && len(records) > 0 && b.Records[tree.Real] == nil {
			b.Records[tree.Real] = tree.takeRecords(records)
		}
	}

	b.Changes = slices.DeleteFunc(slices.Clone(b.Changes), func(c Change) bool {
		_, isLeft := records[c.Path]
		return c.Operation == Record && !isLeft
	})

	return b
}

// takeRecords removes the changes of a tree's entries from records, which has them by path, and returns them as runs.
func (t Tree) takeRecords(records map[string]Change) (runs []RecordRun) {
	for _, name := range t.listRecordable() {
		path := filepath.Join(t.Real, name)

		var record *RecordAttributes
		if change, isRecorded := records[path]; isRecorded && change.Was.fingerprint() == t.Entries[name].fingerprint() {
			record = &RecordAttributes{Mode: change.Is.Mode, UID: change.Is.UID, GID: change.Is.GID, Mark: change.Mark}
			record.Mark.Version = ""
			delete(records, path)
		}

		if last := len(runs) - 1; last >= 0 && isSameRecord(runs[last].Record, record) {
			runs[last].Count++
		} else {
			runs = append(runs, RecordRun{Count: 1, Record: record})
		}
	}

	return runs
}

func isSameRecord(one, other *RecordAttributes) bool {
	return one == other || (one != nil && other != nil && *one == *other)
}

// rememberSummarized keeps a tree for unpackRecords.
func (s *Store) rememberSummarized(tree Tree) {
	s.summarizedMu.Lock()
	defer s.summarizedMu.Unlock()

	if s.summarized == nil {
		s.summarized = map[string]Tree{}
	}
	s.summarized[tree.Real] = tree
}

// unpackRecords returns the Record changes for which the runs of a batch stand.
func (s *Store) unpackRecords(b Batch) (changes []Change, _ error) {
	s.summarizedMu.Lock()
	defer s.summarizedMu.Unlock()

	for path, runs := range b.Records {
		tree := s.summarized[path]
		names := tree.listRecordable()

		for _, run := range runs {
			if run.Count < 0 || run.Count > len(names) {
				return nil, errChanged(path)
			}
			for _, name := range names[:run.Count] {
				if run.Record != nil {
					changes = append(changes, run.Record.newChange(filepath.Join(path, name), tree.Entries[name]))
				}
			}
			names = names[run.Count:]
		}
		if len(names) > 0 {
			return nil, errChanged(path)
		}
	}

	return changes, nil
}

// newChange returns the Record change for a host's entry.
func (a RecordAttributes) newChange(path string, onHost Entry) Change {
	change := Change{Operation: Record, Path: path, Was: onHost, Is: onHost, Mark: a.Mark}
	change.Is.Mode = a.Mode
	change.Is.UID = a.UID
	change.Is.GID = a.GID
	change.Mark.Version = onHost.version()

	return change
}
