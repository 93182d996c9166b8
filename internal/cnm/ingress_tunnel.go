package cnm

import (
	"crypto/sha256"
	"encoding/binary"
	"net/netip"

	"github.com/docker/libnetwork/internal/netstate"
)

// LastNetworkTunnelID is the highest VNI that a network can have. The next two VNIs belong to the ingress tunnels.
const LastNetworkTunnelID = netstate.LastTunnelID - 2

// IngressTunnel is a VXLAN link between hosts. It carries connections to a published service, from the host that
// accepted them to a host with a backend, and also liveness probes. Encrypted and unencrypted networks have separate
// tunnels, so that clients' traffic is encrypted whenever the backends' network is.
type IngressTunnel struct {
	Encrypted bool `json:"encrypted,omitempty"`
	// Idle is true if no published service uses the tunnel, so that it carries only probes.
	Idle bool `json:"idle,omitempty"`
	// Closed is true if the tunnel has its routes, but must drop incoming IP packets, because the forwarding table has no
	// rules for them. It is not stored: after a restart, it follows from the table in the kernel.
	Closed bool `json:"-"`
	// Wide is true if the tunnel needs no netstate.NarrowRoute, because no backend is behind a gateway that has an overlay's
	// smaller MTU.
	Wide bool `json:"wide,omitempty"`
	// IPv6 is true if at least one backend can be reached from outside over IPv6.
	IPv6  bool          `json:"ipv6,omitempty"`
	Hosts []IngressPeer `json:"hosts,omitempty"`
}

// IngressPeer is another host's end of an ingress tunnel.
type IngressPeer struct {
	// ID is the host's engine ID.
	ID string `json:"id"`
	// Number identifies the peer host in conntrack marks, and starts at 1. It must not change while connections are open.
	// It is zero if the tunnel carries only probes (IngressTunnel.Idle).
	Number int `json:"number"`
	// Address is the peer host's VTEP address. Sources lists the source addresses that the peer host may use.
	Address netip.Addr   `json:"address"`
	Sources []netip.Addr `json:"sources"`
}

// fewPeers is the number of other hosts up to which a host probes all that have backends at the full rate.
const fewPeers = 9

// Large reports whether the tunnel has so many hosts that only those in use are probed at the full rate.
func (t IngressTunnel) Large() bool { return len(t.Hosts) > fewPeers }

// IsOpen reports whether the tunnel lets IP packets in.
func (t IngressTunnel) IsOpen() bool { return !t.Idle && !t.Closed }

// Link returns the name of the tunnel's link, which is the same on all hosts.
func (t IngressTunnel) Link() string {
	if t.Encrypted {
		return netstate.EncryptedIngressLink
	}
	return netstate.IngressLink
}

// TunnelID returns the tunnel's VNI.
func (t IngressTunnel) TunnelID() int {
	if t.Encrypted {
		return netstate.LastTunnelID
	}
	return netstate.LastTunnelID - 1
}

// Prefixes returns the prefixes that are routed to the tunnel. These addresses never leave a host. The IPv4 prefix is reserved for
// future use (RFC 1112 section 4), and the IPv6 prefix is a random ULA (RFC 4193).
func (t IngressTunnel) Prefixes() (four, six netip.Prefix) {
	if t.Encrypted {
		return netip.MustParsePrefix("247.89.0.0/16"), netip.MustParsePrefix("fd48:abaf:7438:1::/64")
	}
	return netip.MustParsePrefix("247.88.0.0/16"), netip.MustParsePrefix("fd48:abaf:7438::/64")
}

// Addresses returns the IPv4 and IPv6 placeholder addresses for a peer host. This host's routes through the tunnel use
// them to refer to that peer. They lie within [IngressTunnel.Prefixes].
func (t IngressTunnel) Addresses(peer IngressPeer) (four, six netip.Addr) {
	prefix4, prefix6 := t.Prefixes()
	bytes4, bytes6 := prefix4.Addr().As4(), prefix6.Addr().As16()
	binary.BigEndian.PutUint16(bytes4[2:], uint16(peer.Number))
	binary.BigEndian.PutUint16(bytes6[14:], uint16(peer.Number))
	return netip.AddrFrom4(bytes4), netip.AddrFrom16(bytes6)
}

// MAC returns the MAC address of a host's end of the tunnel. It is derived from the engine ID, so hosts need not publish it.
func (t IngressTunnel) MAC(id string) netstate.MAC {
	const local, group = 2, 1 // the locally administered and multicast bits of a MAC address's first byte (IEEE 802 section 8.2)
	sum := sha256.Sum256([]byte(t.Link() + " " + id))
	mac := netstate.MAC(sum[:6])
	mac[0] = mac[0]&^group | local
	return mac
}
