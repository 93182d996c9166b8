package httpapi

import (
	"net/netip"
	"time"
)

// Host is one of those that share a store.
type Host struct {
	// ID is that of the daemon's controller. Name is empty for a host that has never reported.
	ID   string `json:"id"`
	Name string `json:"name"`
	// Address is where other hosts send to containers of overlay networks.
	Address netip.Addr `json:"address,omitzero"`
	// Seen is when its daemon was last heard, by a heartbeat or a probe. One that runs is heard every 10 seconds at least.
	Seen time.Time `json:"seen,omitzero"`
	// Endpoints counts those on networks that the hosts have in common.
	Endpoints int `json:"endpoints"`
	// Rotation is the number of the latest request for new keys of encrypted networks that the host has followed. While it
	// has Keys 2, it is exchanging them, and Waits is what that waits for. It has Keys 0 if it has no part in such networks.
	Rotation int    `json:"rotation"`
	Keys     int    `json:"keys"`
	Waits    string `json:"waits,omitempty"`
	// Store says that the host keeps the data of the cluster, alone or with others.
	Store bool `json:"store"`
	// Self says that it is the host that answers.
	Self bool `json:"self"`
	// Status is one of the constants below, as the host that answers sees it; empty if that is not known, as without an overlay network.
	Status string `json:"status,omitempty"`
	// Format is the highest version of shared records that the host reads.
	Format int `json:"format,omitempty"`
	// NAT says that other hosts cannot call it. It has no Address then.
	NAT bool `json:"nat,omitempty"`
	// Path is one of the constants below: how encrypted packets get there from the host that answers. It is empty for that host.
	// Endpoint is where a direct path leads, and Relay the name of the host that relays.
	Path     string         `json:"path,omitempty"`
	Endpoint netip.AddrPort `json:"endpoint,omitzero"`
	Relay    string         `json:"relay,omitempty"`
	// MTU is the size of the longest packet that it sends to other hosts, in bytes.
	MTU int `json:"mtu,omitempty"`
	// PathMTU is that from the host that answers to this one, if it could be measured.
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
	// HostNoQuorum is for the host that answers: it does not reach the cluster store, and the list is its last view.
	HostNoQuorum = "no quorum"
)

// ClusterReach says which hosts of a cluster reach each other's containers, as they have just measured it.
type ClusterReach struct {
	// Hosts are sorted by name.
	Hosts []ReachHost `json:"hosts"`
	// Pairs has the ways from a host to another one. Two hosts without containers in one overlay network are there only if
	// hosts have encrypted networks, and are not very many.
	Pairs []ReachPair `json:"pairs"`
	// Problems say what is wrong, the worst first.
	Problems []ReachProblem `json:"problems"`
}

// ReachHost is a host of a cluster, and what it has.
type ReachHost struct {
	Host
	// Networks are the names of those that the hosts have in common and this one has containers in.
	Networks []string `json:"networks"`
	// Measured says that the host has answered in time. Containers counts all that it has; without an answer it is 0.
	Measured   bool `json:"measured"`
	Containers int  `json:"containers"`
}

// ReachPair is what became of packets that one host has sent to another.
type ReachPair struct {
	// From and To are ids of hosts.
	From string `json:"from"`
	To   string `json:"to"`
	// Network is the name of the one whose containers have sent and answered pings; empty if the hosts have none in
	// common. Then Arrives is all that is known.
	Network string `json:"network,omitempty"`
	// Port is that of UDP by which the other host takes what is for its containers.
	Port uint16 `json:"port"`
	// Microseconds is how long a short packet took there and back; 0 if none was answered.
	Microseconds int64 `json:"microseconds"`
	// Size is the length of the longest packets in the network, in bytes, and Whole says that one of these was
	// answered.
	Size  int  `json:"size"`
	Whole bool `json:"whole"`
	// Arrives says that packets get to the other host, answered or not. Without an answer that is known for encrypted
	// networks only.
	Arrives bool `json:"arrives"`
}

// ReachProblem is something that is wrong with a host, or between two.
type ReachProblem struct {
	// From is the id of a host. To is that of the one that it does not reach; empty if the problem is the host's own.
	From string `json:"from"`
	To   string `json:"to,omitempty"`
	// Message says what is wrong, with the names of the hosts, and Fix what to do.
	Message string `json:"message"`
	Fix     string `json:"fix"`
}
