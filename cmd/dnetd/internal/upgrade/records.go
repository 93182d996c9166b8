// Package upgrade does the work that the daemon needs when its release changes, however the new release was installed. It
// keeps a copy of the records, stops the previous release's helper programs, and lists the problems that would prevent a
// rollback.
package upgrade

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/internal/version"
	"github.com/docker/libnetwork/internal/datastore/bolt"
	"github.com/docker/libnetwork/internal/util/durable"
)

const (
	// copiesDir is the subdirectory of the data directory in which KeepRecords saves copies of the store file.
	copiesDir = "record-copies"
	// mostCopies is how many copies are kept.
	mostCopies = 3
	// unnamed is the name that we use for releases that do not record their version in the store.
	unnamed = "0.5.0-or-earlier"
)

var (
	releaseNumber = regexp.MustCompile(`^\d{1,4}\.\d{1,4}\.\d{1,4}`)
	// copyName matches the file names of copies. It also matches the temporary file of an interrupted copy, which begins
	// with a dot.
	copyName = regexp.MustCompile(`^\.?\d+\.\d+\.\d+(-or-earlier)?\.db(-\d+)?$`)
)

// KeepRecords copies the store file at path into the data directory, if a different release was the last to write it. A
// pre-release build counts as the release that it leads to. Call KeepRecords before anything else opens the file.
//
// It returns an error only if the store cannot be opened. A failed copy is only logged, because a host whose disk is full
// still needs its daemon.
func KeepRecords(path, dataDir, ownVersion string, log *slog.Logger) error {
	store, err := bolt.Open(path, bolt.Options{})
	if err != nil {
		return err
	}
	defer store.Close() //nolint:errcheck // its commits are on disk
	own := cmp.Or(releaseNumber.FindString(ownVersion), version.Number)
	last, known, err := store.Writer()
	if err != nil || last == own {
		return err
	}
	if isNew := known && last == ""; !isNew {
		last = cmp.Or(releaseNumber.FindString(last), unnamed)
		file := filepath.Join(dataDir, copiesDir, last+".db")
		if err := writeCopy(store, file); err != nil {
			log.Warn("cannot keep a copy of the former release's records", "copy", file, "error", err)
		} else {
			log.Info("kept a copy of the former release's records", "copy", file)
		}
	}
	// Record our release even if the copy failed. A later start must not retry the copy, because we will have changed the
	// records by then. If we crash before this commit, the next start just copies the same records again.
	if err := store.SetWriter(own); err != nil {
		log.Warn("cannot note this release in the records", "error", err)
	}
	return nil
}

func writeCopy(store *bolt.Store, file string) error {
	if err := durable.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	if err := durable.Write(file, 0o600, store.Copy); err != nil { // the records include WireGuard's private keys
		return err
	}
	return prune(filepath.Split(file))
}

// prune deletes interrupted copies, and the oldest copies beyond the limit. The caller names the newest copy, because file
// times are unreliable if the clock is wrong.
func prune(dir, newest string) error {
	entries, err := os.ReadDir(dir)
	var others []fs.FileInfo
	for _, entry := range entries {
		if info, gone := entry.Info(); gone == nil && entry.Name() != newest && copyName.MatchString(entry.Name()) {
			others = append(others, info)
		}
	}
	slices.SortFunc(others, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	kept := 1
	for _, info := range others {
		if kept < mostCopies && !strings.HasPrefix(info.Name(), ".") {
			kept++
		} else {
			err = errors.Join(err, os.Remove(filepath.Join(dir, info.Name())))
		}
	}
	return err
}
