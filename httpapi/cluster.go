package httpapi

import (
	"net/netip"
	"time"
)

// ClusterCreate is the body of POST /cluster, which creates a cluster on the daemon's host.
type ClusterCreate struct {
	// Address is where other hosts reach this one. Zero means the source address of the default route.
	Address netip.Addr `json:"address,omitzero"`
	// AddressName is an alternative to Address: the name of an interface on the daemon's host, or a DNS name. The
	// daemon resolves it to an IP address once, and does not follow later changes.
	AddressName string `json:"address_name,omitempty"`
	// Backup is the path of a backup file on the daemon's host, as produced by GET /cluster/backup. The cluster is
	// restored from that file. The path of etcd data that a host has set aside works too. If Backup is empty, a new
	// cluster is created.
	Backup string `json:"backup,omitempty"`
	// Force restores Backup although this host has etcd data, which is set aside. It does not overrule other members
	// that have quorum.
	Force bool `json:"force,omitempty"`
}

// ClusterBackupInspect is the body of POST /cluster/backup/inspect.
type ClusterBackupInspect struct {
	// Backup is a path on the daemon's host, as in ClusterCreate.Backup.
	Backup string `json:"backup"`
}

// ClusterBackup is the response of POST /cluster/backup/inspect. It describes the data that the cluster would have after a restore.
type ClusterBackup struct {
	// Cluster identifies the cluster by the beginning of its CA's fingerprint.
	Cluster string `json:"cluster"`
	// HostCluster identifies the cluster that the daemon's host is in, in the same way. It is empty outside a cluster.
	HostCluster string `json:"host_cluster,omitempty"`
	// Taken is when the backup was made. It is omitted for a file that a release before 0.7.0 wrote.
	Taken time.Time `json:"taken,omitzero"`
	// Hosts are the cluster's hosts, sorted by name.
	Hosts []ClusterBackupHost `json:"hosts"`
	// Networks are the cluster's networks, sorted by name.
	Networks []ClusterBackupNetwork `json:"networks"`
}

// ClusterBackupHost is a host in a backup.
type ClusterBackupHost struct {
	// Name is the host name.
	Name string `json:"name"`
	// Address is the host's address in the cluster.
	Address netip.Addr `json:"address,omitzero"`
}

// ClusterBackupNetwork is a network in a backup.
type ClusterBackupNetwork struct {
	// Name is the network's name.
	Name string `json:"name"`
	// Services is the number of the network's services, not counting implicit services, which exist only because a backend names them.
	Services int `json:"services"`
	// Policies is the number of the network's policies.
	Policies int `json:"policies"`
}

// ClusterInvite is the body of POST /cluster/tokens, which creates a join token.
type ClusterInvite struct {
	// Seconds is the token's lifetime; 0 means one hour.
	Seconds int `json:"seconds,omitempty"`
	// Role is the role of hosts that join with the token: "administrator" (the default) or "worker".
	Role string `json:"role,omitempty"`
}

// Roles of hosts in a cluster.
const (
	// RoleAdministrator may change everything, and may become an etcd member.
	RoleAdministrator = "administrator"
	// RoleWorker may write only its own data in the cluster store: its host record, its endpoints, and the names and
	// addresses that it reserves.
	RoleWorker = "worker"
)

// ClusterRecovered is the response of POST /cluster/recover, which reduces the cluster to one etcd member.
type ClusterRecovered struct {
	// Dropped are the addresses of the hosts that are no longer etcd members. They remain hosts of the cluster.
	Dropped []netip.Addr `json:"dropped"`
	// Written is when this host's etcd member, or its standby backup, last received a change. Later changes are not in force.
	Written time.Time `json:"written,omitzero"`
	// Warning is set if the recovered cluster has lost an ability. For example, without the CA key it cannot admit
	// hosts or renew certificates.
	Warning string `json:"warning,omitempty"`
}

// ClusterInvitation holds the address and token that another host needs to join the cluster.
type ClusterInvitation struct {
	// Host is the address to join through, in the form of ClusterJoin.Host.
	Host string `json:"host"`
	// Token is the secret that admits a host to the cluster.
	Token string `json:"token"`
	// Expires is when the token becomes invalid.
	Expires time.Time `json:"expires"`
	// Role is "worker" if hosts that join with the token become workers.
	Role string `json:"role,omitempty"`
	// Warning describes a problem that may prevent other hosts from joining the new cluster.
	Warning string `json:"warning,omitempty"`
}

// ClusterJoin is the body of POST /cluster/join, which joins the daemon's host to a cluster.
type ClusterJoin struct {
	// Host is the name or address, with an optional port, of a cluster host that accepts joins.
	Host string `json:"host"`
	// Token is the secret that admits a host to the cluster.
	Token string `json:"token"`
	// Address is where other hosts reach this one. Zero means the source address of the route to Host.
	Address netip.Addr `json:"address,omitzero"`
	// AddressName is an alternative to Address: the name of an interface on the daemon's host, or a DNS name. The
	// daemon resolves it to an IP address once, and does not follow later changes.
	AddressName string `json:"address_name,omitempty"`
}

// ClusterJoined is the response of POST /cluster/join.
type ClusterJoined struct {
	// Name is the name of the host that admitted this one.
	Name string `json:"name"`
	// Address is the IP address at which other hosts reach this one. For a host behind NAT, it is the host's private
	// address.
	Address netip.Addr `json:"address"`
	// NAT is true if this host is behind NAT, so that other hosts cannot connect to it.
	NAT bool `json:"nat,omitempty"`
	// Warning describes a problem that the connectivity test after joining has found, and how to fix it.
	Warning string `json:"warning,omitempty"`
}

// ClusterRotation is the response of POST /cluster/keys, which asks all hosts to replace their keys for encrypted
// networks.
type ClusterRotation struct {
	// Number identifies the key rotation, and is higher than the numbers of all earlier rotations. A host has finished
	// this rotation when it reports a Host.Rotation of at least Number, and has only one key left (Host.Keys is 1).
	Number int `json:"number"`
}

// ClusterWaited is the response of POST /cluster/wait. Both lists have host names, sorted.
type ClusterWaited struct {
	// Done lists the hosts that have applied all that the cluster store held at the call.
	Done []string `json:"done"`
	// Down lists the hosts that were not waited for, because they answer no liveness probes.
	Down []string `json:"down"`
}

// ClusterLeft is the response of DELETE /cluster, which removes the daemon's host from its cluster.
type ClusterLeft struct {
	// Ended is true if the cluster no longer exists, because this host ran its only etcd member.
	Ended bool `json:"ended"`
	// Warning lists this host's resources that could not be freed in the cluster, and how to free them.
	Warning string `json:"warning,omitempty"`
}

// ClusterManager is the body of PUT /cluster/manager. It describes an externally managed cluster, such as a Docker
// Swarm, that the calling program has joined on behalf of the daemon's host.
type ClusterManager struct {
	// Plugin is the name of the plugin that the calling program provides. The daemon calls this plugin to look up the
	// cluster's networks, and to get addresses from the cluster's manager.
	Plugin string `json:"plugin"`
	// Address is where other hosts reach this one.
	Address netip.Addr `json:"address"`
	// Managers are the addresses of the manager nodes through which this host joins.
	Managers []netip.Addr `json:"managers"`
	// Port is the UDP port of the cluster's overlay networks; 0 means 4789.
	Port uint16 `json:"port,omitempty"`
	// Keys is the complete list of keys that encrypt gossip between the hosts.
	Keys []ClusterKey `json:"keys"`
	// NetworkKeys is the complete list of keys for encrypted networks.
	NetworkKeys []ClusterKey `json:"network_keys,omitempty"`
	// Ingress is the cluster's network for published ports; nil if it has none.
	Ingress *ClusterIngress `json:"ingress,omitempty"`
}

// ClusterIngress describes the ingress network of an externally managed cluster, which carries connections to ports
// published on all hosts.
type ClusterIngress struct {
	// ID is the network's ID.
	ID string `json:"id"`
	// Name is the network's name.
	Name string `json:"name"`
	// Address is the address of this host's load balancer, with the subnet's prefix length.
	Address netip.Prefix `json:"address"`
	// Options are the overlay driver's options.
	Options map[string]string `json:"options,omitempty"`
}

// ClusterKey is an encryption key of an externally managed cluster.
type ClusterKey struct {
	// Time is the key's Lamport timestamp from the cluster's manager, which orders the keys by age. If there are
	// several keys, the second oldest encrypts outgoing messages.
	Time uint64 `json:"time"`
	// Secret is the key itself: 16, 24 or 32 bytes. In JSON they are an array of numbers, or a string in base64.
	Secret []byte `json:"secret"`
}
