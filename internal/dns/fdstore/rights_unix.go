//go:build unix

package fdstore

import "syscall"

// rights returns the SCM_RIGHTS control message that passes a descriptor.
func rights(fd uintptr) []byte { return syscall.UnixRights(int(fd)) }
