package httpapi

import (
	"net/netip"
	"time"
)

// Host describes one host of a cluster.
type Host struct {
	// ID is the controller ID of the host's daemon. Name is empty if the host has never sent a heartbeat.
	ID   string `json:"id"`
	Name string `json:"name"`
	// Address is where other hosts send this host's overlay traffic.
	Address netip.Addr `json:"address,omitzero"`
	// Seen is when its daemon was last heard, by a heartbeat or a probe. One that runs is heard every 10 seconds at least.
	Seen time.Time `json:"seen,omitzero"`
	// Endpoints counts the host's endpoints on cluster networks.
	Endpoints int `json:"endpoints"`
	// Rotation is the number of the last key rotation that the host has acted on. Keys is its number of keys: 2 during
	// a rotation, when Waits says what it is waiting for, and 0 if it takes no part in encrypted networks.
	Rotation int    `json:"rotation"`
	Keys     int    `json:"keys"`
	Waits    string `json:"waits,omitempty"`
	// Store is true if the host runs an etcd member of the cluster.
	Store bool `json:"store"`
	// Self is true for the host that served the request.
	Self bool `json:"self"`
	// Status is HostUp, HostDown or HostNoQuorum, as seen by the host that served the request. It is empty if unknown,
	// for example without an overlay network.
	Status string `json:"status,omitempty"`
	// Format is the highest version of shared records that the host reads.
	Format int `json:"format,omitempty"`
	// NAT is true if the host is behind NAT, so that other hosts cannot connect to it. It then has no Address.
	NAT bool `json:"nat,omitempty"`
	// Path is PathDirect, PathRelayed or PathNone: how encrypted packets reach this host from the one that served the
	// request. It is empty for that host itself. Endpoint is the remote address of a direct path, and Relay names the
	// relaying host.
	Path     string         `json:"path,omitempty"`
	Endpoint netip.AddrPort `json:"endpoint,omitzero"`
	Relay    string         `json:"relay,omitempty"`
	// MTU is the size of the largest packet that the host sends to other hosts, in bytes.
	MTU int `json:"mtu,omitempty"`
	// PathMTU is the measured path MTU to this host from the one that served the request; zero if unknown.
	PathMTU int `json:"pathMTU,omitempty"`
	// Floating has the floating addresses that it holds; nil if there are none. As a pointer, it keeps Host comparable.
	Floating *[]netip.Addr `json:"floating,omitempty"`
}

// Values of Host.Path.
const (
	PathDirect  = "direct"
	PathRelayed = "relayed"
	PathNone    = "none"
)

// Values of Host.Status.
const (
	HostUp   = "up"
	HostDown = "down"
	// HostNoQuorum is the status of the serving host when it cannot reach the cluster store. The list then comes from
	// its last known view.
	HostNoQuorum = "no quorum"
)

// ClusterReach is the response of GET /cluster/reach: a fresh measurement of container connectivity between the
// cluster's hosts.
type ClusterReach struct {
	// Hosts are sorted by name.
	Hosts []ReachHost `json:"hosts"`
	// Pairs has one result per direction between two hosts. Hosts that have no containers in a common overlay network
	// are included only in a small cluster with encrypted networks.
	Pairs []ReachPair `json:"pairs"`
	// Problems say what is wrong, the worst first.
	Problems []ReachProblem `json:"problems"`
}

// ReachHost describes one host in a ClusterReach.
type ReachHost struct {
	Host
	// Networks names the cluster networks in which this host has containers.
	Networks []string `json:"networks"`
	// Measured is true if the host answered in time. Containers is its total number of containers, or 0 if it did not
	// answer.
	Measured   bool `json:"measured"`
	Containers int  `json:"containers"`
}

// ReachPair is the result of probing from one host to another.
type ReachPair struct {
	// From and To are ids of hosts.
	From string `json:"from"`
	To   string `json:"to"`
	// Network names the network whose containers exchanged the pings. It is empty if the hosts have no network in
	// common; only Arrives is meaningful then.
	Network string `json:"network,omitempty"`
	// Port is the UDP port on which the destination host receives overlay traffic.
	Port uint16 `json:"port"`
	// Microseconds is the round-trip time of a small packet; 0 if there was no reply.
	Microseconds int64 `json:"microseconds"`
	// Size is the network's largest packet size in bytes. Whole is true if a packet of that size was answered.
	Size  int  `json:"size"`
	Whole bool `json:"whole"`
	// Arrives is true if packets reach the destination host, even if no reply comes back. Without a reply, this is
	// known only for encrypted networks.
	Arrives bool `json:"arrives"`
}

// ReachProblem describes a problem with one host, or between two hosts.
type ReachProblem struct {
	// From is a host ID. To is the ID of the host that it cannot reach, or empty if the problem concerns From alone.
	From string `json:"from"`
	To   string `json:"to,omitempty"`
	// Message says what is wrong, with the names of the hosts, and Fix what to do.
	Message string `json:"message"`
	Fix     string `json:"fix"`
}
