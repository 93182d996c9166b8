package netstate

import (
	"fmt"
	"net/netip"
	"strings"
	"time"
)

// Kinds of firewall rule for egress policies.
const (
	// Egress attaches an egress policy to the bridge port Intent.Link. The container on that port may then open only
	// connections that one of its policies or a DNS answer (see [Grant]) allows.
	//
	// Intent.PolicyNumber identifies the policy, and Intent.Place is its index among the port's policies. The policy at
	// index 0 must have an Enforce or Audit rule, or be PendingPolicy.
	Egress IntentKind = "egress"
	// Enforce drops the traffic that egress policies do not allow. It applies to each bridge port whose first egress
	// policy (index 0) is the policy that Intent.PolicyNumber identifies.
	Enforce IntentKind = "enforce"
	// Audit logs the traffic that a rule of the kind Enforce would drop, and lets it pass.
	Audit IntentKind = "audit"
	// Reach adds an allowed destination to the egress policy that Intent.PolicyNumber identifies. The destination is
	// either the container at Intent.Target, or any address in Intent.Prefix. The protocol and ports are given as for
	// [PermitPorts]. Ranges of one protocol must not overlap.
	Reach IntentKind = "reach"
	// Resolve lets the container on the bridge port Intent.Link send DNS queries to the server at Intent.Target. The
	// queries must come from the address Intent.Source, by which the server identifies the container.
	Resolve IntentKind = "resolve"
	// Await makes some denied TCP connections from the bridge port Intent.Link wait, because they may be allowed by the time
	// that the client sends its SYN again. Without this rule, every denied connection is refused with a reset.
	//
	// If Intent.PolicyNumber is PendingPolicy, all denied connections wait. Any other number identifies the port's network.
	// A connection to a neighbour then waits unless a Settled rule has the same number and the neighbour's address.
	Await IntentKind = "await"
	// Settled says that the labels of the container at Intent.Target are known; see [Await].
	Settled IntentKind = "settled"
	// Narrow makes the policy Intent.PolicyNumber a condition for the other policies of the bridge port Intent.Link: they
	// allow only those addresses and ports that it allows too.
	Narrow IntentKind = "narrow"
	// Internet lets the container on the bridge port Intent.Link reach the subnets of the policy Intent.PolicyNumber, but
	// only at addresses for which [IsInternet] is true, and never at the host's. The port needs a Narrow rule too.
	Internet IntentKind = "internet"
	// Exclude takes Intent.Prefix out of what an Internet rule with the same Intent.PolicyNumber allows.
	Exclude IntentKind = "exclude"
	// CheckNames says that the egress policy that Intent.PolicyNumber identifies leads to checked grants; see [GrantPort]. While
	// there is such a rule, the start of each TCP connection that only a checked grant allows is queued; see [QueuedPacket].
	CheckNames IntentKind = "checknames"
)

// PendingPolicy is the number of a built-in deny-all egress policy, for containers whose labels are not known yet.
const PendingPolicy = 0xfffd << 16

// IsEgress reports whether the firewall rule belongs to an egress policy. Such rules are always implemented in
// nftables, whichever firewall backend is in use.
func (i Intent) IsEgress() bool {
	switch i.Kind {
	case Egress, Enforce, Audit, Reach, Resolve, Await, Settled, Narrow, Internet, Exclude, CheckNames:
		return true
	}
	return false
}

// egress returns the text form of an egress policy's firewall rule.
func (i Intent) egress() string {
	switch {
	case i.Kind == Egress:
		return fmt.Sprintf("egress %s place %d by %08x", i.Link, i.Place, i.PolicyNumber)
	case i.Kind == Resolve:
		return fmt.Sprintf("resolve %s %s at %s", i.Link, i.Source, i.Target)
	case i.Kind == Narrow || i.Kind == Internet:
		return fmt.Sprintf("%s %s by %08x", i.Kind, i.Link, i.PolicyNumber)
	case i.Kind == Exclude:
		return fmt.Sprintf("exclude %s by %08x", i.Prefix, i.PolicyNumber)
	case i.Kind == Await:
		return fmt.Sprintf("await %s in %08x", i.Link, i.PolicyNumber)
	case i.Kind == Settled:
		return fmt.Sprintf("settled %s in %08x", i.Target, i.PolicyNumber)
	case i.Kind == Reach && i.Target.IsValid():
		return fmt.Sprintf("reach %s %s by %08x", i.Target, i.permitted(), i.PolicyNumber)
	case i.Kind == Reach:
		return fmt.Sprintf("reach %s %s by %08x", i.Prefix, i.permitted(), i.PolicyNumber)
	}
	return fmt.Sprintf("%s by %08x", i.Kind, i.PolicyNumber)
}

// egress parses the output of Intent.egress.
func (p *intentParser) egress(i *Intent) {
	switch i.Kind {
	case Resolve:
		i.Link, i.Source = p.next(), p.address()
		p.word("at")
		i.Target = p.address()
	case Narrow, Internet:
		i.Link = p.next()
		p.word("by")
		i.PolicyNumber = p.policyNumber()
	case Exclude:
		i.Prefix = p.prefix()
		p.word("by")
		i.PolicyNumber = p.policyNumber()
	case Await:
		i.Link = p.next()
		p.word("in")
		i.PolicyNumber = p.policyNumber()
	case Settled:
		i.Target = p.address()
		p.word("in")
		i.PolicyNumber = p.policyNumber()
	case Reach:
		if len(p.fields) > 0 && strings.Contains(p.fields[0], "/") {
			i.Prefix = p.prefix()
		} else {
			i.Target = p.address()
		}
		p.restriction(i)
	default:
		p.restriction(i)
	}
}

// GrantIdleTime is how long an address allowed by a DNS answer stays open after the last packet to it, even if
// Grant.Life has passed.
const GrantIdleTime = 5 * time.Minute

// Grant is a temporary firewall opening that lets a container with an egress policy reach one address, because a DNS
// answer returned it for an allowed name. Grants are applied directly, and are not part of the desired state ([Part]).
// A grant never opens an address of the host.
type Grant struct {
	Link    string
	Address netip.Addr
	// Open lists the destination ports to allow, and Close the ports to stop allowing. Ports in neither list are
	// unchanged. A port stays in the firewall until it is closed, even after the grant has expired.
	Open, Close []GrantPort
	// Names are the DNS names that resolved to Address. The firewall stores them in a comment on the set element of
	// each opened port, and replaces the names that do not fit by MoreNames.
	Names []string
	// Life is how long, from now, the address stays reachable on all its allowed ports. Zero revokes the grant; the
	// Close field must then list all of the grant's ports.
	Life time.Duration
}

// MoreNames stands in Grant.Names for names that are not listed.
const MoreNames = "..."

// GrantPort is a destination port that a [Grant] allows. A zero Protocol means all protocols. Port is zero in that case
// and for ICMP.
type GrantPort struct {
	Protocol Protocol
	Port     uint16
	// Checked means that a TCP connection must also pass the check of its server name, unless something else allows it. With
	// all protocols, it also excludes UDP port 443, because the names in QUIC are not checked. It is not valid with ICMP.
	Checked bool
}

// Hold asks the firewall to drop traffic from new ports of another program's bridge, until the containers behind them
// are identified.
type Hold struct {
	Bridge string
	// Known lists bridge ports whose traffic is not dropped. The ports that the bridge had when the Hold was first
	// applied are exempt too.
	Known []string
}

// DestinationFilter selects connections by their protocol and destination.
type DestinationFilter func(Protocol, netip.AddrPort) bool

// HasPorts reports whether connections of a protocol have ports.
func HasPorts(p Protocol) bool { return p == TCP || p == UDP || p == SCTP }
