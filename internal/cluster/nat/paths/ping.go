package paths

import (
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"net/netip"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/nat/relay"
)

// magic is the first four bytes of a ping, and includes the format version. No WireGuard message starts with them.
const magic = 'd'<<24 | 'n'<<16 | 'p'<<8 | 1

// tagBytes is the length of the HMAC that ends a ping.
const tagBytes = 16

// ping is the wire format of a ping request or reply. Both have the same length, so a replayed request cannot amplify
// traffic.
type ping struct {
	Magic  uint32
	Answer bool
	// From identifies the sending host. Port is the sender's WireGuard source port, before any NAT.
	From relay.HostID
	Port uint16
	// Run, Tick and Target are echoed in the reply. They identify the sending process, the time of the request and its
	// destination.
	Run    uint64
	Tick   int64
	Target endpoint
	// Seen is set in a reply. It is the source address of the request, as the replying host saw it.
	Seen endpoint
}

type endpoint struct {
	Address [16]byte
	Port    uint16
}

func pack(at netip.AddrPort) endpoint { return endpoint{at.Addr().As16(), at.Port()} }

func (e endpoint) unpack() netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom16(e.Address).Unmap(), e.Port)
}

// secret holds the shared secrets that two hosts derive from their keys by X25519.
type secret struct {
	ping []byte
	// password is what each of the two hosts presents to log in to the other host's relay server.
	password string
}

func agree(own cluster.PrivateKey, other cluster.PublicKey) (s secret, err error) {
	// Any 32 bytes are a valid X25519 key.
	private, _ := ecdh.X25519().NewPrivateKey(own[:])
	public, _ := ecdh.X25519().NewPublicKey(other[:])
	shared, err := private.ECDH(public)
	if err != nil {
		return s, err
	}
	both, err := hkdf.Key(sha256.New, shared, nil, "dnet paths", 2*sha256.Size)
	if err != nil {
		return s, err
	}
	return secret{both[:sha256.Size], hex.EncodeToString(both[sha256.Size:])}, nil
}

func (s secret) tag(body []byte) []byte {
	mac := hmac.New(sha256.New, s.ping)
	_, _ = mac.Write(body) // writing to a hash never fails
	return mac.Sum(nil)[:tagBytes]
}

func (s secret) seal(p ping) []byte {
	p.Magic = magic
	body, _ := binary.Append(nil, binary.BigEndian, p) // cannot fail: ping has a fixed size
	return append(body, s.tag(body)...)
}

// parse decodes a ping without authenticating it. The caller needs the From field to select the secret with which to
// authenticate it.
func parse(packet []byte) (p ping, ok bool) {
	n, err := binary.Decode(packet, binary.BigEndian, &p)
	return p, err == nil && len(packet) == n+tagBytes && p.Magic == magic
}

// sealed reports whether a packet has a valid HMAC for this secret. The packet must have passed parse.
func (s secret) sealed(packet []byte) bool {
	end := len(packet) - tagBytes
	return hmac.Equal(packet[end:], s.tag(packet[:end]))
}
