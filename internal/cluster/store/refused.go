package store

import (
	"errors"
	"fmt"

	"github.com/docker/libnetwork/internal/cnm"
)

// NoteCopy records the result of an attempt to copy a cluster network to this host, for [Table.Refusal].
func (t *Table) NoteCopy(networkID string, err error) {
	if errors.Is(err, cnm.Forbidden) {
		t.notCopied.Store(networkID, err)
	} else {
		t.notCopied.Delete(networkID)
	}
}

// Refusal returns the reason why this host refuses the cluster network with the given name or ID, such as a route that
// overlaps its subnet. It returns nil if there is no such network, or no such reason.
func (t *Table) Refusal(key string) error {
	for id, n := range t.Networks() {
		if why, refused := t.notCopied.Load(id); refused && n != nil && (id == key || n.Name == key) {
			return cnm.E(fmt.Sprintf("network %q", n.Name), cnm.Forbidden, fmt.Errorf("cannot be used on this host: %w", why.(error)))
		}
	}
	return nil
}
