//go:build !unix

package fileowner

import "io/fs"

// Of always reports ok as false on systems without Unix user IDs.
func Of(fs.FileInfo) (uid, gid int, ok bool) { return 0, 0, false }

// Inode always returns 0 on systems without inodes.
func Inode(fs.FileInfo) uint64 { return 0 }
