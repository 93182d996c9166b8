package datamove

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// WriteQuery asks whether a program has changed some data since a time, by the host's clock.
type WriteQuery struct {
	Paths []string
	Since time.Time
}

// FindWritten returns a regular file below the paths whose inode has changed since the time, or a directory that was renamed since. It
// returns "" if there is none.
//
// Changes to PID files do not count, nor do changes to directories other than a rename, because a database that only fails to start
// causes both. A new file counts, because a migration of SQLite may exist only in its write-ahead log.
func FindWritten(ctx context.Context, q WriteQuery) (string, error) {
	for _, path := range q.Paths {
		root, err := filepath.EvalSymlinks(path)
		if err != nil {
			return "", err
		}
		if err := checkOwnClock(root); err != nil {
			return "", err
		}

		if written, err := findWrittenBelow(ctx, root, q.Since); written != "" || err != nil {
			return written, err
		}
	}

	return "", nil
}

func findWrittenBelow(ctx context.Context, root string, since time.Time) (written string, _ error) {
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && path != root && isRenamedSince(path, since) {
			written = path
			return fs.SkipAll
		}
		if err != nil || !entry.Type().IsRegular() || strings.HasSuffix(path, ".pid") {
			return errors.Join(err, ctx.Err())
		}

		info, err := entry.Info()
		if errors.Is(err, fs.ErrNotExist) || (err == nil && isChangedSince(readChangeTime(info), since)) {
			written = path
			return fs.SkipAll
		}

		return err
	})

	return written, err
}

// isRenamedSince reports whether a directory was renamed. That changes its ctime and its parent's mtime, but not its own mtime.
func isRenamedSince(path string, since time.Time) bool {
	info, err := os.Lstat(path)
	if err != nil || !isChangedSince(readChangeTime(info), since) || isChangedSince(info.ModTime(), since) {
		return false
	}

	parent, err := os.Lstat(filepath.Dir(path))

	return err == nil && isChangedSince(parent.ModTime(), since)
}

func isChangedSince(changed, since time.Time) bool {
	if changed.Nanosecond() == 0 { // the file system may keep only seconds
		since = since.Truncate(time.Second)
	}

	return !changed.Before(since)
}
