package setup

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/docker/libnetwork/internal/util/fileowner"
)

// listWayTo returns an absolute path, the path to which its links lead, and all directories above both.
func listWayTo(path string) []string {
	ends := []string{path}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		ends = append(ends, resolved)
	}

	var way []string
	for _, end := range ends {
		for previous := ""; end != previous; previous, end = end, filepath.Dir(end) {
			way = append(way, end)
		}
	}
	return way
}

func isOwnedBy(path string, uid int) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}

	owner, _, isKnown := fileowner.Of(info)
	return isKnown && owner == uid
}

// onlyRootCanWrite reports whether no other user can change or replace a file or a directory.
func onlyRootCanWrite(path string) bool {
	// Older installations of Debian let the group staff write there, which root's PATH trusts already.
	trusted := []string{"/usr/local", "/usr/local/bin"}

	return !slices.ContainsFunc(listWayTo(path), func(step string) bool {
		info, err := os.Stat(step)
		if err != nil || !isOwnedBy(step, 0) {
			return true
		}

		othersCanWrite := info.Mode()&0o002 != 0 || (info.Mode()&0o020 != 0 && !slices.Contains(trusted, step))
		protectsEntries := info.Mode()&fs.ModeSticky != 0 && step != path // as /tmp does
		return othersCanWrite && !protectsEntries
	})
}

// findClosedPath returns the topmost file or directory on the way to a program that keeps other users out, or "".
func findClosedPath(path string) string {
	for _, step := range slices.Backward(listWayTo(path)) {
		if info, err := os.Stat(step); err == nil && info.Mode()&0o001 == 0 {
			return step
		}
	}
	return ""
}
