package rtnl

import (
	"context"
	"encoding/binary"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// NewVXLAN returns a request that creates a VXLAN link, down. Learning is off, so AddForward must say where frames go.
// The outer UDP checksum is omitted (RFC 7348 section 5): the inner packet has its own, and a second one costs a fifth
// of the throughput.
func NewVXLAN(name string, a Attributes, t netstate.Tunnel) Request {
	r := newLink(name, a)
	info := nl.NewRtAttr(unix.IFLA_LINKINFO, nil)
	info.AddRtAttr(nl.IFLA_INFO_KIND, nl.NonZeroTerminated("vxlan"))
	data := info.AddRtAttr(nl.IFLA_INFO_DATA, nil)
	data.AddRtAttr(nl.IFLA_VXLAN_ID, nl.Uint32Attr(uint32(t.ID)))
	data.AddRtAttr(nl.IFLA_VXLAN_PORT, binary.BigEndian.AppendUint16(nil, t.Port))
	addOptions(data, kindOptions(string(netstate.VXLAN)))
	if t.Channel {
		ports := netstate.ChannelPorts()
		data.AddRtAttr(nl.IFLA_VXLAN_PORT_RANGE, binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(nil, ports.First), ports.Last))
	}
	if t.Local.Is4() {
		data.AddRtAttr(nl.IFLA_VXLAN_LOCAL, t.Local.AsSlice())
		data.AddRtAttr(nl.IFLA_VXLAN_UDP_CSUM, []byte{0})
	} else {
		data.AddRtAttr(nl.IFLA_VXLAN_LOCAL6, t.Local.AsSlice())
		data.AddRtAttr(nl.IFLA_VXLAN_UDP_ZERO_CSUM6_TX, []byte{1})
		data.AddRtAttr(nl.IFLA_VXLAN_UDP_ZERO_CSUM6_RX, []byte{1})
	}
	r.AddData(info)
	return Request{message: r}
}

func parseTunnel(data []byte) (t netstate.Tunnel) {
	attributes, err := parseAttributes(data)
	if err != nil {
		return t
	}
	t.Local = netip.IPv6Unspecified() // the kernel omits an unspecified address
	for _, a := range attributes {
		switch {
		case a.kind == nl.IFLA_VXLAN_ID && len(a.value) >= 4:
			t.ID = int(number(a.value))
		case a.kind == nl.IFLA_VXLAN_PORT && len(a.value) >= 2:
			t.Port = binary.BigEndian.Uint16(a.value)
		case a.kind == nl.IFLA_VXLAN_PORT_RANGE && len(a.value) >= 4:
			t.Channel = netstate.ChannelPorts() == netstate.PortRange{First: binary.BigEndian.Uint16(a.value), Last: binary.BigEndian.Uint16(a.value[2:])}
		case a.kind == nl.IFLA_VXLAN_LOCAL, a.kind == nl.IFLA_VXLAN_LOCAL6:
			t.Local, _ = netip.AddrFromSlice(a.value)
		}
	}
	return t
}

// Forward is an entry of a tunnel's forwarding table as the kernel reports it.
type Forward struct {
	Link int // interface index
	MAC  netstate.MAC
	Host netip.Addr
}

// AddForward returns a request that adds an FDB entry, which sends the frames for a MAC address to a remote host. The
// entry goes into the FDBs of both the VXLAN link and its bridge. The zero MAC instead adds a flood entry to the VXLAN
// link. Flood entries apply to all addresses that have no entry, and there can be one for each host.
func AddForward(link int, mac netstate.MAC, host netip.Addr) Request {
	if mac.IsZero() { // a flood entry goes only into the VXLAN link's FDB; the bridge floods without one
		return forwardRequest(unix.RTM_NEWNEIGH, unix.NLM_F_CREATE|unix.NLM_F_APPEND, unix.NTF_SELF, link, mac, host)
	}
	return forwardRequest(unix.RTM_NEWNEIGH, unix.NLM_F_CREATE|unix.NLM_F_REPLACE, unix.NTF_SELF|unix.NTF_MASTER, link, mac, host)
}

// RemoveForward returns a request that deletes a MAC address from the VXLAN link's FDB. For the zero MAC it removes
// only the given host.
func RemoveForward(link int, mac netstate.MAC, host netip.Addr) Request {
	return forwardRequest(unix.RTM_DELNEIGH, 0, unix.NTF_SELF, link, mac, host)
}

// RemoveBridgeForward returns a request that deletes the bridge's FDB entry for a MAC address behind the VXLAN link. It
// cannot be combined with RemoveForward, because the kernel stops at the first FDB that lacks the entry. The bridge's
// entry may well be missing: the bridge moves it to any port that sends from that MAC address.
func RemoveBridgeForward(link int, mac netstate.MAC) Request {
	return forwardRequest(unix.RTM_DELNEIGH, 0, unix.NTF_MASTER, link, mac, netip.Addr{})
}

func forwardRequest(kind, flags int, tables uint8, link int, mac netstate.MAC, host netip.Addr) Request {
	r := nl.NewNetlinkRequest(kind, flags)
	header := &neighborHeader{
		// Use the state "static" (NUD_NOARP). The bridge would treat a permanent entry as an address of the host
		// itself.
		family: unix.AF_BRIDGE, index: uint32(link), state: unix.NUD_NOARP | unix.NUD_REACHABLE, flags: tables,
	}
	r.AddData(header)
	r.AddData(nl.NewRtAttr(unix.NDA_LLADDR, mac[:]))
	if kind == unix.RTM_NEWNEIGH || mac.IsZero() {
		r.AddData(nl.NewRtAttr(unix.NDA_DST, host.AsSlice()))
	}
	return Request{message: r}
}

// Forwards returns the entries of a tunnel's forwarding table.
func (c *Conn) Forwards(ctx context.Context, link int) ([]Forward, error) {
	r := nl.NewNetlinkRequest(unix.RTM_GETNEIGH, 0)
	r.AddData(&neighborHeader{family: unix.AF_BRIDGE, index: uint32(link)})
	return dump(ctx, c, Request{message: r}, func(body []byte) (Forward, bool) {
		f, ok := parseForward(body)
		return f, ok && f.Link == link
	})
}

func parseForward(body []byte) (f Forward, ok bool) {
	if len(body) < unix.SizeofNdMsg || body[10]&unix.NTF_SELF == 0 {
		return f, false
	}
	attributes, err := parseAttributes(body[unix.SizeofNdMsg:])
	if err != nil {
		return f, false
	}
	f.Link = int(binary.NativeEndian.Uint32(body[4:]))
	for _, a := range attributes {
		switch {
		case a.kind == unix.NDA_DST:
			f.Host, _ = netip.AddrFromSlice(a.value)
		case a.kind == unix.NDA_LLADDR && len(a.value) == len(f.MAC):
			copy(f.MAC[:], a.value)
		}
	}
	return f, f.Host.IsValid()
}
