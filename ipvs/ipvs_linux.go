package ipvs

import "github.com/moby/ipvs"

// The types of the module, which also has more of each.
type (
	// Handle talks to the load balancer of one network namespace.
	Handle = ipvs.Handle
	// Service is an address and port, or a mark of packets, that clients use.
	Service = ipvs.Service
	// Destination is one of the servers behind a Service.
	Destination = ipvs.Destination
	// SvcStats counts what a Service or Destination has carried.
	SvcStats = ipvs.SvcStats
	// DstStats is SvcStats for a Destination.
	DstStats = ipvs.DstStats
	// Config holds the connection timeouts that Handle.GetConfig reads and Handle.SetConfig changes.
	Config = ipvs.Config
)

// How packets reach a server: values of Destination.ConnectionFlags.
const (
	// ConnectionFlagFwdMask has the bits of all of them.
	ConnectionFlagFwdMask = ipvs.ConnectionFlagFwdMask
	// ConnectionFlagMasq translates addresses.
	ConnectionFlagMasq = ipvs.ConnectionFlagMasq
	// ConnectionFlagLocalNode is for a server on the same machine.
	ConnectionFlagLocalNode = ipvs.ConnectionFlagLocalNode
	// ConnectionFlagTunnel sends them in a tunnel of IP in IP.
	ConnectionFlagTunnel = ipvs.ConnectionFlagTunnel
	// ConnectionFlagDirectRoute sends them to the server's MAC address as they are.
	ConnectionFlagDirectRoute = ipvs.ConnectionFlagDirectRoute
)

// Forwarding methods by the kernel's names (IP_VS_CONN_F_*): values of Destination.ConnectionFlags.
const (
	// ConnFwdMask equals ConnectionFlagFwdMask.
	ConnFwdMask = ipvs.ConnFwdMask
	// ConnFwdMasq equals ConnectionFlagMasq.
	ConnFwdMasq = ipvs.ConnFwdMasq
	// ConnFwdLocalNode equals ConnectionFlagLocalNode.
	ConnFwdLocalNode = ipvs.ConnFwdLocalNode
	// ConnFwdTunnel equals ConnectionFlagTunnel.
	ConnFwdTunnel = ipvs.ConnFwdTunnel
	// ConnFwdDirectRoute equals ConnectionFlagDirectRoute.
	ConnFwdDirectRoute = ipvs.ConnFwdDirectRoute
	// ConnFwdBypass routes packets to their own destination, bypassing a cache server.
	ConnFwdBypass = ipvs.ConnFwdBypass
)

// How servers are chosen: values of Service.SchedName.
const (
	// RoundRobin takes one after the other.
	RoundRobin = ipvs.RoundRobin
	// LeastConnection takes the one with the fewest connections.
	LeastConnection = ipvs.LeastConnection
	// DestinationHashing takes always the same for an address that packets go to.
	DestinationHashing = ipvs.DestinationHashing
	// SourceHashing takes always the same for a client's address.
	SourceHashing = ipvs.SourceHashing
	// WeightedRoundRobin is RoundRobin in proportion to Destination.Weight.
	WeightedRoundRobin = ipvs.WeightedRoundRobin
	// WeightedLeastConnection picks the server with the fewest connections relative to its Destination.Weight.
	WeightedLeastConnection = ipvs.WeightedLeastConnection
)

// New returns a handle for the network namespace at a path, or for the one of the calling thread if the path is
// empty. Close ends it.
func New(path string) (*Handle, error) { return ipvs.New(path) }
