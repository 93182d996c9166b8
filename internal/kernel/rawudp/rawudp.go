// Package rawudp sends and receives UDP datagrams on ports that another socket has bound, such as WireGuard's. They
// share that socket's NAT mappings and firewall rules, and that socket also gets a copy of each received datagram.
package rawudp

import "net/netip"

// Datagram is a received UDP datagram.
type Datagram struct {
	From netip.AddrPort
	// Port is the local port.
	Port    uint16
	Payload []byte
}

// Filter selects datagrams.
type Filter struct {
	// First and Last are the inclusive range of local ports to receive on.
	First, Last uint16
	// Magic is the first four bytes of the payload, in network order.
	Magic uint32
}
