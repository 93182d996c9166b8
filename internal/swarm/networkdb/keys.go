package networkdb

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/memberlist"

	"github.com/docker/libnetwork/internal/cnm"
)

// SetKey adds a key to the keyring, so that messages encrypted with it can be decrypted. To rotate keys, add the new
// key on every node, then make it primary on every node, then remove the old one.
func (d *NetworkDB) SetKey(key []byte) error {
	const op = "set key"
	if err := memberlist.ValidateKey(key); err != nil {
		return cnm.E(op, cnm.Invalid, fmt.Errorf("key: %w", errKeySize))
	}
	return d.withRing(op, func(ring *memberlist.Keyring) error { return ring.AddKey(key) })
}

// SetPrimaryKey selects the key in the keyring that encrypts outgoing messages.
func (d *NetworkDB) SetPrimaryKey(key []byte) error {
	const op = "set primary key"
	return d.withRing(op, func(ring *memberlist.Keyring) error {
		if !hasKey(ring, key) {
			return cnm.E(op, cnm.NotFound, errors.New("the key is not in the ring: set it first"))
		}
		return ring.UseKey(key)
	})
}

// RemoveKey removes a key from the keyring. An unknown key is not an error, but the primary key cannot be removed.
func (d *NetworkDB) RemoveKey(key []byte) error {
	const op = "remove key"
	return d.withRing(op, func(ring *memberlist.Keyring) error {
		if !hasKey(ring, key) {
			return nil
		}
		primary := ring.GetPrimaryKey()
		if bytes.Equal(key, primary) {
			return cnm.E(op, cnm.Forbidden, errors.New("it is the primary key: make another one primary first"))
		}
		// Move the key to the end of the keyring before removing it. Removing any other key is a data race: memberlist
		// shifts the keys behind it within a slice that other goroutines are reading. UseKey moves a key to the front
		// and makes it primary, so call UseKey for each key behind this one. Briefly changing the primary key is
		// harmless, because during a key rotation every node already has those keys.
		keys := slices.Clone(ring.GetKeys())
		for _, behind := range keys[slices.IndexFunc(keys, func(k []byte) bool { return bytes.Equal(k, key) })+1:] {
			if err := ring.UseKey(behind); err != nil {
				return err
			}
		}
		if err := ring.UseKey(primary); err != nil {
			return err
		}
		return ring.RemoveKey(key)
	})
}

func hasKey(ring *memberlist.Keyring, key []byte) bool {
	return slices.ContainsFunc(ring.GetKeys(), func(k []byte) bool { return bytes.Equal(k, key) })
}

// withRing calls fn with the keyring while holding ringMu.
func (d *NetworkDB) withRing(op string, fn func(*memberlist.Keyring) error) error {
	if d.ring == nil {
		return cnm.E(op, cnm.Forbidden, errors.New("the database was started without keys: start it with some"))
	}
	d.ringMu.Lock()
	defer d.ringMu.Unlock()
	return cnm.Wrap(op, fn(d.ring))
}
