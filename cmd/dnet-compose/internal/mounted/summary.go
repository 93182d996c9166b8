package mounted

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"hash/fnv"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// A host's copy of a mount is usually equal to the project's, and describing each file again takes a few hundred bytes. So the
// deploying machine sends a checksum of its own tree. A host whose files match that checksum leaves their names and contents out of
// its report. It sends only their other attributes, once for each run of files that share them.
//
// A large tree is divided into buckets with a checksum each, so that a changed file costs only the descriptions of its bucket.

const (
	// A tree gets a bucket for every filesPerBucket files, and at most maxBuckets.
	filesPerBucket = 64
	maxBuckets     = 64

	executableBit fs.FileMode = 0o100
)

// Checksums lists the checksum of each bucket of a tree.
type Checksums []string

// Summary replaces the entries of a tree that are equal on the host and on the deploying machine.
type Summary struct {
	// Buckets lists the buckets that are equal. Runs describes their entries, in the order of listBuckets.
	Buckets []int
	Runs    []Run
}

// Run describes consecutive entries that differ only in their names and contents.
type Run struct {
	Count     int
	Mode      fs.FileMode
	UID, GID  int
	Unchanged bool
	// Source is Entry.Source. If EndsWithSum is set, the entry's own checksum is left out at its end.
	Source      string
	EndsWithSum bool
	// Marks lists the marks of the entry's current version, with Mark.Version cleared.
	Marks []Mark
}

func (r Run) hasSameAttributes(other Run) bool {
	return r.Mode == other.Mode && r.UID == other.UID && r.GID == other.GID && r.Unchanged == other.Unchanged &&
		r.Source == other.Source && r.EndsWithSum == other.EndsWithSum && slices.Equal(r.Marks, other.Marks)
}

// quotedSum is the end of an entry's fingerprint.
func (e Entry) quotedSum() string {
	return string(appendQuoted(nil, e.Sum, strconv.AppendQuoteToASCII))
}

// listBuckets returns the names in some of a tree's buckets. Entries of one kind are consecutive, because they tend to share their
// attributes. The top of the tree is in no bucket, and neither are unreadable entries.
func (t Tree) listBuckets(count int, includes func(bucket int) bool) []string {
	type group struct {
		kind       Kind
		executable fs.FileMode
	}

	byGroup := map[group][]string{}
	for name, entry := range t.Entries {
		if name != "." && !entry.Unreadable && includes(bucketOf(name, count)) {
			key := group{entry.Kind, entry.Mode & executableBit}
			byGroup[key] = append(byGroup[key], name)
		}
	}

	names := make([]string, 0, len(t.Entries))
	for _, key := range slices.SortedFunc(maps.Keys(byGroup), func(a, b group) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.executable, b.executable))
	}) {
		slices.Sort(byGroup[key])
		names = append(names, byGroup[key]...)
	}

	return names
}

func bucketOf(name string, count int) int {
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(name)) // it cannot fail

	return int(hash.Sum32() >> 8 % uint32(count))
}

// appendContent appends the name, kind and checksum of an entry in the format "%q %s %q". All versions of dnet must produce the same text.
func (e Entry) appendContent(text []byte, name string) []byte {
	text = append(appendQuoted(text, name, strconv.AppendQuote), ' ')
	text = append(append(text, e.Kind...), ' ')

	return appendQuoted(text, e.Sum, strconv.AppendQuote)
}

// sumBuckets returns the checksums of the names and contents in a number of buckets.
func (t Tree) sumBuckets(count int) Checksums {
	const length = 16 // bytes of SHA-256

	texts := make([][]byte, count)
	for _, name := range t.listBuckets(count, func(int) bool { return true }) {
		entry := t.Entries[name]
		bucket := bucketOf(name, count)
		text := append(entry.appendContent(texts[bucket], name), ' ')
		text = append(strconv.AppendInt(text, entry.Size, 10), ' ')
		texts[bucket] = append(strconv.AppendUint(text, uint64(entry.Mode&executableBit), 10), '\n')
	}

	var sums Checksums
	for _, text := range texts {
		sum := sha256.Sum256(text)
		sums = append(sums, string(sum[:length]))
	}

	return sums
}

// SumTrees returns the value for Query.Known: the checksums of each tree in the report that contains more than its root.
func (r *Report) SumTrees() map[string]Checksums {
	known := map[string]Checksums{}
	for root, tree := range r.Trees {
		if !tree.TooLarge && len(tree.Entries) > 1 {
			known[root] = tree.sumBuckets(min(len(tree.Entries)/filesPerBucket+1, maxBuckets))
		}
	}

	return known
}

// summarize returns the tree with a Summary in place of the buckets that match the known checksums. It drops the fields of their
// entries that matter only when a file is replaced: the time, the identity, and the marks of other versions.
func (t Tree) summarize(known Checksums) Tree {
	if t.TooLarge || len(known) > maxBuckets {
		return t
	}

	var summary Summary
	for bucket, sum := range t.sumBuckets(len(known)) {
		if sum == known[bucket] {
			summary.Buckets = append(summary.Buckets, bucket)
		}
	}

	short := Tree{Real: t.Real, Entries: maps.Clone(t.Entries), Marks: maps.Clone(t.Marks), Occupied: t.Occupied, HasOthers: t.HasOthers}
	for _, name := range t.listBuckets(len(known), summary.includes) {
		run := t.describeRun(name)
		if last := len(summary.Runs) - 1; last >= 0 && summary.Runs[last].hasSameAttributes(run) {
			summary.Runs[last].Count++
		} else {
			summary.Runs = append(summary.Runs, run)
		}

		delete(short.Entries, name)
		delete(short.Marks, name)
	}
	short.Summary = &summary

	return short
}

func (s Summary) includes(bucket int) bool { return slices.Contains(s.Buckets, bucket) }

// describeRun returns the run that consists of one entry.
func (t Tree) describeRun(name string) Run {
	entry := t.Entries[name]

	run := Run{Count: 1, Mode: entry.Mode, UID: entry.UID, GID: entry.GID, Unchanged: entry.Unchanged, Marks: t.marksOf(name, entry)}
	run.Source, run.EndsWithSum = strings.CutSuffix(entry.Source, entry.quotedSum())
	for i := range run.Marks {
		run.Marks[i].Version = ""
	}

	return run
}

var errBadSummary = errors.New("its description of the mounted files does not fit the project's files")

// Expand restores the entries that a host has left out of its report. known is Query.Known, and project is the report from which known
// was computed.
func (r *Report) Expand(project *Report, known map[string]Checksums) error {
	for root, tree := range r.Trees {
		if tree.Summary == nil {
			continue
		}
		if len(known[root]) == 0 {
			return errBadSummary
		}

		original := project.Trees[root]
		if err := tree.expand(original, original.listBuckets(len(known[root]), tree.Summary.includes)); err != nil {
			return err
		}
		r.Trees[root] = tree
	}

	return nil
}

// expand adds the entries of the tree's summary, whose names and contents are in another tree.
func (t *Tree) expand(original Tree, names []string) error {
	entries, marks := make(map[string]Entry, len(original.Entries)), make(map[string][]Mark, len(original.Entries))
	maps.Copy(entries, t.Entries)
	maps.Copy(marks, t.Marks)
	t.Entries, t.Marks = entries, marks

	for _, run := range t.Summary.Runs {
		if run.Count < 0 || run.Count > len(names) || len(run.Marks) > maxMarks {
			return errBadSummary
		}

		for _, name := range names[:run.Count] {
			t.Entries[name], t.Marks[name] = run.restoreEntry(original.Entries[name])
		}
		names = names[run.Count:]
	}
	if len(names) > 0 {
		return errBadSummary
	}

	return nil
}

// restoreEntry returns an entry that the host has left out of its report, and the marks of that entry. The content is that of the
// asking machine's own file, which is equal. All else comes from the run.
func (r Run) restoreEntry(content Entry) (Entry, []Mark) {
	entry := Entry{Kind: content.Kind, Size: content.Size, Sum: content.Sum, Mode: r.Mode, UID: r.UID, GID: r.GID, Unchanged: r.Unchanged}

	entry.Source = r.Source
	if r.EndsWithSum {
		entry.Source += entry.quotedSum()
	}

	marks := slices.Clone(r.Marks)
	version := entry.version()
	for i := range marks {
		marks[i].Version = version
	}

	return entry, marks
}
