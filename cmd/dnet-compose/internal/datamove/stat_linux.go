package datamove

import (
	"fmt"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"github.com/moby/sys/mountinfo"
)

// diskUsage returns a file's share of the disk. Its hard links divide the space among them.
func diskUsage(info fs.FileInfo) int64 {
	const blockSize = 512 // the unit of st_blocks

	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok || info.IsDir() { // a directory's link count reflects its subdirectories, not hard links
		return info.Size()
	}

	return stat.Blocks * blockSize / max(int64(stat.Nlink), 1)
}

// describeFileSystem sets info.IsMountPoint for a path, and info.Device and info.Free for the nearest existing
// directory above it.
func describeFileSystem(path string, info *Info) error {
	info.IsMountPoint, _ = mountinfo.Mounted(path) // a missing path is no mount point

	for _, parent := range listParents(path) {
		var stat syscall.Stat_t
		if syscall.Stat(parent, &stat) != nil {
			continue
		}

		var space syscall.Statfs_t
		err := syscall.Statfs(parent, &space)
		info.Device = stat.Dev
		info.Free = int64(space.Bavail * uint64(space.Bsize))
		return err
	}

	return fmt.Errorf("%q has no parent directory", path)
}

// readChangeTime returns a file's ctime, which no program can set.
func readChangeTime(info fs.FileInfo) time.Time {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return info.ModTime()
	}

	return time.Unix(stat.Ctim.Unix())
}

// checkOwnClock fails if the times of a path's files may come from another machine.
func checkOwnClock(path string) error {
	const nfs, cifs, smb2, ceph, fuse, v9fs = 0x6969, 0xff534d42, 0xfe534d42, 0x00c36400, 0x65735546, 0x01021997 // from linux/magic.h

	var system syscall.Statfs_t
	if err := syscall.Statfs(path, &system); err != nil {
		return &fs.PathError{Op: "statfs", Path: path, Err: err}
	}
	if slices.Contains([]uint32{nfs, cifs, smb2, ceph, fuse, v9fs}, uint32(system.Type)) {
		return fmt.Errorf("%q is on a network file system", path)
	}

	return nil
}
