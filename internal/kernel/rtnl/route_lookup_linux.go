package rtnl

import (
	"encoding/binary"
	"errors"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// GetOutputLink returns a request that looks up the route for UDP packets to a destination, taking routing rules into
// account. The request stores the index of the route's output link in *out.
func GetOutputLink(to netip.AddrPort, out *int) Request {
	r := nl.NewNetlinkRequest(unix.RTM_GETROUTE, 0)
	r.AddData(&nl.RtMsg{RtMsg: unix.RtMsg{Family: uint8(family(to.Addr())), Dst_len: uint8(to.Addr().BitLen())}})
	r.AddData(nl.NewRtAttr(unix.RTA_DST, to.Addr().AsSlice()))
	r.AddData(nl.NewRtAttr(unix.RTA_IP_PROTO, []byte{unix.IPPROTO_UDP}))
	r.AddData(nl.NewRtAttr(unix.RTA_DPORT, binary.BigEndian.AppendUint16(nil, to.Port())))
	return outputLink(r, out)
}

// GetDefaultLink returns a request that finds the output link of the default route for packets from a local address. It
// looks up a destination that no other route should cover.
func GetDefaultLink(from netip.Addr, out *int) Request {
	// No real network uses these addresses: RFC 7526 withdrew the IPv4 prefix, and the IPv6 prefix is for documentation (RFC
	// 9637).
	to := netip.MustParseAddr("192.88.99.254")
	if from.Is6() {
		to = netip.MustParseAddr("3fff::1")
	}
	r, bits := nl.NewNetlinkRequest(unix.RTM_GETROUTE, 0), uint8(from.BitLen())
	r.AddData(&nl.RtMsg{RtMsg: unix.RtMsg{Family: uint8(family(from)), Dst_len: bits, Src_len: bits}})
	r.AddData(nl.NewRtAttr(unix.RTA_DST, to.AsSlice()))
	r.AddData(nl.NewRtAttr(unix.RTA_SRC, from.AsSlice()))
	return outputLink(r, out)
}

// IsNoRoute reports whether a route lookup has failed because there is no route, or one of the type unreachable, blackhole
// or prohibit.
func IsNoRoute(err error) bool {
	return errors.Is(err, unix.ENETUNREACH) || errors.Is(err, unix.EHOSTUNREACH) || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EACCES)
}

func outputLink(r *nl.NetlinkRequest, out *int) Request {
	return Request{message: r, reply: func(body []byte) {
		attributes, _ := parseAttributes(body[min(len(body), unix.SizeofRtMsg):]) // on error, out is unchanged
		for _, a := range attributes {
			if a.kind == unix.RTA_OIF {
				*out = int(number(a.value))
			}
		}
	}}
}
