package netstate

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
)

// Part is the kernel state (links, addresses, routes, firewall rules and so on) that one network, endpoint or sandbox
// has in one network namespace. It describes either desired or observed state.
type Part struct {
	// Owner is the owner tag, which says whose state this is: "network/<id>", "endpoint/<id>", "sandbox/<id>", or
	// "parent/<link>" for a parent link shared by several networks. The tag is written to the kernel to mark our
	// objects.
	//
	// Two more values occur only in state observed in the kernel. An empty Owner stands for other programs' objects,
	// which are never changed or removed. An Owner with the prefix [Unmarked] stands for a link of ours that has no tag
	// yet.
	Owner string `json:"owner"`
	// Namespace is the path of the namespace's file; empty means the host.
	Namespace string     `json:"namespace,omitempty"`
	Links     []Link     `json:"links,omitempty"`
	Addrs     []Addr     `json:"addrs,omitempty"`
	Routes    []Route    `json:"routes,omitempty"`
	Neighbors []Neighbor `json:"neighbors,omitempty"`
	Forwards  []Forward  `json:"forwards,omitempty"`
	// Channels are the IPsec channels to other hosts. They appear only in a Part whose Owner is [ChannelOwner].
	Channels []SAPair `json:"channels,omitempty"`
	// KeepForwards is true while the other hosts' endpoints are not known yet. Diff then does not remove this owner's
	// existing state for remote containers: FDB entries, neighbours, IPsec channels, and the firewall rules (Admit,
	// Permit and Reach) for remote addresses.
	KeepForwards bool     `json:"keepForwards,omitempty"`
	Limits       []Limit  `json:"limits,omitempty"`
	Sysctls      []Sysctl `json:"sysctls,omitempty"`
	// FastPaths lists the links whose established traffic may bypass the bridge and the firewall. The function
	// [FastPaths] derives this list and returns it in separate Parts, all for the host's namespace.
	FastPaths []FastPath `json:"fastPaths,omitempty"`
	// Intents are the firewall rules, in backend-independent form. Only the host's namespace has them.
	Intents []Intent `json:"intents,omitempty"`
	// Tables holds state that is always written as a whole, such as load-balancing rules or a WireGuard configuration.
	// The field is empty in state observed in the kernel. Use kernel.Host.Compare to check the tables.
	Tables []Table `json:"-"`
}

// Unmarked is the prefix of Part.Owner for an observed link of ours that has no owner tag yet, because an operation is
// still creating it or its process was killed.
const Unmarked = "unmarked/"

// IntentParts groups firewall rules into one host-namespace Part per owner, in a deterministic order. The split
// callback extracts the owner tag and the rule from an entry.
func IntentParts[E any](entries iter.Seq[E], split func(E) (owner string, intent Intent)) []Part {
	type entry struct {
		owner, text string
		intent      Intent
	}
	var all []entry
	for e := range entries {
		owner, intent := split(e)
		all = append(all, entry{owner, intent.String(), intent})
	}
	slices.SortFunc(all, func(a, b entry) int { return cmp.Or(cmp.Compare(a.owner, b.owner), cmp.Compare(a.text, b.text)) })
	var parts []Part
	for i, e := range all {
		if i == 0 || e.owner != all[i-1].owner {
			parts = append(parts, Part{Owner: e.owner})
		}
		last := &parts[len(parts)-1]
		last.Intents = append(last.Intents, e.intent)
	}
	return parts
}

// Kind is the type of a link.
type Kind string

// Kinds of link.
const (
	// Bridge is an Ethernet bridge.
	Bridge Kind = "bridge"
	// Veth is one end of a virtual Ethernet pair. The end whose Peer is set creates the pair; the other end appears
	// directly in Peer.Namespace.
	Veth Kind = "veth"
	// Macvlan has a MAC address of its own on the Ethernet segment of its Parent.
	Macvlan Kind = "macvlan"
	// IPvlan shares the MAC address of its Parent, and has IP addresses of its own.
	IPvlan Kind = "ipvlan"
	// VLAN is a link for the frames tagged with VLANID on its Parent (IEEE 802.1Q).
	VLAN Kind = "vlan"
	// Dummy is an unconnected link. Links that use it as their parent form an isolated segment.
	Dummy Kind = "dummy"
	// VXLAN carries Ethernet frames to other hosts in UDP (RFC 7348). Learning is disabled: frames follow Forward
	// entries, and are dropped if none matches.
	VXLAN Kind = "vxlan"
	// WireGuard is a link that carries encrypted IP packets to other hosts. An [Encryption] table configures its peers.
	// The link's UDP socket is always in the host's namespace. On a kernel without WireGuard, the program
	// dnet-wireguard implements the link.
	WireGuard Kind = "wireguard"
	// IFB is an intermediate functional block link. It queues the packets that another link receives, so that a [Limit]
	// can shape incoming traffic.
	IFB Kind = "ifb"
	// Tap is a persistent TAP device, whose other end is a VM's monitor. Its frames may carry virtio-net headers.
	Tap Kind = "tap"
	// Adopted is a link that another program created on the host under the name in Link.Source. It is moved into the
	// container and renamed, and is moved back when the endpoint that uses it is deleted.
	Adopted Kind = "adopted"
	// Existing is a link that we neither create nor remove, such as the loopback. It is brought up, but never marked as
	// ours.
	Existing Kind = "existing"
)

// DefaultMTU is what a Link with MTU zero gets, in bytes (IEEE 802.3).
const DefaultMTU = 1500

// LeastIPv6MTU is the minimum MTU for IPv6, in bytes (RFC 8200 section 5). The kernel disables IPv6 on a link with a
// lower MTU.
const LeastIPv6MTU = 1280

// Link is a network interface. In a desired state, a link is always up.
type Link struct {
	// Name is unique in its namespace, 1 to 15 bytes.
	Name string `json:"name"`
	Kind Kind   `json:"kind"`
	// MAC is the link's address. If it is zero, the kernel chooses one.
	MAC MAC `json:"mac,omitzero"`
	// MTU is the link's MTU in bytes. Zero normally means DefaultMTU. With zero, a link that has a Parent instead gets
	// the parent's MTU, and a link that another program created keeps its current MTU.
	MTU int `json:"mtu,omitempty"`
	// Isolated keeps a bridge port from reaching other isolated ports. The port can reach only the bridge itself and
	// ports that are not isolated.
	Isolated bool `json:"isolated,omitempty"`
	// Hairpin lets the bridge send frames back out of the port that they arrived on. With br_netfilter, a container
	// needs that to reach its own published port.
	Hairpin bool `json:"hairpin,omitempty"`
	// Checked is set on a bridge port that has the source check: a Bound rule that admits only the addresses that IPAM gave
	// its container. The bridge then passes 802.1Q link-local frames through that rule too, instead of delivering them
	// straight to the host.
	Checked bool `json:"checked,omitempty"`
	// NoIPv6 stops the kernel from giving the link an IPv6 address, so the kernel sends no IPv6 packets of its own on
	// the link. A large bridge would flood each such packet to all ports. NoIPv6 is ignored for links of kind Existing.
	NoIPv6 bool `json:"noIPv6,omitempty"`
	// Master is the bridge this link is a port of, in the same namespace.
	Master string `json:"master,omitempty"`
	// Peer is the other end of a Veth, set at the creating end only.
	Peer Peer `json:"peer,omitzero"`
	// Parent names the underlying link of a Macvlan, IPvlan or VLAN. The parent is always in the host's namespace, even
	// if this link is in a container. Deleting the parent deletes this link.
	Parent string `json:"parent,omitempty"`
	// Mode is the mode of a Macvlan or IPvlan, such as ModeBridge or ModeL2.
	Mode Mode `json:"mode,omitempty"`
	// Flag, for an IPvlan, says which endpoints may reach each other: ModeBridge, ModePrivate or ModeVEPA.
	Flag Mode `json:"flag,omitempty"`
	// VLANID is the tag of a VLAN link, from 1 to 4094.
	VLANID int `json:"vlanID,omitempty"`
	// Tunnel holds the settings of a VXLAN link.
	Tunnel Tunnel `json:"tunnel,omitzero"`
	// User is the ID of the user who may attach to a Tap. It is zero in links observed in the kernel.
	User uint32 `json:"user,omitempty"`
	// Source is the name that an Adopted link has on the host.
	Source string `json:"source,omitempty"`
	// Carries describes the macvlan or ipvlan children that this link must support as their parent. If the link cannot
	// support them, bringing it up fails. Carries is zero in links observed in the kernel.
	Carries Load `json:"carries,omitzero"`
	// Adopt allows the use of an existing link that another program created. For a Bridge, an existing bridge named
	// Name is used unchanged and never deleted; a missing bridge is created as usual. For a VLAN, an existing link of
	// any kind is accepted.
	Adopt bool `json:"adopt,omitempty"`
	// Handover is true if another program moves the link into the container and manages it from then on. We create the
	// link and mark it as ours, but never bring it up.
	Handover bool `json:"handover,omitempty"`
	// Down is true if the link was observed in the kernel and is down. It is never set in a desired state.
	Down bool `json:"down,omitempty"`
	// Drift is set only on a link observed in the kernel. We set some link attributes to fixed values, and those have
	// no field in Link. Drift names any of them that another program has changed.
	Drift string `json:"drift,omitempty"`
}

// Mode controls how macvlan or ipvlan links on the same parent reach each other.
type Mode string

// Modes of a macvlan link. The bridge, private and VEPA modes are also the values of an ipvlan link's Flag.
const (
	// ModeBridge lets links on one parent talk to each other.
	ModeBridge Mode = "bridge"
	// ModePrivate isolates links on one parent from each other.
	ModePrivate Mode = "private"
	// ModeVEPA sends all frames out through the parent link, even those for another link on the same parent. An
	// external switch may send them back (IEEE 802.1Qbg).
	ModeVEPA Mode = "vepa"
	// ModePassthru gives a single Macvlan link exclusive use of the parent. It is not valid for IPvlan.
	ModePassthru Mode = "passthru"
)

// IPvlan modes. The mode belongs to the parent: creating a link in another mode changes it for all links on that
// parent.
const (
	// ModeL2 is the ipvlan mode that switches frames by IP address. It also carries ARP and broadcasts.
	ModeL2 Mode = "l2"
	// ModeL3 is the ipvlan mode that routes packets as the host does. It has no neighbour discovery and no broadcasts.
	ModeL3 Mode = "l3"
	// ModeL3S is like ModeL3, but traffic passes through the host's netfilter and conntrack.
	ModeL3S Mode = "l3s"
)

// Load describes the macvlan or ipvlan links that are to be created on a parent link. The zero Load means that there
// are no such links.
type Load struct {
	// Kind is Macvlan or IPvlan; a parent cannot have children of both kinds.
	Kind Kind `json:"kind,omitempty"`
	// Mode and Flag are the IPvlan settings that all links on the parent must share.
	Mode Mode `json:"mode,omitempty"`
	Flag Mode `json:"flag,omitempty"`
	// Alone is true if the child link needs exclusive use of its parent.
	Alone bool `json:"alone,omitempty"`
	// MTU is the minimum MTU that the parent must have, in bytes; zero means any.
	MTU int `json:"mtu,omitempty"`
}

// LastTunnelID is the highest VXLAN network identifier, which has 24 bits (RFC 7348 section 5).
const LastTunnelID = 1<<24 - 1

// Tunnel holds the settings of a VXLAN link: those shared by the network's hosts, and this host's address.
type Tunnel struct {
	// ID is the VXLAN network identifier, 1 to 16,777,215.
	ID int `json:"id"`
	// Port is the VXLAN UDP port, the same on all hosts.
	Port uint16 `json:"port"`
	// Local is this host's source address. The unspecified IPv6 address lets the route choose it.
	Local netip.Addr `json:"local"`
	// Channel is true if the tunnel's packets may travel only through IPsec channels. The channels recognise these
	// packets by their UDP source ports (see ChannelPorts).
	Channel bool `json:"channel,omitempty"`
}

// ChannelPorts returns the UDP source ports of VXLAN links whose packets must be encrypted with IPsec. Other VXLAN
// links do not use them by default, because the kernel's ephemeral range ends at 60999 (ip_local_port_range in
// Documentation/networking/ip-sysctl.rst). The ports share their top 4 bits, so a mask can match them.
func ChannelPorts() PortRange { return PortRange{First: 0xf000, Last: 0xffff} }

// Peer names the other end of a veth pair.
type Peer struct {
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name,omitempty"`
}

// Addr is an address on a link. IPv6 addresses are set without duplicate address
// detection: IPAM has already made them unique.
type Addr struct {
	Link string `json:"link"`
	// Prefix holds the address itself and the length of its subnet.
	Prefix netip.Prefix `json:"prefix"`
}

// Route is a unicast route of the main table. Routes that the kernel derives from
// an address are not listed.
type Route struct {
	// Destination is the route's prefix, with the host bits cleared. The default route has 0.0.0.0/0 or ::/0.
	Destination netip.Prefix `json:"destination"`
	// Gateway is the next hop; zero for an on-link route.
	Gateway netip.Addr `json:"gateway,omitzero"`
	Link    string     `json:"link"`
	// Metric is the route's metric. Zero selects the kernel's default, which is 0 for IPv4 and 1024 for IPv6.
	Metric uint32 `json:"metric,omitempty"`
	// MTU is the route's MTU in bytes. Zero selects the link's.
	MTU uint32 `json:"mtu,omitempty"`
	// Only is true if packets to Destination may leave only through Link. While that link is down or missing, the
	// packets do not fall back to another route.
	Only bool `json:"only,omitempty"`
}

// shortestSubnet is the shortest prefix length that can be a single network: the largest private ranges are 10.0.0.0/8
// (RFC 1918) and fd00::/8 (RFC 4193).
const shortestSubnet = 8

// IsDefault reports whether the route acts as a default route, that is, whether its prefix is shorter than /8. This
// includes 0.0.0.0/1 and 128.0.0.0/1, which VPNs add to override 0.0.0.0/0.
func (r Route) IsDefault() bool { return r.Destination.Bits() < shortestSubnet }

// Neighbor is a permanent entry of the host's neighbour (ARP, NDP) table.
type Neighbor struct {
	Link string     `json:"link"`
	IP   netip.Addr `json:"ip"`
	MAC  MAC        `json:"mac"`
}

// Forward is an FDB entry of a VXLAN link that is a bridge port. It sends the frames for one MAC address to another
// host. An entry with the zero MAC address instead sends that host a copy of all broadcast, multicast and unknown
// unicast frames.
type Forward struct {
	Link string     `json:"link"`
	MAC  MAC        `json:"mac"`
	Host netip.Addr `json:"host"`
}

// Limit bounds how fast a link sends, or how fast it receives.
type Limit struct {
	Link string `json:"link"`
	// Through selects the direction of the rate limit. If Through is empty, the limit applies to the packets that Link
	// sends. Otherwise the limit applies to the packets that Link receives, and Through names the dedicated IFB link
	// that queues them. The IFB link is in the same namespace as Link.
	Through string `json:"through,omitempty"`
	// Rate is the maximum rate in bits per second. It must be a multiple of 8, and at least LeastRate.
	Rate uint64 `json:"rate"`
	// Burst is the token bucket size in bytes. It must hold the largest packet.
	Burst uint32 `json:"burst"`
}

// LeastRate and MostRate are the minimum and maximum of Limit.Rate, in bits per second. The maximum keeps the queue
// size in bytes within the kernel's 32-bit field (struct tc_tbf_qopt in include/uapi/linux/pkt_sched.h).
const (
	LeastRate = 8_000
	MostRate  = 400_000_000_000
)

// LongestBurst is the maximum burst of a rate limit, expressed as seconds of traffic at the limit's rate.
const LongestBurst = 270

// Sysctl is one value under /proc/sys in a namespace. By default it is not reset when its network, endpoint or sandbox
// is deleted, because it usually belongs to a link that is deleted too. Set the After field to have it reset.
type Sysctl struct {
	// Key is a slash-separated path, for instance net/ipv4/conf/eth0/forwarding.
	Key   string `json:"key"`
	Value string `json:"value"`
	// Optional is true if it is not an error for the kernel to lack this sysctl.
	Optional bool `json:"optional,omitempty"`
	// After, if not empty, is the value to write once the sysctl leaves the desired state. Use it for a sysctl of a
	// link that may outlive its network or endpoint. It is not an error if the link is gone by then.
	After string `json:"after,omitempty"`
	// Made, if not empty, names a link in the same namespace. The sysctl is written only if we created that link, and
	// not if we adopted an existing one.
	Made string `json:"made,omitempty"`
	// Warning is logged when the write changes the value. It is for sysctls that affect more than our own links.
	Warning string `json:"warning,omitempty"`
}

// Keys of the sysctls that enable forwarding on all links of a namespace.
const (
	Forwarding4 = "net/ipv4/ip_forward"
	Forwarding6 = "net/ipv6/conf/all/forwarding"
)

// ForwardingForContainers is the value written to Forwarding4 and Forwarding6 while only container networks need
// forwarding. The kernel treats it like 1. Other programs do not treat it as enabled, so Docker still sets its DROP
// policy. If the value later becomes 1, we know that another program needs forwarding.
const ForwardingForContainers = "2"
