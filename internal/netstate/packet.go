package netstate

import "net/netip"

// Trace is a kind of firewall rule that logs the first packet of each connection from or to the bridge port Link. The
// rule is removed when the process that added it exits.
const Trace IntentKind = "trace"

// OtherPorts is a wildcard value for the Link of a Trace rule. The wildcard rule covers every bridge port that has no
// Trace rule of its own. It logs only the traffic that those ports send to the host or through the host.
const OtherPorts = "*"

// LogReason says why the firewall logged a packet. It is the log prefix in the kernel.
type LogReason string

// Values of LogReason.
const (
	// LogInboundDrop marks a packet to a container that was dropped because no ingress policy allows the packet.
	LogInboundDrop LogReason = "inbound-drop"
	// LogClientDrop is a packet to a published port from a client that is not allowed (see FilterClients).
	LogClientDrop LogReason = "client-drop"
	// LogEgressDrop marks a packet from a container that was dropped because no egress policy allows the packet.
	LogEgressDrop LogReason = "egress-drop"
	// LogEgressAudit is a packet that egress policies in audit mode would have dropped if they were enforced.
	LogEgressAudit LogReason = "egress-audit"
	// LogSent marks the first packet of a connection from a bridge port that has a Trace rule. The packet is logged
	// only after the policies have allowed it.
	LogSent LogReason = "sent"
	// LogReceived marks the first packet of a connection to a bridge port that has a Trace rule. The packet is logged
	// only after the policies have allowed it.
	LogReceived LogReason = "received"
	// LogOther marks the first packet of a connection from a bridge port that has no Trace rule of its own. The
	// wildcard Trace rule (OtherPorts) logs such packets.
	LogOther LogReason = "other"
)

// LoggedPacket is a packet that the firewall logged.
type LoggedPacket struct {
	Reason LogReason
	// In and Out are the packet's input and output bridge ports. Each is empty if that side of the packet's path is the
	// host itself or is routed.
	In, Out string
	// Protocol is the packet's protocol. ICMPv6 is reported as ICMP.
	Protocol Protocol
	// From and To are the source and destination. Their ports are zero if the protocol has none.
	From, To netip.AddrPort
}

// VerdictCounters are what the firewall has counted since its policy tables were created.
type VerdictCounters struct {
	// Packets counts the packets that policies dropped or audited, whether or not they were logged.
	Packets map[PolicyVerdict]uint64
	// Unlogged is how many packets exceeded the rate limit of the log.
	Unlogged uint64
}

// PolicyVerdict is the key of a verdict counter: a policy's number and its verdict.
type PolicyVerdict struct {
	Number uint32
	Reason LogReason
}
