package rootless

import (
	"os"
	"path/filepath"

	"github.com/docker/libnetwork/internal/cnm"
)

// DataDir returns the user's data directory for an application (XDG Base Directory Specification), and creates it if
// needed.
func DataDir(application string) (string, error) {
	parent := os.Getenv("XDG_DATA_HOME")
	if parent == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", cnm.E("find the data directory", cnm.Invalid, err)
		}
		parent = filepath.Join(home, ".local", "share")
	}

	folder := filepath.Join(parent, application)
	return folder, os.MkdirAll(folder, 0o700)
}

// RuntimeDirs returns the directories that hold the sockets of the user's services, such as a rootless daemon, rootless
// Docker and the session's bus. Each of these can act on the machine's network for its client.
func RuntimeDirs() []string {
	dirs := []string{"/run/user"}
	if dir := os.Getenv("XDG_RUNTIME_DIR"); filepath.IsAbs(dir) {
		dirs = append(dirs, dir)
	}
	return dirs
}
