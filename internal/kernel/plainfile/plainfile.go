// Package plainfile safely opens regular files at paths that a container controls.
//
// At any moment, a container can replace a file in its directories with one of these:
//
//   - a symbolic link that makes a root process open a host file
//   - a hard link to a file that the container may not write
//   - a FIFO that blocks on open
//   - a device whose opening has side effects
//
// This package therefore inspects a file before opening it, and uses the same descriptor for both steps.
//
// No call waits for another process. If a process holds a lease on the file, the error is [ErrLeased].
package plainfile

import "syscall"

// Reasons for refusing to open a file.
const (
	// ErrLink is returned for a symbolic link where none is allowed. It wraps ELOOP.
	ErrLink = refusal("is a symbolic link, which the container may have created: replace it with a file or directory")
	// ErrNotRegular is returned for directories, FIFOs, sockets and devices. It wraps EINVAL.
	ErrNotRegular = refusal("is not a regular file: name another path")
	// ErrNames is returned for a file with more than one hard link. It wraps EINVAL.
	ErrNames = refusal("has a second name (hard link), so that a write would change a file elsewhere: put a copy in its place")
	// ErrLeased is returned for a file that a process holds a lease on. It wraps EAGAIN.
	ErrLeased = refusal("is held by a process with a lease (fcntl(2), F_SETLEASE), which has to give it up now: try again in a minute")
)

type refusal string

// Error says what is wrong with a file, and what to do.
func (r refusal) Error() string { return string(r) }

// Unwrap returns the matching errno.
func (r refusal) Unwrap() error {
	switch r {
	case ErrLink:
		return syscall.ELOOP
	case ErrLeased:
		return syscall.EAGAIN
	default:
		return syscall.EINVAL
	}
}

// Permissions of new directories and files.
const (
	folderMode  = 0o755
	newFileMode = 0o600
)
