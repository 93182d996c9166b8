package netstate

import (
	"cmp"
	"fmt"
	"net/netip"
	"strconv"
)

// Intent is an abstract firewall rule, which the nftables or iptables backend translates into its own rules. Kind
// determines which fields are used; the others are zero, so that equal intents compare equal.
//
// Only the traffic that an intent names is affected: packets that neither come from nor go to one of our links pass as
// if there were no firewall.
type Intent struct {
	Kind IntentKind `json:"kind"`
	// Link is the name of a network's bridge. For the kinds Bound and Sender, it names a bridge port instead. The kinds
	// Masquerade, Publish and Open leave it empty.
	Link string `json:"link,omitempty"`
	// From is the link that packets come from, in a rule of the kind Allow.
	From string `json:"from,omitempty"`
	// IPv6 selects the address family for rules of the kinds Inbound and Confine; false means IPv4. Other kinds of rule
	// take their family from the IP address that they contain.
	IPv6 bool `json:"ipv6,omitempty"`
	// Copy marks the nftables copy of a rule of the iptables backend. In iptables, another program's ACCEPT can come before our
	// rules, but it cannot skip the copy. Only package kernel creates copies; see [Intent.NeedsCopy].
	Copy bool `json:"-"`
	// Policy selects the traffic that a rule of the kind Inbound accepts.
	Policy Policy `json:"policy,omitempty"`
	// Prefix is the source subnet, in a rule of the kind Hairpin or Masquerade.
	Prefix netip.Prefix `json:"prefix,omitzero"`
	// Source is the SNAT address of a Masquerade rule, where zero means the address of the outgoing interface. In a
	// Sender rule, it is an address that the bridge port may send from.
	Source netip.Addr `json:"source,omitzero"`
	// MAC is the source MAC address that the bridge port may use together with Source, in a rule of the kind Sender.
	MAC MAC `json:"mac,omitzero"`
	// Protocol is the transport protocol (TCP, UDP or SCTP), in a rule of the kind Publish or Open.
	Protocol Protocol `json:"protocol,omitempty"`
	// Host is the host address on which a rule of the kind Publish forwards ports. An unspecified address (0.0.0.0 or
	// ::) means all host addresses of that family.
	Host netip.Addr `json:"host,omitzero"`
	// Port and PortEnd are the first and last port of a range: host ports in a Publish rule, and container ports in an
	// Open rule. For a single port, both fields hold that port.
	Port    uint16 `json:"port,omitempty"`
	PortEnd uint16 `json:"portEnd,omitempty"`
	// Target is the container's address, in a rule of the kind Publish or Open.
	Target netip.Addr `json:"target,omitzero"`
	// TargetPort is the container port to which a Publish rule maps the host port. A port range always maps each port
	// to the same number, so TargetPort then equals Port.
	TargetPort uint16 `json:"targetPort,omitempty"`
	// TunnelID is the VXLAN network identifier (VNI), in a rule of the kind Tunneled or Admit.
	TunnelID int `json:"tunnelID,omitempty"`
	// Encrypted makes a rule of the kind Tunneled accept the network's VXLAN traffic only from encrypted tunnels. Those
	// are the links that have a rule of the kind Encrypting.
	Encrypted bool `json:"encrypted,omitempty"`
	// Channeled makes a rule of the kind Tunneled allow the network's VXLAN traffic only through an IPsec [SAPair].
	Channeled bool `json:"channeled,omitempty"`
	// PolicyNumber identifies the network policy that the rule belongs to. Rules of the kinds Restrict, Permit and
	// PermitPorts use it, as do the rules of egress policies.
	PolicyNumber uint32 `json:"policyNumber,omitempty"`
	// Place is the index of a policy among the policies of one bridge port. The kinds Restrict and Egress use it. A
	// port's indexes start at 0, have no gaps, and are below MostPolicies.
	Place int `json:"place,omitempty"`
	// Sources is the number of the policy whose Permit rules a rule of the kind Share refers to.
	Sources uint32 `json:"sources,omitempty"`
	// Account identifies the container whose connections a rule of the kind Count counts; see [AccountOf].
	Account uint32 `json:"account,omitempty"`
}

// IntentKind is the type of an Intent.
type IntentKind string

// Kinds of firewall rule. Their comments refer to the fields of [Intent].
const (
	// Inbound sets the policy for packets of one IP family that are forwarded to the bridge Intent.Link. Intent.Policy
	// selects which packets are accepted.
	Inbound IntentKind = "inbound"
	// Confine drops the packets of one IP family that the host would forward from the bridge Intent.Link, unless a rule
	// of the kind Allow accepts them.
	Confine IntentKind = "confine"
	// Allow accepts traffic that is forwarded from Intent.From to Intent.Link, even if an Inbound rule would drop it.
	// If both fields name the same bridge, its containers may talk to each other.
	Allow IntentKind = "allow"
	// Separate isolates the containers on the bridge Intent.Link from each other. It drops packets that the host
	// forwards from the bridge back to the same bridge, even to published ports. Such a bridge has no Allow rule for
	// traffic within itself.
	Separate IntentKind = "separate"
	// Loopback lets the host reach published ports through 127.0.0.0/8, by masquerading such packets to the address of
	// the bridge Intent.Link. It also drops packets from that bridge to 127.0.0.0/8, so that containers cannot reach
	// the host's loopback.
	Loopback IntentKind = "loopback"
	// Hairpin lets containers reach published ports of other containers on the same bridge, Intent.Link. It masquerades
	// such packets to the bridge's address if their source is in Intent.Prefix. Other traffic that stays on the bridge
	// is not masqueraded.
	Hairpin IntentKind = "hairpin"
	// Masquerade applies source NAT to packets from Prefix.
	Masquerade IntentKind = "masquerade"
	// Publish forwards host ports with DNAT to the container at Intent.Target.
	Publish IntentKind = "publish"
	// Open accepts traffic to the ports from Intent.Port to Intent.PortEnd of the container at Intent.Target. On our
	// bridges, it takes effect if the inbound policy is [Opened]. On other programs' bridges, it applies to DNATed
	// traffic.
	Open IntentKind = "open"
	// Guard drops packets from the bridge Intent.Link that forge one of the host's addresses as their source.
	//
	// The rule has a second effect: a reply from a published port is routed according to the host address that the
	// client connected to. A host with two uplinks therefore replies on the uplink that the request arrived on.
	Guard IntentKind = "guard"
	// Bound is anti-spoofing for the bridge port Link: it drops IPv4, ARP, IPv6 and neighbour discovery packets unless
	// a Sender rule for the port allows their source. It also drops router advertisements, redirects, DHCP server
	// replies and all other protocols.
	Bound IntentKind = "bound"
	// Sender lets the bridge port Intent.Link send from one pair of source addresses, Intent.MAC and Intent.Source. It
	// is an exception to the port's Bound (anti-spoofing) rule.
	Sender IntentKind = "sender"
	// Tunneled drops the VXLAN packets of one tunnel, unless an Admit rule allows the sending host. Intent.TunnelID is
	// the tunnel's VNI, and Intent.Port is its UDP port.
	Tunneled IntentKind = "tunneled"
	// Admit accepts VXLAN packets with the VNI Intent.TunnelID from the host whose address is Intent.Source.
	Admit IntentKind = "admit"
	// Encrypting marks Link as an encrypted tunnel. Only the networks' VXLAN packets are accepted from it.
	Encrypting IntentKind = "encrypting"
	// Meter makes the firewall remember which hosts have lately been sent unicast frames other than liveness probes,
	// through any tunnel. Intent.Link names the tunnel whose probes depend on that.
	Meter IntentKind = "metered"
	// Relay lets a unicast IP packet that arrived on the bridge port Intent.Link be sent back out of that port once.
	// The packet's TTL is reduced, so that it cannot loop between two hosts that forward to each other. The port must
	// be in hairpin mode (Link.Hairpin).
	Relay IntentKind = "relay"
	// Isolate drops frames between the bridge port Intent.Link and other ports that have an Isolate rule. The rule does
	// not drop frames that were sent to the host and then DNATed back to the same bridge. The kernel's port isolation
	// (Link.Isolated) would drop those too, because with br_netfilter they are bridged instead of routed.
	Isolate IntentKind = "isolate"
	// ServeDHCP lets the bridge port Intent.Link send a DHCP server's replies through the gateway, although it has a Bound rule.
	ServeDHCP IntentKind = "dhcp"
	// LocalGateway keeps a gateway that every host of an overlay network has apart from the tunnel Intent.Link, so that
	// each host serves only its own containers. One such rule has the gateway's MAC address in Intent.MAC: it drops
	// frames between the tunnel and the host itself. One more for each of the gateway's IP addresses, in Intent.Source,
	// keeps that address out of the tunnel.
	LocalGateway IntentKind = "gateway"
	// Restrict attaches the ingress policy PolicyNumber to the bridge port Link. The port then receives only what one
	// of its policies permits, and replies to its own traffic. A port without such a rule receives everything that
	// reaches the bridge.
	Restrict IntentKind = "restrict"
	// Share makes the ingress policy Intent.PolicyNumber, on the bridge port Intent.Link, allow the containers that the
	// Permit rules of the policy Intent.Sources list, instead of its own. A port's policies that use the same list must
	// have consecutive places, and Intent.Sources must be the last of them. If the port lacks that policy, the last one's
	// rule has the place after its own in Intent.Place.
	Share IntentKind = "share"
	// Permit adds an allowed source to the ingress policy that Intent.PolicyNumber identifies. The source is either the
	// container at Intent.Source on the same bridge, or any address in Intent.Prefix on any interface.
	Permit IntentKind = "permit"
	// PermitPorts adds allowed destination ports to the ingress policy that Intent.PolicyNumber identifies. It allows
	// the range from Intent.Port to Intent.PortEnd for the rule's protocol. For ICMP it allows all messages. A zero
	// protocol allows all protocols and ports.
	PermitPorts IntentKind = "ports"
	// FilterClients drops new connections to a published port, unless an AllowClients rule matches the client. It
	// applies to connections that DNAT forwards to the container at Intent.Target. The rule's protocol and port range
	// select the host ports.
	FilterClients IntentKind = "filter"
	// AllowClients exempts sources in Prefix from the FilterClients rule that has the same Protocol, ports and Target.
	AllowClients IntentKind = "clients"
	// FilterProxy and AllowProxy are like FilterClients and AllowClients, but filter the connections that a runtime's proxy
	// accepts on the host. Intent.Target is the address that the proxy listens on, which may be unspecified.
	FilterProxy IntentKind = "proxy"
	AllowProxy  IntentKind = "proxied"
	// Covered says that other rules already filter the connections that a runtime DNATs to Intent.Target. If the runtime
	// DNATs a FilterProxy port to an address that is not covered, it has moved the port to another network, and only the
	// clients that AllowProxy lists may pass.
	Covered IntentKind = "covered"
)

// MostPolicies is the maximum number of policies on one bridge port.
const MostPolicies = 4096

// Guards reports whether the firewall rule checks where packets come from, or counts or logs them by source. Such rules
// are always implemented in nftables, whichever firewall backend is in use.
func (i Intent) Guards() bool {
	switch i.Kind {
	case Trace, Guard, Bound, Sender, Count, Tunneled, Admit, Encrypting, Meter, Relay, Isolate, ServeDHCP, LocalGateway:
		return true
	}
	return false
}

// NeedsCopy reports whether the firewall rule decides which forwarded packets a bridge drops. With the iptables backend, such
// a rule is repeated in nftables.
func (i Intent) NeedsCopy() bool {
	switch i.Kind {
	case Inbound:
		return i.Policy != Everything
	case Confine, Allow, Separate, Open:
		return true
	}
	return false
}

// copyPrefix begins the text of a rule whose field Copy is set.
const copyPrefix = "copy of "

// Restricts reports whether the firewall rule belongs to an ingress policy. Such rules are always implemented in
// nftables, whichever firewall backend is in use.
func (i Intent) Restricts() bool {
	switch i.Kind {
	case Restrict, Share, Permit, PermitPorts, FilterClients, AllowClients, FilterProxy, AllowProxy, Covered:
		return true
	}
	return false
}

// Policy selects the traffic that an Inbound rule accepts, in addition to replies and to traffic accepted by Allow
// rules.
type Policy string

// Values of Policy.
const (
	// Published accepts packets that were forwarded from a published port.
	Published Policy = "published"
	// Opened is the inbound policy that accepts pings, and traffic to any port that has an [Open] rule.
	Opened Policy = "opened"
	// Everything is the inbound policy that accepts all packets.
	Everything Policy = "everything"
	// Nothing is the inbound policy that accepts no packets, not even replies.
	Nothing Policy = "nothing"
)

// Protocol is a transport protocol by its IANA number.
type Protocol uint8

// ICMP stands for both ICMP and ICMPv6. Neither has ports.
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

// PortUse describes a socket that is bound to a host port.
type PortUse struct {
	Address netip.AddrPort
	// Holder describes the owning process, as in `process "nginx" (pid 7)`. It is empty if it was not looked up.
	Holder string
	// Waiting counts the connections in the accept queue of a TCP listener. Full is true if the kernel drops further ones.
	Waiting int
	Full    bool
}

func (Intent) object() {}

// Is6 reports whether the rule applies to IPv6. The kinds Allow, Separate, Loopback, Guard, Bound, Tunneled,
// Encrypting, Relay, Isolate and ServeDHCP apply to both families, and report false.
func (i Intent) Is6() bool {
	address := cmp.Or(i.Target, i.Prefix.Addr(), i.Source)
	return i.IPv6 || address.Is6()
}

// Wildcard reports whether a Publish rule applies to all host addresses of its family.
func (i Intent) Wildcard() bool { return i.Host.IsUnspecified() }

// String returns the intent on one line, such as
// "publish tcp 0.0.0.0:8080 to 172.18.0.2:80". ParseIntent reads it.
func (i Intent) String() string {
	if i.Copy {
		i.Copy = false
		return copyPrefix + i.String()
	}

	switch i.Kind {
	case Inbound:
		return fmt.Sprintf("inbound %s %s %s", family(i.IPv6), i.Link, i.Policy)
	case Confine:
		return fmt.Sprintf("confine %s %s", family(i.IPv6), i.Link)
	case Allow:
		return fmt.Sprintf("allow %s to %s", i.From, i.Link)
	case Trace, Loopback, Separate, Guard, Bound, Encrypting, Meter, Relay, Isolate, ServeDHCP:
		return fmt.Sprintf("%s %s", i.Kind, i.Link)
	case Sender:
		return fmt.Sprintf("sender %s %s %s", i.Link, i.MAC, i.Source)
	case LocalGateway:
		return i.localGateway()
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
	case Open, FilterClients, FilterProxy:
		return fmt.Sprintf("%s %s %s", i.Kind, i.Protocol, ports(i.Target, i.Port, i.PortEnd))
	}
	if i.IsEgress() {
		return i.egress()
	}
	return i.restriction()
}

func (i Intent) localGateway() string {
	if i.Source.IsValid() {
		return fmt.Sprintf("gateway %s address %s", i.Link, i.Source)
	}
	return fmt.Sprintf("gateway %s mac %s", i.Link, i.MAC)
}

// restriction returns the text form of an ingress policy's firewall rule.
func (i Intent) restriction() string {
	switch i.Kind {
	case AllowClients, AllowProxy:
		return fmt.Sprintf("%s %s %s from %s", i.Kind, i.Protocol, ports(i.Target, i.Port, i.PortEnd), i.Prefix)
	case Covered:
		return fmt.Sprintf("covered %s", i.Target)
	case Restrict:
		return fmt.Sprintf("restrict %s place %d by %08x", i.Link, i.Place, i.PolicyNumber)
	case Share:
		return fmt.Sprintf("share %s then %d with %08x by %08x", i.Link, i.Place, i.Sources, i.PolicyNumber)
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

// permitted formats the ports of a PermitPorts intent: "all", "icmp", "tcp:80" or "tcp:80-90".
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
