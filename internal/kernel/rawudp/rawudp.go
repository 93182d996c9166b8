// Package rawudp sends and receives UDP datagrams at ports that another socket has bound, such as WireGuard's. They take the NAT
// mappings and firewall rules of that socket, which also gets a copy of what is received.
package rawudp

import "net/netip"

// Datagram is one that was received.
type Datagram struct {
	From netip.AddrPort
	// Port is this host's.
	Port    uint16
	Payload []byte
}

// Filter selects datagrams.
type Filter struct {
	// First and Last are the range of this host's ports.
	First, Last uint16
	// Magic is the first four bytes of the payload, in network order.
	Magic uint32
}
