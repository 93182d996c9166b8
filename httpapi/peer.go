package httpapi

import (
	"net/netip"
	"time"
)

// PeerCreate is the body of POST /peers; the response is the Peer.
type PeerCreate struct {
	// Name is the peer's name, which is unique on the host.
	Name string `json:"name"`
	// Networks lists the names or IDs of the networks that the peer may reach.
	Networks []string `json:"networks"`
	// PublicKey is the client's WireGuard key, in base64.
	PublicKey string `json:"public_key"`
	// Port is the UDP port on which this host listens for the peer; 0 chooses a free one.
	Port uint16 `json:"port,omitempty"`
	// Labels are the labels that policies can use to select the peer.
	Labels map[string]string `json:"labels,omitempty"`
}

// Peer is a WireGuard client that reaches networks through this host.
type Peer struct {
	// Name is the peer's name.
	Name string `json:"name"`
	// Created is when the object was created.
	Created time.Time `json:"created"`
	// Networks names the networks that the peer may reach.
	Networks []string `json:"networks"`
	// Labels are the labels that policies can use to select the peer.
	Labels map[string]string `json:"labels,omitempty"`
	// PublicKey is the client's WireGuard key, in base64.
	PublicKey string `json:"public_key"`
	// HostKey is this host's WireGuard public key for the peer's tunnel.
	HostKey string `json:"host_key"`
	// HostAddress is this host's cluster address or, outside a cluster, the source address of its default route.
	HostAddress netip.Addr `json:"host_address,omitzero"`
	// Port is the UDP port on which this host listens for the peer.
	Port uint16 `json:"port"`
	// Addresses, AllowedIPs, DNS and MTU are the values of the client's WireGuard configuration.
	Addresses  []netip.Addr   `json:"addresses"`
	AllowedIPs []netip.Prefix `json:"allowed_ips"`
	DNS        netip.Addr     `json:"dns"`
	MTU        int            `json:"mtu"`
	// LatestHandshake is the time of the peer's last WireGuard handshake. It is omitted if there has been none since
	// the host booted.
	LatestHandshake time.Time `json:"latest_handshake,omitzero"`
}
