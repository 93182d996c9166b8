// Package durable changes files so that the change survives a power cut once the call has returned, and is either complete
// or absent after an earlier one. For the files that containers have mounted, see package atomicfile.
package durable

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// WriteFile creates or replaces a file, as [Write] does.
func WriteFile(path string, content []byte, mode fs.FileMode) error {
	return Write(path, mode, func(to io.Writer) error { _, err := to.Write(content); return err })
}

// Write creates or replaces a file with what the callback writes. The file gets exactly the given mode, regardless of the
// umask. If the callback fails, its error is returned unchanged, and an existing file stays as it was. A symbolic link at
// the path is replaced, not followed.
func Write(path string, mode fs.FileMode, write func(io.Writer) error) error {
	file, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*")
	if err != nil {
		return err
	}
	if err = write(file); err == nil {
		err = errors.Join(file.Chmod(mode), file.Sync())
	}
	closeErr := file.Close()
	if err == nil {
		err = closeErr
	}
	if err == nil {
		err = Rename(file.Name(), path)
	}
	if err != nil {
		_ = os.Remove(file.Name()) // the first error says more
	}
	return err
}

// Rename renames a file or directory within one directory.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncParent(to)
}

// Remove removes a file or an empty directory.
func Remove(path string) error {
	if err := os.Remove(path); err != nil {
		return err
	}
	return SyncParent(path)
}

// MkdirAll creates a directory and its missing parents.
func MkdirAll(path string, mode fs.FileMode) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) || filepath.Dir(path) == path {
		return os.MkdirAll(path, mode) // this reports why the path cannot be a directory
	}
	if err := MkdirAll(filepath.Dir(path), mode); err != nil {
		return err
	}
	if err := os.MkdirAll(path, mode); err != nil {
		return err
	}
	return SyncParent(path)
}

// SyncParent writes the directory that contains path to disk, and with it the creation, renaming or removal of path.
func SyncParent(path string) error {
	if runtime.GOOS == "windows" { // it cannot sync a directory
		return nil
	}
	directory, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(directory.Sync(), directory.Close())
}
