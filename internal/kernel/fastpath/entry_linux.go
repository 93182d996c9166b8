package fastpath

import (
	"encoding/binary"
	"net/netip"

	"github.com/docker/libnetwork/internal/netstate"
)

// These constants describe the keys and values of the BPF map that lists the links and addresses allowed to use the
// fast path. They give byte offsets, sizes and field values. Each key and each value begins with a link index.
const (
	keyMAC     = 4
	keyFamily  = 10
	keyAddress = 12
	keySize    = 28
	valueLink  = 0
	valueFlags = 4
	valueSize  = 8

	familyGateway, familyIPv4, familyIPv6 = 1, 4, 6

	flagTCPOnly  = 1
	flagReceiver = 2
	flagDirect   = 4
)

// Entry is a row of the BPF map that lists the links and addresses allowed to use the fast path. Each container address
// has two rows. The row for frames from the container is keyed by the container's bridge port. The row for frames to
// the container is keyed by the bridge. A bridge has a row for each IP family that may pass between its ports, and one
// with its gateway's MAC address.
type Entry struct {
	// Link is the interface index of the port or bridge that the entry describes.
	// Bridge is the interface index of the bridge that Link is a port of. It is zero if Link is itself a bridge.
	Link, Bridge int
	// MAC and Address identify the container. A zero value matches any address.
	MAC      netstate.MAC
	Address  netip.Addr
	Receiver bool
	TCPOnly  bool
	// Direct is true if frames are delivered past the link's qdisc: for a bridge port, straight to the veth's peer.
	Direct bool
}

// Entries returns the rows that a link needs in the fast path's BPF map. For a tunnel link, the caller must also add
// one [Remote] row for each MAC address at the far end of the tunnel.
func Entries(f netstate.FastPath, link, bridge int) (out []Entry) {
	if bridge == 0 && !f.MAC.IsZero() {
		for _, family := range f.Addresses {
			out = append(out, Entry{Link: link, Address: family})
		}
		return append(out, Entry{Link: link, MAC: f.MAC, Direct: f.Direct})
	}
	if len(f.Addresses) == 0 {
		return []Entry{{Link: link, Bridge: bridge}}
	}
	for _, address := range f.Addresses {
		e := Entry{Link: link, Bridge: bridge, MAC: f.MAC, Address: address, TCPOnly: f.TCPOnly, Direct: f.Direct}
		out = append(out, e)
		e.Receiver = true
		if bridge != 0 {
			out = append(out, e)
		}
	}
	return out
}

// Remote returns the fast path entry that directs frames for a remote MAC address into the given tunnel link.
func Remote(mac netstate.MAC, tunnel, bridge int) Entry {
	return Entry{Link: tunnel, Bridge: bridge, MAC: mac, Receiver: true}
}

func (e Entry) encode() (key, value []byte) {
	key, value = make([]byte, keySize), make([]byte, valueSize)
	by, to, flags := e.Link, e.Bridge, uint32(0)
	if e.Receiver {
		by, to, flags = e.Bridge, e.Link, flagReceiver
	}
	if e.TCPOnly {
		flags |= flagTCPOnly
	}
	if e.Direct {
		flags |= flagDirect
	}
	binary.NativeEndian.PutUint32(key, uint32(by))
	copy(key[keyMAC:], e.MAC[:])
	switch {
	case e.Address.Is4():
		binary.NativeEndian.PutUint16(key[keyFamily:], familyIPv4)
	case e.Address.Is6():
		binary.NativeEndian.PutUint16(key[keyFamily:], familyIPv6)
	case e.Bridge == 0 && !e.MAC.IsZero():
		binary.NativeEndian.PutUint16(key[keyFamily:], familyGateway)
	}
	copy(key[keyAddress:], e.Address.AsSlice())
	binary.NativeEndian.PutUint32(value[valueLink:], uint32(to))
	binary.NativeEndian.PutUint32(value[valueFlags:], flags)
	return key, value
}

func decode(key, value []byte) Entry {
	flags := binary.NativeEndian.Uint32(value[valueFlags:])
	e := Entry{
		Link: int(binary.NativeEndian.Uint32(key)), Bridge: int(binary.NativeEndian.Uint32(value[valueLink:])),
		MAC: netstate.MAC(key[keyMAC:keyFamily]), Receiver: flags&flagReceiver != 0, TCPOnly: flags&flagTCPOnly != 0,
		Direct: flags&flagDirect != 0,
	}
	if e.Receiver {
		e.Link, e.Bridge = e.Bridge, e.Link
	}
	switch binary.NativeEndian.Uint16(key[keyFamily:]) {
	case familyIPv4:
		e.Address = netip.AddrFrom4([4]byte(key[keyAddress:]))
	case familyIPv6:
		e.Address = netip.AddrFrom16([16]byte(key[keyAddress:]))
	}
	return e
}
