package gossip

import (
	"net"
	"net/netip"

	"google.golang.org/protobuf/encoding/protowire"
)

// PeerTable is the table of what leads frames to endpoints of overlay networks, by the endpoints' ids.
const PeerTable = "overlay_peer_table"

// Peer says where frames for an endpoint of an overlay network go.
type Peer struct {
	// IP is the endpoint's address, with the length of its subnet: Docker Engines find the subnet by both.
	IP  netip.Prefix
	MAC [6]byte
	// Host is where the endpoint's host takes frames of tunnels.
	Host netip.Addr
	// heard grows with each record that this node gets.
	heard uint64
}

// latest returns the peers without those whose address another one has taken over. The deletion of an endpoint may come
// after the next one with its address, which is on another host; if that one goes first, the other counts again.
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

// Numbers of the record's fields.
const (
	fieldPeerIP   = 1
	fieldPeerMAC  = 2
	fieldPeerHost = 3
)

// Marshal returns the record's form on the wire.
func (p Peer) Marshal() []byte {
	out := appendText(nil, fieldPeerIP, p.IP.String())
	out = appendText(out, fieldPeerMAC, net.HardwareAddr(p.MAC[:]).String())
	return appendText(out, fieldPeerHost, addressText(p.Host))
}

// UnmarshalPeer reads a record. Invalid is for one that is malformed. A Peer that leads nowhere, for want of an address
// or for one that cannot be, is the zero Peer.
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
	// The lowest bit of the first byte is set in addresses of groups (IEEE 802).
	if err != nil || !p.IP.IsValid() || p.MAC == [6]byte{} || p.MAC[0]&1 != 0 || !p.Host.IsValid() || p.Host.IsMulticast() || p.Host.IsUnspecified() || p.Host.IsLoopback() {
		return Peer{}, err
	}
	return p, nil
}
