package mounted

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
)

// Deletion names the project whose copies DeleteCopies deletes.
type Deletion struct {
	Project, Directory string
	// Mounted lists the sources of the mounts of the containers that remain on the host.
	Mounted []string
}

// DeleteCopies deletes the files that dnet has copied to a project's directory and that are unchanged, and their old versions. It
// leaves what a container mounts, the files of a checkout, a directory that another project shares, and the files that were set aside.
func (s *Store) DeleteCopies(ctx context.Context, d Deletion) error {
	directory, state := Resolve(d.Directory), Resolve(s.projectState(d.Project))

	// A container that mounts all of the host needs none of these files.
	used := usedPaths(slices.DeleteFunc(resolveAll(d.Mounted), func(path string) bool { return !Below(path, directory) && !Below(path, state) }))

	var err error
	for _, subdir := range []string{deletedSubdir, replacedSubdir, pinnedSubdir} {
		for _, old := range listNewestFirst(filepath.Join(state, subdir)) {
			if !used.overlaps(old) {
				err = errors.Join(err, os.RemoveAll(old))
			}
		}
	}

	isShared := slices.ContainsFunc(readOwners(directory), func(owner string) bool { return owner != d.Project })
	isClone := slices.ContainsFunc(append(ancestorsOf(directory), directory), func(above string) bool {
		return describe(filepath.Join(above, ".git")).exists()
	})
	if isShared || isClone || describe(directory).isMissing() {
		return err
	}

	return errors.Join(err, s.deleteUnchanged(ctx, directory, used))
}

// deleteUnchanged deletes the unchanged copies in a project's directory, and the copied directories that become empty.
func (s *Store) deleteUnchanged(ctx context.Context, directory string, used usedPaths) error {
	lock, err := s.lockList(ctx, directory)
	if err != nil {
		return err
	}
	defer lock.Release() //nolint:errcheck // nothing is written to it

	checksums, err := s.readList(directory)
	if err != nil {
		return err
	}

	var paths []string
	for _, key := range slices.Sorted(maps.Keys(checksums.Files)) {
		path, _ := strconv.Unquote(key) // an invalid key belongs to no file
		record := checksums.Files[key]
		if record.isOriginal() {
			return nil // the directory is a checkout
		}

		isInside := path != directory && Below(path, directory) && Resolve(filepath.Dir(path)) == filepath.Dir(path)
		if isInside && !used.overlaps(path) && slices.Contains(record.Host, withSum(path, describe(path)).fingerprint()) {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)

	return s.deleteRecorded(directory, checksums, paths)
}

// deleteRecorded deletes some sorted paths, and their records. A recorded file that is missing counts as deleted by a container, and
// would not come back, so the records go first.
func (s *Store) deleteRecorded(directory string, checksums *checksumList, paths []string) error {
	root, err := openDirectory(directory)
	if err != nil {
		return err
	}
	defer root.Close() //nolint:errcheck // nothing is written

	records := maps.Clone(checksums.Files)
	for _, path := range paths {
		delete(checksums.Files, pathKey(path))
	}
	if err := s.writeList(directory, checksums); err != nil {
		return err
	}

	for _, path := range slices.Backward(paths) {
		failure := root.Remove(relative(directory, path))
		if failure == nil || errors.Is(failure, fs.ErrNotExist) {
			continue
		}

		checksums.Files[pathKey(path)] = records[pathKey(path)]
		if describe(path).Kind != Directory { // a directory may have other files
			err = errors.Join(err, failure)
		}
	}

	return errors.Join(err, s.writeList(directory, checksums))
}
