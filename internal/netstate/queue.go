package netstate

// QueuedPacket is a packet that the firewall holds until its connection's server name has been checked; see [CheckNames].
type QueuedPacket struct {
	// Packet starts with the IP header, and is valid only until the verdict is returned. It has the addresses that the client
	// sees. One of nearly 64 KiB may be cut off.
	Packet []byte
	// FromServer is true for a packet to the container.
	FromServer bool
	// Audit is true if the container's policies are in audit mode.
	Audit bool
}

// QueueVerdict says what becomes of a [QueuedPacket], and which packets of its connection are queued from then on. At first,
// those are the server's SYN and reset, and all packets of the client except bare acknowledgements.
type QueueVerdict int

// Values of QueueVerdict.
const (
	QueueDrop QueueVerdict = iota
	QueuePass
	// QueueJudged passes the packet, and has all packets of the server queued too.
	QueueJudged
	// QueueRelease passes the packet, and has no more packets queued.
	QueueRelease
	// QueueReset drops a client's packet, and answers it with a reset.
	QueueReset
)
