package plugin

import (
	"fmt"
	"io/fs"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/fileowner"
)

// notFolder always returns false on Windows. If a regular file is used as a directory in a path, Windows reports "not
// found" instead of ENOTDIR.
func notFolder(error) bool { return false }

func checkOwner(path string, info fs.FileInfo) error { return checkWriters(path, info, true) }

// checkWriters returns an error if an untrusted account owns the file, or if the file's ACL lets such an account change
// it. An ordinary user can create a file below %ProgramData%, but that file fails this check because the user owns it.
func checkWriters(path string, info fs.FileInfo, _ bool) error {
	other, err := fileowner.OtherWriter(path, info.IsDir())
	switch {
	case err != nil:
		return cnm.E("", cnm.Internal, fmt.Errorf("file %q: read its owner and ACL: %w", path, err))
	case other != "":
		return untrusted(path, "account %s owns it or can change it, and so impersonate a plugin: restrict it to administrators with icacls", other)
	}
	return nil
}
