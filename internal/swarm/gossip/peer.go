package gossip

import (
	"net"
	"net/netip"

	"google.golang.org/protobuf/encoding/protowire"
)

// PeerTable is the table of Peer records, keyed by endpoint ID.
const PeerTable = "overlay_peer_table"

// Peer tells other hosts where to tunnel the frames for an endpoint of an overlay network.
type Peer struct {
	// IP is the endpoint's address, with the prefix length of its subnet. Docker Engine needs the prefix length to find
	// the subnet.
	IP  netip.Prefix
	MAC [6]byte
	// Host is the VXLAN tunnel address (VTEP) of the host that runs the container.
	Host netip.Addr
	// heard is a sequence number: the order in which this node received the record.
	heard uint64
}

// latest filters peer records so that each IP address has only one: the most recently received. Duplicates occur when
// an address moves to another host, and the new endpoint's record arrives before the old endpoint's deletion. If the
// newer record is deleted first, the older one applies again.
func latest(all map[string]Peer) map[string]Peer {
	by := make(map[netip.Addr]string, len(all))
	for id, p := range all {
		if before, taken := by[p.IP.Addr()]; !taken || all[before].heard < p.heard {
			by[p.IP.Addr()] = id
		}
	}
	out := make(map[string]Peer, len(by))
	for _, id := range by {
		if p := all[id]; p.IP.IsValid() {
			out[id] = p
		}
	}
	return out
}

// Protobuf field numbers of a peer record.
const (
	fieldPeerIP   = 1
	fieldPeerMAC  = 2
	fieldPeerHost = 3
)

// Marshal returns the record's protobuf encoding.
func (p Peer) Marshal() []byte {
	out := appendText(nil, fieldPeerIP, p.IP.String())
	out = appendText(out, fieldPeerMAC, net.HardwareAddr(p.MAC[:]).String())
	return appendText(out, fieldPeerHost, addressText(p.Host))
}

// UnmarshalPeer decodes a peer record. It returns Invalid if the encoding is malformed, and the zero Peer if an address
// is missing or unusable.
func UnmarshalPeer(wire []byte) (Peer, error) {
	var p Peer
	err := eachField(wire, func(number protowire.Number, text string, _ uint64) {
		switch number {
		case fieldPeerIP:
			p.IP, _ = netip.ParsePrefix(text)
		case fieldPeerMAC:
			if mac, err := net.ParseMAC(text); err == nil && len(mac) == len(p.MAC) {
				p.MAC = [6]byte(mac)
			}
		case fieldPeerHost:
			p.Host = addressFrom(text)
		}
	})
	// The lowest bit of the first byte marks a multicast MAC address (IEEE 802).
	if err != nil || !p.IP.IsValid() || p.MAC == [6]byte{} || p.MAC[0]&1 != 0 || !p.Host.IsValid() || p.Host.IsMulticast() || p.Host.IsUnspecified() || p.Host.IsLoopback() {
		return Peer{}, err
	}
	return p, nil
}
