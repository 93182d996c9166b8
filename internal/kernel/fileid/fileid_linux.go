package fileid

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// Of returns an identifier that changes if a file is deleted and created again, or "" on error. It combines the inode
// number, which file systems reuse at once, with the birth time. If the file system has no birth times, the change time
// is used, so that any change to the file also changes the identifier.
func Of(path string) string {
	const fields = unix.STATX_INO | unix.STATX_BTIME | unix.STATX_CTIME

	var stat unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, fields, &stat); err != nil {
		return ""
	}

	born := stat.Btime
	if stat.Mask&unix.STATX_BTIME == 0 {
		born = stat.Ctime
	}
	return fmt.Sprintf("%d@%d.%09d", stat.Ino, born.Sec, born.Nsec)
}
