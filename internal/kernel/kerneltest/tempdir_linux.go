package kerneltest

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// In a container, the temporary directory is on overlayfs, where the runtimes cannot keep their own overlays. Tests then get a
// tmpfs. It cannot cover the directory itself, which holds the test binary and the programs, so it goes on a new one inside.

func tempDirIsOverlay() bool {
	var stat unix.Statfs_t
	return unix.Statfs(os.TempDir(), &stat) == nil && stat.Type == unix.OVERLAYFS_SUPER_MAGIC
}

// reserveTempDir runs outside the new namespaces. If a tmpfs is needed, it creates the mount point and puts it into TMPDIR.
func reserveTempDir() (remove func(), err error) {
	if !tempDirIsOverlay() {
		return func() {}, nil
	}
	for i := 0; ; i++ { // the name is short, because the path of a socket has at most 107 bytes
		dir := filepath.Join(os.TempDir(), strconv.Itoa(i))
		switch err := os.Mkdir(dir, 0o700); {
		case err == nil:
			return func() { _ = os.Remove(dir) }, os.Setenv("TMPDIR", dir)
		case !errors.Is(err, fs.ErrExist):
			return nil, err
		}
	}
}

// mountTempDir runs inside them.
func mountTempDir() error {
	if !tempDirIsOverlay() {
		return nil
	}
	if err := unix.Mount("kerneltest", os.TempDir(), "tmpfs", 0, ""); err != nil {
		return fmt.Errorf("mount over %s: %w", os.TempDir(), err)
	}
	return nil
}
