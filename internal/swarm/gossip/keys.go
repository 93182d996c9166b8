package gossip

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

// Key is a gossip encryption key. Its secret is an AES key of 16, 24 or 32 bytes.
type Key = cluster.Key

// Ring returns the keys' secrets in the order that Options.Keys and Rotate expect, with the primary key first. If there
// are several keys, the second oldest is the primary, because a cluster manager hands out up to three: previous,
// current and next. Ring returns Invalid if a secret has the wrong size.
func Ring(keys []Key) ([][]byte, error) {
	own, err := cluster.SortKeys(keys)
	if err != nil {
		return nil, err
	}
	var out [][]byte
	for _, key := range own {
		out = append(out, bytes.Clone(key.Secret))
	}
	if len(out) > 1 {
		out[0], out[1] = out[1], out[0]
	}
	return out, nil
}

// Rotate replaces the node's keys. It adds the new keys, makes the first one primary, and only then removes the old
// ones, so that messages from other nodes can be decrypted throughout.
func (a *Agent) Rotate(keys [][]byte) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.keys) == 0 || len(keys) == 0 {
		if len(a.keys) == len(keys) {
			return nil
		}
		return cnm.E("rotate keys", cnm.Forbidden, fmt.Errorf("the node has %d keys and was given %d: restart the agent to turn encryption on or off", len(a.keys), len(keys)))
	}
	for _, key := range keys {
		if err := a.db.SetKey(key); err != nil {
			return cnm.Wrap("rotate keys", err)
		}
	}
	if err := a.db.SetPrimaryKey(keys[0]); err != nil {
		return cnm.Wrap("rotate keys", err)
	}
	for _, old := range a.keys {
		if !slices.ContainsFunc(keys, func(key []byte) bool { return bytes.Equal(key, old) }) {
			if err := a.db.RemoveKey(old); err != nil {
				return cnm.Wrap("rotate keys", err)
			}
		}
	}
	a.keys = keys
	return nil
}
