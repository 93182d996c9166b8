package lease

import (
	"context"
	"maps"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

const prefixNetwork = "lease/network/"

// Network is a network of the dnet daemon that Docker uses under a different ID, which Docker chose.
type Network struct {
	ID string
	// Granted is when Docker's network ID was mapped to this network.
	Granted time.Time
	// Ignored describes an option of Docker's network that has no effect, if there is one.
	Ignored string
}

type networkRecord struct {
	Schema  int       `json:"schema"`
	ID      string    `json:"id"`
	Granted time.Time `json:"granted"`
	Ignored string    `json:"ignored,omitempty"`
}

// SetNetwork maps Docker's network ID (engineID) to the ID of a network of the dnet daemon (networkID). An empty
// networkID deletes the mapping. The "ignored" parameter is stored as [Network.Ignored].
func (b *Book) SetNetwork(ctx context.Context, engineID, networkID, ignored string) error {
	release, err := b.acquire(ctx)
	if err != nil {
		return err
	}
	defer release()
	granted := b.now()
	err = b.store.Update(ctx, func(t cnm.Tx) error {
		if networkID != "" {
			return put(t, prefixNetwork+engineID, networkRecord{Schema: schema, ID: networkID, Granted: granted, Ignored: ignored})
		}
		return t.Delete(prefixNetwork + engineID)
	})
	if err != nil {
		return err
	}
	if networkID == "" {
		delete(b.networks, engineID)
	} else {
		b.networks[engineID] = Network{networkID, granted, ignored}
	}
	return nil
}

// Networks returns the daemon's networks that Docker uses, keyed by Docker's network ID.
func (b *Book) Networks(ctx context.Context) (map[string]Network, error) {
	release, err := b.acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	return maps.Clone(b.networks), nil
}

func loadNetworks(ctx context.Context, store cnm.Store) (map[string]Network, error) {
	out := make(map[string]Network)
	err := store.View(ctx, func(t cnm.Tx) error {
		all, err := t.List(prefixNetwork)
		for _, entry := range all {
			var rec networkRecord
			if err := decode(entry.Key, entry.Value, &rec, &rec.Schema); err != nil {
				return err
			}
			out[strings.TrimPrefix(entry.Key, prefixNetwork)] = Network{rec.ID, rec.Granted, rec.Ignored}
		}
		return err
	})
	return out, err
}
