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

// When the tests run in a container, the temporary directory is on overlayfs, on which container runtimes cannot mount their
// own overlays. In that case, the tests get a tmpfs. We mount it on a new subdirectory, because the temporary directory
// itself holds the test binary and the programs.

func tempDirIsOverlay() bool {
	var stat unix.Statfs_t
	return unix.Statfs(os.TempDir(), &stat) == nil && stat.Type == unix.OVERLAYFS_SUPER_MAGIC
}

// reserveTempDir creates the mount point and sets TMPDIR to it, if a tmpfs is needed. It runs before the test enters its new
// namespaces.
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

// mountTempDir mounts the tmpfs that reserveTempDir has prepared. It runs inside the test's new namespaces.
func mountTempDir() error {
	if !tempDirIsOverlay() {
		return nil
	}
	if err := unix.Mount("kerneltest", os.TempDir(), "tmpfs", 0, ""); err != nil {
		return fmt.Errorf("mount over %s: %w", os.TempDir(), err)
	}
	return nil
}
