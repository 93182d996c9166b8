// Package rawudp sends and receives UDP datagrams on a port that another socket, such as WireGuard's, has bound. The
// datagrams use the same NAT mappings and firewall rules as the other socket's traffic. The other socket also gets a
// copy of each received datagram.
package rawudp

import "net/netip"

// Datagram is a received UDP datagram.
type Datagram struct {
	From netip.AddrPort
	// Port is the local port.
	Port    uint16
	Payload []byte
}

// Filter selects the UDP datagrams to receive, by local port and by the first bytes of the payload.
type Filter struct {
	// First and Last are the inclusive range of local ports to receive on.
	First, Last uint16
	// Magic is the value that the first four bytes of a datagram's payload must have, read in network order.
	Magic uint32
}
