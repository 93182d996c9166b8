package netstate

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/netip"
)

// keyBytes is the length of a WireGuard key in bytes (RFC 7748 section 5).
const keyBytes = 32

// EncryptedHosts returns the prefix of the hosts' addresses inside the WireGuard tunnel, a randomly chosen ULA prefix
// (RFC 4193). It must never change, because all hosts of a cluster share it.
func EncryptedHosts() netip.Prefix { return netip.MustParsePrefix("fd48:abaf:7437::/48") }

// PublicKey is a WireGuard public key.
type PublicKey [keyBytes]byte

// Address returns the tunnel address of the key's owner. It is derived from the key, so that no host can claim
// another's address.
func (k PublicKey) Address() netip.Addr {
	address, sum := EncryptedHosts().Addr().As16(), sha256.Sum256(k[:])
	copy(address[EncryptedHosts().Bits()/8:], sum[:])
	return netip.AddrFrom16(address)
}

// MarshalText implements encoding.TextMarshaler, in base64 like the WireGuard tools.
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

// linkDigits is the number of hexadecimal digits in a WireGuard link's name. The digits are taken from the tunnel
// address of the link's key.
const linkDigits = 12

// Link returns the name of the WireGuard link that uses this key.
func (k PublicKey) Link() string {
	address := k.Address().As16()
	return WireGuardPrefix + hex.EncodeToString(address[EncryptedHosts().Bits()/8:])[:linkDigits]
}

// Encryption is the configuration of a WireGuard link. It is deleted with the link.
type Encryption struct {
	Link string
	// Key is the link's private key.
	Key Secret
	// Port is the link's UDP port.
	Port  uint16
	Peers []WireGuardPeer
}

// WireGuardPeer is a peer entry of a WireGuard link: another host or a client. A host has two entries while it rotates
// its key.
type WireGuardPeer struct {
	// Name identifies the peer in logs and error messages.
	Name string
	Key  PublicKey
	// Endpoint is the peer's UDP address. It is zero for a client, which initiates the handshake.
	Endpoint netip.AddrPort
	// Sources are the addresses that the peer may send from (its allowed IPs).
	Sources []netip.Addr
	// Keepalive is true if keepalives are to be sent to the peer at once and then frequently. The keepalives confirm a new
	// key before traffic depends on it.
	Keepalive bool
	// Steered is true if Endpoint is only an initial guess, which NAT traversal later replaces (see [Course]).
	Steered bool
	// Down is true if the peer does not answer liveness probes.
	Down bool
}

// Session is the state of a WireGuard peer.
type Session struct {
	Endpoint netip.AddrPort
	// Met is true once a handshake has completed.
	Met bool
}

// Course holds the changes that NAT traversal requests for one WireGuard peer. The zero Course changes nothing.
type Course struct {
	Endpoint netip.AddrPort
	// Restart is true if a new handshake must start at once. Otherwise WireGuard would wait 5 s before retrying a
	// handshake that was sent to a wrong endpoint.
	Restart bool
	// Keepalive is true if keepalives are to be sent to the peer, to hold NAT mappings open. They start after the first
	// handshake.
	Keepalive bool
}
