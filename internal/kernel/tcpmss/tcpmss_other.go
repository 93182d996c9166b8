//go:build !linux

package tcpmss

import "syscall"

// Limit does nothing: only Linux hosts have tunnels.
func Limit(syscall.RawConn, int) error { return nil }
