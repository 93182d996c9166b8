package mounted

import (
	"bytes"
	"encoding/gob"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/docker/libnetwork/internal/kernel/fileid"
	"github.com/docker/libnetwork/internal/util/durable"
	"github.com/docker/libnetwork/internal/util/fileowner"
	"github.com/docker/libnetwork/internal/util/parallel"
)

const (
	// settleTime is the coarsest resolution of a file system's clock, that of FAT. A file that has changed more recently could
	// change again without getting another change time, so its checksum is not remembered. Git's index takes the same precaution.
	settleTime = 2 * time.Second

	// A tree with fewer than minCachedFiles files and minCachedBytes bytes is cheaper to read again than to cache.
	minCachedFiles = 32
	minCachedBytes = 256 << 10
)

// fileState changes whenever the contents of a file do. No program can set the change time, so that includes an edit which keeps
// the size and the modification time.
type fileState struct {
	Inode                   uint64
	Size, Modified, Changed int64
}

func stateOf(info fs.FileInfo) fileState {
	return fileState{Inode: fileowner.Inode(info), Size: info.Size(), Modified: info.ModTime().UnixNano(), Changed: fileid.ChangeTime(info)}
}

// isSettled reports whether the file's last change is old enough that any write after now would change its state.
func (s fileState) isSettled(now time.Time) bool {
	return s.Changed != 0 && now.Sub(time.Unix(0, s.Changed)) >= settleTime
}

// cachedSum is the checksum that a file had in a state.
type cachedSum struct {
	Name  string
	State fileState
	Sum   string
}

// sumCache is a directory with a file for each large tree, which remembers the checksums of that tree's files.
type sumCache string

// noCache disables the cache, so every file is read.
const noCache sumCache = ""

func (s *Store) sumCache() sumCache { return sumCache(filepath.Join(s.State, "sums")) }

// addChecksums stores the checksums of the named files in t.Entries. It reads only the files whose state is not in the cache.
func (c sumCache) addChecksums(t Tree, names []string) {
	began := time.Now() // before any file is read

	entries := make([]Entry, len(names))
	var size int64
	for i, name := range names {
		entries[i] = t.Entries[name]
		size += entries[i].Size
	}
	if len(names) < minCachedFiles && size < minCachedBytes {
		c = noCache
	}

	known := c.load(t.Real)
	var unknown []int
	for i, name := range names {
		if cached, isCached := known[name]; isCached && cached.State == *entries[i].state {
			entries[i].Sum = cached.Sum
		} else {
			unknown = append(unknown, i)
		}
	}

	parallel.Each(len(unknown), func(n int) {
		i := unknown[n]
		entries[i] = withSum(join(t.Real, names[i]), entries[i])
	})
	if len(unknown) > 0 {
		c.save(t.Real, names, entries, began)
	}

	for i, name := range names {
		entries[i].state = nil // equal files have equal entries
		t.Entries[name] = entries[i]
	}
}

// sumSource adds the checksum to the entry of a mount's source, if that is a file.
func (c sumCache) sumSource(path string, entry Entry) Entry {
	tree := Tree{Real: path, Entries: map[string]Entry{".": entry}}
	if entry.Kind == File {
		c.addChecksums(tree, []string{"."})
	}

	return tree.Entries["."]
}

func (c sumCache) pathOf(root string) string { return filepath.Join(string(c), shortSum(root)) }

// load returns the remembered checksums of a tree by name. It returns none if the file is missing or damaged.
func (c sumCache) load(root string) map[string]cachedSum {
	if c == noCache {
		return nil
	}

	var sums []cachedSum
	if data, err := os.ReadFile(c.pathOf(root)); err != nil || gob.NewDecoder(bytes.NewReader(data)).Decode(&sums) != nil {
		return nil
	}

	byName := make(map[string]cachedSum, len(sums))
	for _, sum := range sums {
		byName[sum.Name] = sum
	}

	return byName
}

// save replaces the remembered checksums of a tree. If that fails, the next scan only takes longer.
func (c sumCache) save(root string, names []string, entries []Entry, began time.Time) {
	if c == noCache {
		return
	}

	var sums []cachedSum
	for i, entry := range entries {
		if !entry.Unreadable && entry.state.isSettled(began) {
			sums = append(sums, cachedSum{Name: names[i], State: *entry.state, Sum: entry.Sum})
		}
	}

	var data bytes.Buffer
	if len(sums) > 0 && gob.NewEncoder(&data).Encode(sums) == nil && durable.MkdirAll(string(c), 0o700) == nil {
		_ = durable.WriteFile(c.pathOf(root), data.Bytes(), 0o600)
	}
}
