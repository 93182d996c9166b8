package netstate

import (
	"fmt"
	"net/netip"
	"strings"
	"time"
)

// Kinds of intent for egress policies.
const (
	// Egress lets the bridge port Link open only the connections that one of its policies or a Grant allows. Place and
	// PolicyNumber are as for Restrict. The policy at place 0 must have an Enforce or Audit intent, or be
	// PendingPolicy.
	Egress IntentKind = "egress"
	// Enforce drops disallowed traffic from the ports that have this policy at place 0. Audit only logs it.
	Enforce IntentKind = "enforce"
	Audit   IntentKind = "audit"
	// Reach allows a destination in an egress policy: the container at Target, or Prefix. Its ports are given as for
	// PermitPorts, and ranges of one protocol must not overlap.
	Reach IntentKind = "reach"
	// Resolve lets the bridge port Link query the DNS server Target from the address Source, which identifies the
	// container to that server.
	Resolve IntentKind = "resolve"
)

// PendingPolicy is the number of a policy that is enforced and allows nothing.
const PendingPolicy = 0xfffd << 16

// IsEgress reports whether the intent belongs to an egress policy. These are always implemented in nftables, whichever
// firewall backend is in use.
func (i Intent) IsEgress() bool {
	return i.Kind == Egress || i.Kind == Enforce || i.Kind == Audit || i.Kind == Reach || i.Kind == Resolve
}

// egress formats an egress intent for String.
func (i Intent) egress() string {
	switch {
	case i.Kind == Egress:
		return fmt.Sprintf("egress %s place %d by %08x", i.Link, i.Place, i.PolicyNumber)
	case i.Kind == Resolve:
		return fmt.Sprintf("resolve %s %s at %s", i.Link, i.Source, i.Target)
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

// GrantIdleTime is how long a Grant stays open after the last packet that it allowed, even if its Life is over.
const GrantIdleTime = 5 * time.Minute

// Grant temporarily lets a bridge port with an Egress intent reach one address. Grants come from DNS answers instead of
// records, so they are not in any Part. A grant never opens an address of the host.
type Grant struct {
	Link    string
	Address netip.Addr
	// Open are the ports to add, and Close those to remove. Other ports stay as they are, and remain after the grant has expired.
	Open, Close []GrantPort
	// Names are the DNS names that resolved to the address. The firewall stores as many as fit with each port in Open.
	Names []string
	// Life is how long all ports of the address stay open from now. Zero revokes the grant, whose ports must be in Close.
	Life time.Duration
}

// GrantPort is a destination port of a Grant. Protocol zero is all protocols. Port is zero for that and for ICMP.
type GrantPort struct {
	Protocol Protocol
	Port     uint16
}

// Hold drops traffic from new ports of another program's bridge, until the containers behind them are identified.
type Hold struct {
	Bridge string
	// Known lists ports that are exempt, in addition to those that the bridge had when the hold began.
	Known []string
}
