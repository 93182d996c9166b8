package rtnl

import (
	"encoding/binary"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// PinMAC returns a request that adds a static FDB entry for a MAC address on a bridge port. The entry never expires,
// and is deleted with the port. Like a learned entry, it moves to any port that sends from the address.
func PinMAC(port int, mac netstate.MAC) Request {
	return bridgeEntry(unix.RTM_NEWNEIGH, unix.NLM_F_CREATE|unix.NLM_F_REPLACE, unix.NUD_NOARP|unix.NUD_REACHABLE, port, mac)
}

// GetPinned returns a request that sets *pinned to whether a port's bridge has a static FDB entry for a MAC address. It
// fails with ENOENT if there is no entry at all. Dumping the FDB instead would take time quadratic in the number of
// ports.
func GetPinned(port int, mac netstate.MAC, pinned *bool) Request {
	r := bridgeEntry(unix.RTM_GETNEIGH, 0, 0, port, mac)
	r.reply = func(body []byte) { _, *pinned = staticEntry(body) }
	return r
}

func bridgeEntry(kind, flags int, state uint16, port int, mac netstate.MAC) Request {
	r := nl.NewNetlinkRequest(kind, flags)
	r.AddData(&neighborHeader{family: unix.AF_BRIDGE, index: uint32(port), state: state, flags: unix.NTF_MASTER})
	r.AddData(nl.NewRtAttr(unix.NDA_LLADDR, mac[:]))
	return Request{message: r}
}

// staticEntry returns the link index in a struct ndmsg, and reports whether the message describes a static entry of a
// bridge's FDB.
func staticEntry(body []byte) (port int, static bool) {
	if len(body) < unix.SizeofNdMsg || body[0] != unix.AF_BRIDGE || body[10]&unix.NTF_SELF != 0 {
		return 0, false
	}
	return int(binary.NativeEndian.Uint32(body[4:])), binary.NativeEndian.Uint16(body[8:]) == unix.NUD_NOARP
}
