package netstate

import (
	"cmp"
	"fmt"
	"net/netip"
	"strconv"
)

// Intent is what the packet filter shall do, independent of the rules: each back end
// translates it into its own. Kind says which fields count; the others are zero, so that
// equal intents are equal values.
//
// Nothing that an intent does not name is touched: packets that neither come from nor
// go to a link of ours pass as if there were no filter.
type Intent struct {
	Kind IntentKind `json:"kind"`
	// Link is the bridge of a network, for Bound and Sender a port of one; Masquerade,
	// Publish and Open have none.
	Link string `json:"link,omitempty"`
	// From, of Allow, is the link that packets come from.
	From string `json:"from,omitempty"`
	// IPv6 says which family Inbound and Confine are about; false is IPv4. All others
	// have an address, which shows it.
	IPv6 bool `json:"ipv6,omitempty"`
	// Policy, of Inbound, says what is let in.
	Policy Policy `json:"policy,omitempty"`
	// Prefix is the subnet of Hairpin and Masquerade.
	Prefix netip.Prefix `json:"prefix,omitzero"`
	// Source, of Masquerade, is the address that packets get; zero means that of the
	// link they leave by. Of Sender it is an address that Link may send from.
	Source netip.Addr `json:"source,omitzero"`
	// MAC, of Sender, is the Ethernet address that goes with Source.
	MAC MAC `json:"mac,omitzero"`
	// Protocol is the transport of Publish and Open: TCP, UDP or SCTP.
	Protocol Protocol `json:"protocol,omitempty"`
	// Host, of Publish, is the host's address; unspecified (0.0.0.0 or ::) means any of
	// that family.
	Host netip.Addr `json:"host,omitzero"`
	// Port and PortEnd, inclusive, are the host's ports for Publish, and the container's
	// for Open. Both are set, also for a single port.
	Port    uint16 `json:"port,omitempty"`
	PortEnd uint16 `json:"portEnd,omitempty"`
	// Target is the container's address for Publish and Open.
	Target netip.Addr `json:"target,omitzero"`
	// TargetPort, of Publish, is the container's port for the host's Port. A range is
	// mapped one to one: then it equals Port.
	TargetPort uint16 `json:"targetPort,omitempty"`
	// TunnelID, of Tunneled and Admit, is a VXLAN network identifier.
	TunnelID int `json:"tunnelID,omitempty"`
	// Encrypted, of Tunneled, says that frames come and leave by links that are Encrypting only.
	Encrypted bool `json:"encrypted,omitempty"`
	// Channeled, of Tunneled, says that frames come and leave by a Channel only.
	Channeled bool `json:"channeled,omitempty"`
	// PolicyNumber, of Restrict, Permit and PermitPorts, is that of a user's policy.
	PolicyNumber uint32 `json:"policyNumber,omitempty"`
	// Place, of Restrict, numbers the policies of Link, from 0 to MostPolicies - 1 without a gap.
	Place int `json:"place,omitempty"`
	// Account, of Count, identifies the container; see [AccountOf].
	Account uint32 `json:"account,omitempty"`
}

// IntentKind is what an Intent is about.
type IntentKind string

// Kinds of intent.
const (
	// Inbound says which packets of a family may be forwarded to Link.
	Inbound IntentKind = "inbound"
	// Confine forwards nothing of a family that comes from Link, but where Allow does.
	Confine IntentKind = "confine"
	// Allow accepts what is forwarded from From to Link, whatever Inbound says. From and
	// Link may be the same: then containers on the bridge may talk to each other.
	Allow IntentKind = "allow"
	// Separate forwards nothing from Link back to Link, published ports neither: what is
	// behind it is kept apart. The link has no Allow to itself then.
	Separate IntentKind = "separate"
	// Loopback lets the host reach published ports by its IPv4 loopback addresses: packets
	// from there get the address of Link. For that, packets from Link to 127.0.0.0/8 are
	// dropped.
	Loopback IntentKind = "loopback"
	// Hairpin lets what is in Prefix, behind Link, reach ports that are published by a
	// neighbour: such packets get the address of Link. Of what is in Prefix and stays on
	// Link nothing is masqueraded.
	Hairpin IntentKind = "hairpin"
	// Masquerade gives packets from Prefix an address of the host.
	Masquerade IntentKind = "masquerade"
	// Publish sends what comes for ports of the host to Target.
	Publish IntentKind = "publish"
	// Open lets ports of Target be reached where Inbound is Opened, and after DNAT on bridges of other programs.
	Open IntentKind = "open"
	// Guard keeps what comes from Link from using an address of the host as its source.
	// Answers of published ports are routed by the address that was asked, as those of the
	// host's own servers are: so a host with two uplinks answers by the one that the
	// request came in by.
	Guard IntentKind = "guard"
	// Bound drops what the port Link sends from other addresses than those of its Senders:
	// IPv4, ARP, IPv6 and neighbour discovery. Router advertisements, redirects, answers of
	// DHCP servers and other protocols are dropped too.
	Bound IntentKind = "bound"
	// Sender is a pair of addresses, MAC and Source, that a Link which is Bound may use.
	Sender IntentKind = "sender"
	// Tunneled drops frames of the network TunnelID that come in UDP to Port, unless Admit names the host that
	// sends them.
	Tunneled IntentKind = "tunneled"
	// Admit lets in frames of the network TunnelID from the host Source.
	Admit IntentKind = "admit"
	// Encrypting says that Link encrypts what leaves by it. Only frames of networks come in by it.
	Encrypting IntentKind = "encrypting"
	// Relay lets the port Link of a bridge have back what came from it, once: IP packets to single hosts, with
	// their time to live cut short, so that two hosts that lead to each other send nothing around for ever.
	// The port must be one with Link.Hairpin.
	Relay IntentKind = "relay"
	// Isolate drops frames between the port Link of a bridge and other such ports. Unlike Link.Isolated, it passes what
	// was sent to the host and returned to the bridge by DNAT, which br_netfilter does without routing.
	Isolate IntentKind = "isolate"
	// Restrict lets the port Link of a bridge have only what one of its policies permits, and answers to what came from
	// it. Without it the port has all that gets to the bridge.
	Restrict IntentKind = "restrict"
	// Permit names who may send by a policy: the neighbour Source on the same bridge, or whoever has an address in
	// Prefix, wherever it comes from.
	Permit IntentKind = "permit"
	// PermitPorts names what may be sent by a policy: to Port up to PortEnd of Protocol, or all of ICMP; with a
	// Protocol of zero everything.
	PermitPorts IntentKind = "ports"
	// FilterClients drops new connections that DNAT forwards from the host's Port up to PortEnd of Protocol to Target,
	// unless an AllowClients matches.
	FilterClients IntentKind = "filter"
	// AllowClients exempts sources in Prefix from the FilterClients with the same other fields.
	AllowClients IntentKind = "clients"
)

// MostPolicies is how many policies a port of a bridge can have.
const MostPolicies = 16

// Guards reports whether the intent is about the sources of packets. The kernel's nftables
// carries these out, whatever filters the rest.
func (i Intent) Guards() bool {
	switch i.Kind {
	case Trace, Guard, Bound, Sender, Count, Tunneled, Admit, Encrypting, Relay, Isolate:
		return true
	}
	return false
}

// Restricts reports whether the intent is about users' policies. The kernel's nftables carries these out, whatever
// filters the rest.
func (i Intent) Restricts() bool {
	return i.Kind == Restrict || i.Kind == Permit || i.Kind == PermitPorts || i.Kind == FilterClients || i.Kind == AllowClients
}

// Policy is what Inbound lets in, besides answers and what Allow accepts.
type Policy string

// Policies.
const (
	// Published lets in what came for a published port.
	Published Policy = "published"
	// Opened lets in pings and what Open names.
	Opened Policy = "opened"
	// Everything lets in all.
	Everything Policy = "everything"
	// Nothing lets in nothing, no answers either.
	Nothing Policy = "nothing"
)

// Protocol is a transport protocol by its IANA number.
type Protocol uint8

// ICMP stands for the control messages of both families, which have no ports.
const ICMP Protocol = 1

// Transport protocols with ports (IANA Assigned Internet Protocol Numbers).
const (
	TCP  Protocol = 6
	UDP  Protocol = 17
	SCTP Protocol = 132
)

// String returns the name in lower case, or the number.
func (p Protocol) String() string {
	switch p {
	case TCP:
		return "tcp"
	case UDP:
		return "udp"
	case SCTP:
		return "sctp"
	}
	return strconv.Itoa(int(p))
}

// PortRange is a range of transport ports, inclusive.
type PortRange struct{ First, Last uint16 }

// Contains reports whether the port is in the range.
func (r PortRange) Contains(port uint16) bool { return r.First <= port && port <= r.Last }

// PortUse is a socket that has a port of the host.
type PortUse struct {
	Address netip.AddrPort
	// Holder is the process, as in `process "nginx" (pid 7)`. It is empty if it was not
	// looked for.
	Holder string
}

func (Intent) object() {}

// Is6 reports whether the intent is about IPv6. Allow, Separate, Loopback, Guard, Bound, Tunneled,
// Encrypting, Relay and Isolate are about both families, and report false.
func (i Intent) Is6() bool {
	address := cmp.Or(i.Target, i.Prefix.Addr(), i.Source)
	return i.IPv6 || address.Is6()
}

// Wildcard reports whether a Publish is for any address of the host.
func (i Intent) Wildcard() bool { return i.Host.IsUnspecified() }

// String returns the intent on one line, such as
// "publish tcp 0.0.0.0:8080 to 172.18.0.2:80". ParseIntent reads it.
func (i Intent) String() string {
	switch i.Kind {
	case Inbound:
		return fmt.Sprintf("inbound %s %s %s", family(i.IPv6), i.Link, i.Policy)
	case Confine:
		return fmt.Sprintf("confine %s %s", family(i.IPv6), i.Link)
	case Allow:
		return fmt.Sprintf("allow %s to %s", i.From, i.Link)
	case Trace, Loopback, Separate, Guard, Bound, Encrypting, Relay, Isolate:
		return fmt.Sprintf("%s %s", i.Kind, i.Link)
	case Sender:
		return fmt.Sprintf("sender %s %s %s", i.Link, i.MAC, i.Source)
	case Count:
		return fmt.Sprintf("count %s %s for %d", i.Link, i.MAC, i.Account)
	case Tunneled:
		text := fmt.Sprintf("tunneled %d port %d", i.TunnelID, i.Port)
		if i.Encrypted {
			text += " encrypted"
		}
		if i.Channeled {
			text += " channeled"
		}
		return text
	case Admit:
		return fmt.Sprintf("admit %s to %d", i.Source, i.TunnelID)
	case Hairpin:
		return fmt.Sprintf("hairpin %s on %s", i.Prefix, i.Link)
	case Masquerade:
		if i.Source.IsValid() {
			return fmt.Sprintf("masquerade %s as %s", i.Prefix, i.Source)
		}
		return fmt.Sprintf("masquerade %s", i.Prefix)
	case Publish:
		return fmt.Sprintf("publish %s %s to %s", i.Protocol, ports(i.Host, i.Port, i.PortEnd),
			netip.AddrPortFrom(i.Target, i.TargetPort))
	case Open, FilterClients:
		return fmt.Sprintf("%s %s %s", i.Kind, i.Protocol, ports(i.Target, i.Port, i.PortEnd))
	}
	if i.IsEgress() {
		return i.egress()
	}
	return i.restriction()
}

// restriction is String for the intents of policies.
func (i Intent) restriction() string {
	switch i.Kind {
	case AllowClients:
		return fmt.Sprintf("clients %s %s from %s", i.Protocol, ports(i.Target, i.Port, i.PortEnd), i.Prefix)
	case Restrict:
		return fmt.Sprintf("restrict %s place %d by %08x", i.Link, i.Place, i.PolicyNumber)
	case Permit:
		if i.Source.IsValid() {
			return fmt.Sprintf("permit %s by %08x", i.Source, i.PolicyNumber)
		}
		return fmt.Sprintf("permit %s by %08x", i.Prefix, i.PolicyNumber)
	case PermitPorts:
		return fmt.Sprintf("ports %s by %08x", i.permitted(), i.PolicyNumber)
	}
	return string(i.Kind)
}

// permitted returns what PermitPorts lets in: "all", "icmp", "tcp:80" or "tcp:80-90".
func (i Intent) permitted() string {
	switch {
	case i.Protocol == 0:
		return anyProtocol
	case i.Protocol == ICMP:
		return icmpName
	case i.PortEnd != i.Port:
		return fmt.Sprintf("%s:%d-%d", i.Protocol, i.Port, i.PortEnd)
	}
	return fmt.Sprintf("%s:%d", i.Protocol, i.Port)
}

const (
	anyProtocol = "all"
	icmpName    = "icmp"
)

func family(ipv6 bool) string {
	if ipv6 {
		return "ipv6"
	}
	return "ipv4"
}

func ports(address netip.Addr, first, last uint16) string {
	text := netip.AddrPortFrom(address, first).String()
	if last != first {
		text += "-" + strconv.Itoa(int(last))
	}
	return text
}
