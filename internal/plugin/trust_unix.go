//go:build unix

package plugin

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"syscall"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/fileowner"
)

// Permission bits.
const (
	writableByGroup = 0o020
	writableByOther = 0o002
)

// notFolder reports whether err means that a directory component of a path is a file (ENOTDIR).
func notFolder(err error) bool { return errors.Is(err, syscall.ENOTDIR) }

func checkOwner(path string, info fs.FileInfo) error {
	uid, _, ok := fileowner.Of(info)
	switch {
	case !ok:
		return cnm.E("", cnm.Unsupported, fmt.Errorf("file %q: the owner of a file cannot be found out on this system", path))
	case uid != 0 && uid != os.Geteuid():
		return untrusted(path, "belongs to user %d; plugins must be owned by root or this process's user (user %d): chown it", uid, os.Geteuid())
	}
	return nil
}

func checkWriters(path string, info fs.FileInfo, group bool) error {
	if err := checkOwner(path, info); err != nil {
		return err
	}
	_, gid, _ := fileowner.Of(info)
	switch mode := info.Mode().Perm(); {
	case mode&writableByOther != 0:
		return untrusted(path, "all users can write to it (mode %04o), and so impersonate a plugin: chmod o-w", mode)
	case group && mode&writableByGroup != 0 && !systemGroup(gid) && gid != os.Getegid():
		return untrusted(path, "group %d can write to it (mode %04o), and so impersonate a plugin: chmod g-w", gid, mode)
	}
	return nil
}

// systemGroup reports whether gid is root's group or, on macOS, the "daemon" group, which may write to /var/run.
func systemGroup(gid int) bool { return gid == 0 || (gid == 1 && runtime.GOOS == "darwin") }
