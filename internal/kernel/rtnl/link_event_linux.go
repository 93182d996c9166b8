package rtnl

import (
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/nlsocket"
)

// LinkEvent is a notification about a link. Each event reports one change, so it sets Index and only one other field.
// The exception is a link deletion, which sets both Deleted and Link.
type LinkEvent struct {
	Index   int
	Link    *Link
	Deleted bool
	// Port holds the attributes of a bridge port, for Link.SetPort.
	Port []byte
	// Queue is true if the link's root qdisc has changed, and ReversePath is true if its rp_filter sysctl has.
	Queue, ReversePath bool
	// Hooked is true if the link has got a clsact or ingress qdisc, and Unhooked if that was deleted.
	Hooked, Unhooked bool
	// Unpinned is true if the bridge has deleted a static FDB entry of this port.
	Unpinned bool
	// Block is the index of a shared tc block from which a filter was deleted. Such an event concerns no single link,
	// so its Index field is zero.
	Block uint32
}

// Constants for parsing netconf and qdisc notifications (include/uapi/linux/netconf.h and pkt_sched.h).
const (
	netconfHeader   = 4 // struct netconfmsg, aligned
	netconfIndex    = 1
	netconfRPFilter = 3
	rootQueue       = 1<<32 - 1
)

// ParseLinkEvents returns the events about links in a datagram of notifications.
func ParseLinkEvents(datagram []byte) (out []LinkEvent) {
	_ = nlsocket.EachMessage(datagram, func(m nlsocket.Message) { // skip malformed messages
		if e, ok := parseLinkEvent(m.Type, m.Body); ok {
			out = append(out, e)
		}
	})
	return out
}

func parseLinkEvent(kind uint16, body []byte) (LinkEvent, bool) {
	switch kind {
	case unix.RTM_NEWLINK, unix.RTM_DELLINK:
		link, ok := parseLink(body)
		if ok && body[0] == unix.AF_BRIDGE {
			port := findAttribute(body[unix.SizeofIfInfomsg:], unix.IFLA_PROTINFO)
			return LinkEvent{Index: link.Index, Port: port}, port != nil
		}
		return LinkEvent{Index: link.Index, Link: &link, Deleted: kind == unix.RTM_DELLINK}, ok && body[0] == unix.AF_UNSPEC
	case unix.RTM_NEWQDISC, unix.RTM_DELQDISC:
		if len(body) >= nl.SizeofTcMsg {
			header := nl.DeserializeTcMsg(body)
			if header.Parent == handleIngress {
				return LinkEvent{Index: int(header.Ifindex), Hooked: kind == unix.RTM_NEWQDISC, Unhooked: kind == unix.RTM_DELQDISC}, true
			}
			return LinkEvent{Index: int(header.Ifindex), Queue: true}, header.Parent == rootQueue
		}
	case unix.RTM_DELTFILTER:
		if len(body) >= nl.SizeofTcMsg {
			header := nl.DeserializeTcMsg(body)
			return LinkEvent{Block: header.Parent}, header.Ifindex == anyLinkOfBlock
		}
	case unix.RTM_DELNEIGH:
		port, static := staticEntry(body)
		return LinkEvent{Index: port, Unpinned: true}, static
	case unix.RTM_NEWNETCONF:
		data := body[min(netconfHeader, len(body)):]
		return LinkEvent{Index: int(number(findAttribute(data, netconfIndex))), ReversePath: true}, findAttribute(data, netconfRPFilter) != nil
	}
	return LinkEvent{}, false
}

func findAttribute(data []byte, kind uint16) []byte {
	attributes, _ := parseAttributes(data) // malformed attributes count as absent
	for _, a := range attributes {
		if a.kind == kind {
			return a.value
		}
	}
	return nil
}
