// Package errno classifies the errors of system calls.
package errno

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/docker/libnetwork/internal/cnm"
)

// Kind maps the errno in err to an error kind. It returns Internal for any other error.
func Kind(err error) cnm.Kind {
	for _, c := range []struct {
		errno syscall.Errno
		kind  cnm.Kind
	}{
		{syscall.EEXIST, cnm.Exists},
		{syscall.EBUSY, cnm.Conflict},
		{syscall.EINVAL, cnm.Invalid},
		{syscall.ERANGE, cnm.Invalid},
		{syscall.ENAMETOOLONG, cnm.Invalid},
		{syscall.ELOOP, cnm.Invalid},
		{syscall.ENETUNREACH, cnm.Invalid},
		{syscall.ENODEV, cnm.NotFound},
		{syscall.ENOTDIR, cnm.NotFound},
		{syscall.ESRCH, cnm.NotFound},
		{syscall.EADDRNOTAVAIL, cnm.NotFound},
		{syscall.EPERM, cnm.Forbidden},
		{syscall.EACCES, cnm.Forbidden},
		{syscall.EROFS, cnm.Forbidden},
		{syscall.EOPNOTSUPP, cnm.Unsupported},
		{syscall.EAFNOSUPPORT, cnm.Unsupported},
		{syscall.ENOSPC, cnm.Exhausted},
		{syscall.ENOSYS, cnm.Unsupported},
		{syscall.EMFILE, cnm.Exhausted},
		{syscall.ENFILE, cnm.Exhausted},
		{syscall.ENOMEM, cnm.Exhausted},
		{syscall.ENOBUFS, cnm.Exhausted},
		{syscall.EMSGSIZE, cnm.Exhausted},
	} {
		if errors.Is(err, c.errno) {
			return c.kind
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return cnm.NotFound
	}
	return cnm.Internal
}

// Wrap annotates err with the operation name (op) and an error kind. It also adds a hint if the operation needs more
// privileges, a newer kernel or a writable mount. It returns nil if err is nil.
func Wrap(op string, err error) error {
	if err == nil {
		return nil
	}
	kind := Kind(err)
	switch {
	case errors.Is(err, syscall.EPERM), errors.Is(err, syscall.EACCES):
		err = fmt.Errorf("%w (this needs root, or the capabilities CAP_NET_ADMIN and CAP_SYS_ADMIN)", err)
	case errors.Is(err, syscall.ENOSYS):
		err = fmt.Errorf("%w (this needs Linux 5.6 or later)", err)
	case errors.Is(err, syscall.EROFS):
		err = fmt.Errorf("%w (mount it writable)", err)
	}
	return cnm.E(op, kind, err)
}
