// Package cluster is the contract by which hosts publish their endpoints to each other. There are
// two implementations, which do not depend on each other: a common store, and gossip among the
// hosts.
package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// Versions of the records that hosts share, which are separate from those of local records. A record is written with the lowest
// version that expresses it.
const (
	// FirstVersion is what release 5e3af66 reads.
	FirstVersion = 1
	// RecordVersion is the highest that is written while hosts of release bd2ecaa are members: they take any record above it for deleted.
	RecordVersion = 3
	// EgressVersion is that of a network with egress policies.
	EgressVersion = 4
	// Reads is the highest version that this release reads, and its format: see cnm.Requirement.
	Reads = cnm.EgressOptionsFormat
)

// Place is an endpoint as tables carry it.
type Place = cnm.Remote

// ShortNode returns the Node of a place as it is shown: the beginning of an id, or all of an address, by which gossip names hosts.
func ShortNode(node string) string {
	if _, err := netip.ParseAddr(node); err == nil {
		return node
	}
	return node[:min(12, len(node))]
}

// MaxSubnets bounds Host.Subnets and Host.Segments.
const MaxSubnets = 64

// Host is a host as others know it.
type Host struct {
	Schema int `json:"schema"`
	// ID is that of the host's engine. Name is empty for a host that has never reported.
	ID   string `json:"id"`
	Name string `json:"name"`
	// Address is where the host takes frames of tunnels; the zero Addr if it takes none, or cannot be called.
	Address netip.Addr `json:"address,omitzero"`
	// MTU is how long packets may be that the host sends to others, in bytes; zero if that is not known.
	MTU int `json:"mtu,omitzero"`
	// Subnets are private IPv4 subnets that the host has routes to, which new networks avoid.
	Subnets []netip.Prefix `json:"subnets,omitempty"`
	// Segments and Candidacies are those of cnm.Self.
	Segments    []netip.Prefix  `json:"segments,omitempty"`
	Candidacies []cnm.Candidacy `json:"floating,omitempty"`
	// Keys are for encrypted networks: what others encrypt with, and where they send it. A host that takes no part in
	// such networks has none, and one that changes its key has two for a while.
	Keys []Peer `json:"keys,omitempty"`
	// Reach is nil for a host that finds no paths.
	Reach *Reach `json:"reach,omitempty"`
	// Rotation is the number of the latest request to all hosts for new keys that this one has followed, and Waits is
	// why it cannot go on with that; empty if it can.
	Rotation int    `json:"rotation,omitzero"`
	Waits    string `json:"waits,omitempty"`
	// Seen is when the host reported last, by its own clock.
	Seen time.Time `json:"seen"`
	// Reads is the highest version of shared records that the host reads; zero stands for RecordVersion or less.
	Reads int `json:"reads,omitempty"`
	// Receipts says that the host can acknowledge endpoints in a record for each pair of hosts, and lets workers write these.
	Receipts bool `json:"receipts,omitempty"`
	// Quiet says that no heartbeats follow: its probes show that its daemon runs.
	Quiet bool `json:"quiet,omitempty"`
	// Questions are those that the host waits for answers to.
	Questions []Question `json:"questions,omitempty"`
	// Endpoints counts those on networks of all hosts, and Networks has the ids of these, sorted.
	Endpoints int      `json:"-"`
	Networks  []string `json:"-"`
	// Restricted says that the host is a worker, or has no admission to the built-in etcd. It is no etcd member, whatever its Address is.
	Restricted bool `json:"-"`
}

// Current reports whether the host runs release 52b1347 or later. Such hosts answer probes, acknowledge released addresses and policies,
// and give up names and services that another host has taken.
func (h Host) Current() bool { return h.Reads >= EgressVersion }

// Question is what a host asks others by the store that they share.
type Question struct {
	// Serial is greater than those of the host's earlier questions.
	Serial int64 `json:"serial"`
	// To are the ids of the hosts that are to answer; none stands for all, the one that asks included.
	To []string `json:"to,omitempty"`
	// Text is for those who answer. The table passes it on.
	Text json.RawMessage `json:"text,omitempty"`
	// Once says that it asks for a change, which must not be made after the question was withdrawn.
	Once bool `json:"once,omitempty"`
}

// Admission is the record of a host that may use the store that the daemons run themselves. A host without one was
// removed, whatever certificate it has.
type Admission struct {
	Schema int `json:"schema"`
	// ID, Name and Address are those of the host when it joined.
	ID      string     `json:"id"`
	Name    string     `json:"name"`
	Address netip.Addr `json:"address"`
	// KeySum is the SHA-256 sum of the public key of its certificates, which is the same in all of them.
	KeySum []byte `json:"key_sum"`
}

// Admissions starts the keys of these records in the store; the id of the host follows.
const Admissions = "global/admission/"

// Places are endpoints by the ids of their networks and their own. A network without endpoints is
// there too, if the host has it.
type Places map[string]map[string]*Place

// Table publishes this host's endpoints, and has those of the other hosts.
type Table interface {
	// Run keeps the table up to date until ctx is done. What cannot be published now is published
	// later.
	Run(ctx context.Context)
	// Look notifies the table that this host's endpoints may have changed.
	Look()
	// Places returns the endpoints of other hosts in a network, by their ids; nil as long as they are not known. The map is the caller's.
	Places(networkID string) map[string]*Place
}

// Provider is the manager of a cluster: it says whether this node is part of the cluster, and at
// which addresses.
type Provider interface {
	IsManager() bool
	IsAgent() bool
	GetListenAddress() string
	GetAdvertiseAddress() string
	// GetDataPathAddress returns where this node takes frames of overlay networks; empty means GetAdvertiseAddress.
	GetDataPathAddress() string
	GetRemoteAddressList() []string
	// Watch calls changed whenever any of the above may have changed, until ctx is done.
	Watch(ctx context.Context, changed func())
}

// Key encrypts what the nodes of a cluster send each other.
type Key struct {
	// Time orders keys: the newest is used first.
	Time   uint64
	Secret []byte
}

func (k Key) compare(o Key) int { return cmp.Compare(k.Time, o.Time) }

// Member is a Table without a store: the nodes of a provider's cluster send their endpoints to
// each other.
type Member interface {
	Table
	// SetProvider makes this host part of the provider's cluster, as long as the provider says so
	// and until ctx is done. Nil ends that.
	SetProvider(ctx context.Context, provider Provider)
	// Clustered reports whether there is a provider, and Manages whether it says that this host is one of the managers.
	Clustered() bool
	Manages() bool
	// Wait waits until this host takes part; without a provider it returns at once.
	Wait(ctx context.Context)
	// WaitStopped waits until this host takes no part any more.
	WaitStopped(ctx context.Context)
	// Address returns where this host takes frames of the cluster's overlay networks; the zero Addr while it takes no part.
	Address() netip.Addr
	// SetKeys gives all keys of the cluster.
	SetKeys(keys []Key) error
	// Peers returns the nodes that have a network.
	Peers(networkID string) []cnm.Peer
}

// Sockets are those of the host, whose namespace may be another than the process's.
type Sockets interface {
	Do(func() error) error
	Dial(ctx context.Context, network, address string) (net.Conn, error)
}
