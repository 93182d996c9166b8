package enter

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// mountSysfs mounts a new sysfs over /sys, because a sysfs shows the links of the network namespace that mounted it. The
// calling thread must have a mount namespace of its own.
func mountSysfs() error {
	old, err := unix.Open("/sys", unix.O_PATH|unix.O_CLOEXEC, 0)
	if errors.Is(err, unix.ENOENT) {
		return nil
	}
	if err != nil {
		return err
	}
	defer unix.Close(old) //nolint:errcheck // a directory

	var stat unix.Statfs_t
	if err := unix.Fstatfs(old, &stat); err != nil {
		return err
	}
	flags := uintptr(unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC)
	if stat.Flags&unix.ST_RDONLY != 0 {
		flags |= unix.MS_RDONLY
	}

	err = unix.Mount("sysfs", "/sys", "sysfs", flags, "")
	if errors.Is(err, unix.EPERM) || errors.Is(err, unix.EACCES) {
		return nil // a user namespace may not mount sysfs if parts of the old one are hidden, as in a container
	}
	if err != nil {
		return err
	}

	// Keep the file systems that are mounted below the old one, such as cgroups.
	for _, dir := range []string{"fs", "kernel", "firmware"} {
		err := unix.Mount(fmt.Sprintf("/proc/self/fd/%d/%s", old, dir), "/sys/"+dir, "", unix.MS_BIND|unix.MS_REC, "")
		if err != nil && !errors.Is(err, unix.ENOENT) {
			return err
		}
	}
	return nil
}
