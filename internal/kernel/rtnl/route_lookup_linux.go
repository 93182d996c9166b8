package rtnl

import (
	"encoding/binary"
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
	return Request{message: r, reply: func(body []byte) {
		attributes, _ := parseAttributes(body[min(len(body), unix.SizeofRtMsg):]) // on error, out is unchanged
		for _, a := range attributes {
			if a.kind == unix.RTA_OIF {
				*out = int(number(a.value))
			}
		}
	}}
}
