package kerneltest

import (
	"fmt"
	"os"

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
	dir, err := os.MkdirTemp("", "") // short, as the paths of sockets must be
	if err != nil {
		return nil, err
	}
	return func() { _ = os.Remove(dir) }, os.Setenv("TMPDIR", dir)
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
