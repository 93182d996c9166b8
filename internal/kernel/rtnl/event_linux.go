package rtnl

import (
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/nlsocket"
	"github.com/docker/libnetwork/internal/netstate"
)

// Deletion is a netlink notice that an address, one of our routes, or a neighbour or FDB entry was removed.
type Deletion struct {
	// Link is the index of the link that had the object, or zero if it is unknown.
	Link int
	// Entry is set for a neighbour or FDB entry, and for an unreachable route.
	Entry Entry
	// Address is set if an address was deleted.
	Address Addr
}

// Entry identifies a neighbour entry by its IP address, or a tunnel's FDB entry by its MAC address. Without a link,
// it identifies an unreachable route by the first address of its destination.
type Entry struct {
	Link int // interface index
	IP   netip.Addr
	MAC  netstate.MAC
}

// ParseDeletions returns the deletions in a datagram of notifications. It skips malformed messages.
func ParseDeletions(datagram []byte) (out []Deletion) {
	_ = nlsocket.EachMessage(datagram, func(m nlsocket.Message) {
		switch m.Type {
		case unix.RTM_DELADDR:
			address, _ := parseAddr(m.Body) // a malformed one counts as any other deletion
			out = append(out, Deletion{Link: address.Link, Address: address})
		case unix.RTM_DELROUTE:
			if len(m.Body) >= unix.SizeofRtMsg && nl.DeserializeRtMsg(m.Body).Protocol == Protocol {
				out = append(out, lostRoute(m.Body))
			}
		case unix.RTM_DELNEIGH:
			if entry, ok := lostEntry(m.Body); ok {
				out = append(out, Deletion{Link: entry.Link, Entry: entry})
			}
		}
	})
	return out
}

// lostRoute describes the route in an RTM_DELROUTE message.
func lostRoute(body []byte) Deletion {
	route, _ := parseRoute(body) // a malformed one counts as any other deletion
	if route.Unreachable {
		return Deletion{Entry: Entry{IP: route.Destination.Addr()}}
	}
	return Deletion{Link: route.Link}
}

// lostEntry returns the entry in an RTM_DELNEIGH message, and reports whether it can be one of ours. An FDB entry
// counts only if it has a remote host, as a tunnel's entries do.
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

// ChangesAddresses reports whether a datagram contains a notification about a global unicast address.
func ChangesAddresses(datagram []byte) (changes bool) {
	_ = nlsocket.EachMessage(datagram, func(m nlsocket.Message) { // skip malformed messages
		if m.Type == unix.RTM_NEWADDR || m.Type == unix.RTM_DELADDR {
			a, ok := parseAddr(m.Body)
			changes = changes || (ok && a.Prefix.Addr().IsGlobalUnicast())
		}
	})
	return changes
}

// ChangesDefaultRoutes reports whether a datagram contains a notification about a default route of any table.
func ChangesDefaultRoutes(datagram []byte) (changes bool) {
	const longest = 3 // 2000::/3 serves as a default route too, and so do the two halves that VPNs add

	_ = nlsocket.EachMessage(datagram, func(m nlsocket.Message) { // skip malformed messages
		if (m.Type == unix.RTM_NEWROUTE || m.Type == unix.RTM_DELROUTE) && len(m.Body) >= unix.SizeofRtMsg {
			changes = changes || nl.DeserializeRtMsg(m.Body).Dst_len <= longest
		}
	})
	return changes
}

// ChangesPaths reports whether a datagram contains a notification that may change where packets go. Those about
// neighbours do not count, because they come all the time.
func ChangesPaths(datagram []byte) (changes bool) {
	_ = nlsocket.EachMessage(datagram, func(m nlsocket.Message) { // skip malformed messages
		changes = changes || (m.Type != unix.RTM_NEWNEIGH && m.Type != unix.RTM_DELNEIGH && m.Type != unix.RTM_GETNEIGH)
	})
	return changes
}
