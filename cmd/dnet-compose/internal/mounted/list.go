package mounted

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/docker/libnetwork/internal/kernel/fileid"
	"github.com/docker/libnetwork/internal/kernel/filelock"
	"github.com/docker/libnetwork/internal/util/durable"
)

// listVersion is the format of the list of checksums.
const listVersion = 1

// checksumList is what a host remembers about one project directory.
type checksumList struct {
	Version int `json:"version"`
	// Files and Mounts are indexed by pathKey(path).
	Files  map[string]fileRecord `json:"files"`
	Mounts map[string]stamp      `json:"mounts"`

	// sums is the cache of the store from which the list was read.
	sums sumCache
	// recordsByRoot remembers the results of listRecordsBelow. It is nil for a list that may change.
	recordsByRoot *sync.Map
}

// fileRecord is a file that dnet has written, or found equal to the project's.
type fileRecord struct {
	// Host is the fingerprint of the host's file. While the file is being replaced, it lists the old and the new one.
	Host []string `json:"host"`
	// Source is the fingerprint of the project's file.
	Source string `json:"source"`
	// Marks says which checkouts have contained this version of the file and earlier ones. Lists written by 0.7.0 contain no marks.
	Marks []Mark `json:"marks,omitempty"`
	// Changed is when the file has last been written, or a file below it deleted. A container that has started earlier may have
	// read the old version.
	Changed time.Time `json:"changed,omitzero"`
}

// isSettled reports whether the last change of the file was completed.
func (r fileRecord) isSettled() bool { return len(r.Host) == 1 }

// isOriginal reports whether the file belongs to a checkout on this host.
func (r fileRecord) isOriginal() bool {
	return slices.ContainsFunc(r.Marks, func(m Mark) bool { return m.Original })
}

// stamp says when the source of a mount was last replaced. A container that started earlier still mounts the old source.
type stamp struct {
	Identity string    `json:"identity"`
	Replaced time.Time `json:"replaced,omitzero"`
}

// pathKey quotes a path, because JSON cannot hold every file name.
func pathKey(path string) string { return string(appendQuoted(nil, path, strconv.AppendQuoteToASCII)) }

func (s *Store) listPath(directory string) string { return s.listPathIn(s.State, directory) }

// listPathIn returns the file, in the state directory state, that stores the list of checksums of a project's directory.
func (s *Store) listPathIn(state, directory string) string {
	sum := sha256.Sum256([]byte(s.hostKeyIn(state) + "\x00" + directory))
	return filepath.Join(state, fmt.Sprintf("%x.json", sum[:16]))
}

// readList returns the list of checksums of a project's directory, including the records of the former lists. The caller must
// not change it. A command needs the list several times, so it is parsed again only if one of its files has changed.
func (s *Store) readList(directory string) (*checksumList, error) {
	s.lastListMu.Lock()
	defer s.lastListMu.Unlock()

	now := time.Now()
	var states []fileState
	for _, state := range s.stateDirectories() {
		states = append(states, *cmp.Or(describe(s.listPathIn(state, directory)).state, &fileState{}))
	}
	if last := s.lastList; last.directory == directory && slices.Equal(last.states, states) {
		return last.list, nil
	}

	merged, err := s.readFormerLists(directory)
	if err == nil {
		merged.sums, merged.recordsByRoot = s.sumCache(), &sync.Map{}
		err = merged.addFile(s.listPath(directory))
	}
	if err != nil {
		return nil, err
	}

	if len(merged.Files) > 0 && !slices.ContainsFunc(states, func(s fileState) bool { return s.Size > 0 && !s.isSettled(now) }) {
		s.lastList = parsedList{directory: directory, states: states, list: merged}
	}

	return merged, nil
}

// parsedList is the list of a project's directory, with the states that its files had before they were read.
type parsedList struct {
	directory string
	states    []fileState
	list      *checksumList
}

// readListForUpdate is readList for a caller that changes the list, and has locked it.
func (s *Store) readListForUpdate(directory string) (*checksumList, error) {
	shared, err := s.readList(directory)
	if err != nil {
		return nil, err
	}

	own := *shared
	own.recordsByRoot = nil
	own.Files, own.Mounts = maps.Clone(shared.Files), maps.Clone(shared.Mounts)

	return &own, nil
}

// addFile adds the records of a stored list, which take precedence. The file may be missing.
func (l *checksumList) addFile(path string) error {
	stored, err := readListFile(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("list of checksums %q: %w; "+
			"if you delete it, files that differ from the project's stay as they are", path, err)
	}

	stored.migrateUnmarked(l)
	if len(l.Files) == 0 && stored.Files != nil {
		l.Files = stored.Files
	} else {
		maps.Copy(l.Files, stored.Files)
	}
	maps.Copy(l.Mounts, stored.Mounts)

	return nil
}

func readListFile(path string) (*checksumList, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	out := &checksumList{Version: listVersion}
	if err := json.Unmarshal(text, out); err != nil {
		return nil, err
	}
	if out.Version != listVersion {
		return nil, fmt.Errorf("has the format %d, from another version of dnet", out.Version)
	}
	return out, nil
}

func (s *Store) writeList(directory string, l *checksumList) error {
	text, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return durable.WriteFile(s.listPath(directory), text, 0o600)
}

// lockList keeps two projects in one directory from changing its list at once.
func (s *Store) lockList(ctx context.Context, directory string) (*filelock.Lock, error) {
	if err := durable.MkdirAll(s.State, 0o700); err != nil {
		return nil, err
	}
	return filelock.Acquire(ctx, s.listPath(directory)+".lock")
}

// annotate completes a scanned tree. It adds each file's marks and each directory's identity. It sets Unchanged for each entry that
// still matches a recorded fingerprint. It also adds the marks of the files that are gone, or that an unreadable directory hides.
func (l *checksumList) annotate(tree Tree, skipped []string) Tree {
	tree.Marks = make(map[string][]Mark, len(tree.Entries))
	tree.Identities = map[string]string{}
	records := l.listRecordsBelow(tree.Real)

	for name, entry := range tree.Entries {
		if entry.Kind == Directory {
			tree.Identities[name] = fileid.Of(join(tree.Real, name))
		}

		record := records[name]
		if !entry.Unreadable && slices.Contains(record.Host, entry.fingerprint()) {
			entry.Unchanged = true
			entry.Source = record.Source
			tree.Entries[name] = entry
		}
		if entry.Unchanged || record.isSettled() { // after an interrupted change, it is unknown which version was edited
			tree.Marks[name] = record.Marks
		}
	}

	skipped = selectInside(tree.Real, skipped)
	for name, record := range records {
		if tree.Entries[name].exists() || !record.isSettled() {
			continue
		}
		if path := join(tree.Real, name); !belowAny(path, skipped) && (tree.isHidden(name) || describe(path).isMissing()) {
			tree.Marks[name] = record.Marks
		}
	}

	return tree
}

// recordEqual carries out a batch's Record changes: it notes in the list of checksums that these files already equal
// the project's.
func (s *Store) recordEqual(b Batch) error {
	if len(b.Edited)+len(b.Forgotten) == 0 && !slices.ContainsFunc(b.Changes, func(c Change) bool { return c.Operation == Record }) {
		return nil
	}

	lock, err := s.lockList(context.Background(), b.Directory) // the lock is held only for disk I/O
	if err != nil {
		return err
	}
	defer lock.Release() //nolint:errcheck // nothing is written to it

	checksums, err := s.readListForUpdate(b.Directory)
	if err != nil {
		return err
	}

	checksums.forgetDeletedOriginals()
	for _, change := range b.Changes {
		if change.Operation == Record {
			checksums.recordIntent(change)
		}
	}
	for _, path := range b.Forgotten {
		delete(checksums.Files, pathKey(path))
	}
	for _, path := range b.Edited {
		if describe(path).isMissing() {
			delete(checksums.Files, pathKey(path))
		}
		checksums.noteChange(path)
	}

	return s.writeList(b.Directory, checksums)
}

// noteChange stores the present time for a changed file, or for the nearest recorded directory above a deleted one.
func (l *checksumList) noteChange(path string) {
	for _, candidate := range append([]string{path}, ancestorsOf(path)...) {
		if record, isRecorded := l.Files[pathKey(candidate)]; isRecorded {
			record.Changed = time.Now()
			l.Files[pathKey(candidate)] = record
			return
		}
	}
}

// forgetDeletedOriginals drops the records of files that the user has deleted from a checkout on this host.
func (l *checksumList) forgetDeletedOriginals() {
	maps.DeleteFunc(l.Files, func(quoted string, r fileRecord) bool {
		path, _ := strconv.Unquote(quoted) // an invalid key belongs to no file
		return r.isOriginal() && describe(path).isMissing()
	})
}

// recordIntent notes a change before it is made. Until recordDone, both the old and the new fingerprint count as
// written by dnet. A Record change touches no file, so it needs no recordDone.
func (l *checksumList) recordIntent(c Change) {
	record := fileRecord{
		Host:   []string{c.Was.fingerprint()}, // the file's possible versions on the host
		Source: c.Was.Source,                  // the project's version; after a Write, recordDone updates it
		Marks:  l.Files[pathKey(c.Path)].Marks,

		Changed: l.Files[pathKey(c.Path)].Changed,
	}

	switch c.Operation {
	case Delete:
		record.Host = append(record.Host, c.Is.fingerprint())
	case Write:
		record.Host = append(record.Host, c.Is.fingerprint())
		if c.Is.Kind == Directory { // its mode differs until its files are in place
			record.Host = append(record.Host, c.Is.withOwnerAccess().fingerprint())
		}
		record.Marks = withMark(record.Marks, c.Mark)
	case Record:
		record.Source = c.Is.fingerprint()
		record.Marks = withMark(record.Marks, c.Mark)
	}
	l.Files[pathKey(c.Path)] = record
}

// recordDone notes that a change has been made: from now on, only the new fingerprint counts as written by dnet.
func (l *checksumList) recordDone(c Change) {
	if c.Operation == Delete {
		delete(l.Files, pathKey(c.Path))
		return
	}

	record := l.Files[pathKey(c.Path)]
	record.Host = []string{c.Is.fingerprint()}
	record.Source = c.Is.fingerprint()
	l.Files[pathKey(c.Path)] = record
}
