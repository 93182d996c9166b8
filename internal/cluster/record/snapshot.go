package record

import (
	"encoding/json"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
)

// Snapshot implements State over one revision of the store, for the records of a worker. Read returns nil if there is no such key.
type Snapshot struct {
	Read     func(key string) []byte
	networks map[string]*cnm.Network
}

// Network implements State. It accepts a record of any version, since checks need only the subnets.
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

// Get implements State.
func (s *Snapshot) Get(key string) []byte { return s.Read(key) }

// Worker implements State.
func (*Snapshot) Worker(string) bool { return true }

// Contested implements State. The store has no index by address, so this is left to the hosts that read the record.
func (*Snapshot) Contested(string, netip.Addr, string) bool { return false }
