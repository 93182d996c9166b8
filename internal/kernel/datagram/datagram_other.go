//go:build !linux

package datagram

import "net"

func newBursting(net.PacketConn) Conn { return nil }

// PathMTU returns zero, for unknown, on systems other than Linux.
func PathMTU(net.Conn) int { return 0 }
