package record

import (
	"encoding/json"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
)

// Snapshot implements State over one revision of the store, for checking a worker's writes. Its Read function must
// return nil for a missing key.
type Snapshot struct {
	Read     func(key string) []byte
	networks map[string]*cnm.Network
}

// Network returns the network with the given ID, or nil. It ignores the record's format version, because validating an
// endpoint needs only the network's subnets.
func (s *Snapshot) Network(id string) *cnm.Network {
	n, known := s.networks[id]
	if known {
		return n
	}
	if json.Unmarshal(s.Read(Networks+id), &n) != nil {
		n = nil
	}
	if s.networks == nil {
		s.networks = make(map[string]*cnm.Network)
	}
	s.networks[id] = n
	return n
}

// Get returns the value at key, or nil if there is none.
func (s *Snapshot) Get(key string) []byte { return s.Read(key) }

// Worker always returns true, because a Snapshot is used only for a worker's records.
func (*Snapshot) Worker(string) bool { return true }

// Contested always returns false. The store has no index by address, so duplicate addresses are detected by the hosts
// that read the record.
func (*Snapshot) Contested(string, netip.Addr, string) bool { return false }
