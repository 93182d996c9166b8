package record

import (
	"encoding/json"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
)

// Snapshot is a view of the cluster store at one revision, against which a worker's writes are checked. It implements
// State. The function in its Read field must return nil for a missing key.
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

// Contested would report whether an endpoint on another host has the same IP address, but always returns false because
// the store has no index by address. Each host detects duplicate addresses later, when it reads the endpoint's record.
func (*Snapshot) Contested(string, netip.Addr, string) bool { return false }
