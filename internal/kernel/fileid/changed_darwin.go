package fileid

import (
	"io/fs"
	"syscall"
)

// ChangeTime returns the file's ctime in nanoseconds since 1970, or 0 if that is not known.
func ChangeTime(info fs.FileInfo) int64 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return stat.Ctimespec.Nano()
	}
	return 0
}
