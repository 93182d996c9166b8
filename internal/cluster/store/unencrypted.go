package store

import (
	"fmt"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

// obstacle returns the reason why two hosts cannot share an unencrypted tunnel, or "" if they can.
func obstacle(own, other cluster.Host) string {
	switch {
	case own.BehindNAT():
		return "this host is behind NAT"
	case other.BehindNAT():
		return fmt.Sprintf("host %q is behind NAT", other.Name)
	case own.Address.IsValid() && other.Address.IsValid() && own.Address.Is4() != other.Address.Is4():
		return fmt.Sprintf("host %q uses another IP family than this one", other.Name)
	}
	return ""
}

// CheckUnencrypted returns an error if an unencrypted tunnel cannot connect this host to every host that has containers
// in a network. An empty networkID checks all hosts. Containers on worker hosts are ignored; otherwise a worker could
// lock all other hosts out of the network by publishing a false record.
func (t *Table) CheckUnencrypted(networkID string) error {
	own, concerned := t.local.Record(), make(map[string]bool)
	t.mu.Lock()
	for node := range t.tunneling[networkID] {
		concerned[node] = !restricted(t.admissions, node)
	}
	t.mu.Unlock()
	for _, h := range append(t.Others(), own) {
		if reason := obstacle(own, h); reason != "" && (networkID == "" || concerned[h.ID] || own.BehindNAT()) {
			return cnm.E("", cnm.Unsupported, fmt.Errorf("%s, which an unencrypted overlay network cannot cross; use an encrypted one", reason))
		}
	}
	return nil
}
