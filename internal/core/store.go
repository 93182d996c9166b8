package core

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/docker/libnetwork/internal/cnm"
)

// Key prefixes in the store. IDs contain no slash, so keys of different kinds never collide.
const (
	keyNetwork  = "network/"
	keyEndpoint = "endpoint/"
	keySandbox  = "sandbox/"
	keyMessage  = "outbox/"
	// keyDamaged is the prefix under which unreadable records are kept, unchanged.
	keyDamaged = "damaged/"
)

// batch gathers the writes of one commit.
type batch struct {
	puts    []cnm.KeyValue
	deletes []string
	err     error
}

func (b *batch) put(key string, record any) {
	value, err := json.Marshal(record)
	if err != nil {
		b.err = errors.Join(b.err, fmt.Errorf("record %q: %w", key, err))
		return
	}
	b.puts = append(b.puts, cnm.KeyValue{Key: key, Value: value})
}

// write adds the new record of each pair to the batch. If the "back" parameter is true (a rollback), it adds the old
// record instead. The "today" callback sets each record's schema version.
func write[R any](b *batch, pairs []cnm.Pair[R], back bool, key func(*R) string, today func(R) *R) {
	for _, p := range pairs {
		if back {
			p.Was, p.Is = p.Is, p.Was
		}
		switch p.Is {
		case p.Was:
		case nil:
			b.deletes = append(b.deletes, key(p.Was))
		default:
			b.put(key(p.Is), today(*p.Is))
		}
	}
}

func (b *batch) change(c *cnm.Change, back bool) {
	for _, p := range c.Entries {
		switch {
		case !back:
			b.puts = append(b.puts, *p.Is)
		case p.Was != nil:
			b.puts = append(b.puts, *p.Was)
		default:
			b.deletes = append(b.deletes, p.Is.Key)
		}
	}
	write(b, c.Networks, back, func(n *cnm.Network) string { return keyNetwork + n.ID }, func(n cnm.Network) *cnm.Network { n.Schema = n.StoredVersion(); return &n })
	write(b, c.Endpoints, back, func(e *cnm.Endpoint) string { return keyEndpoint + e.ID }, func(e cnm.Endpoint) *cnm.Endpoint { e.Schema = cnm.SchemaVersion; return &e })
	write(b, c.Sandboxes, back, func(s *cnm.Sandbox) string { return keySandbox + s.ID }, func(s cnm.Sandbox) *cnm.Sandbox { s.Schema = s.StoredVersion(); return &s })
	write(b, c.Messages, back, func(m *cnm.Message) string { return keyMessage + m.Key() }, func(m cnm.Message) *cnm.Message { m.Schema = cnm.SchemaVersion; return &m })
}

// record writes a change's new records to the store or, if back is true, restores the old ones.
func (c *Core) record(ctx context.Context, change *cnm.Change, back bool) error {
	var b batch
	b.change(change, back)
	if len(b.puts)+len(b.deletes) == 0 {
		return nil
	}
	return c.update(ctx, &b)
}

// update writes a batch in one transaction.
func (c *Core) update(ctx context.Context, b *batch) error {
	if b.err != nil {
		return cnm.E("", cnm.Internal, b.err)
	}
	return c.store.Update(ctx, func(tx cnm.Tx) error {
		for _, key := range b.deletes {
			if err := tx.Delete(key); err != nil {
				return err
			}
		}
		for _, entry := range b.puts {
			if err := tx.Put(entry.Key, entry.Value); err != nil {
				return err
			}
		}
		return nil
	})
}

// WriteMessages adds and deletes outbox messages in one store transaction. It implements outbox.Store.
func (c *Core) WriteMessages(ctx context.Context, pairs ...cnm.Pair[cnm.Message]) error {
	var b batch
	b.change(&cnm.Change{Messages: pairs}, false)
	return c.update(ctx, &b)
}

// Load reads the records from the store, without checking the kernel. It returns the outbox messages that earlier
// processes left undelivered. An unreadable record is logged and moved aside. A later repair finds that record's kernel
// objects orphaned, and deletes them.
func (c *Core) Load(ctx context.Context) ([]*cnm.Message, error) {
	var l loaded
	err := c.store.View(ctx, func(tx cnm.Tx) error {
		l = loaded{}
		if err := l.read(tx); err != nil {
			return err
		}
		return c.migrate(tx, &l)
	})
	if err != nil {
		return nil, err
	}
	l.connect()
	c.noteDamage(ctx, &l)
	c.records.Put(&l.Change)
	return l.messages, nil
}

// setAside moves unreadable records under keyDamaged, and writes the result of the migration.
func (c *Core) setAside(ctx context.Context, l *loaded) error {
	b := l.migrated
	for key, damage := range l.damaged {
		b.deletes = append(b.deletes, key)
		b.puts = append(b.puts, cnm.KeyValue{Key: keyDamaged + key, Value: damage.value})
	}
	if len(l.damaged) > 0 {
		b.put(keyLosses, l.losses)
	}
	if len(b.puts)+len(b.deletes) == 0 {
		return nil
	}
	return c.update(ctx, &b)
}

// loaded collects what Load reads from the store.
type loaded struct {
	cnm.Change
	messages []*cnm.Message
	damaged  map[string]damage
	losses   []Loss
	// migrated has the writes that bring the store to the current format.
	migrated batch
}

type damage struct {
	value []byte
	err   error
}

func (l *loaded) read(tx cnm.Tx) error {
	l.damaged = make(map[string]damage)
	networks, err := readAll(tx, l, keyNetwork, func(n *cnm.Network, key string) (int, bool) { return n.Schema, keyNetwork+n.ID == key })
	if err != nil {
		return err
	}
	l.Networks = networks
	if l.Endpoints, err = readAll(tx, l, keyEndpoint, func(e *cnm.Endpoint, key string) (int, bool) { return e.Schema, keyEndpoint+e.ID == key }); err != nil {
		return err
	}
	if l.Sandboxes, err = readAll(tx, l, keySandbox, func(s *cnm.Sandbox, key string) (int, bool) { return s.Schema, keySandbox+s.ID == key }); err != nil {
		return err
	}
	messages, err := readAll(tx, l, keyMessage, func(m *cnm.Message, _ string) (int, bool) {
		return m.Schema, m.IPAM != "" || m.Network != nil
	})
	for _, m := range messages {
		l.messages = append(l.messages, m.Is)
	}
	if err != nil {
		return err
	}
	l.losses, err = readLosses(tx)
	return err
}

// readAll reads all records under a key prefix. It fails on a record with a newer schema, because skipping that record
// would cause its kernel objects to be deleted as garbage.
func readAll[R any](tx cnm.Tx, l *loaded, prefix string, check func(r *R, key string) (schema int, fits bool)) ([]cnm.Pair[R], error) {
	entries, err := tx.List(prefix)
	if err != nil {
		return nil, err
	}
	var out []cnm.Pair[R]
	for _, entry := range entries {
		r := new(R)
		if err := json.Unmarshal(entry.Value, r); err != nil {
			l.damaged[entry.Key] = damage{entry.Value, err}
			continue
		}
		schema, fits := check(r, entry.Key)
		if versioned, is := any(r).(interface{ StoredVersion() int }); schema > cnm.SchemaVersion && (!is || schema > versioned.StoredVersion()) {
			return nil, tooNew(entry.Key, schema)
		}
		if schema < 1 || !fits {
			l.damaged[entry.Key] = damage{entry.Value, errors.New("its schema version or identity is invalid")}
			continue
		}
		out = append(out, cnm.Pair[R]{Is: r})
	}
	return out, nil
}

func tooNew(key string, schema int) error {
	return cnm.E("", cnm.Unsupported, fmt.Errorf("record %q: has schema version %d, this version knows up to %d; use a newer version", key, schema, cnm.SchemaVersion))
}

// connect marks endpoints without a network as damaged, and detaches endpoints whose sandbox has no record.
func (l *loaded) connect() {
	networks, sandboxes := make(map[string]bool), make(map[string]bool)
	for _, p := range l.Networks {
		networks[p.Is.ID] = true
	}
	for _, p := range l.Sandboxes {
		sandboxes[p.Is.ID] = true
	}
	var kept []cnm.Pair[cnm.Endpoint]
	for _, p := range l.Endpoints {
		if !networks[p.Is.NetworkID] {
			value, _ := json.Marshal(p.Is) // cannot fail: it was decoded from JSON
			l.damaged[keyEndpoint+p.Is.ID] = damage{value, fmt.Errorf("its network %q has no record", p.Is.NetworkID)}
			continue
		}
		if p.Is.SandboxID != "" && !sandboxes[p.Is.SandboxID] {
			p.Is = Detached(p.Is)
		}
		kept = append(kept, p)
	}
	l.Endpoints = kept
}
