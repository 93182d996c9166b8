package netstate

import "net/netip"

// LogReason says why the firewall logged a packet. It is the log prefix in the kernel.
type LogReason string

// Reasons.
const (
	// LogInboundDrop is a packet to a container that no policy allows.
	LogInboundDrop LogReason = "inbound-drop"
	// LogEgressDrop is a packet from a container that no egress policy allows.
	LogEgressDrop LogReason = "egress-drop"
	// LogEgressAudit would be a LogEgressDrop if the policies were enforced.
	LogEgressAudit LogReason = "egress-audit"
	// LogConnection is the first packet of a connection that policies have let pass.
	LogConnection LogReason = "connection"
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
