package plugin

import (
	"fmt"
	"io/fs"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/fileowner"
)

// notFolder always returns false on Windows, which reports a path through a file as missing.
func notFolder(error) bool { return false }

func checkOwner(path string, info fs.FileInfo) error { return checkWriters(path, info, true) }

// checkWriters returns an error if an untrusted account owns the file or may change it according to its ACL. Ordinary
// users may create files below %ProgramData%, but they then own those files, which are therefore refused.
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
