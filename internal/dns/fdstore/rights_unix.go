//go:build unix

package fdstore

import "syscall"

// rights is the control message that passes a descriptor on.
func rights(fd uintptr) []byte { return syscall.UnixRights(int(fd)) }
