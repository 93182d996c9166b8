package conntrack

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/nlsocket"
)

// Messages of the conntrack subsystem (enum cntl_msg_types in
// include/uapi/linux/netfilter/nfnetlink_conntrack.h).
const (
	messageNew      = unix.NFNL_SUBSYS_CTNETLINK << 8
	messageGet      = unix.NFNL_SUBSYS_CTNETLINK<<8 | 1
	messageDelete   = unix.NFNL_SUBSYS_CTNETLINK<<8 | 2
	messageGetStats = unix.NFNL_SUBSYS_CTNETLINK<<8 | 5
)

// Netlink attribute types (enums ctattr_type, ctattr_tuple, ctattr_ip, ctattr_l4proto, ctattr_stats_global and
// ctattr_filter in nfnetlink_conntrack.h).
const (
	attributeOriginal   = 1
	attributeReply      = 2
	attributeStatus     = 3
	attributeProtocol   = 4
	attributeTimeout    = 7
	attributeMark       = 8
	attributeID         = 12
	attributeZone       = 18
	attributeFilter     = 25
	attributeStatusMask = 26

	tupleIP       = 1
	tupleProtocol = 2

	ip4Source      = 1
	ip4Destination = 2
	ip6Source      = 3
	ip6Destination = 4

	protocolNumber          = 1
	protocolSourcePort      = 2
	protocolDestinationPort = 3

	// protocolState is the value of both CTA_PROTOINFO_TCP_STATE and CTA_PROTOINFO_SCTP_STATE.
	protocolState = 1

	globalEntries = 1

	filterOriginal = 1
	filterReply    = 2
)

// statusTranslated is set in an entry whose destination was changed (IPS_DST_NAT in
// include/uapi/linux/netfilter/nf_conntrack_common.h).
const statusTranslated = 1 << 5

// statusReplied is set once a reply was seen (IPS_SEEN_REPLY in nf_conntrack_common.h).
const statusReplied = 1 << 1

// statusAssured is the IPS_ASSURED status bit (nf_conntrack_common.h). The kernel sets it once packets have flowed in
// both directions. A UDP flow must also have lasted two seconds.
const statusAssured = 1 << 2

// headerSize is the length of the headers before the attributes: struct nlmsghdr and struct nfgenmsg
// (include/uapi/linux/netfilter/nfnetlink.h).
const headerSize = unix.SizeofNlMsghdr + familySize

const familySize = 4

// newMessage returns a request without attributes.
func newMessage(kind uint16, ipv6 bool) []byte {
	m := make([]byte, headerSize, 256)
	binary.NativeEndian.PutUint16(m[4:], kind)
	m[unix.SizeofNlMsghdr] = unix.AF_INET
	if ipv6 {
		m[unix.SizeofNlMsghdr] = unix.AF_INET6
	}
	m[unix.SizeofNlMsghdr+1] = unix.NFNETLINK_V0
	return m
}

// appendAttribute adds an attribute with its padding.
func appendAttribute(m []byte, kind uint16, value []byte) []byte {
	m = binary.NativeEndian.AppendUint16(m, uint16(unix.SizeofNlAttr+len(value)))
	m = binary.NativeEndian.AppendUint16(m, kind)
	m = append(m, value...)
	return append(m, make([]byte, nlsocket.Align(len(value))-len(value))...)
}

// appendNested appends a nested netlink attribute to m. The value holds the encoded inner attributes.
func appendNested(m []byte, kind uint16, value []byte) []byte {
	return appendAttribute(m, kind|unix.NLA_F_NESTED, value)
}

// requestFor returns a request of the given kind that names the entry by its tuple and zone.
func requestFor(kind uint16, e *entry, ipv6 bool) []byte {
	m := appendNested(newMessage(kind, ipv6), attributeOriginal, e.name.original)
	if e.name.zone != nil {
		m = appendAttribute(m, attributeZone, e.name.zone)
	}
	return m
}

// deletion returns the request that deletes the entry. It must include a tuple, or the kernel would flush the whole
// table.
func deletion(e *entry, ipv6 bool) []byte {
	return appendAttribute(requestFor(messageDelete, e, ipv6), attributeID, e.name.id)
}

// parseEntry parses a conntrack entry from the message body that follows struct nlmsghdr. It returns an error if the
// entry lacks an original tuple or an ID, because a deletion request without them would delete other entries.
func parseEntry(body []byte) (entry, error) {
	if len(body) < familySize {
		return entry{}, nlsocket.ErrTruncated
	}
	var e entry
	err := nlsocket.EachAttribute(body[familySize:], func(kind uint16, value []byte) (err error) {
		switch kind {
		case attributeOriginal:
			e.name.original = value
			e.original, err = parseTuple(value)
		case attributeReply:
			e.reply, err = parseTuple(value)
		case attributeStatus:
			var status uint32
			status, err = parseUint32(value)
			e.translated, e.lasting, e.replied = status&statusTranslated != 0, status&statusAssured != 0, status&statusReplied != 0
		case attributeMark:
			e.mark, err = parseUint32(value)
		case attributeTimeout:
			e.timeout, err = parseUint32(value)
		case attributeProtocol:
			e.state = parseState(value)
		case attributeZone:
			e.name.zone = value
		case attributeID:
			e.name.id = value
			_, err = parseUint32(value)
		}
		return err
	})
	if err == nil && (!e.original.source.IsValid() || !e.original.destination.IsValid() || e.name.id == nil) {
		err = errors.New("conntrack entry: no original addresses or no id")
	}
	return e, err
}

// parseState returns the state of a TCP or SCTP connection, and zero for other protocols.
func parseState(value []byte) (state uint8) {
	_ = nlsocket.EachAttribute(value, func(_ uint16, nested []byte) error {
		return nlsocket.EachAttribute(nested, func(kind uint16, value []byte) error {
			if kind == protocolState && len(value) == 1 {
				state = value[0]
			}
			return nil
		})
	})
	return state
}

func parseUint32(value []byte) (uint32, error) {
	if len(value) != 4 {
		return 0, fmt.Errorf("conntrack message: number of %d bytes, want 4", len(value))
	}
	return binary.BigEndian.Uint32(value), nil
}

// parseStats returns the number of entries from the body of a statistics message.
func parseStats(body []byte) (int, error) {
	if len(body) < familySize {
		return 0, nlsocket.ErrTruncated
	}
	count := -1
	err := nlsocket.EachAttribute(body[familySize:], func(kind uint16, value []byte) error {
		if kind != globalEntries {
			return nil
		}
		n, err := parseUint32(value)
		count = int(n)
		return err
	})
	if err == nil && count < 0 {
		err = errors.New("conntrack statistics: no number of entries")
	}
	return count, err
}

func parseTuple(data []byte) (t tuple, err error) {
	err = nlsocket.EachAttribute(data, func(kind uint16, value []byte) error {
		switch kind {
		case tupleIP:
			return nlsocket.EachAttribute(value, t.readAddress)
		case tupleProtocol:
			return nlsocket.EachAttribute(value, t.readProtocol)
		}
		return nil
	})
	return t, err
}

func (t *tuple) readAddress(kind uint16, value []byte) error {
	address, ok := netip.AddrFromSlice(value)
	switch kind {
	case ip4Source, ip6Source:
		t.source = netip.AddrPortFrom(address, t.source.Port())
	case ip4Destination, ip6Destination:
		t.destination = netip.AddrPortFrom(address, t.destination.Port())
	default:
		return nil
	}
	if !ok || address.Is4() != (kind == ip4Source || kind == ip4Destination) {
		return fmt.Errorf("conntrack entry: address attribute %d of %d bytes", kind, len(value))
	}
	return nil
}

func (t *tuple) readProtocol(kind uint16, value []byte) error {
	switch {
	case kind == protocolNumber && len(value) == 1:
		t.protocol = value[0]
	case kind == protocolSourcePort && len(value) == 2:
		t.source = netip.AddrPortFrom(t.source.Addr(), binary.BigEndian.Uint16(value))
	case kind == protocolDestinationPort && len(value) == 2:
		t.destination = netip.AddrPortFrom(t.destination.Addr(), binary.BigEndian.Uint16(value))
	case kind <= protocolDestinationPort:
		return fmt.Errorf("conntrack entry: protocol attribute %d of %d bytes", kind, len(value))
	}
	return nil
}
