package httpapi

import (
	"net/netip"
	"time"
)

// ClusterCreate begins a cluster on the daemon's host.
type ClusterCreate struct {
	// Address is where other hosts reach this one. The zero Addr means the one that packets to the outside have.
	Address netip.Addr `json:"address,omitzero"`
	// AddressName gives Address by an interface of the daemon's host, or by a DNS name. It is resolved once.
	AddressName string `json:"address_name,omitempty"`
	// Backup is the path of a file on the daemon's host that GET /cluster/backup has written: the cluster begins with what is
	// there. Empty means a new one.
	Backup string `json:"backup,omitempty"`
}

// ClusterInvite makes a token.
type ClusterInvite struct {
	// Seconds is how long it is valid; 0 means an hour.
	Seconds int `json:"seconds,omitempty"`
	// Role is that of the hosts that join with it: "administrator", which empty means, or "worker".
	Role string `json:"role,omitempty"`
}

// Roles of hosts in a cluster.
const (
	// RoleAdministrator may change everything, and may become an etcd member.
	RoleAdministrator = "administrator"
	// RoleWorker may write only its own host record, endpoints and claims.
	RoleWorker = "worker"
)

// ClusterRecovered is a cluster that goes on with one etcd member.
type ClusterRecovered struct {
	// Dropped are the addresses of the hosts that are no longer etcd members. They remain hosts of the cluster.
	Dropped []netip.Addr `json:"dropped"`
	// Warning says what the cluster cannot do any more, if anything.
	Warning string `json:"warning,omitempty"`
}

// ClusterInvitation is what another host needs to join.
type ClusterInvitation struct {
	// Host is where to ask, as ClusterJoin takes it.
	Host  string `json:"host"`
	Token string `json:"token"`
	// Expires is when the token is not valid any more.
	Expires time.Time `json:"expires"`
	// Role is "worker" for a token that admits workers. Older daemons ignore the role that is asked for, and omit it here.
	Role string `json:"role,omitempty"`
	// Warning says what may keep hosts from joining a new cluster.
	Warning string `json:"warning,omitempty"`
}

// ClusterJoin makes the daemon's host part of a cluster.
type ClusterJoin struct {
	// Host is a name or an address of a host that lets others in, with a port or without.
	Host  string `json:"host"`
	Token string `json:"token"`
	// Address is where other hosts reach this one. The zero Addr means the one from which it reaches the other host.
	Address netip.Addr `json:"address,omitzero"`
	// AddressName gives Address by an interface of the daemon's host, or by a DNS name. It is resolved once.
	AddressName string `json:"address_name,omitempty"`
}

// ClusterJoined is a membership that has begun.
type ClusterJoined struct {
	// Name is that of the host that has let this one in.
	Name string `json:"name"`
	// Address is where other hosts reach this one. With NAT they cannot call it, and this is its private address.
	Address netip.Addr `json:"address"`
	NAT     bool       `json:"nat,omitempty"`
	// Warning says what the test of the data path has found wrong, and how to fix it.
	Warning string `json:"warning,omitempty"`
}

// ClusterRotation is a request to all hosts for new keys of encrypted networks.
type ClusterRotation struct {
	// Number is above that of all earlier ones. A host has followed it when its Rotation is as high, and it has one key.
	Number int `json:"number"`
}

// ClusterLeft is a membership that has ended.
type ClusterLeft struct {
	// Ended says that the cluster has ended with it, since this host had its store.
	Ended bool `json:"ended"`
	// Warning says what this host has left behind in the cluster, if that could not be freed, and how to free it.
	Warning string `json:"warning,omitempty"`
}

// ClusterManager says what a program knows of a cluster with a manager, such as a Docker Swarm, that it has brought the daemon's host into.
type ClusterManager struct {
	// Plugin is the name of that program as a plugin: it finds the cluster's networks, and has addresses from the manager.
	Plugin string `json:"plugin"`
	// Address is where other hosts reach this one, and Managers are the addresses of those to join through.
	Address  netip.Addr   `json:"address"`
	Managers []netip.Addr `json:"managers"`
	// Port is the UDP port of the cluster's overlay networks; 0 means 4789.
	Port uint16 `json:"port,omitempty"`
	// Keys are all those by which the hosts encrypt what they tell each other.
	Keys []ClusterKey `json:"keys"`
	// NetworkKeys are all those by which they encrypt networks.
	NetworkKeys []ClusterKey `json:"network_keys,omitempty"`
	// Ingress is missing if the cluster has no network for published ports.
	Ingress *ClusterIngress `json:"ingress,omitempty"`
}

// ClusterIngress is the network that carries connections to the ports which all hosts of a manager's cluster publish.
type ClusterIngress struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// Address is that of this host's load balancer, with the length of the subnet.
	Address netip.Prefix `json:"address"`
	// Options are those of the driver for overlay networks.
	Options map[string]string `json:"options,omitempty"`
}

// ClusterKey is a key of a cluster with a manager.
type ClusterKey struct {
	// Time orders the keys, by a clock that the manager keeps: of several, the second oldest is used to send.
	Time uint64 `json:"time"`
	// Secret has 16, 24 or 32 bytes.
	Secret []byte `json:"secret"`
}
