package message

// Type identifies the content of a Gossip message.
type Type int32

// The types of a gossip message, with their numbers on the wire.
const (
	TypeInvalid      Type = 0
	TypeNetworkEvent Type = 1
	TypeTableEvent   Type = 2
	TypePushPull     Type = 3
	TypeBulkSync     Type = 4
	TypeCompound     Type = 5
	TypeNodeEvent    Type = 6
)

// String returns the type's name, such as "table event".
func (t Type) String() string {
	switch t {
	case TypeNetworkEvent:
		return "network event"
	case TypeTableEvent:
		return "table event"
	case TypePushPull:
		return "push-pull"
	case TypeBulkSync:
		return "bulk sync"
	case TypeCompound:
		return "compound"
	case TypeNodeEvent:
		return "node event"
	case TypeInvalid:
	}
	return "invalid"
}

// Presence says, in events about nodes and networks, whether the node joined or left.
type Presence int32

// Presence values, with their numbers on the wire.
const (
	Join  Presence = 1
	Leave Presence = 2
)

// Action says what happened to a table entry.
type Action int32

// Action values, with their numbers on the wire.
const (
	Create Action = 1
	Update Action = 2
	Delete Action = 3
)

// NodeEvent reports that a node joined or left the cluster.
type NodeEvent struct {
	Presence Presence
	// Time is the event's time on the Lamport clock for nodes and networks.
	Time uint64
	Node string
}

// NetworkEvent reports that a node was attached to a network, or detached from it.
type NetworkEvent struct {
	Presence Presence
	// Time is the event's time on the Lamport clock for nodes and networks.
	Time    uint64
	Node    string
	Network string
}

// NetworkEntry describes one node's attachment to a network.
type NetworkEntry struct {
	Network string
	// Time is the Lamport time of the node's last join or leave event.
	Time uint64
	Node string
	// Leaving is true if the node left the network at Time.
	Leaving bool
}

// PushPull lists all network attachments that the sender knows.
type PushPull struct {
	// Time is the sender's Lamport clock for node and network events.
	Time     uint64
	Networks []NetworkEntry
	// Node is the sender's name. Nodes running the 2017 version of libnetwork leave it empty.
	Node string
}

// TableEvent announces the new state of a table entry. Only the entry's owner creates such events; all nodes forward
// them.
type TableEvent struct {
	Action Action
	// Time is the event's time on the Lamport clock for tables.
	Time uint64
	// Node is the entry's owner.
	Node    string
	Network string
	Table   string
	Key     string
	Value   []byte
	// Residual is the remaining lifetime of a deletion's tombstone, in seconds. If it is zero, the receiver keeps the
	// tombstone for its full configured lifetime. Nodes running the 2017 version of libnetwork omit this field.
	Residual int32
}

// BulkSync carries all entries of the networks that two nodes share.
type BulkSync struct {
	// Time is the sender's Lamport clock for table events.
	Time uint64
	// Unsolicited is true if this message starts a bulk sync and asks for a reply. It is false in the reply.
	Unsolicited bool
	Node        string
	Networks    []string
	// Payload is an encoded Gossip message: a compound of table events.
	Payload []byte
}

// Compound bundles several encoded Gossip messages.
type Compound struct {
	Messages [][]byte
	// Digest holds a step of a checksum comparison between two nodes, or nil. The field is this library's extension of
	// the protocol: other implementations never set it, and skip it when decoding.
	Digest *Digest
}

// Step identifies a step of a digest exchange. See [Digest].
type Step uint64

// The steps of a digest exchange, in order.
const (
	// Offer is the first step of a digest exchange. It carries a checksum of each network's entries, a checksum of the
	// member list, and a checksum of which nodes have joined which networks.
	Offer Step = 1
	// Owners is the step that narrows down a mismatch in a network's checksum. For each such network, it carries one
	// checksum per node that owns entries there.
	Owners Step = 2
	// Entries is the step that follows when the checksums of one owner's entries differ. It carries a Summary of each
	// of that owner's entries.
	Entries Step = 3
	// Want lists the entries that the sender lacks.
	Want Step = 4
	// Agreed lists the networks whose checksums matched. It is sent only if the Offer had Confirm set.
	Agreed Step = 5
)

// Digest is one step of a digest exchange, in which two nodes compare checksums to find the entries that one of them
// lacks. The receiver replies with the next step, which covers only the data whose checksums differ. The receiver also
// sends any entries that it has found the sender to lack. Entries that both nodes have are never sent.
type Digest struct {
	Step Step
	Node string
	// Members is the checksum of the set of active nodes, and Attachments the checksum of which networks they have
	// joined. Both are set in an Offer.
	Members, Attachments uint64
	// SendAttachments asks the receiver for a PushPull message, which lists the networks that each node has joined.
	SendAttachments bool
	// Confirm asks the receiver to reply with an Agreed step that lists the networks whose checksums match. It is set
	// only in the Offer step.
	Confirm  bool
	Networks []NetworkDigest
}

// NetworkDigest is the part of a Digest about one network.
type NetworkDigest struct {
	Network string
	// Sum is the checksum of the network's entries. It is set in an Offer.
	Sum    uint64
	Owners []OwnerDigest
}

// OwnerDigest is the part of a NetworkDigest about the entries that one node owns.
type OwnerDigest struct {
	Node string
	// Sum is the checksum of all entries that the node owns in the network. It is set in the Owners step of a digest
	// exchange.
	Sum uint64
	// Entries summarises each of the owner's entries. It is set in the Entries step.
	Entries []Summary
	// Want lists the Summary.Key of each requested entry. It is set in the Want step.
	Want []uint64
}

// Summary identifies one version of an entry without its content.
type Summary struct {
	// Key identifies the entry. It is a hash of the entry's table name and key.
	Key uint64
	// Time is the entry's Lamport time.
	Time uint64
	// Sum is a hash of the whole entry; zero if it is deleted.
	Sum uint64
}
