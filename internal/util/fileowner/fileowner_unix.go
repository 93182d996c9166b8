//go:build unix

package fileowner

import (
	"io/fs"
	"syscall"
)

// Of returns the user and the group that own the file; ok is false if they are not
// known.
func Of(info fs.FileInfo) (uid, gid int, ok bool) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, 0, false
	}
	return int(stat.Uid), int(stat.Gid), true
}

// Inode returns the number of the file in its file system, or 0 if that is not known.
func Inode(info fs.FileInfo) uint64 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return stat.Ino
	}
	return 0
}
