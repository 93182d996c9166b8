package rtnl

import (
	"net/netip"
	"syscall"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// Loss is what a message of the kernel says has gone: an entry by which the host reaches a container
// elsewhere or, if that is zero, an address or a route of ours.
type Loss struct {
	Entry Entry
}

// Entry is one of a table of neighbours, which has an IP address, or of the forwarding table of a tunnel, which
// has a MAC address.
type Entry struct {
	Link int // index
	IP   netip.Addr
	MAC  netstate.MAC
}

// ParseLosses returns the losses in a datagram of notifications. What cannot be read is none.
func ParseLosses(datagram []byte) []Loss {
	messages, err := syscall.ParseNetlinkMessage(datagram)
	if err != nil {
		return nil
	}
	var out []Loss
	for _, m := range messages {
		switch m.Header.Type {
		case unix.RTM_DELADDR:
			out = append(out, Loss{})
		case unix.RTM_DELROUTE:
			if len(m.Data) >= unix.SizeofRtMsg && nl.DeserializeRtMsg(m.Data).Protocol == Protocol {
				out = append(out, Loss{})
			}
		case unix.RTM_DELNEIGH:
			if entry, ok := lostEntry(m.Data); ok {
				out = append(out, Loss{Entry: entry})
			}
		}
	}
	return out
}

// lostEntry returns the entry that a message is about, if it can be one of ours. Only those of tunnels say to
// which host they lead.
func lostEntry(body []byte) (Entry, bool) {
	if len(body) < unix.SizeofNdMsg {
		return Entry{}, false
	}
	if body[0] == unix.AF_BRIDGE {
		f, ok := parseForward(body)
		return Entry{Link: f.Link, MAC: f.MAC}, ok
	}
	n, ok := parseNeighbor(body)
	return Entry{Link: n.Link, IP: n.IP}, ok && n.Protocol == Protocol
}
