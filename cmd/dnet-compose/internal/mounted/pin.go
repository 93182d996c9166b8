package mounted

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"

	"github.com/docker/libnetwork/internal/util/durable"
)

// pinFile is in a version's directory for as long as the version is pinned.
const pinFile = "pin"

// omittedTarget is the target of the link that stands for a container's own version of a file, in the pin of a writable mount.
const omittedTarget = TemporaryPrefix + "omitted"

func (s *Store) versionDirectory(project, version string) string {
	return filepath.Join(s.projectState(project), pinnedSubdir, fileName(version))
}

// Pin keeps a copy of the mount source root for a rollback to a version, and returns a path that a container can mount in its place.
// The copy contains only empty mount points for the skipped paths, and stays until Unpin. If the mount is already pinned for the
// version, Pin returns that copy. The caller must hold the project's lock.
func (s *Store) Pin(project, version, root string, skipped []string) (string, error) {
	return s.pinTree(project, version, root, func() (Tree, error) {
		tree := s.sumCache().scanTree(Resolve(root), s.skippedPaths(skipped), MaxFiles, MaxBytes)
		maps.Copy(tree.Entries, findHoles(root, skipped)) // adds the empty mount points

		return tree, nil
	})
}

// pinShared is Pin for a mount to which containers write. The copy contains only dnet's own files, and no container mounts it.
func (s *Store) pinShared(set PinSet, version, root string) (string, error) {
	return s.pinTree(set.Project, version, root, func() (Tree, error) {
		checksums, err := s.readList(Resolve(set.Directory))
		if err != nil {
			return Tree{}, err
		}

		tree := checksums.scanRecorded(Resolve(root), nil, s.skippedPaths(set.Skipped))
		for name := range tree.Marks {
			if tree.Entries[name].Kind != Directory && !tree.hasRecordedContent(name) && tree.Entries[filepath.Dir(name)].Kind == Directory {
				tree.Entries[name] = Entry{Kind: Link, Sum: omittedTarget, UID: defaultID, GID: defaultID}
			}
		}
		if !tree.hasRecordedContent(".") && tree.Entries["."].Kind != Directory {
			return Tree{}, nil
		}

		return tree, nil
	})
}

// pinTree implements Pin. It keeps nothing if scan returns the zero Tree.
func (s *Store) pinTree(project, version, root string, scan func() (Tree, error)) (string, error) {
	directory := s.versionDirectory(project, version)
	if err := durable.MkdirAll(directory, 0o700); err != nil {
		return "", err
	}

	// Pin the version even if the copy exists: it may have outlived an Unpin because a container had it mounted.
	if err := durable.WriteFile(filepath.Join(directory, pinFile), nil, 0o600); err != nil {
		return "", err
	}

	path := filepath.Join(directory, shortSum(root))
	if describe(path).exists() {
		return path, nil
	}

	tree, err := scan()
	if err == nil && tree.Real != "" {
		err = copyTree(path, tree, s.findEarlierCopy(project, root))
	}
	if err != nil {
		return "", fmt.Errorf("keep a copy of %q: %w", root, err)
	}
	return path, nil
}

// findEarlierCopy returns the newest pinned copy of a mount, of any version, or "".
func (s *Store) findEarlierCopy(project, root string) string {
	for _, directory := range listNewestFirst(filepath.Join(s.projectState(project), pinnedSubdir)) {
		if path := filepath.Join(directory, shortSum(root)); describe(path).Kind == Directory {
			return path
		}
	}

	return ""
}

// findEqualFiles finds the files of a tree that are equal in an earlier copy. It maps their names below base to their paths in that
// copy. Containers mount such copies read-only, so two of them can share a file.
func findEqualFiles(tree Tree, earlier, base string) map[string]string {
	equal := map[string]string{}
	if earlier == "" {
		return equal
	}

	login := describeLogin()
	for name, kept := range noCache.scanTree(earlier, nil, MaxFiles, MaxBytes).Entries {
		wanted := login.withPermittedOwner(tree.Entries[name])
		if kept.Kind == File && !kept.Unreadable && kept.fingerprint() == wanted.fingerprint() && kept.Modified.Equal(wanted.Modified) {
			equal[filepath.Join(base, name)] = filepath.Join(earlier, name)
		}
	}

	return equal
}

// copyTree creates a complete copy of a tree at a path, or nothing. The owner may write to all of its directories. The files that are
// equal in an earlier copy become hard links.
func copyTree(path string, tree Tree, earlier string) error {
	if tree.TooLarge {
		return fmt.Errorf("it has more than %d files or %d GiB", MaxFiles, MaxBytes>>30)
	}

	// The names become relative to the tree's parent, because the tree may be a single file.
	base := filepath.Base(tree.Real)
	entries := map[string]Entry{}
	for name, entry := range tree.Entries {
		if entry.Unreadable {
			return fmt.Errorf("read %q: %w", filepath.Join(tree.Real, name), fs.ErrPermission)
		}
		entries[filepath.Join(base, name)] = entry
	}
	if !entries[base].isFileOrDirectory() {
		return fs.ErrNotExist
	}

	partial := path + ".partial"
	if err := os.RemoveAll(partial); err != nil { // a killed command may have left it
		return err
	}
	defer os.RemoveAll(partial) //nolint:errcheck // it goes with its version at the latest

	if err := copyEntries(partial, filepath.Dir(tree.Real), entries, findEqualFiles(tree, earlier, base)); err != nil {
		return err
	}
	return durable.Rename(filepath.Join(partial, base), path)
}

// Unpin removes the copies of a version. mounted lists the sources of the mounts of all containers on the host.
// If one of them is among the copies, a later Unpin or Install removes the version, once it is no longer mounted.
func (s *Store) Unpin(project, version string, mounted []string) error {
	err := durable.Remove(filepath.Join(s.versionDirectory(project, version), pinFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return s.evict(project, mounted)
}

// evictUnpinned removes the versions' directories in parent that contain no pinFile and are not in use.
func evictUnpinned(parent string, used usedPaths) (err error) {
	for _, directory := range listNewestFirst(parent) {
		if describe(filepath.Join(directory, pinFile)).isMissing() && !used.overlaps(directory) {
			err = errors.Join(err, os.RemoveAll(directory))
		}
	}
	return err
}
