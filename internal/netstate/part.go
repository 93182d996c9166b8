package netstate

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
)

// Part is what one owner contributes to one network namespace.
type Part struct {
	// Owner is "network/<id>", "endpoint/<id>", "sandbox/<id>", or, for a parent of several
	// networks, "parent/<link>". It is written to the kernel as the mark of what is ours.
	// Empty only in observed parts: what another program made, which is never changed or
	// removed. What begins with Unmarked is ours too.
	Owner string `json:"owner"`
	// Namespace is the path of the namespace's file; empty means the host.
	Namespace string     `json:"namespace,omitempty"`
	Links     []Link     `json:"links,omitempty"`
	Addrs     []Addr     `json:"addrs,omitempty"`
	Routes    []Route    `json:"routes,omitempty"`
	Neighbors []Neighbor `json:"neighbors,omitempty"`
	Forwards  []Forward  `json:"forwards,omitempty"`
	// Channels are those of ChannelOwner only.
	Channels []Channel `json:"channels,omitempty"`
	// KeepForwards says that the owner's Forwards, Neighbors and Channels, the hosts to Admit and the neighbours to Permit, are not known yet:
	// those that are in place stay.
	KeepForwards bool     `json:"keepForwards,omitempty"`
	Limits       []Limit  `json:"limits,omitempty"`
	Sysctls      []Sysctl `json:"sysctls,omitempty"`
	// FastPaths are derived from the rest, in parts of their own; only the host's namespace has them.
	FastPaths []FastPath `json:"fastPaths,omitempty"`
	// Intents are the packet filter's; only the host's namespace has them.
	Intents []Intent `json:"intents,omitempty"`
	// Tables are in no observed part: a host compares them on request.
	Tables []Table `json:"-"`
}

// Unmarked is what the owner of an observed link begins with that bears no mark yet: an operation is making it,
// or did when its process was killed.
const Unmarked = "unmarked/"

// IntentParts returns intents as parts of the host, one for each owner, in an order that
// depends on nothing else. What split makes of an entry are the owner and the intent.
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
	// Veth is one end of a virtual Ethernet pair. The end whose Peer is set is the
	// one that creates the pair; the other end is born with it, in Peer.Namespace.
	Veth Kind = "veth"
	// Macvlan has a MAC address of its own on the Ethernet segment of its Parent.
	Macvlan Kind = "macvlan"
	// IPvlan shares the MAC address of its Parent, and has IP addresses of its own.
	IPvlan Kind = "ipvlan"
	// VLAN carries what is tagged with VLANID on its Parent (IEEE 802.1Q).
	VLAN Kind = "vlan"
	// Dummy has no connection: links on it form a segment of their own.
	Dummy Kind = "dummy"
	// VXLAN carries Ethernet frames to other hosts, in UDP (RFC 7348). It learns no addresses: frames go
	// where a Forward says, and others nowhere.
	VXLAN Kind = "vxlan"
	// WireGuard carries IP packets to other hosts, encrypted. Who the others are is not said here. Where the
	// kernel has none, the program dnet-wireguard carries them. Its UDP socket is the host's, whichever namespace it is in.
	WireGuard Kind = "wireguard"
	// IFB is a link that queues what another link receives, for a Limit.
	IFB Kind = "ifb"
	// Adopted is a link that another program made on the host, as Source. It is moved to where
	// it is wanted under its new name, and back when its owner goes.
	Adopted Kind = "adopted"
	// Existing is a link that is there already and stays when its owner goes, as
	// the loopback. It is brought up; it is never marked, created or deleted.
	Existing Kind = "existing"
)

// DefaultMTU is what a Link with MTU zero gets, in bytes (IEEE 802.3).
const DefaultMTU = 1500

// LeastIPv6MTU is what a link must have for IPv6, in bytes (RFC 8200 section 5). The kernel takes IPv6 from one with less.
const LeastIPv6MTU = 1280

// Link is a network interface. A wanted link is always up.
type Link struct {
	// Name is unique in its namespace, 1 to 15 bytes.
	Name string `json:"name"`
	Kind Kind   `json:"kind"`
	// MAC zero leaves the choice to the kernel.
	MAC MAC `json:"mac,omitzero"`
	// MTU is in bytes; zero means DefaultMTU, for links with a Parent that of the
	// Parent, and for links that another program made "as it is".
	MTU int `json:"mtu,omitempty"`
	// Isolated keeps a port of a bridge from the other isolated ports of that bridge: it
	// reaches only the bridge itself and ports that are not isolated.
	Isolated bool `json:"isolated,omitempty"`
	// Hairpin lets a port of a bridge have back what came from it: where bridges filter
	// by the rules for IP (br_netfilter), what a container sends to its own published
	// port is turned round by the bridge.
	Hairpin bool `json:"hairpin,omitempty"`
	// NoIPv6 keeps the kernel from giving the link an IPv6 address of its own, and so
	// from sending anything by IPv6. On bridges with many ports that counts: each such
	// packet goes to all of them. Existing links are left as they are.
	NoIPv6 bool `json:"noIPv6,omitempty"`
	// Master is the bridge this link is a port of, in the same namespace.
	Master string `json:"master,omitempty"`
	// Peer is the other end of a Veth, set at the creating end only.
	Peer Peer `json:"peer,omitzero"`
	// Parent is the link of the host that a Macvlan, IPvlan or VLAN hangs on, whichever
	// namespace this one is in. It goes with its parent.
	Parent string `json:"parent,omitempty"`
	// Mode is one of those below, of a Macvlan or an IPvlan.
	Mode Mode `json:"mode,omitempty"`
	// Flag, of an IPvlan, says which endpoints may reach each other: ModeBridge,
	// ModePrivate or ModeVEPA.
	Flag Mode `json:"flag,omitempty"`
	// VLANID, of a VLAN, is 1 to 4094.
	VLANID int `json:"vlanID,omitempty"`
	// Tunnel is of a VXLAN link.
	Tunnel Tunnel `json:"tunnel,omitzero"`
	// Source, of an Adopted link, is what it is called on the host.
	Source string `json:"source,omitempty"`
	// Carries says what is to hang on the link. A link that cannot carry it is refused
	// when it is brought up. It is zero in observed links.
	Carries Load `json:"carries,omitzero"`
	// Adopt, for a Bridge, takes a bridge of that name that another program made
	// as it stands, and never deletes it; without one it is made like any other. For a
	// VLAN it takes any link of that name.
	Adopt bool `json:"adopt,omitempty"`
	// Handover says that another program moves the link into the container and manages it
	// from then on. It is made and marked, and never brought up.
	Handover bool `json:"handover,omitempty"`
	// Down is true only in observed links.
	Down bool `json:"down,omitempty"`
	// Drift, in observed links, names changed attributes that have no field here because their value is fixed.
	Drift string `json:"drift,omitempty"`
}

// Mode is how the links on one parent deal with each other.
type Mode string

// Modes. Those of a Macvlan, and flags of an IPvlan:
const (
	// ModeBridge lets links on one parent talk to each other.
	ModeBridge Mode = "bridge"
	// ModePrivate keeps them apart.
	ModePrivate Mode = "private"
	// ModeVEPA sends everything out by the parent: a switch there may send it back
	// (IEEE 802.1Qbg).
	ModeVEPA Mode = "vepa"
	// ModePassthru, of a Macvlan only, uses the parent for one link alone.
	ModePassthru Mode = "passthru"
)

// Modes of an IPvlan. They are the parent's: a link in another mode changes that of all.
const (
	// ModeL2 switches by IP address, and sends ARP and broadcasts.
	ModeL2 Mode = "l2"
	// ModeL3 routes as the host does, with no neighbours to look for and no broadcasts.
	ModeL3 Mode = "l3"
	// ModeL3S is ModeL3 through the host's packet filter, with its connections.
	ModeL3S Mode = "l3s"
)

// Load is what hangs on a parent. The zero Load is none.
type Load struct {
	// Kind is Macvlan or IPvlan: no link carries both.
	Kind Kind `json:"kind,omitempty"`
	// Mode and Flag are what all on the parent must have in common: those of an IPvlan.
	Mode Mode `json:"mode,omitempty"`
	Flag Mode `json:"flag,omitempty"`
	// Alone says that no other link can be on the parent.
	Alone bool `json:"alone,omitempty"`
	// MTU, in bytes, is the least that the parent must have; zero is any.
	MTU int `json:"mtu,omitempty"`
}

// LastTunnelID is the largest number of a tunnel: a VXLAN network identifier has 24 bits (RFC 7348 section 5).
const LastTunnelID = 1<<24 - 1

// Tunnel is what the hosts of a VXLAN network have in common, and this host's address.
type Tunnel struct {
	// ID is the VXLAN network identifier, 1 to 16,777,215.
	ID int `json:"id"`
	// Port is that of UDP on all hosts.
	Port uint16 `json:"port"`
	// Local is the address that this host sends from. The unspecified one of IPv6 leaves that to the route.
	Local netip.Addr `json:"local"`
	// Channel says that frames leave by channels only. They are known by their source ports, which are ChannelPorts.
	Channel bool `json:"channel,omitempty"`
}

// ChannelPorts are source ports of UDP that no other tunnel uses unless the host is set up so: by default the kernel ends
// at 60999 (ip_local_port_range in Documentation/networking/ip-sysctl.rst). What they have in common are their first 4 bits.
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
	// Destination is masked; 0.0.0.0/0 or ::/0 is the default route.
	Destination netip.Prefix `json:"destination"`
	// Gateway zero means that the destination is on the link itself.
	Gateway netip.Addr `json:"gateway,omitzero"`
	Link    string     `json:"link"`
	// Metric zero is the kernel's default: 0 for IPv4, 1024 for IPv6.
	Metric uint32 `json:"metric,omitempty"`
	// Only says that packets to the destination leave by Link or not at all: while the link is down or gone,
	// they take no other route.
	Only bool `json:"only,omitempty"`
}

// shortestSubnet is the least length, in bits, of a destination that can be one network:
// the largest private networks are 10.0.0.0/8 (RFC 1918) and fd00::/8 (RFC 4193).
const shortestSubnet = 8

// IsDefault reports whether the route is the default route, or a large part of one: VPNs
// set 0.0.0.0/1 and 128.0.0.0/1, which together go before 0.0.0.0/0.
func (r Route) IsDefault() bool { return r.Destination.Bits() < shortestSubnet }

// Neighbor is a permanent entry of the host's neighbour (ARP, NDP) table.
type Neighbor struct {
	Link string     `json:"link"`
	IP   netip.Addr `json:"ip"`
	MAC  MAC        `json:"mac"`
}

// Forward sends frames for a MAC address to another host, by a VXLAN link that is a port of a bridge. With the zero
// MAC it is one of several hosts that get what is for all, or for a group, or for an address without an entry.
type Forward struct {
	Link string     `json:"link"`
	MAC  MAC        `json:"mac"`
	Host netip.Addr `json:"host"`
}

// Limit bounds how fast a link sends, or how fast it receives.
type Limit struct {
	Link string `json:"link"`
	// Through, if it is set, is a link of kind IFB in the same namespace, for this limit
	// alone: what Link receives waits there. Otherwise the limit is for what Link sends.
	Through string `json:"through,omitempty"`
	// Rate is in bits per second: a multiple of 8, and at least LeastRate.
	Rate uint64 `json:"rate"`
	// Burst is what may pass at once, in bytes. It must hold the largest packet.
	Burst uint32 `json:"burst"`
}

// LeastRate and MostRate bound a Limit, in bits per second. What waits must fit into the
// 32 bits that the kernel has for its size in bytes (struct tc_tbf_qopt in
// include/uapi/linux/pkt_sched.h).
const (
	LeastRate = 8_000
	MostRate  = 400_000_000_000
)

// LongestBurst bounds the burst of a Limit, in seconds at its rate.
const LongestBurst = 270

// Sysctl is one value below /proc/sys of the namespace. When its owner goes it is
// left as it is, but for After: it belongs on links that go too.
type Sysctl struct {
	// Key is a slash-separated path, for instance net/ipv4/conf/eth0/forwarding.
	Key   string `json:"key"`
	Value string `json:"value"`
	// Optional tolerates a kernel that does not have the key.
	Optional bool `json:"optional,omitempty"`
	// After, if it is not empty, is what the value becomes when its owner goes: for what
	// is on a link that may stay. A link that has gone with it is no error.
	After string `json:"after,omitempty"`
	// Made, if it is not empty, is a link of the same namespace: the value is left as it is
	// where that link was there before its owner adopted it.
	Made string `json:"made,omitempty"`
	// Warning is logged when the value had been another: for what changes more than
	// its owner's own links.
	Warning string `json:"warning,omitempty"`
}

// Keys of the sysctls that enable forwarding on all links of a namespace.
const (
	Forwarding4 = "net/ipv4/ip_forward"
	Forwarding6 = "net/ipv6/conf/all/forwarding"
)

// ForwardingForContainers is the value of those sysctls while only container networks need forwarding. The kernel treats it
// like 1. Other programs do not, so Docker still sets its DROP policy, and a later 1 shows that someone else needs forwarding.
const ForwardingForContainers = "2"

// ServiceSlots returns the numbers of slots that a service may have, from the smallest on. A sender's port chooses the slot,
// and with it the member. A rule of the packet filter can do that for a fixed number only, so that there are few. One slot is for
// services of which a client has one member only.
func ServiceSlots() []int { return []int{1, 16, 128, 2048} }
