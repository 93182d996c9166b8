package cluster

import (
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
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

// EncryptedHosts has the addresses by which hosts reach each other encrypted: a unique local prefix (RFC 4193)
// whose number was drawn by lot. It must never change, since all hosts of a cluster have it in common.
func EncryptedHosts() netip.Prefix { return netip.MustParsePrefix("fd48:abaf:7437::/48") }

// keyBytes is the length of keys (RFC 7748 section 5).
const keyBytes = 32

// PrivateKey is a host's own, by which it reads what others encrypt for it (X25519). It never leaves the host.
type PrivateKey [keyBytes]byte

// PublicKey is what others encrypt for a host with.
type PublicKey [keyBytes]byte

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

// Public returns the key for others.
func (k PrivateKey) Public() PublicKey {
	// Each text of that length is a key.
	key, _ := ecdh.X25519().NewPrivateKey(k[:])
	return PublicKey(key.PublicKey().Bytes())
}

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
		return cnm.E("", cnm.Invalid, fmt.Errorf("key of %d characters: want %d bytes in base64", len(text), keyBytes))
	}
	copy(k[:], key)
	return nil
}

// Peer is a host for which others encrypt, or one of two if it changes its key.
type Peer struct {
	// Node is the id of the host's engine.
	Node string    `json:"-"`
	Key  PublicKey `json:"key"`
	// Endpoint is where the host takes what is encrypted for it.
	Endpoint netip.AddrPort `json:"endpoint"`
	// Greet has a link greet the peer at once, and again and again, as long as one of the two changes its key:
	// that shows whether they reach each other before anything depends on it.
	Greet bool `json:"-"`
	// Steered says that Endpoint is only a first guess: a Site chooses the peer's endpoint.
	Steered bool `json:"-"`
	// Down says that the host answers no probes by this tunnel.
	Down bool `json:"-"`
	// Client4 and Client6 are the addresses that a client may send from, which has no Endpoint. A host has the address of its key.
	Client4 netip.Addr `json:"-"`
	Client6 netip.Addr `json:"-"`
}

// Encryption is what a link of kind netstate.WireGuard is to have.
type Encryption struct {
	Link string
	Key  PrivateKey
	// Port is that of UDP at which this host takes what is encrypted.
	Port  uint16
	Peers []Peer
}

// Encrypter gives links keys and peers. A program has one if it has linked package encryption.
type Encrypter interface {
	// Set changes what the link has otherwise. Peers that are the same go on undisturbed.
	Set(context.Context, Encryption) error
	// Received returns how many bytes came in by a link, by the keys of the peers that they are from. What peers send
	// each other to agree on keys counts, too.
	Received(ctx context.Context, link string) (map[PublicKey]int64, error)
	// Met returns when the link and each of its peers have proved their keys to each other last; the zero Time is never.
	Met(ctx context.Context, link string) (map[PublicKey]time.Time, error)
	// Steer calls decide for each peer of the link, and changes those for which it says so.
	Steer(ctx context.Context, link string, decide func(PublicKey, Session) Course) error
}

// OwnKey is a key of this host. It has a link of its own.
type OwnKey struct {
	Key PrivateKey `json:"key"`
	// Port is that of UDP at which the link takes what is encrypted for the key.
	Port uint16    `json:"port"`
	Made time.Time `json:"made"`
}

// linkDigits of the part of a key's address that is its own name the link.
const linkDigits = 12

// Link returns the name of the key's link.
func (k *OwnKey) Link() string { return k.Key.Public().Link() }

// Link returns the name of the link that the key's owner has for it.
func (k PublicKey) Link() string {
	address := k.Address().As16()
	return netstate.WireGuardPrefix + hex.EncodeToString(address[EncryptedHosts().Bits()/8:])[:linkDigits]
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
