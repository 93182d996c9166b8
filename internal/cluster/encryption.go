package cluster

import (
	"crypto/ecdh"
	"crypto/rand"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// EncryptedPort is the port of UDP at which hosts take what others encrypt for them. It is beside the one for
// frames that are not encrypted, and not that of WireGuard, which a host may use for something else. OtherPort takes
// turns with it each time that a host changes its key, since both keys are in use for a while.
const (
	EncryptedPort = 4787
	OtherPort     = 4786
)

// keyBytes is the length of keys (RFC 7748 section 5).
const keyBytes = 32

// PublicKey is what others encrypt for a host with.
type PublicKey = netstate.PublicKey

// PrivateKey is a host's own, by which it reads what others encrypt for it (X25519). It never leaves the host.
type PrivateKey [keyBytes]byte

// MarshalText implements encoding.TextMarshaler, for this host's own records.
func (k PrivateKey) MarshalText() ([]byte, error) { return PublicKey(k).MarshalText() }

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *PrivateKey) UnmarshalText(text []byte) error { return (*PublicKey)(k).UnmarshalText(text) }

// NewPrivateKey makes a key.
func NewPrivateKey() (PrivateKey, error) {
	key, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		return PrivateKey{}, cnm.E("generate a key", cnm.Internal, err)
	}
	out := PrivateKey(key.Bytes())
	// WireGuard keeps keys in this form (RFC 7748 section 5): another one would look like a change of the key.
	out[0] &= 0xf8
	out[keyBytes-1] = out[keyBytes-1]&0x7f | 0x40
	return out, nil
}

// Secret returns the key as parts have it.
func (k PrivateKey) Secret() netstate.Secret { return netstate.Secret(k[:]) }

// Public returns the key for others.
func (k PrivateKey) Public() PublicKey {
	// Each text of that length is a key.
	key, _ := ecdh.X25519().NewPrivateKey(k[:])
	return PublicKey(key.PublicKey().Bytes())
}

// Peer is a host for which others encrypt, or one of two if it changes its key.
type Peer struct {
	// Node is the id of the host's engine.
	Node string    `json:"-"`
	Key  PublicKey `json:"key"`
	// Endpoint is where the host takes what is encrypted for it.
	Endpoint netip.AddrPort `json:"endpoint"`
}

// OwnKey is a key of this host. It has a link of its own.
type OwnKey struct {
	Key PrivateKey `json:"key"`
	// Port is that of UDP at which the link takes what is encrypted for the key.
	Port uint16    `json:"port"`
	Made time.Time `json:"made"`
}

// Keys are those of this host. It changes them in three steps, and none loses a packet: it can read what is encrypted
// with the new key; when all others can, too, it sends by the new one; and when no other host uses the old one any
// more, that goes.
type Keys struct {
	Schema int `json:"schema"`
	// Own is what the host sends by. Next is to take its place, and Last was there before it. One of the two is nil, or
	// both are.
	Own  OwnKey  `json:"own"`
	Next *OwnKey `json:"next,omitempty"`
	Last *OwnKey `json:"last,omitempty"`
	// Rotation is as in Host. It is 0 for a host that has not learned yet which requests there were before it came.
	Rotation int `json:"rotation"`
}

// NewKeys returns those of a host that has none.
func NewKeys(now time.Time) (*Keys, error) {
	key, err := NewPrivateKey()
	return &Keys{Schema: cnm.SchemaVersion, Own: OwnKey{key, EncryptedPort, now}}, err
}

// All returns the keys that others may encrypt with. The host sends by the first one.
func (k *Keys) All() []OwnKey {
	out := []OwnKey{k.Own}
	for _, other := range []*OwnKey{k.Next, k.Last} {
		if other != nil {
			out = append(out, *other)
		}
	}
	return out
}

// Changing reports whether a new key takes the place of an old one at the moment.
func (k *Keys) Changing() bool { return k.Next != nil || k.Last != nil }

// Age is that of the newest key, and so also how long a change has been going on.
func (k *Keys) Age() time.Duration {
	newest := k.Own
	if k.Next != nil {
		newest = *k.Next
	}
	return time.Since(newest.Made).Abs() // of a clock that was set back, too
}

// Step returns the keys after the next step of a change. The first one makes a key.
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
