package mounted

import (
	"fmt"
	"time"
)

// SourceQuery asks a host about the sources of some mounts, and whether running containers still mount them.
type SourceQuery struct {
	Directory string
	Roots     []string
	Uses      []Use
}

// Use is one bind mount of a running container.
type Use struct {
	ContainerID string
	// PID is the container's main process.
	PID int
	// Root is the mount's source on the host, and Target its path in the container.
	Root, Target string
}

// Sources is the answer to a SourceQuery.
type Sources struct {
	// Entries describes each root that exists. The files in a directory are not read.
	Entries map[string]Entry
	// Replaced holds the uses whose source was replaced after the container had started. The container still sees the old file or
	// directory, which the entry describes. It is Unreadable unless the login may enter the container.
	Replaced map[Use]Entry
	// LastChanges holds the latest change that dnet has made or noted at or below each root.
	LastChanges map[string]LastChange
}

// LastChange is the time at which a file has changed, by the clock of its host. The name is relative to the mount.
type LastChange struct {
	Name string
	Time time.Time
}

// DescribeSources describes the sources of mounts as they are now, and the replaced sources that running containers
// still see. It changes nothing.
func (s *Store) DescribeSources(q SourceQuery) Sources {
	sources := Sources{Entries: map[string]Entry{}, Replaced: map[Use]Entry{}, LastChanges: map[string]LastChange{}}

	checksums, err := s.readList(Resolve(q.Directory))
	if err != nil { // without the list, a file's own time must do
		checksums = &checksumList{}
	}

	for _, root := range q.Roots {
		for name, record := range checksums.listRecordsBelow(Resolve(root)) {
			if record.Changed.After(sources.LastChanges[root].Time) {
				sources.LastChanges[root] = LastChange{Name: name, Time: record.Changed}
			}
		}

		entry := checksums.sums.describeSource(Resolve(root))
		if entry.isMissing() {
			continue
		}

		// A file that was rewritten with the same contents keeps the time of its last real change.
		last := checksums.Mounts[pathKey(root)]
		if last.Identity == entry.fingerprint() && last.Replaced.Before(entry.Modified) {
			entry.Modified = last.Replaced
		}
		sources.Entries[root] = entry
	}

	for use, path := range findReplaced(q.Uses) {
		sources.Replaced[use] = noCache.describeSource(path)
	}

	return sources
}

// describeSource returns the entry of a path, with a checksum unless the file is too large to read on every command.
func (c sumCache) describeSource(path string) Entry {
	entry := describe(path)
	if entry.Size > maxComparedBytes {
		return entry
	}

	return c.sumSource(path, entry)
}

// ContentID identifies the contents of a file. A large file is identified by its size and time, so that a command
// need not read it.
func (e Entry) ContentID() string {
	if e.Size > maxComparedBytes {
		return fmt.Sprint(e.Size, " bytes of ", e.Modified.Unix())
	}

	return e.Sum
}

// ReadsLike reports whether two files are the same to a container that mounts them read-only: they have the same
// contents, and the same users may read and execute them.
func (e Entry) ReadsLike(other Entry) bool {
	const readAndExecute, readByAll = 0o555, 0o444

	sameMode := e.Mode&readAndExecute == other.Mode&readAndExecute
	isWorldReadable := e.Mode&readByAll == readByAll
	sameReaders := isWorldReadable || (e.UID == other.UID && e.GID == other.GID)

	return e.Kind == other.Kind && e.ContentID() == other.ContentID() && sameMode && sameReaders
}
