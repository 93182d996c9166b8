//go:build !linux

package hangup

import "net"

// Seen always returns false on systems other than Linux.
func Seen(net.Conn) bool { return false }
