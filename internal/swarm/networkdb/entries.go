package networkdb

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/swarm/networkdb/message"
)

// CreateEntry creates an entry owned by this node. It returns Exists if the key is in use, even by another node, and
// Forbidden if this node has not joined the network.
func (d *NetworkDB) CreateEntry(table, network, key string, value []byte) error {
	return d.change("create", message.Create, table, network, key, value)
}

// UpdateEntry changes the value of an entry. It returns NotFound if there is no such entry, and Forbidden if another
// node owns it.
func (d *NetworkDB) UpdateEntry(table, network, key string, value []byte) error {
	return d.change("update", message.Update, table, network, key, value)
}

// DeleteEntry deletes an entry. It returns NotFound if there is no such entry, and Forbidden if another node owns it.
func (d *NetworkDB) DeleteEntry(table, network, key string) error {
	return d.change("delete", message.Delete, table, network, key, nil)
}

func (d *NetworkDB) change(verb string, action message.Action, table, network, key string, value []byte) error {
	op := fmt.Sprintf("%s entry %q of table %q in network %q", verb, key, table, network)
	if err := checkEntry(op, network, table, key, value); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.state.joined(network)
	switch {
	case d.closed:
		return cnm.E(op, cnm.Forbidden, errClosed)
	case n == nil:
		return cnm.E(op, cnm.Forbidden, errNotJoined)
	}
	id := entryID{table, key}
	shown, mine := d.state.shown(network, table, key), d.state.own(n, id)
	switch {
	case action == message.Create && mine != nil:
		return cnm.E(op, cnm.Exists, nil)
	case action == message.Create && shown != nil:
		return cnm.E(op, cnm.Exists, fmt.Errorf("node %q has it", shown.owner))
	case action != message.Create && mine == nil && shown != nil:
		return cnm.E(op, cnm.Forbidden, fmt.Errorf("it belongs to node %q", shown.owner))
	case action != message.Create && mine == nil:
		return cnm.E(op, cnm.NotFound, nil)
	}
	growth := sizeOf(id, value)
	if mine != nil {
		growth -= mine.size()
	}
	if action != message.Delete && growth > 0 && d.state.bytes+growth > d.config.MaxBytes {
		return cnm.E(op, cnm.Exhausted, fmt.Errorf("all entries take %d bytes, of %d at most", d.state.bytes, d.config.MaxBytes))
	}
	value = bytes.Clone(value)
	if action == message.Delete {
		value = mine.value
	}
	d.state.setOwn(n, id, value, action, time.Now())
	d.scheduleRepeat(n)
	d.wake()
	return nil
}

// Entry is a table entry, as FindEntry and WalkTable report it.
type Entry struct {
	NetworkID, Table, Key string
	Value                 []byte
	// Owner is the name of the node that owns the entry.
	Owner string
}

// GetEntry returns the value of an entry, whichever node owns it.
func (d *NetworkDB) GetEntry(table, network, key string) ([]byte, error) {
	e, err := d.FindEntry(table, network, key)
	return e.Value, err
}

// FindEntry returns an entry, or NotFound if it does not exist or is hidden.
func (d *NetworkDB) FindEntry(table, network, key string) (Entry, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.state.shown(network, table, key)
	if e == nil {
		op := fmt.Sprintf("get entry %q of table %q in network %q", key, table, network)
		if d.state.joined(network) == nil {
			return Entry{}, cnm.E(op, cnm.NotFound, errNotJoined)
		}
		return Entry{}, cnm.E(op, cnm.NotFound, nil)
	}
	return e.public(network), nil
}

func (e *entry) public(network string) Entry {
	return Entry{NetworkID: network, Table: e.table, Key: e.key, Value: bytes.Clone(e.value), Owner: e.owner}
}

// WalkTable calls fn for each entry of a table in all joined networks, in no particular order, until fn returns true.
// It iterates over a snapshot, so fn may call the database.
func (d *NetworkDB) WalkTable(table string, fn func(Entry) (stop bool)) {
	for _, e := range d.table(table) {
		if fn(e) {
			return
		}
	}
}

func (d *NetworkDB) table(table string) (found []Entry) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, n := range d.state.networks {
		for id, place := range n.slots {
			if id.table == table && place.shown != nil {
				found = append(found, place.shown.public(n.id))
			}
		}
	}
	return found
}

// Watch reports changes to entries, starting with a [CreateEvent] for each existing entry. An empty table, network or
// key matches all. This node's own changes are included; each event names the entry's owner.
//
// A slow reader gets only the latest state of each entry: consecutive changes are merged, and dropped if they cancel
// out. The caller must call cancel to end the watch. The channel is closed then, or when the database is closed.
func (d *NetworkDB) Watch(table, network, key string) (events <-chan Event, cancel func()) {
	w := newWatcher(table, network, key)
	ctx, stop := context.WithCancel(d.ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		stop()
		close(w.events)
		return w.events, func() {}
	}
	for _, n := range d.state.networks {
		for id, place := range n.slots {
			if s := (subject{n.id, id}); place.shown != nil && w.matches(s) {
				w.offer(s, nil, place.shown)
			}
		}
	}
	d.state.watchers[w] = true
	d.running.Go(func() { w.run(ctx) })
	return w.events, func() {
		d.mu.Lock()
		delete(d.state.watchers, w)
		d.mu.Unlock()
		stop()
	}
}
