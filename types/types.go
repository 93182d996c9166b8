package types

import (
	"fmt"
	"net"
)

// UUID is a unique identifier in text form.
type UUID string

// QosPolicy holds an endpoint's bandwidth limit.
type QosPolicy struct {
	// MaxEgressBandwidth is the maximum outgoing bandwidth in bits per second. Zero means no limit.
	MaxEgressBandwidth uint64
}

// Values of StaticRoute.RouteType. The numbers are fixed by the legacy API and the plugin protocol.
const (
	// NEXTHOP means that the route goes through a next hop.
	NEXTHOP = iota
	// CONNECTED means that the destination is on the link.
	CONNECTED
)

// StaticRoute is a route in a sandbox.
type StaticRoute struct {
	Destination *net.IPNet
	// RouteType is NEXTHOP or CONNECTED.
	RouteType int
	// NextHop is the gateway's address; nil if RouteType is CONNECTED.
	NextHop net.IP
}

// GetCopy returns a deep copy of r, or nil if r is nil.
func (r *StaticRoute) GetCopy() *StaticRoute {
	if r == nil {
		return nil
	}
	return &StaticRoute{
		Destination: GetIPNetCopy(r.Destination),
		RouteType:   r.RouteType,
		NextHop:     GetIPCopy(r.NextHop),
	}
}

// InterfaceStatistics holds an interface's traffic counters, accumulated since the interface was created.
type InterfaceStatistics struct {
	RxBytes   uint64
	RxPackets uint64
	RxErrors  uint64
	RxDropped uint64
	TxBytes   uint64
	TxPackets uint64
	TxErrors  uint64
	TxDropped uint64
}

// String formats all counters on one line: the receive counters, and then the transmit counters.
func (is *InterfaceStatistics) String() string {
	if is == nil {
		return "<nil>"
	}
	return fmt.Sprintf("rx: %d bytes, %d packets, %d errors, %d dropped; tx: %d bytes, %d packets, %d errors, %d dropped",
		is.RxBytes, is.RxPackets, is.RxErrors, is.RxDropped, is.TxBytes, is.TxPackets, is.TxErrors, is.TxDropped)
}

// EncryptionKey is a key shared by the nodes of a cluster.
type EncryptionKey struct {
	// Subsystem says what the key is for, for instance "networking:gossip".
	Subsystem string
	// Algorithm is the cluster manager's number for the cipher.
	Algorithm int32
	Key       []byte
	// LamportTime orders keys: the highest is the newest.
	LamportTime uint64
}
