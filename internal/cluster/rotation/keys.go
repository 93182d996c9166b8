package rotation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

// keyEncryption is the local store's key for this host's WireGuard keys.
const keyEncryption = "encryption"

// LoadKeys copies this host's WireGuard keys from the local store into the host's record (cnm.Self). It generates a key
// if none is stored, or that one is damaged. If WireGuard is unavailable, it puts the reason in the record instead.
func (r *Rotation) LoadKeys(ctx context.Context, disk cnm.Store) {
	r.Core.CheckEntry(ctx, keyEncryption, func(value []byte) error { return decodeKeys(value, new(cluster.Keys)) })
	var err error
	if r.kernel, err = r.Host.WireGuard(""); err != nil {
		err = cnm.E("", cnm.Unsupported,
			errors.New("this program has not linked encryption: import github.com/docker/libnetwork/encryption, or create the network with encrypted=false"))
	} else if r.keys, err = loadKeys(ctx, disk); err != nil {
		r.Log.Error("restore: encrypted networks are unavailable", "error", err)
	}
	r.Core.LoadSelf(func(self *cnm.Self) {
		self.NoWireGuard = err
		if err == nil {
			self.WireGuard, self.Rotation = linksFor(r.keys), r.keys.Rotation
		}
	})
}

// ForgetKeys deletes a host's WireGuard keys from its local store.
func ForgetKeys(ctx context.Context, disk cnm.Store) error {
	return disk.Update(ctx, func(tx cnm.Tx) error { return tx.Delete(keyEncryption) })
}

func loadKeys(ctx context.Context, disk cnm.Store) (*cluster.Keys, error) {
	keys := new(cluster.Keys)
	err := disk.View(ctx, func(tx cnm.Tx) error {
		value, err := tx.Get(keyEncryption)
		if err != nil {
			return err
		}
		return decodeKeys(value, keys)
	})
	if errors.Is(err, cnm.NotFound) {
		keys, err = createKeys(ctx, disk)
	}
	if err != nil {
		return nil, cnm.E(fmt.Sprintf("record %q: read this host's keys", keyEncryption), cnm.KindOf(err), err)
	}
	return keys, nil
}

func decodeKeys(value []byte, keys *cluster.Keys) error {
	err := json.Unmarshal(value, keys)
	if err == nil && keys.Own.Port == 0 {
		err = errors.New("it has no key")
	}
	return cmp.Or(cnm.CheckVersion(keys.Schema, cnm.SchemaVersion), err)
}

func createKeys(ctx context.Context, disk cnm.Store) (*cluster.Keys, error) {
	keys, err := cluster.NewKeys(time.Now())
	if err != nil {
		return nil, err
	}
	value, err := json.Marshal(keys)
	if err != nil {
		return nil, err
	}
	return keys, disk.Update(ctx, func(tx cnm.Tx) error { return tx.Put(keyEncryption, value) })
}

// commitKeys stores new keys, replaces the WireGuard links and updates this host's own record, as one change.
func (r *Rotation) commitKeys(ctx context.Context, keys *cluster.Keys) error {
	value, err := json.Marshal(keys)
	if err != nil {
		return err
	}
	links := linksFor(keys)
	return r.Core.SetSelf(ctx, func(self *cnm.Self) { self.WireGuard, self.Rotation, self.RotationWaits = links, keys.Rotation, "" },
		cnm.KeyValue{Key: keyEncryption, Value: value})
}

func linksFor(keys *cluster.Keys) (out []cnm.WireGuardLink) {
	for _, k := range keys.All() {
		public := k.Key.Public()
		out = append(out, cnm.WireGuardLink{Name: public.Link(), Address: public.Address(), PrivateKey: k.Key.Secret(), PublicKey: public, Port: k.Port})
	}
	return out
}

// Received returns the number of bytes received from each other host, by WireGuard public key. It returns nil on a host
// without WireGuard.
func (r *Rotation) Received(ctx context.Context) map[cluster.PublicKey]int64 {
	links := r.Core.View().Self().WireGuard
	if links == nil {
		return nil
	}
	received := make(map[cluster.PublicKey]int64)
	for _, link := range links {
		by, err := r.kernel.Received(ctx, link.Name)
		if err != nil {
			r.Log.Debug("read the counters of traffic from other hosts", "error", err)
		}
		for key, bytes := range by {
			received[key] += bytes
		}
	}
	return received
}
