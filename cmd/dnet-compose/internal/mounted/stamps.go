package mounted

import (
	"fmt"
	"os"
	"time"

	"github.com/docker/libnetwork/internal/util/fileowner"
)

// updateStamps stores the present time in l.Mounts for each mount source that has been replaced since the last call. It
// reports whether it has changed the list.
func (l *checksumList) updateStamps(roots []string) (changed bool) {
	for _, root := range roots {
		path := Resolve(root)
		entry := describe(path)
		current := stamp{Identity: l.sourceIdentity(path, entry), Replaced: time.Now()}
		last, wasStamped := l.Mounts[pathKey(root)]
		if wasStamped && last.Identity == current.Identity {
			continue
		}

		// For a source that is seen for the first time, only a file's modification time tells when it was replaced.
		if !wasStamped {
			if entry.Kind != File {
				current.Replaced = time.Time{} // never, so no container counts as having an old source
			} else if entry.Modified.Before(current.Replaced) { // a time in the future counts as now
				current.Replaced = entry.Modified
			}
		}
		l.Mounts[pathKey(root)] = current
		changed = true
	}
	return changed
}

// sourceIdentity returns a string that changes when a mount's source is replaced. A directory is identified by its
// inode, because running containers see changes inside it, but do not see a new directory at the same path.
func (l *checksumList) sourceIdentity(path string, entry Entry) string {
	switch {
	case entry.Kind == File && entry.Size <= maxComparedBytes:
		return l.sums.sumSource(path, entry).fingerprint()
	case entry.Kind == File:
		return fmt.Sprint(entry.Size, " bytes of ", entry.Modified.UnixNano())
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return fmt.Sprint("inode ", fileowner.Inode(info))
	}
	return ""
}
