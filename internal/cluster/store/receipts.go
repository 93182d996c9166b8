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
func (a *Acks) toReceipts(networks map[string]known) map[string]receipt {
	out := make(map[string]receipt)
	for networkID, k := range networks {
		for entry := range k {
			if node := strings.TrimPrefix(entry, knownReleased); entry != knownPolicies {
				out[receiptsOf(networkID, node)+a.table.Node] = k.receiptFor(node)
			}
		}
	}
	return out
}

// writeReceipts writes the receipts that say something new, and deletes those that are not wanted any more.
func (a *Acks) writeReceipts(ctx context.Context, wanted map[string]receipt) error {
	var due []string
	for key, r := range wanted {
		// Counts also go back, with a restored store.
		if was := a.receipts[key]; r.Schema != was.Schema || r.Published > was.Published || r.Released != was.Released {
			due = append(due, key)
		}
	}
	for key := range a.receipts {
		if _, is := wanted[key]; !is {
			due = append(due, key)
		}
	}
	for keys := range slices.Chunk(due, 2*together) {
		for _, key := range keys {
			a.receipts[key] = receipt{} // a commit that fails may have been made
		}
		err := a.table.store.Update(ctx, func(tx cnm.Tx) (err error) {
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
			if a.receipts[key] = wanted[key]; wanted[key] == (receipt{}) {
				delete(a.receipts, key)
			}
		}
	}
	return nil
}

// usesReceipts reports whether all hosts can. Until then each host lists all others in its record of keyKnown, and writes no receipt:
// an administrator host without them would refuse those of a worker. While hosts disagree on the form, acknowledgements are only late.
func (a *Acks) usesReceipts() bool {
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	for _, h := range a.table.others {
		if !h.Receipts {
			return false
		}
	}
	return true
}

// receiptFor returns what a list says of a host's endpoints.
func (k known) receiptFor(node string) receipt {
	return receipt{Schema: cluster.FirstVersion, Published: k[node], Released: k[knownReleased+node]}
}

// readReceipts returns what the other hosts know of a host's endpoints in a network, by their ids.
func (a *Acks) readReceipts(tx cnm.Tx, networkID, node string) (map[string]receipt, error) {
	out := make(map[string]receipt)
	if !a.usesReceipts() {
		lists, err := listKnown(tx, knownKey(networkID, ""))
		for writer, k := range lists {
			out[writer] = k.receiptFor(node)
		}
		return out, err
	}
	entries, err := tx.List(receiptsOf(networkID, node))
	for _, entry := range entries {
		out[idOf(entry.Key)] = decodeReceipt(entry.Value)
	}
	return out, err
}

// knowsUntil returns up to which cluster.Place.Published a host knows this one's endpoints in a network.
func (a *Acks) knowsUntil(tx cnm.Tx, networkID, node string) (int64, error) {
	if !a.usesReceipts() {
		value, err := get(tx, knownKey(networkID, node))
		return decodeKnown(value)[a.table.Node], err
	}
	value, err := get(tx, receiptsOf(networkID, a.table.Node)+node)
	return decodeReceipt(value).Published, err
}

// knowUntil is knowsUntil for many hosts, by their ids.
func (a *Acks) knowUntil(ctx context.Context, networkID string, nodes []string) (known, error) {
	var there map[string]receipt
	err := a.table.store.View(ctx, func(tx cnm.Tx) (err error) {
		there, err = a.readReceipts(tx, networkID, a.table.Node)
		return err
	})
	out := make(known)
	for _, node := range nodes {
		out[node] = there[node].Published
	}
	return out, err
}

// forgetReceipts deletes the receipts of a host, and those for its endpoints.
func (a *Acks) forgetReceipts(ctx context.Context, node string) error {
	err := a.table.deleteSome(ctx, keyReceipt, func(key string) bool { return slices.Contains(strings.Split(key[len(keyReceipt):], "/")[1:], node) })
	if errors.Is(err, cnm.Forbidden) && !a.usesReceipts() {
		return nil // a worker can still leave by an administrator host that knows no receipts
	}
	return err
}

// doubtReceipts has all receipts written again, since the store may have lost some.
func (a *Acks) doubtReceipts() {
	for key := range a.receipts {
		a.receipts[key] = receipt{}
	}
}
