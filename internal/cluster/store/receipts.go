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

// keyReceipt is the key prefix of the records in which one host acknowledges another's endpoints. The rest of the key is
// the IDs of the network, the acknowledged host and the acknowledging host. There is one record per pair of hosts, so
// the traffic that a new container causes on each host does not grow with the size of the cluster.
const keyReceipt = "global/receipt/"

// receipt is one host's acknowledgement of another's endpoints in a network.
type receipt struct {
	Schema int `json:"schema"`
	// Published is the sequence number (cluster.Place.Published) of the latest endpoint record that the acknowledging
	// host has applied.
	Published int64 `json:"published,omitempty"`
	// Released acknowledges the other host's address releases up to this value of that host's release counter. The
	// acknowledging host has applied those releases and saved the result to disk.
	Released int64 `json:"released,omitempty"`
}

// receiptsOf returns the key prefix of the records that acknowledge a host's endpoints in a network.
func receiptsOf(networkID, node string) string { return keyReceipt + networkID + "/" + node + "/" }

// decodeReceipt decodes a receipt. It returns the zero receipt for an invalid value or an unknown version.
func decodeReceipt(value []byte) (r receipt) {
	if json.Unmarshal(value, &r) != nil || r.Schema < cluster.FirstVersion || r.Schema > cluster.Reads {
		return receipt{}
	}
	return r
}

// toReceipts converts this host's acknowledgements to receipt records. The argument is keyed by network ID, and the
// result by store key.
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

// writeReceipts makes this host's acknowledgement records in the store match the "wanted" map. It writes the records
// that have changed, and deletes the records that the map lacks.
func (a *Acks) writeReceipts(ctx context.Context, wanted map[string]receipt) error {
	var due []string
	for key, r := range wanted {
		// Write the acknowledgement even if its address release counter has decreased. The counter can decrease when the
		// store is restored from a backup.
		if was := a.receipts[key]; r.Schema != was.Schema || r.Published > was.Published || r.Released != was.Released {
			due = append(due, key)
		}
	}
	for key := range a.receipts {
		if _, is := wanted[key]; !is {
			due = append(due, key)
		}
	}
	for keys := range slices.Chunk(due, 2*endpointsPerCommit) {
		for _, key := range keys {
			a.receipts[key] = receipt{} // mark the record as unknown for now: a commit that returns an error may still have been applied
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

// usesReceipts reports whether all hosts support receipts. A receipt holds one host's acknowledgements for one other
// host. Until all hosts support them, each host writes all its acknowledgements to a single record (keyKnown), because
// an older etcd member would reject a worker's receipts. A brief disagreement between hosts about the format only
// delays acknowledgements.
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

// receiptFor extracts from k the acknowledgement of the given host's endpoints and address releases.
func (k known) receiptFor(node string) receipt {
	return receipt{Schema: cluster.FirstVersion, Published: k[node], Released: k[knownReleased+node]}
}

// readReceipts returns the other hosts' acknowledgements of node's endpoints in a network, by host ID.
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

// knowsUntil returns the latest publication sequence number (cluster.Place.Published) that the given host has
// acknowledged for this host's endpoints in a network.
func (a *Acks) knowsUntil(tx cnm.Tx, networkID, node string) (int64, error) {
	if !a.usesReceipts() {
		value, err := get(tx, knownKey(networkID, node))
		return decodeKnown(value)[a.table.Node], err
	}
	value, err := get(tx, receiptsOf(networkID, a.table.Node)+node)
	return decodeReceipt(value).Published, err
}

// knowUntil returns, for each of the given hosts, the latest publication sequence number that it has acknowledged for
// this host's endpoints in a network.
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

// forgetReceipts deletes all acknowledgement records that involve the given host: the records that it wrote, and the
// records that other hosts wrote about its endpoints.
func (a *Acks) forgetReceipts(ctx context.Context, node string) error {
	err := a.table.deleteSome(ctx, keyReceipt, func(key string) bool { return slices.Contains(strings.Split(key[len(keyReceipt):], "/")[1:], node) })
	if errors.Is(err, cnm.Forbidden) && !a.usesReceipts() {
		return nil // an etcd member of an older release forbids this deletion, which must not stop a worker from leaving
	}
	return err
}

// doubtReceipts makes this host write all its per-host acknowledgement records again, since the cluster store may have
// lost some.
func (a *Acks) doubtReceipts() {
	for key := range a.receipts {
		a.receipts[key] = receipt{}
	}
}
