//go:build !unix

package fileowner

import "io/fs"

// Of always reports ok as false on systems without Unix user IDs.
func Of(fs.FileInfo) (uid, gid int, ok bool) { return 0, 0, false }
