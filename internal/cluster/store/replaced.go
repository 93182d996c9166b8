package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
)

// A restore brings back the networks that were deleted since the backup. Such a network is deleted again if a newer
// network, which is in use, has its name or its subnet.

const (
	// keyReplaced holds a replacedNetworks record. No watch covers it.
	keyReplaced = "global/replaced-networks"
	// mostReplaced is the number of replacements that the store remembers.
	mostReplaced = 100
)

// Replacement describes a restored network that was deleted in favour of a newer one.
type Replacement struct {
	// Deleted is the name of the restored network.
	Deleted string `json:"deleted"`
	// NetworkID is the ID of the newer network.
	NetworkID string `json:"networkID"`
	// Lost names the policies and restrictions that only the deleted network had, or had in another form.
	Lost []string `json:"lost,omitempty"`
	// Added names the policies and permissions that only the newer network has.
	Added []string `json:"added,omitempty"`
}

// replacedNetworks lists the replacements that no operator has acknowledged, oldest first.
type replacedNetworks struct {
	Schema int           `json:"schema"`
	List   []Replacement `json:"list"`
}

func getReplaced(tx cnm.Tx) ([]Replacement, error) {
	value, err := get(tx, keyReplaced)
	var replaced replacedNetworks
	_ = json.Unmarshal(value, &replaced) // a missing or damaged record lists none
	return replaced.List, err
}

// Replacements returns the replacements since the last call of ForgetReplacements on any host.
func (t *Table) Replacements(ctx context.Context) (out []Replacement, err error) {
	err = t.store.View(ctx, func(tx cnm.Tx) (err error) {
		out, err = getReplaced(tx)
		return err
	})
	return out, err
}

// ForgetReplacements clears the list that Replacements returns. On a worker, which may not write the list, it does nothing.
func (t *Table) ForgetReplacements(ctx context.Context) error {
	if t.Restricted(t.Node) {
		return nil
	}
	return t.store.Update(ctx, func(tx cnm.Tx) error {
		if value, err := get(tx, keyReplaced); value == nil {
			return err
		}
		return tx.Delete(keyReplaced)
	})
}

// CheckUnused returns an error if a host that is up has a container on a network.
func (t *Table) CheckUnused(ctx context.Context, n *cnm.Network) error {
	return t.store.View(ctx, func(tx cnm.Tx) error {
		_, err := t.leftovers(tx, n)
		return err
	})
}

// leftovers returns the endpoint records that remain in an unused network. It fails if a host that is up has a container there.
func (t *Table) leftovers(tx cnm.Tx, n *cnm.Network) ([]cnm.KeyValue, error) {
	entries, err := tx.List(keyEndpoint + n.ID + "/")
	for _, entry := range entries {
		p := record.Outline(entry.Key, entry.Value)
		stale := t.Down(p.Node) || (p.Node == t.Node && t.local.Core.View().Endpoint(idOf(entry.Key)) == nil)
		if !stale && !p.HostAccess && !isService(entry.Value) {
			return nil, cnm.E("", cnm.Exists, fmt.Errorf("host %q has the container %q on it", t.NameOf(p.Node), p.Name))
		}
	}
	return entries, err
}

func isService(value []byte) bool {
	p, err := record.Decode[cluster.RemoteEndpoint](value)
	return err == nil && p.Service
}

// ReplaceNetwork deletes an unused network and its services from the store, and notes the replacement. The callback
// deletes the network's address pools, in the same transaction as the network. Nothing happens if the network is gone.
func (t *Table) ReplaceNetwork(ctx context.Context, n *cnm.Network, r Replacement, dropPools func(cnm.Tx) error) error {
	for done := false; !done; {
		err := t.store.Update(ctx, func(tx cnm.Tx) error {
			value, err := get(tx, keyNetwork+n.ID)
			if done = value == nil; done {
				return err
			}
			entries, err := t.leftovers(tx, n)
			if err != nil {
				return err
			}
			if done = len(entries) == 0; !done {
				return dropLeftovers(tx, entries[:min(len(entries), endpointsPerCommit)])
			}
			list, err := getReplaced(tx)
			if err != nil {
				return err
			}
			list = append(list, r)
			return errors.Join(dropPools(tx), tx.Delete(keyName+url.PathEscape(n.Name)), tx.Delete(keyNetwork+n.ID),
				put(tx, keyReplaced, replacedNetworks{Schema: cluster.FirstVersion, List: list[max(0, len(list)-mostReplaced):]}))
		})
		if err != nil {
			return err
		}
	}
	return errors.Join(t.deleteAll(ctx, keyReceipt+n.ID+"/", ""), t.deleteAll(ctx, keyReleased+n.ID+"/", ""))
}

// dropLeftovers deletes endpoint records. It lists the services as deleted, or their hosts would publish them again.
func dropLeftovers(tx cnm.Tx, entries []cnm.KeyValue) error {
	deleted, err := getDeleted(tx)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if _, err := removePlace(tx, entry.Key, record.Outline(entry.Key, entry.Value)); err != nil {
			return err
		}
		if id := idOf(entry.Key); isService(entry.Value) && !slices.Contains(deleted, id) {
			deleted = append(deleted, id)
		}
	}
	return putDeleted(tx, deleted)
}
