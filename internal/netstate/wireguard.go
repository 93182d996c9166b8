package netstate

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/netip"
)

// keyBytes is the length of keys (RFC 7748 section 5).
const keyBytes = 32

// EncryptedHosts has the addresses by which hosts reach each other encrypted: a unique local prefix (RFC 4193)
// whose number was drawn by lot. It must never change, since all hosts of a cluster have it in common.
func EncryptedHosts() netip.Prefix { return netip.MustParsePrefix("fd48:abaf:7437::/48") }

// PublicKey is what others encrypt for a host with.
type PublicKey [keyBytes]byte

// Address returns the address that the key's owner has for others. It follows from the key, so that nobody can
// claim another one's.
func (k PublicKey) Address() netip.Addr {
	address, sum := EncryptedHosts().Addr().As16(), sha256.Sum256(k[:])
	copy(address[EncryptedHosts().Bits()/8:], sum[:])
	return netip.AddrFrom16(address)
}

// MarshalText implements encoding.TextMarshaler, in the form that tools for WireGuard have.
func (k PublicKey) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// String returns the key in base64.
func (k PublicKey) String() string { return base64.StdEncoding.EncodeToString(k[:]) }

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *PublicKey) UnmarshalText(text []byte) error {
	key, err := base64.StdEncoding.DecodeString(string(text))
	if err != nil || len(key) != keyBytes {
		return fmt.Errorf("key of %d characters: want %d bytes in base64", len(text), keyBytes)
	}
	copy(k[:], key)
	return nil
}

// linkDigits of the part of a key's address that is its own name the link.
const linkDigits = 12

// Link returns the name of the link that the key's owner has for it.
func (k PublicKey) Link() string {
	address := k.Address().As16()
	return WireGuardPrefix + hex.EncodeToString(address[EncryptedHosts().Bits()/8:])[:linkDigits]
}

// Encryption is the configuration of a link of kind WireGuard. It goes with the link.
type Encryption struct {
	Link string
	// Key is the private one.
	Key Secret
	// Port is the link's UDP port.
	Port  uint16
	Peers []WireGuardPeer
}

// WireGuardPeer is another host, one of two while it changes its key, or a client.
type WireGuardPeer struct {
	// Name is what messages call it.
	Name string
	Key  PublicKey
	// Endpoint is zero for a client, which calls first.
	Endpoint netip.AddrPort
	// Sources are the addresses that it may send from.
	Sources []netip.Addr
	// Greet sends it keepalives at once and often, so that a new key is proved before anything depends on it.
	Greet bool
	// Steered says that Endpoint is only a first guess, which a Course replaces.
	Steered bool
	// Down says that it answers no probes.
	Down bool
}

// Session is the state of a WireGuard peer.
type Session struct {
	Endpoint netip.AddrPort
	// Met says that there has been a handshake.
	Met bool
}

// Course is what to change of a WireGuard peer. The zero Course is nothing.
type Course struct {
	Endpoint netip.AddrPort
	// Restart begins a handshake at once. WireGuard would wait 5 s after one that was sent to a wrong endpoint.
	Restart bool
	// Keepalive holds the peer's NAT mappings open, once there has been a handshake.
	Keepalive bool
}
