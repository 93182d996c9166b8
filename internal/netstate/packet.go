package netstate

import "net/netip"

// Trace is the kind of intent that logs the first packet of each connection from and to the port Link of a bridge. It ends with the
// process that added it.
const Trace IntentKind = "trace"

// OtherPorts is the Link of a Trace of all ports that have none. Only what they send to the host or through it is logged.
const OtherPorts = "*"

// LogReason says why the firewall logged a packet. It is the log prefix in the kernel.
type LogReason string

// Reasons.
const (
	// LogInboundDrop is a packet to a container that no policy allows.
	LogInboundDrop LogReason = "inbound-drop"
	// LogClientDrop is a client of a published port that a FilterClients has dropped.
	LogClientDrop LogReason = "client-drop"
	// LogEgressDrop is a packet from a container that no egress policy allows.
	LogEgressDrop LogReason = "egress-drop"
	// LogEgressAudit would be a LogEgressDrop if the policies were enforced.
	LogEgressAudit LogReason = "egress-audit"
	// LogSent and LogReceived are the first packet of a connection from or to a port with a Trace, after policies have let it pass.
	LogSent     LogReason = "sent"
	LogReceived LogReason = "received"
	// LogOther is LogSent for OtherPorts.
	LogOther LogReason = "other"
)

// LoggedPacket is a packet that the firewall logged.
type LoggedPacket struct {
	Reason LogReason
	// In and Out are the bridge ports by which it came and was to leave. They are empty for the host, and for what it routes.
	In, Out string
	// Protocol is ICMP for both versions.
	Protocol Protocol
	// From and To have no ports if the protocol has none.
	From, To netip.AddrPort
}

// VerdictCounters are what the firewall has counted since its policy tables were created.
type VerdictCounters struct {
	// Packets are those that policies dropped or audited, logged or not.
	Packets map[PolicyVerdict]uint64
	// Unlogged is how many packets exceeded the rate limit of the log.
	Unlogged uint64
}

// PolicyVerdict is a policy's number, and what it did.
type PolicyVerdict struct {
	Number uint32
	Reason LogReason
}
