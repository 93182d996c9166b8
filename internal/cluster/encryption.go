package cluster

import (
	"crypto/ecdh"
	"crypto/rand"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// EncryptedPort and OtherPort are the UDP ports for encrypted traffic between hosts. A host switches from one to the
// other at each key rotation, because the old and new keys are both in use for a while. The ports are near the VXLAN
// port. They avoid WireGuard's default port, which the host may already use.
const (
	EncryptedPort = 4787
	OtherPort     = 4786
)

// keyBytes is the length of keys (RFC 7748 section 5).
const keyBytes = 32

// PublicKey is a host's WireGuard public key.
type PublicKey = netstate.PublicKey

// PrivateKey is a host's WireGuard private key (X25519). It never leaves the host.
type PrivateKey [keyBytes]byte

// MarshalText implements encoding.TextMarshaler. It exposes the key, so use it only for records that stay on this host.
func (k PrivateKey) MarshalText() ([]byte, error) { return PublicKey(k).MarshalText() }

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *PrivateKey) UnmarshalText(text []byte) error { return (*PublicKey)(k).UnmarshalText(text) }

// NewPrivateKey generates a random WireGuard private key.
func NewPrivateKey() (PrivateKey, error) {
	key, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		return PrivateKey{}, cnm.E("generate a key", cnm.Internal, err)
	}
	out := PrivateKey(key.Bytes())
	// Clamp the key as WireGuard does (RFC 7748 section 5). Otherwise the key read back from the kernel would differ,
	// and look like a change.
	out[0] &= 0xf8
	out[keyBytes-1] = out[keyBytes-1]&0x7f | 0x40
	return out, nil
}

// Secret returns the key as a [netstate.Secret], for use in a link's desired kernel state.
func (k PrivateKey) Secret() netstate.Secret { return netstate.Secret(k[:]) }

// Public returns the matching public key.
func (k PrivateKey) Public() PublicKey {
	// Any 32 bytes are a valid X25519 key.
	key, _ := ecdh.X25519().NewPrivateKey(k[:])
	return PublicKey(key.PublicKey().Bytes())
}

// Peer is a host's WireGuard public key and UDP endpoint. During a key rotation, a host has two Peers: one per key.
type Peer struct {
	// Node is the host's engine ID.
	Node string    `json:"-"`
	Key  PublicKey `json:"key"`
	// Endpoint is the address and UDP port at which the host receives traffic for this key.
	Endpoint netip.AddrPort `json:"endpoint"`
}

// OwnKey is one of this host's WireGuard keys. Each key has its own link.
type OwnKey struct {
	Key PrivateKey `json:"key"`
	// Port is the UDP port on which the key's link listens.
	Port uint16    `json:"port"`
	Made time.Time `json:"made"`
}

// Keys holds this host's WireGuard keys. A rotation takes three steps and loses no packets. First, this host starts to
// accept traffic for the new key. Once all other hosts know the new key, this host starts to send with it. Once no host
// uses the old key, this host deletes the old key.
type Keys struct {
	Schema int `json:"schema"`
	// Own is the key that the host sends with.
	Own OwnKey `json:"own"`
	// Next is the key that will replace Own. It is set while a rotation waits for all other hosts to learn it.
	Next *OwnKey `json:"next,omitempty"`
	// Last is the key that this host sent with before the current rotation. It is set only while the rotation waits for
	// the other hosts to stop using the old key. Last and Next are never both set.
	Last *OwnKey `json:"last,omitempty"`
	// Rotation is the number of the latest cluster-wide key rotation request that this host has acted on. On a new host
	// it is 0 until the host has learned the current number.
	Rotation int `json:"rotation"`
}

// NewKeys generates a host's first key.
func NewKeys(now time.Time) (*Keys, error) {
	key, err := NewPrivateKey()
	return &Keys{Schema: cnm.SchemaVersion, Own: OwnKey{key, EncryptedPort, now}}, err
}

// All returns all keys in use, starting with the one that the host sends with.
func (k *Keys) All() []OwnKey {
	out := []OwnKey{k.Own}
	for _, other := range []*OwnKey{k.Next, k.Last} {
		if other != nil {
			out = append(out, *other)
		}
	}
	return out
}

// Changing reports whether a key rotation is in progress.
func (k *Keys) Changing() bool { return k.Next != nil || k.Last != nil }

// Age returns the age of the newest key. During a rotation, that is also how long the rotation has run.
func (k *Keys) Age() time.Duration {
	newest := k.Own
	if k.Next != nil {
		newest = *k.Next
	}
	return time.Since(newest.Made).Abs() // Abs, in case the clock was set back
}

// Step returns the keys after the next step of a rotation. The first step generates a new key.
func (k *Keys) Step(now time.Time) (*Keys, error) {
	out := *k
	switch {
	case k.Next != nil:
		out.Own, out.Next, out.Last = *k.Next, nil, &k.Own
	case k.Last != nil:
		out.Last = nil
	default:
		key, err := NewPrivateKey()
		if err != nil {
			return nil, err
		}
		out.Next = &OwnKey{key, EncryptedPort + OtherPort - k.Own.Port, now}
	}
	return &out, nil
}
