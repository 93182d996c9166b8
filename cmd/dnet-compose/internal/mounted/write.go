package mounted

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// confinedDirectory writes files below one directory. No symbolic link can lead a write out of it.
type confinedDirectory struct{ *os.Root }

func openDirectory(path string) (confinedDirectory, error) {
	root, err := os.OpenRoot(path)
	return confinedDirectory{root}, err
}

// copyEntry copies the file, link or directory at the path from, which entry describes, to name. A directory is copied
// without its files. It overwrites nothing, and leaves no partial copy.
func (d confinedDirectory) copyEntry(name, from string, entry Entry) error {
	if err := d.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}

	var contents io.Reader
	if entry.Kind == File {
		file, err := openRegular(from, entry.Size)
		if err != nil {
			return err
		}
		defer file.Close() //nolint:errcheck // read only
		contents = file
	}

	err := d.createEntry(name, Change{From: from, Is: entry}, contents)
	if err != nil && !errors.Is(err, fs.ErrExist) { // an entry that was there before is no partial copy
		return errors.Join(err, d.RemoveAll(name))
	}
	return err
}

// createEntry creates the file, link or directory that a change asks for. Only a file reads from contents.
func (d confinedDirectory) createEntry(name string, change Change, contents io.Reader) error {
	switch change.Is.Kind {
	case Link:
		target := change.Is.Sum
		return errors.Join(d.Symlink(target, name), d.Lchown(name, change.Is.UID, change.Is.GID))
	case Directory:
		return errors.Join(d.Mkdir(name, 0o700), d.setAttributes(name, change.Is.withOwnerAccess()))
	default:
		return d.createFile(name, change, contents)
	}
}

// createFile creates the regular file that change.Is describes from the next bytes of contents. It fails if their
// checksum is not the one that the scan has found.
func (d confinedDirectory) createFile(name string, change Change, contents io.Reader) error {
	file, err := d.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	sum := sha256.New()
	_, err = io.CopyN(io.MultiWriter(file, sum), contents, change.Is.Size)
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	if hex.EncodeToString(sum.Sum(nil)) != change.Is.Sum {
		return errChanged(change.From)
	}

	// Web servers derive ETags from the time, which should be the same on all replicas. The zero time leaves the
	// access time alone.
	return errors.Join(d.Chtimes(name, time.Time{}, change.Is.Modified), d.setAttributes(name, change.Is))
}

// syncAll syncs many files at once, so that they share the file system's commits.
func (d confinedDirectory) syncAll(names []string) (err error) {
	const workers = 32
	results := make(chan error)
	for chunk := range slices.Chunk(names, workers) {
		for _, name := range chunk {
			go func() {
				file, err := d.Open(name)
				if err == nil {
					err = errors.Join(file.Sync(), file.Close())
				}
				results <- err
			}()
		}

		for range chunk {
			err = errors.Join(err, <-results)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// setAttributes gives a file the owner and mode of an entry. The owner comes first, because chown clears the setuid
// bit.
func (d confinedDirectory) setAttributes(name string, entry Entry) error {
	if err := d.Lchown(name, entry.UID, entry.GID); err != nil {
		return err
	}
	return d.Chmod(name, entry.Mode)
}

// withOwnerAccess returns a directory's entry with all permissions for its owner. A new directory has that mode until
// its files are in place, because its final mode may forbid writing.
func (e Entry) withOwnerAccess() Entry {
	e.Mode |= 0o700
	return e
}
