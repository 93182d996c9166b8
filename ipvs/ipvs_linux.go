package ipvs

import "github.com/moby/ipvs"

// Aliases of the types in github.com/moby/ipvs.
type (
	// Handle talks to the load balancer of one network namespace.
	Handle = ipvs.Handle
	// Service is a virtual service, identified by an address and port or by a firewall mark.
	Service = ipvs.Service
	// Destination is one of the servers behind a Service.
	Destination = ipvs.Destination
	// SvcStats holds the traffic counters of a Service or Destination.
	SvcStats = ipvs.SvcStats
	// DstStats holds the traffic counters of a Destination.
	DstStats = ipvs.DstStats
	// Config holds the connection timeouts that Handle.GetConfig reads and Handle.SetConfig changes.
	Config = ipvs.Config
)

// Forwarding methods: values of Destination.ConnectionFlags.
const (
	// ConnectionFlagFwdMask masks the forwarding method bits.
	ConnectionFlagFwdMask = ipvs.ConnectionFlagFwdMask
	// ConnectionFlagMasq forwards with NAT.
	ConnectionFlagMasq = ipvs.ConnectionFlagMasq
	// ConnectionFlagLocalNode is for a server on the same machine.
	ConnectionFlagLocalNode = ipvs.ConnectionFlagLocalNode
	// ConnectionFlagTunnel forwards through an IP-in-IP tunnel.
	ConnectionFlagTunnel = ipvs.ConnectionFlagTunnel
	// ConnectionFlagDirectRoute forwards packets unchanged to the server's MAC address.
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

// Scheduling algorithms: values of Service.SchedName.
const (
	// RoundRobin picks the servers in turn.
	RoundRobin = ipvs.RoundRobin
	// LeastConnection picks the server with the fewest connections.
	LeastConnection = ipvs.LeastConnection
	// DestinationHashing picks the server by a hash of the destination address.
	DestinationHashing = ipvs.DestinationHashing
	// SourceHashing picks the server by a hash of the client's address.
	SourceHashing = ipvs.SourceHashing
	// WeightedRoundRobin picks the servers in turn, in proportion to their Destination.Weight.
	WeightedRoundRobin = ipvs.WeightedRoundRobin
	// WeightedLeastConnection picks the server with the fewest connections relative to its Destination.Weight.
	WeightedLeastConnection = ipvs.WeightedLeastConnection
)

// New returns an IPVS handle for the network namespace at path, or for the calling thread's namespace if path is empty.
// The caller must close it.
func New(path string) (*Handle, error) { return ipvs.New(path) }
