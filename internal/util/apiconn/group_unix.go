//go:build unix

package apiconn

import (
	"os"
	"os/user"
	"strconv"

	"github.com/docker/libnetwork/internal/util/fileowner"
)

// socketGroup returns the name of the group that owns the socket, if the group has read and write permission. It
// returns "" if the group lacks that permission or is the root group.
func socketGroup(path string) string {
	info, err := os.Stat(path)
	if err != nil {
		return ""
	}
	_, gid, ok := fileowner.Of(info)
	if !ok || gid == 0 || info.Mode().Perm()&0o060 != 0o060 {
		return ""
	}
	id := strconv.Itoa(gid)
	if group, err := user.LookupGroupId(id); err == nil {
		return group.Name
	}
	return id
}
