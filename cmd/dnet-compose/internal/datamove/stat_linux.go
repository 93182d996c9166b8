package datamove

import (
	"fmt"
	"io/fs"
	"syscall"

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
