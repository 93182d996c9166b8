package rtnl

import (
	"encoding/binary"
	"math"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// ifaProto is the address attribute IFA_PROTO (include/uapi/linux/if_addr.h). Kernels before 5.18 ignore it.
const ifaProto = 11

// LoopbackIndex is the interface index of the loopback link in every namespace (LOOPBACK_IFINDEX in include/net/flow.h).
const LoopbackIndex = 1

// Addr is an address as the kernel reports it.
type Addr struct {
	Link     int // interface index
	Prefix   netip.Prefix
	Protocol uint8
	Metric   uint32
}

// AddAddr returns a request that adds an address to a link, without duplicate address detection.
func AddAddr(link int, prefix netip.Prefix) Request {
	r := addrRequest(unix.RTM_NEWADDR, unix.NLM_F_CREATE|unix.NLM_F_REPLACE, link, prefix)
	r.AddData(nl.NewRtAttr(ifaProto, []byte{Protocol}))
	if prefix.Addr().Is4() && prefix.Bits() < 31 {
		r.AddData(nl.NewRtAttr(unix.IFA_BROADCAST, broadcast(prefix)))
	}
	return Request{message: r}
}

// AddFloatingAddr returns a request that adds a /32 or /128 address without a route. The kernel does not choose this
// address as the source of the host's own connections. The request fails if the link already has the address.
func AddFloatingAddr(link int, address netip.Addr, metric uint32) Request {
	r := addrRequest(unix.RTM_NEWADDR, unix.NLM_F_CREATE|unix.NLM_F_EXCL, link, netip.PrefixFrom(address, address.BitLen()))
	if link == LoopbackIndex { // with a wider scope, an IPv4 address would be the source on every link that has none
		r.Data[0].(*nl.IfAddrmsg).Scope = unix.RT_SCOPE_HOST
	}
	r.AddData(nl.NewRtAttr(unix.IFA_RT_PRIORITY, nl.Uint32Attr(metric)))
	if address.Is6() { // a preferred lifetime of zero keeps it from being chosen as a source address (RFC 6724 section 5, rule 3)
		r.AddData(nl.NewRtAttr(unix.IFA_FLAGS, nl.Uint32Attr(unix.IFA_F_NODAD|unix.IFA_F_NOPREFIXROUTE)))
		lifetimes := nl.IfaCacheInfo{IfaCacheinfo: unix.IfaCacheinfo{Valid: math.MaxUint32}}
		r.AddData(nl.NewRtAttr(unix.IFA_CACHEINFO, lifetimes.Serialize()))
	}
	return Request{message: r}
}

// RemoveAddr returns a request that removes an address from a link.
func RemoveAddr(link int, prefix netip.Prefix) Request {
	return Request{message: addrRequest(unix.RTM_DELADDR, 0, link, prefix)}
}

func addrRequest(kind, flags, link int, prefix netip.Prefix) *nl.NetlinkRequest {
	r := nl.NewNetlinkRequest(kind, flags)
	header := nl.NewIfAddrmsg(family(prefix.Addr()))
	header.Index = uint32(link)
	header.Prefixlen = uint8(prefix.Bits())
	if prefix.Addr().Is6() {
		header.Flags = unix.IFA_F_NODAD
	}
	if prefix.Addr() == netstate.ProbeAddress() { // use link scope, so that masquerading never picks this address
		header.Scope = unix.RT_SCOPE_LINK
	}
	r.AddData(header)
	address := prefix.Addr().AsSlice()
	r.AddData(nl.NewRtAttr(unix.IFA_LOCAL, address))
	r.AddData(nl.NewRtAttr(unix.IFA_ADDRESS, address))
	return r
}

func family(address netip.Addr) int {
	if address.Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}

func broadcast(prefix netip.Prefix) []byte {
	b := prefix.Addr().As4()
	host := ^uint32(0) >> prefix.Bits()
	return binary.BigEndian.AppendUint32(nil, binary.BigEndian.Uint32(b[:])|host)
}

// GetAddr6 returns a request that looks up an IPv6 address on any link. It fails if no link has it.
func GetAddr6(address netip.Addr) Request {
	r := nl.NewNetlinkRequest(unix.RTM_GETADDR, 0)
	r.AddData(nl.NewIfAddrmsg(unix.AF_INET6))
	r.AddData(nl.NewRtAttr(unix.IFA_ADDRESS, address.AsSlice()))
	return Request{message: r}
}

func allAddrs() Request {
	r := nl.NewNetlinkRequest(unix.RTM_GETADDR, 0)
	r.AddData(nl.NewIfAddrmsg(unix.AF_UNSPEC))
	return Request{message: r}
}

func parseAddr(body []byte) (Addr, bool) {
	if len(body) < unix.SizeofIfAddrmsg {
		return Addr{}, false
	}
	header := nl.DeserializeIfAddrmsg(body)
	attributes, err := parseAttributes(body[unix.SizeofIfAddrmsg:])
	if err != nil {
		return Addr{}, false
	}
	a := Addr{Link: int(header.Index)}
	var address, local netip.Addr
	for _, attribute := range attributes {
		switch attribute.kind {
		case unix.IFA_ADDRESS:
			address, _ = netip.AddrFromSlice(attribute.value)
		case unix.IFA_LOCAL:
			local, _ = netip.AddrFromSlice(attribute.value)
		case unix.IFA_RT_PRIORITY:
			a.Metric = number(attribute.value)
		case ifaProto:
			if len(attribute.value) > 0 {
				a.Protocol = attribute.value[0]
			}
		}
	}
	// On point-to-point links IFA_ADDRESS is the peer's address.
	if local.IsValid() {
		address = local
	}
	a.Prefix = netip.PrefixFrom(address, int(header.Prefixlen))
	return a, a.Prefix.IsValid()
}

// Neighbor is an entry of a neighbour table as the kernel reports it.
type Neighbor struct {
	Link     int // interface index
	IP       netip.Addr
	MAC      netstate.MAC
	Protocol uint8
}

// ndaProtocol is NDA_PROTOCOL (include/uapi/linux/neighbour.h), since Linux 5.0.
const ndaProtocol = 12

// AddNeighbor returns a request that adds or replaces a permanent neighbour entry.
func AddNeighbor(link int, ip netip.Addr, mac netstate.MAC) Request {
	r := neighborRequest(unix.RTM_NEWNEIGH, unix.NLM_F_CREATE|unix.NLM_F_REPLACE, link, ip)
	r.AddData(nl.NewRtAttr(unix.NDA_LLADDR, mac[:]))
	r.AddData(nl.NewRtAttr(ndaProtocol, []byte{Protocol}))
	return Request{message: r}
}

// RemoveNeighbor returns a request that deletes a neighbour entry.
func RemoveNeighbor(link int, ip netip.Addr) Request {
	return Request{message: neighborRequest(unix.RTM_DELNEIGH, 0, link, ip)}
}

// GetNeighbor returns a request that reads a neighbour entry into out, if the entry is permanent.
func GetNeighbor(link int, ip netip.Addr, out *Neighbor) Request {
	r := nl.NewNetlinkRequest(unix.RTM_GETNEIGH, 0)
	r.AddData(&neighborHeader{family: uint8(family(ip)), index: uint32(link)})
	r.AddData(nl.NewRtAttr(unix.NDA_DST, ip.AsSlice()))
	return Request{message: r, reply: func(body []byte) {
		if n, permanent := permanentNeighbor(body); permanent {
			*out = n
		}
	}}
}

func neighborRequest(kind, flags, link int, ip netip.Addr) *nl.NetlinkRequest {
	r := nl.NewNetlinkRequest(kind, flags)
	r.AddData(&neighborHeader{family: uint8(family(ip)), index: uint32(link), state: unix.NUD_PERMANENT})
	r.AddData(nl.NewRtAttr(unix.NDA_DST, ip.AsSlice()))
	return r
}

// neighborHeader is struct ndmsg (include/uapi/linux/neighbour.h).
type neighborHeader struct {
	family uint8
	index  uint32
	state  uint16
	flags  uint8
}

// Len returns the encoded size, in bytes.
func (h *neighborHeader) Len() int { return unix.SizeofNdMsg }

// Serialize returns the encoded header.
func (h *neighborHeader) Serialize() []byte {
	b := make([]byte, unix.SizeofNdMsg)
	b[0] = h.family
	binary.NativeEndian.PutUint32(b[4:], h.index)
	binary.NativeEndian.PutUint16(b[8:], h.state)
	b[10] = h.flags
	return b
}

func allNeighbors() Request {
	r := nl.NewNetlinkRequest(unix.RTM_GETNEIGH, 0)
	r.AddData(&neighborHeader{})
	return Request{message: r}
}

// permanentNeighbor parses a neighbour message, and reports whether it describes a permanent entry.
func permanentNeighbor(body []byte) (Neighbor, bool) {
	n, ok := parseNeighbor(body)
	return n, ok && binary.NativeEndian.Uint16(body[8:])&unix.NUD_PERMANENT != 0
}

func parseNeighbor(body []byte) (Neighbor, bool) {
	if len(body) < unix.SizeofNdMsg {
		return Neighbor{}, false
	}
	attributes, err := parseAttributes(body[unix.SizeofNdMsg:])
	if err != nil {
		return Neighbor{}, false
	}
	n := Neighbor{Link: int(binary.NativeEndian.Uint32(body[4:]))}
	for _, a := range attributes {
		switch a.kind {
		case unix.NDA_DST:
			n.IP, _ = netip.AddrFromSlice(a.value)
		case unix.NDA_LLADDR:
			if len(a.value) != len(n.MAC) {
				return Neighbor{}, false
			}
			copy(n.MAC[:], a.value)
		case ndaProtocol:
			if len(a.value) > 0 {
				n.Protocol = a.value[0]
			}
		}
	}
	return n, n.IP.IsValid()
}
