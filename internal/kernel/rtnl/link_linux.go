package rtnl

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"net"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// Attributes of a veth pair (include/uapi/linux/veth.h).
const vethInfoPeer = 1

// Link is a link as the kernel reports it.
type Link struct {
	Index  int
	Name   string
	Kind   string // "bridge", "veth", ...; empty for physical links and the loopback
	Alias  string
	MAC    net.HardwareAddr
	MTU    int
	Master int // interface index of the link's master, or 0
	Group  uint32
	Up     bool
	Loop   bool // set for the loopback link
	// Ethernet is set for links that have MAC addresses and carry Ethernet frames.
	Ethernet bool
	// Carrier is true if the link is up and connected. NoARP is true if it resolves no neighbours.
	Carrier, NoARP bool
	// Running is true once the kernel has acted on the carrier, for example by enabling the link as a bridge port.
	Running bool
	// Queue is the kind of the link's root qdisc.
	Queue  string
	NoIPv6 bool // the kernel generates no IPv6 address for the link
	// Settings holds the values of some of the link's sysctls; the linkSettings table lists which.
	Settings []Setting
	// Bridged is true for a bridge port. Port is zero for other links.
	Bridged bool
	Port    BridgePort
	// Drift lists the link options that no longer have the fixed value that we set. PortDrift does the same for bridge
	// port options. The names are separated by spaces.
	Drift, PortDrift string
	// FiltersBridged is true for a bridge whose own options pass its frames to the IP firewall.
	FiltersBridged bool
	// Mode, Flag and VLANID are set for macvlan, ipvlan and VLAN links.
	Mode, Flag netstate.Mode
	VLANID     int
	Tunnel     netstate.Tunnel // set only for a VXLAN link
	// Peer is the index of a veth's other end, or of the parent of a macvlan, ipvlan or VLAN link. If HasPeerNamespace
	// is true, the peer is in the namespace whose netnsid is PeerNamespaceID. Otherwise both links are in the same
	// namespace.
	Peer             int
	PeerNamespaceID  int32
	HasPeerNamespace bool

	RxBytes, RxPackets, RxErrors, RxDropped uint64
	TxBytes, TxPackets, TxErrors, TxDropped uint64
}

// BridgePort holds the flags of a bridge port. A new port has the zero value.
type BridgePort struct {
	// Isolated keeps the port from exchanging frames with other isolated ports of the bridge.
	Isolated bool
	// Hairpin lets frames leave by the port that they arrived on.
	Hairpin bool
	// Checked makes the bridge treat frames for 01:80:c2:00:00:0X like any other multicast, so that they pass its firewall
	// hooks.
	Checked bool
	// Static turns off MAC learning on the port. It also makes the bridge answer ARP and NDP requests itself, from the
	// bridge's permanent neighbour entries.
	Static bool
}

// Attributes are the settable properties of a link. Nil and zero values leave a property unchanged.
type Attributes struct {
	Alias string
	MAC   net.HardwareAddr
	MTU   int
	// Master is the index of the link's bridge. A pointer to zero detaches the link.
	Master *int
	// NoIPv6, if true, keeps the kernel from generating an IPv6 address for the link.
	NoIPv6 *bool
	Up     bool
	// Group is the interface group of a new link. Zero selects the package-level default, [Group].
	Group uint32
}

func (a Attributes) add(r *nl.NetlinkRequest) {
	if a.Alias != "" {
		r.AddData(nl.NewRtAttr(unix.IFLA_IFALIAS, []byte(a.Alias)))
	}
	if len(a.MAC) > 0 {
		r.AddData(nl.NewRtAttr(unix.IFLA_ADDRESS, []byte(a.MAC)))
	}
	if a.MTU > 0 {
		r.AddData(nl.NewRtAttr(unix.IFLA_MTU, nl.Uint32Attr(uint32(a.MTU))))
	}
	if a.Master != nil {
		r.AddData(nl.NewRtAttr(unix.IFLA_MASTER, nl.Uint32Attr(uint32(*a.Master))))
	}
	if a.NoIPv6 != nil {
		mode := byte(generateEUI64)
		if *a.NoIPv6 {
			mode = generateNone
		}
		spec := nl.NewRtAttr(unix.IFLA_AF_SPEC, nil)
		spec.AddRtAttr(unix.AF_INET6, nil).AddRtAttr(inet6AddrGenMode, []byte{mode})
		r.AddData(spec)
	}
}

// Values of IFLA_INET6_ADDR_GEN_MODE (include/uapi/linux/if_link.h).
const (
	generateEUI64 = 0
	generateNone  = 1
)

// Bridge options (include/uapi/linux/if_link.h and if_bridge.h). Kernels ignore those that they do not know.
const (
	bridgeBooleans  = 46 // IFLA_BR_MULTI_BOOLOPT, since Linux 5.0
	bridgeMostMACs  = 49 // IFLA_BR_FDB_MAX_LEARNED, since Linux 6.7
	noLearningLinks = 1 << 0
	maxLearned      = 8192
)

// NewBridge returns a request that creates a bridge in our interface group, and leaves it down. The bridge learns at
// most 8192 MAC addresses. It learns none from link-local frames, because those frames bypass the firewall.
func NewBridge(name string, a Attributes) Request {
	r := newLink(name, a)
	r.AddData(kindInfo(netstate.Bridge))
	return Request{message: r}
}

// NewVeth returns a request that creates a veth pair and leaves both ends down. The namespace parameter is the file
// descriptor of the network namespace in which to create the peer. Moving the peer there later would take the kernel 20
// ms.
func NewVeth(name string, a Attributes, peer string, namespace int) Request {
	r := newLink(name, a)
	info := nl.NewRtAttr(unix.IFLA_LINKINFO, nil)
	info.AddRtAttr(nl.IFLA_INFO_KIND, nl.NonZeroTerminated("veth"))
	end := info.AddRtAttr(nl.IFLA_INFO_DATA, nil).AddRtAttr(vethInfoPeer, nil)
	nl.NewIfInfomsgChild(end, unix.AF_UNSPEC)
	end.AddRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(peer))
	end.AddRtAttr(unix.IFLA_NET_NS_FD, nl.Uint32Attr(uint32(namespace)))
	r.AddData(info)
	return Request{message: r}
}

func newLink(name string, a Attributes) *nl.NetlinkRequest {
	r := nl.NewNetlinkRequest(unix.RTM_NEWLINK, unix.NLM_F_CREATE|unix.NLM_F_EXCL)
	r.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
	r.AddData(nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(name)))
	r.AddData(nl.NewRtAttr(unix.IFLA_GROUP, nl.Uint32Attr(cmp.Or(a.Group, Group))))
	// The kernel accepts an alias and an IPv6 address generation mode only for an existing link.
	a.Alias, a.NoIPv6 = "", nil
	a.add(r)
	return r
}

// SetLink returns a request that changes the attributes of the named link.
func SetLink(name string, a Attributes) Request {
	r := nl.NewNetlinkRequest(unix.RTM_SETLINK, 0)
	header := nl.NewIfInfomsg(unix.AF_UNSPEC)
	if a.Up {
		header.Flags, header.Change = unix.IFF_UP, unix.IFF_UP
	}
	r.AddData(header)
	r.AddData(nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(name)))
	a.add(r)
	return Request{message: r}
}

// IFLA_INFO_SLAVE_KIND and IFLA_INFO_SLAVE_DATA, and the bridge port attributes IFLA_BRPORT_MODE and
// IFLA_BRPORT_ISOLATED (include/uapi/linux/if_link.h).
const (
	infoSlaveKind      = 4
	infoSlaveData      = 5
	bridgePortMode     = 4
	bridgePortIsolated = 33
)

// allLinkLocal is the group_fwd_mask of a port with the source check. It omits the bit for pause frames, which a bridge
// always drops.
const allLinkLocal = 0xfffd

// MoveLink returns a request that renames the link with the given index, and moves it into the namespace of the given
// descriptor.
func MoveLink(index int, name string, namespace int) Request {
	r := nl.NewNetlinkRequest(unix.RTM_SETLINK, 0)
	header := nl.NewIfInfomsg(unix.AF_UNSPEC)
	header.Index = int32(index)
	r.AddData(header)
	r.AddData(nl.NewRtAttr(unix.IFLA_NET_NS_FD, nl.Uint32Attr(uint32(namespace))))
	r.AddData(nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(name)))
	return Request{message: r}
}

// ClearAlias returns a request that clears the named link's alias.
func ClearAlias(name string) Request {
	r := nl.NewNetlinkRequest(unix.RTM_SETLINK, 0)
	r.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
	r.AddData(nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(name)))
	r.AddData(nl.NewRtAttr(unix.IFLA_IFALIAS, nil))
	return Request{message: r}
}

// SetBridgePort returns a request that sets the flags of the named bridge port. The link must already be in its bridge.
func SetBridgePort(name string, port BridgePort) Request {
	return changePort(name, func(data *nl.RtAttr) {
		data.AddRtAttr(bridgePortMode, flag(port.Hairpin))
		data.AddRtAttr(bridgePortIsolated, flag(port.Isolated))
		var forwarded uint16
		if port.Checked {
			forwarded = allLinkLocal
		}
		data.AddRtAttr(unix.IFLA_BRPORT_GROUP_FWD_MASK, nl.Uint16Attr(forwarded))
		addOptions(data, portOptions(port.Static))
	})
}

// SetHairpin returns a request that turns on hairpin mode for the named bridge port, and leaves its other flags alone.
func SetHairpin(name string) Request {
	return changePort(name, func(data *nl.RtAttr) { data.AddRtAttr(bridgePortMode, flag(true)) })
}

func changePort(name string, add func(data *nl.RtAttr)) Request {
	r := nl.NewNetlinkRequest(unix.RTM_NEWLINK, 0)
	r.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
	r.AddData(nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(name)))
	info := nl.NewRtAttr(unix.IFLA_LINKINFO, nil)
	info.AddRtAttr(infoSlaveKind, nl.NonZeroTerminated("bridge"))
	add(info.AddRtAttr(infoSlaveData, nil))
	r.AddData(info)
	return Request{message: r}
}

// DeleteLink returns a request that deletes the link with the given index.
func DeleteLink(index int) Request {
	r := nl.NewNetlinkRequest(unix.RTM_DELLINK, 0)
	header := nl.NewIfInfomsg(unix.AF_UNSPEC)
	header.Index = int32(index)
	r.AddData(header)
	return Request{message: r}
}

// SetLinkGroup returns a request that puts the link with the given index into an interface group.
func SetLinkGroup(index int, group uint32) Request {
	r := nl.NewNetlinkRequest(unix.RTM_SETLINK, 0)
	header := nl.NewIfInfomsg(unix.AF_UNSPEC)
	header.Index = int32(index)
	r.AddData(header)
	r.AddData(nl.NewRtAttr(unix.IFLA_GROUP, nl.Uint32Attr(group)))
	return Request{message: r}
}

// DeleteLinkGroup returns a request that deletes all links of an interface group at once.
func DeleteLinkGroup(group uint32) Request {
	r := nl.NewNetlinkRequest(unix.RTM_DELLINK, 0)
	r.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
	r.AddData(nl.NewRtAttr(unix.IFLA_GROUP, nl.Uint32Attr(group)))
	return Request{message: r}
}

// GetLink returns a request that reads the named link into out.
func GetLink(name string, out *Link) Request {
	r := nl.NewNetlinkRequest(unix.RTM_GETLINK, 0)
	r.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
	r.AddData(nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(name)))
	return Request{message: r, reply: func(body []byte) { *out, _ = parseLink(body) }}
}

// GetLinkByIndex returns a request that reads the link with the given index into out.
func GetLinkByIndex(index int, out *Link) Request {
	r := nl.NewNetlinkRequest(unix.RTM_GETLINK, 0)
	header := nl.NewIfInfomsg(unix.AF_UNSPEC)
	header.Index = int32(index)
	r.AddData(header)
	return Request{message: r, reply: func(body []byte) { *out, _ = parseLink(body) }}
}

// skipStatistics is RTEXT_FILTER_SKIP_STATS (include/uapi/linux/rtnetlink.h).
const skipStatistics = 1 << 3

// allLinks returns a request for all links. It omits the counters, which the kernel would sum over all CPUs.
func allLinks() Request {
	r := nl.NewNetlinkRequest(unix.RTM_GETLINK, 0)
	r.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
	r.AddData(nl.NewRtAttr(unix.IFLA_EXT_MASK, nl.Uint32Attr(skipStatistics)))
	return Request{message: r}
}

func parseLink(body []byte) (Link, bool) {
	if len(body) < unix.SizeofIfInfomsg {
		return Link{}, false
	}
	header := nl.DeserializeIfInfomsg(body)
	attributes, err := parseAttributes(body[unix.SizeofIfInfomsg:])
	if err != nil {
		return Link{}, false
	}
	l := Link{
		Index: int(header.Index),
		Up:    header.Flags&unix.IFF_UP != 0,
		Loop:  header.Flags&unix.IFF_LOOPBACK != 0,

		Ethernet: header.Type == unix.ARPHRD_ETHER && header.Flags&unix.IFF_LOOPBACK == 0,
		Running:  header.Flags&unix.IFF_RUNNING != 0,
		Carrier:  header.Flags&unix.IFF_LOWER_UP != 0,
		NoARP:    header.Flags&unix.IFF_NOARP != 0,
	}
	for _, a := range attributes {
		l.parseAttribute(a.kind, a.value)
	}
	return l, true
}

func (l *Link) parseAttribute(kind uint16, value []byte) {
	switch kind {
	case unix.IFLA_IFNAME:
		l.Name = text(value)
	case unix.IFLA_IFALIAS:
		l.Alias = text(value)
	case unix.IFLA_ADDRESS:
		l.MAC = bytes.Clone(value)
	case unix.IFLA_MTU:
		l.MTU = int(number(value))
	case unix.IFLA_MASTER:
		l.Master = int(number(value))
	case unix.IFLA_GROUP:
		l.Group = number(value)
	case unix.IFLA_QDISC:
		l.Queue = text(value)
	case unix.IFLA_LINK:
		l.Peer = int(number(value))
	case unix.IFLA_LINK_NETNSID:
		l.PeerNamespaceID, l.HasPeerNamespace = int32(number(value)), true
	case unix.IFLA_LINKINFO:
		nested, err := parseAttributes(value)
		if err != nil {
			return
		}
		for _, a := range nested {
			switch a.kind {
			case nl.IFLA_INFO_KIND:
				l.Kind = text(a.value)
			case nl.IFLA_INFO_DATA: // always follows IFLA_INFO_KIND
				l.parseKindData(a.value)
			case infoSlaveKind:
				l.Bridged = text(a.value) == string(netstate.Bridge)
			case infoSlaveData:
				l.SetPort(a.value)
			}
		}
	case unix.IFLA_AF_SPEC:
		l.parseFamilies(value)
	case unix.IFLA_STATS64:
		l.parseStatistics(value)
	}
}

// parseKindData reads the attributes that depend on the link's kind.
func (l *Link) parseKindData(data []byte) {
	l.Drift = drifted(data, kindOptions(l.Kind))
	l.FiltersBridged = l.Kind == string(netstate.Bridge) && hasFilterOptions(data)

	if l.Kind == string(netstate.VXLAN) {
		l.Tunnel = parseTunnel(data)
	} else {
		l.parseParented(data)
	}
}

// bridgePort parses a link's port attributes as those of a bridge port. Other kinds of master, such as bonds, give the
// same attribute numbers other meanings, but our links are only ever attached to bridges.
func bridgePort(data []byte) (port BridgePort) {
	attributes, err := parseAttributes(data)
	if err != nil {
		return BridgePort{}
	}
	for _, a := range attributes {
		on := len(a.value) == 1 && a.value[0] == 1
		switch a.kind {
		case bridgePortMode:
			port.Hairpin = on
		case bridgePortIsolated:
			port.Isolated = on
		case unix.IFLA_BRPORT_GROUP_FWD_MASK:
			port.Checked = bytes.Equal(a.value, nl.Uint16Attr(allLinkLocal))
		}
	}
	return port
}

// parseStatistics reads the head of struct rtnl_link_stats64
// (include/uapi/linux/if_link.h).
func (l *Link) parseStatistics(value []byte) {
	if len(value) < 64 {
		return
	}
	for i, to := range []*uint64{
		&l.RxPackets, &l.TxPackets, &l.RxBytes, &l.TxBytes,
		&l.RxErrors, &l.TxErrors, &l.RxDropped, &l.TxDropped,
	} {
		*to = binary.NativeEndian.Uint64(value[8*i:])
	}
}

func text(value []byte) string { return string(bytes.TrimRight(value, "\x00")) }

func number(value []byte) uint32 {
	if len(value) < 4 {
		return 0
	}
	return binary.NativeEndian.Uint32(value)
}
