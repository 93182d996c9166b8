package store

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

// keyReceipt is where a host acknowledges another one's endpoints. The ids of the network, of that other host and of the writer follow.
// With a record for each pair, a container costs each host the same traffic in a cluster of any size.
const keyReceipt = "global/receipt/"

// receipt says what a host knows of another one's endpoints in a network.
type receipt struct {
	Schema int `json:"schema"`
	// Published is the highest cluster.Place.Published that it leads frames to.
	Published int64 `json:"published,omitempty"`
	// Released is the count of keyReleased that it has applied and saved.
	Released int64 `json:"released,omitempty"`
}

// receiptsOf starts the keys of the receipts for a host's endpoints.
func receiptsOf(networkID, node string) string { return keyReceipt + networkID + "/" + node + "/" }

// decodeReceipt returns the zero receipt for what cannot be read.
func decodeReceipt(value []byte) (r receipt) {
	if json.Unmarshal(value, &r) != nil || r.Schema < cluster.FirstVersion || r.Schema > cluster.Reads {
		return receipt{}
	}
	return r
}

// toReceipts returns the receipts that say what this host knows of some networks, by key.
func (t *Table) toReceipts(networks map[string]known) map[string]receipt {
	out := make(map[string]receipt)
	for networkID, k := range networks {
		for entry := range k {
			if node := strings.TrimPrefix(entry, knownReleased); entry != knownPolicies {
				out[receiptsOf(networkID, node)+t.Node] = receipt{cluster.FirstVersion, k[node], k[knownReleased+node]}
			}
		}
	}
	return out
}

// writeReceipts writes the receipts that say something new, and deletes those that are not wanted any more.
func (t *Table) writeReceipts(ctx context.Context, wanted map[string]receipt) error {
	var due []string
	for key, r := range wanted {
		// Counts also go back, with a restored store.
		if was := t.receipts[key]; r.Schema != was.Schema || r.Published > was.Published || r.Released != was.Released {
			due = append(due, key)
		}
	}
	for key := range t.receipts {
		if _, is := wanted[key]; !is {
			due = append(due, key)
		}
	}
	for keys := range slices.Chunk(due, 2*together) {
		for _, key := range keys {
			t.receipts[key] = receipt{} // a commit that fails may have been made
		}
		err := t.store.Update(ctx, func(tx cnm.Tx) (err error) {
			for _, key := range keys {
				if r, is := wanted[key]; is {
					err = errors.Join(err, put(tx, key, r))
				} else {
					err = errors.Join(err, tx.Delete(key))
				}
			}
			return err
		})
		if err != nil {
			return err
		}
		for _, key := range keys {
			if t.receipts[key] = wanted[key]; wanted[key] == (receipt{}) {
				delete(t.receipts, key)
			}
		}
	}
	return nil
}

// listReceipts returns what the other hosts know of a host's endpoints in a network, by their ids.
func listReceipts(tx cnm.Tx, networkID, node string) (map[string]receipt, error) {
	entries, err := tx.List(receiptsOf(networkID, node))
	out := make(map[string]receipt, len(entries))
	for _, entry := range entries {
		out[idOf(entry.Key)] = decodeReceipt(entry.Value)
	}
	return out, err
}

// knowsUntil returns up to which cluster.Place.Published a host knows this one's endpoints in a network.
func (t *Table) knowsUntil(tx cnm.Tx, networkID, node string) (int64, error) {
	if t.isLegacy(node) {
		return t.legacyKnowsUntil(tx, networkID, node)
	}
	value, err := get(tx, receiptsOf(networkID, t.Node)+node)
	return decodeReceipt(value).Published, err
}

// knowUntil is knowsUntil for many hosts, by their ids.
func (t *Table) knowUntil(ctx context.Context, networkID string, nodes []string) (known, error) {
	out := make(known)
	err := t.store.View(ctx, func(tx cnm.Tx) error {
		there, err := listReceipts(tx, networkID, t.Node)
		for _, node := range nodes {
			if out[node] = there[node].Published; err == nil && t.isLegacy(node) {
				out[node], err = t.legacyKnowsUntil(tx, networkID, node)
			}
		}
		return err
	})
	return out, err
}

// forgetReceipts deletes the receipts of a host, and those for its endpoints.
func (t *Table) forgetReceipts(ctx context.Context, node string) error {
	return t.deleteSome(ctx, keyReceipt, func(key string) bool { return slices.Contains(strings.Split(key[len(keyReceipt):], "/")[1:], node) })
}

// doubtReceipts has all receipts written again, since the store may have lost some.
func (t *Table) doubtReceipts() {
	for key := range t.receipts {
		t.receipts[key] = receipt{}
	}
}
