package cluster

import (
	"crypto/sha256"
	"encoding/binary"
	"net/netip"

	"github.com/docker/libnetwork/internal/netstate"
)

// LastNetworkTunnelID is the largest number of a network's tunnel: those behind it are for Handover.
const LastNetworkTunnelID = netstate.LastTunnelID - 2

// Handover is a tunnel by which hosts hand packets for published ports of services over to hosts with members. There is one
// for networks that are encrypted, and one for others: what is sent to a service is as safe on the way as what its members
// send each other. Liveness probes take it too.
type Handover struct {
	Encrypted bool `json:"encrypted,omitempty"`
	// Idle says that no service is published by it, so that it carries only probes.
	Idle bool `json:"idle,omitempty"`
	// IPv6 says that some members can be reached by it from outside.
	IPv6 bool `json:"ipv6,omitempty"`
	// Hosts are the others.
	Hosts []HandoverHost `json:"hosts,omitempty"`
}

// HandoverHost is another host.
type HandoverHost struct {
	// ID is that of its engine.
	ID string `json:"id"`
	// Number stands for it here, from 1 on: connections are marked with it, so that it stays the same as long as there are some.
	// It is zero in an idle tunnel.
	Number int `json:"number"`
	// Address is where it takes frames, and Sources are the addresses that it may send from.
	Address netip.Addr   `json:"address"`
	Sources []netip.Addr `json:"sources"`
}

// Link is the name of the tunnel on each host.
func (h Handover) Link() string {
	if h.Encrypted {
		return netstate.EncryptedIngressLink
	}
	return netstate.IngressLink
}

// TunnelID is the number of the tunnel, which no network has.
func (h Handover) TunnelID() int {
	if h.Encrypted {
		return netstate.LastTunnelID
	}
	return netstate.LastTunnelID - 1
}

// Prefixes returns what is routed to the tunnel. No packet has such an address outside of a host: one is of the range
// that is reserved for future use (RFC 1112 section 4), and one of a random range (RFC 4193).
func (h Handover) Prefixes() (four, six netip.Prefix) {
	if h.Encrypted {
		return netip.MustParsePrefix("247.89.0.0/16"), netip.MustParsePrefix("fd48:abaf:7438:1::/64")
	}
	return netip.MustParsePrefix("247.88.0.0/16"), netip.MustParsePrefix("fd48:abaf:7438::/64")
}

// Addresses returns those that are routed to a host.
func (h Handover) Addresses(host HandoverHost) (four, six netip.Addr) {
	prefix4, prefix6 := h.Prefixes()
	bytes4, bytes6 := prefix4.Addr().As4(), prefix6.Addr().As16()
	binary.BigEndian.PutUint16(bytes4[2:], uint16(host.Number))
	binary.BigEndian.PutUint16(bytes6[14:], uint16(host.Number))
	return netip.AddrFrom4(bytes4), netip.AddrFrom16(bytes6)
}

// MAC returns the address of a host's end of the tunnel. It follows from the id of the host's engine, so that nobody has to
// be told.
func (h Handover) MAC(id string) netstate.MAC {
	const local, group = 2, 1 // bits of the first byte (IEEE 802 section 8.2)
	sum := sha256.Sum256([]byte(h.Link() + " " + id))
	mac := netstate.MAC(sum[:6])
	mac[0] = mac[0]&^group | local
	return mac
}
