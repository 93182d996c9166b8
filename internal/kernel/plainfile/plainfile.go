// Package plainfile opens regular files by paths that a container may have changed.
//
// A container owns the folders that it was given. At any moment it can put something else
// in the place of a file: a symbolic link, which leads root to a file of the host; a second
// name (hard link) of a file that it may not write to; a pipe, whose opening waits for the
// other end; a device, whose opening has effects. So a file is looked at before it is
// opened, and what is opened is the very thing that was looked at.
//
// Nothing here waits for a process: where one holds a lease on the file, the error is
// [ErrLeased].
package plainfile

import "syscall"

// Causes of refusals.
const (
	// ErrLink is for a symbolic link where none may be. It is an ELOOP, as the kernel has it.
	ErrLink = refusal("is a symbolic link, which the container may have created: replace it with a file or directory")
	// ErrNotRegular is for folders, pipes, sockets and devices; it is an EINVAL.
	ErrNotRegular = refusal("is not a regular file: name another path")
	// ErrNames is for a file with several names; it is an EINVAL.
	ErrNames = refusal("has a second name (hard link), so that a write would change a file elsewhere: put a copy in its place")
	// ErrLeased is for a file that a process holds a lease on; it is an EAGAIN.
	ErrLeased = refusal("is held by a process with a lease (fcntl(2), F_SETLEASE), which has to give it up now: try again in a minute")
)

type refusal string

// Error says what is wrong with a file, and what to do.
func (r refusal) Error() string { return string(r) }

// Unwrap returns the system's number for it.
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

// Modes of what is made.
const (
	folderMode  = 0o755
	newFileMode = 0o600
)
