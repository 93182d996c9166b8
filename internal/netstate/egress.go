package netstate

import (
	"fmt"
	"net/netip"
	"strings"
	"time"
)

// Kinds of intent for egress policies.
const (
	// Egress lets the port Link of a bridge begin only the connections that one of its policies allows, or a Grant. Place and
	// PolicyNumber are as for Restrict. The policy at place 0 must be an Enforce, an Audit or the PendingPolicy.
	Egress IntentKind = "egress"
	// Enforce drops what the ports with this policy at place 0 may not send, and Audit only logs it.
	Enforce IntentKind = "enforce"
	Audit   IntentKind = "audit"
	// Reach is a destination of a policy: the container Target, or Prefix. Its ports are as for PermitPorts. Those of one protocol
	// must not overlap.
	Reach IntentKind = "reach"
	// Resolve lets the port Link query the DNS server Target from the address Source, by which that server knows it.
	Resolve IntentKind = "resolve"
)

// PendingPolicy is the number of a policy that is enforced and allows nothing.
const PendingPolicy = 0xfffd << 16

// IsEgress reports whether the intent is about egress policies. The kernel's nftables carries these out, whatever filters the rest.
func (i Intent) IsEgress() bool {
	return i.Kind == Egress || i.Kind == Enforce || i.Kind == Audit || i.Kind == Reach || i.Kind == Resolve
}

// egress is String for these intents.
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

// egress reads what Intent.egress wrote.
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

// Grant lets a port with an Egress reach one address for a while. Grants follow from DNS answers, not from records, so they are in
// no Part. A grant never opens an address of the host.
type Grant struct {
	Link    string
	Address netip.Addr
	// Open are the ports to add, and Close those to remove. Other ports stay as they are, and remain after the grant has expired.
	Open, Close []GrantPort
	// Names are the DNS names that have the address. The firewall keeps those that fit with each port of Open.
	Names []string
	// Life is how long all ports of the address stay open from now. Zero revokes the grant, whose ports must be in Close.
	Life time.Duration
}

// GrantPort is a destination port of a Grant. Protocol zero is all protocols. Port is zero for that and for ICMP.
type GrantPort struct {
	Protocol Protocol
	Port     uint16
}

// Hold drops what comes from the new ports of another program's bridge, until it is known which containers are behind them.
type Hold struct {
	Bridge string
	// Known are exempt, beside the ports that the bridge had when the hold began.
	Known []string
}
