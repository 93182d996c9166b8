package httpapi

import (
	"net/netip"
	"time"
)

// Host describes one host of a cluster.
type Host struct {
	// ID is the controller ID of the host's daemon.
	ID string `json:"id"`
	// Name is the host's name; empty if the host has never sent a heartbeat.
	Name string `json:"name"`
	// Login is the [USER@]HOST[:PORT] by which "dnet cluster add" has last reached the host. It is empty if the host
	// that served the request does not know one.
	Login string `json:"login,omitempty"`
	// Address is where other hosts send this host's overlay traffic.
	Address netip.Addr `json:"address,omitzero"`
	// Seen is the time of the last heartbeat or probe received from the host's daemon. For a running daemon, one
	// arrives at least every 10 seconds.
	Seen time.Time `json:"seen,omitzero"`
	// Endpoints counts the host's endpoints on cluster networks.
	Endpoints int `json:"endpoints"`
	// Rotation is the number of the last key rotation that the host has acted on.
	Rotation int `json:"rotation"`
	// Keys is how many encryption keys the host has: 2 during a rotation, 0 if the host takes no part in encrypted
	// networks, and otherwise 1.
	Keys int `json:"keys"`
	// Waits says what the host's key rotation is waiting for, while one is in progress.
	Waits string `json:"waits,omitempty"`
	// Store is true if the host runs an etcd member of the cluster.
	Store bool `json:"store"`
	// Etcd is EtcdRunning or EtcdStopped for a host with an etcd member, as seen by the host that served the request. It is
	// empty if the member does not answer at once.
	Etcd string `json:"etcd,omitempty"`
	// Self is true for the host that served the request.
	Self bool `json:"self"`
	// Status is HostUp, HostDown or HostNoQuorum, as seen by the host that served the request. It is empty if unknown,
	// for example without an overlay network.
	Status string `json:"status,omitempty"`
	// Daemon is DaemonRunning or DaemonSilent, as seen by the host that served the request. It is empty if unknown. A host
	// that is down and whose daemon is running has a blocked tunnel.
	Daemon string `json:"daemon,omitempty"`
	// Format is the newest format version of cluster store records that the host can read.
	Format int `json:"format,omitempty"`
	// Release is the release that the host runs, such as "0.6.0". It is empty if unknown.
	Release string `json:"release,omitempty"`
	// NAT is true if the host is behind NAT, so that other hosts cannot connect to it. It then has no Address.
	NAT bool `json:"nat,omitempty"`
	// Worker is true if the host has the worker role, and so never becomes an etcd member.
	Worker bool `json:"worker,omitempty"`
	// Path says how encrypted packets travel to this host from the host that served the request: PathDirect,
	// PathRelayed or PathNone. It is empty in the serving host's own entry.
	Path string `json:"path,omitempty"`
	// Endpoint is the IP address and UDP port at which the described host receives encrypted traffic. It is set only if
	// the Path field is PathDirect.
	Endpoint netip.AddrPort `json:"endpoint,omitzero"`
	// Relay names the host that relays the packets on a relayed path.
	Relay string `json:"relay,omitempty"`
	// MTU is the size of the largest packet that the host sends to other hosts, in bytes.
	MTU int `json:"mtu,omitempty"`
	// PathMTU is the measured path MTU to this host from the one that served the request; zero if unknown.
	PathMTU int `json:"pathMTU,omitempty"`
	// Subnets lists the private IPv4 subnets that the host had routes to within the last 30 seconds; it is omitted if there
	// are none.
	Subnets *[]netip.Prefix `json:"subnets,omitempty"` // a pointer, like Floating
	// Floating lists the floating addresses currently assigned to the host; it is omitted if there are none.
	Floating *[]netip.Addr `json:"floating,omitempty"` // a pointer, so that Host values stay comparable with ==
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
	// HostNoQuorum is the status that the host serving the request reports for itself while it cannot reach the cluster
	// store. The response then lists the hosts as they were last read from the store.
	HostNoQuorum = "no quorum"
)

// Values of Host.Etcd.
const (
	EtcdRunning = "running"
	// EtcdStopped means that the member keeps exiting, or that its port refuses connections.
	EtcdStopped = "stopped"
)

// Values of Host.Daemon.
const (
	// DaemonRunning means that the host's daemon was heard lately, and reached the cluster store then.
	DaemonRunning = "running"
	// DaemonSilent means that the daemon has sent no heartbeat for 45 seconds. The host's containers may still work.
	DaemonSilent = "silent"
)

// ClusterReach is the response of GET /cluster/reach: a fresh measurement of container connectivity between the
// cluster's hosts.
type ClusterReach struct {
	// Hosts are sorted by name.
	Hosts []ReachHost `json:"hosts"`
	// Pairs has two results for each tested pair of hosts, one per direction. A pair is tested if both hosts have
	// containers in the same overlay network. In a small cluster with encrypted networks, all pairs are tested.
	Pairs []ReachPair `json:"pairs"`
	// Problems say what is wrong, the worst first.
	Problems []ReachProblem `json:"problems"`
}

// ReachHost describes one host in a ClusterReach.
type ReachHost struct {
	Host
	// Networks names the cluster networks in which this host has containers.
	Networks []string `json:"networks"`
	// Measured is true if the host returned its connectivity measurements before the request timed out.
	Measured bool `json:"measured"`
	// Containers is the host's total number of containers, or 0 if it did not answer.
	Containers int `json:"containers"`
}

// ReachPair is the result of probing from one host to another.
type ReachPair struct {
	// From is the ID of the host that sent the probes.
	From string `json:"from"`
	// To is the ID of the host that was probed.
	To string `json:"to"`
	// Network is the name of the network whose containers exchanged the pings. It is empty if the two hosts have no
	// network in common. In that case, Arrives is the only meaningful result field.
	Network string `json:"network,omitempty"`
	// Port is the UDP port on which the destination host receives overlay traffic.
	Port uint16 `json:"port"`
	// Microseconds is the round-trip time of a small packet; 0 if there was no reply.
	Microseconds int64 `json:"microseconds"`
	// Size is the network's largest packet size in bytes.
	Size int `json:"size"`
	// Whole is true if a probe of the full Size was answered.
	Whole bool `json:"whole"`
	// Arrives is true if packets are known to reach the destination host. A reply proves that. One-way delivery,
	// without a reply, can be detected only on encrypted networks.
	Arrives bool `json:"arrives"`
}

// ReachProblem describes a problem with one host, or between two hosts.
type ReachProblem struct {
	// From is the ID of the host that has the problem.
	From string `json:"from"`
	// To is the ID of the host that From cannot reach, or empty if the problem concerns From alone.
	To string `json:"to,omitempty"`
	// Message describes the problem, and names the hosts involved.
	Message string `json:"message"`
	// Fix says how to solve the problem.
	Fix string `json:"fix"`
}
