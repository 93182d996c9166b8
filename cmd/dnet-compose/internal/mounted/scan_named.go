package mounted

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// A mount to which containers write may have any number of uploads beside the project's files. So the checkout describes only the
// files that Git lists, and a host only those that it has recorded.

// oversized is the Sum of a file that is too large to be a copy, and is not read.
const oversized = "oversized"

// describeNamed describes root, some names below it, and the directories in between. It follows no link, and computes no checksum.
func describeNamed(root string, names, skipped []string) Tree {
	// isNamed is false for a directory that only lies above a name.
	isNamed := make(map[string]bool, len(names))
	for _, name := range names {
		if name == "." || !filepath.IsLocal(name) {
			continue
		}

		isNamed[name] = true
		for parent := parentOf(name); parent != "."; parent = parentOf(parent) {
			if _, isKnown := isNamed[parent]; isKnown {
				break
			}
			isNamed[parent] = false
		}
	}

	tree := Tree{Real: root, Entries: make(map[string]Entry, len(isNamed)+1)}
	if entry := describe(root); entry.exists() {
		tree.Entries["."] = entry
	}

	for _, name := range slices.Sorted(maps.Keys(isNamed)) {
		path := join(root, name)
		if tree.Entries[parentOf(name)].Kind != Directory || slices.Contains(skipped, path) || isGeneratedByDnet(path) {
			continue
		}
		if entry := describe(path); entry.Kind == Directory || (entry.exists() && isNamed[name]) {
			tree.Entries[name] = entry
		}
	}

	return tree
}

// namesBelow returns the paths at or below a directory, relative to it.
func namesBelow(directory string, paths []string) (names []string) {
	for _, path := range paths {
		if Below(path, directory) {
			names = append(names, relative(directory, path))
		}
	}

	return names
}

// scanListed describes the named files of a checkout's mount. It adds all files of the mounts in complete that lie inside it, and the
// directories above the skipped paths.
func (c sumCache) scanListed(root string, names, complete, skipped []string) Tree {
	inside := namesBelow(root, complete)
	tree := describeNamed(root, slices.Concat(names, inside, namesBelow(root, skipped)), skipped)

	var size int64
	for _, entry := range tree.Entries {
		size += entry.Size
	}
	if tree.TooLarge = size > MaxBytes || len(tree.Entries) > MaxFiles; tree.TooLarge {
		return tree
	}
	c.sumFiles(tree)

	for _, top := range inside {
		if top == "." || tree.Entries[top].Kind != Directory {
			continue
		}

		part := c.scanTree(filepath.Join(root, top), skipped, MaxFiles, MaxBytes)
		tree.TooLarge = tree.TooLarge || part.TooLarge
		for name, entry := range part.Entries {
			tree.Entries[filepath.Join(top, name)] = entry
		}
	}

	return tree
}

// sumFiles adds the checksums of all files in a tree.
func (c sumCache) sumFiles(t Tree) {
	var names []string
	for name, entry := range t.Entries {
		if entry.Size > MaxBytes {
			entry.Sum = oversized
			t.Entries[name] = entry
		} else if entry.Kind == File {
			names = append(names, name)
		}
	}

	c.addChecksums(t, names)
}

// listRecordsBelow returns the records of the files at or below a path, by their names relative to it.
func (l *checksumList) listRecordsBelow(root string) map[string]fileRecord {
	if l.recordsByRoot != nil {
		if records, isKnown := l.recordsByRoot.Load(root); isKnown {
			return records.(map[string]fileRecord)
		}
	}

	records := map[string]fileRecord{}
	for quoted, record := range l.Files {
		if path, err := strconv.Unquote(quoted); err == nil && Below(path, root) {
			records[relative(root, path)] = record
		}
	}
	if l.recordsByRoot != nil {
		l.recordsByRoot.Store(root, records)
	}

	return records
}

// describeRecorded describes the recorded files of a host's mount and some further names, without checksums. Of all other files, it
// notes only that they exist.
func (l *checksumList) describeRecorded(root string, names, skipped []string) Tree {
	tree := describeNamed(root, slices.AppendSeq(slices.Clone(names), maps.Keys(l.listRecordsBelow(root))), skipped)

	for name, entry := range tree.Entries {
		if entry.Kind == Directory {
			tree.noteOthersIn(name, skipped)
		}
	}
	slices.Sort(tree.Occupied)

	return tree
}

// noteOthersIn looks for the entries of a directory that the tree lacks, and sets t.Occupied and t.HasOthers.
func (t *Tree) noteOthersIn(directory string, skipped []string) {
	var isOccupied bool

	err := visitDirectory(filepath.Join(t.Real, directory), func(entry os.DirEntry) bool {
		name := strings.TrimPrefix(directory+"/"+entry.Name(), "./")
		if t.Entries[name].exists() {
			return true
		}

		isOccupied = true
		t.HasOthers = t.HasOthers || mayBeData(filepath.Join(t.Real, name), skipped)

		return !t.HasOthers
	})

	t.HasOthers = t.HasOthers || err != nil
	if isOccupied || err != nil {
		t.Occupied = append(t.Occupied, directory)
	}
}

// mayBeData reports whether a path has contents that are neither skipped nor dnet's own. A socket has none, and neither has the empty
// directory that Docker creates as a mount point.
func mayBeData(path string, skipped []string) (isData bool) {
	if slices.Contains(skipped, path) || isGeneratedByDnet(path) {
		return false
	}
	if entry := describe(path); entry.Kind != Directory {
		return entry.hasContent() || entry.Unreadable
	}

	err := visitDirectory(path, func(entry os.DirEntry) bool {
		isData = mayBeData(filepath.Join(path, entry.Name()), skipped)
		return !isData
	})

	return isData || err != nil
}

// scanRecorded is describeRecorded with the checksums, and with what the list says of each file.
func (l *checksumList) scanRecorded(root string, names, skipped []string) Tree {
	tree := l.describeRecorded(root, names, skipped)
	l.sums.sumFiles(tree)

	return l.annotate(tree, skipped)
}

// probe returns a tree with only the entries that decide HasCopies and HasOnlyCopies. It reads no file of a mount that has others
// besides the recorded ones.
func (l *checksumList) probe(root string, skipped []string) Tree {
	tree := l.describeRecorded(root, nil, skipped)

	var hasCopies, hasData, isEmptied bool
	for name, entry := range tree.Entries {
		hasCopies = hasCopies || (entry.hasContent() && len(l.Files[pathKey(filepath.Join(root, name))].Host) > 0)
	}

	if hasData = tree.HasOthers; !hasData {
		l.sums.sumFiles(tree)
		tree = l.annotate(tree, skipped)

		hasRemovals := len(tree.listRemoved()) > 0
		hasData = hasCopies && hasRemovals
		isEmptied = !hasCopies && hasRemovals && tree.Entries["."].exists()
		for name, entry := range tree.Entries {
			hasData = hasData || (entry.Kind != Directory && !tree.hasRecordedContent(name))
		}
	}

	sample := Tree{Real: root, Entries: map[string]Entry{}, IsEmptied: isEmptied}
	if hasCopies {
		sample.Entries["copy"] = Entry{Kind: File, Unchanged: true}
	}
	if hasData {
		sample.Entries["data"] = Entry{Kind: File}
	}

	return sample
}

// HasOnlyCopies reports whether a mount is missing, or has nothing but the unchanged files of deployments. It is for the answer to
// Query.StopsAtData.
func (t Tree) HasOnlyCopies() bool {
	return !t.TooLarge && !t.hasEntryBelow(".", func(e Entry) bool { return !e.Unchanged })
}

// IsWritten reports whether a container has added, changed or deleted any file of a mount. It is for the answer to Query.StopsAtData.
func (t Tree) IsWritten() bool { return !t.HasOnlyCopies() || t.IsEmptied }

// selectEmptyFiles returns those of some paths that are empty files, without symbolic links.
func selectEmptyFiles(paths []string) []string {
	return slices.DeleteFunc(resolveAll(paths), func(path string) bool {
		entry := describe(path)
		return entry.Kind != File || entry.Size > 0
	})
}

// findListAbove returns the list of the nearest project's directory above a path, which may be a former directory of the project. The
// list is empty if there is none.
func (s *Store) findListAbove(path string) *checksumList {
	for _, directory := range append([]string{path}, ancestorsOf(path)...) {
		if list, err := s.readList(directory); err == nil && len(list.Files) > 0 {
			return list
		}
	}

	return &checksumList{}
}
