package core

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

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
	// keyTold is the key prefix under which schemas 1 and 2 noted the networks and endpoints that a plugin had been told
	// about. Outbox messages have replaced these notes.
	keyTold = "told/"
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
// record instead. The "today" callback converts each record to the current schema, because the record may have been
// read in an older one.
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
	write(b, c.Sandboxes, back, func(s *cnm.Sandbox) string { return keySandbox + s.ID }, func(s cnm.Sandbox) *cnm.Sandbox { s.Schema = cnm.SchemaVersion; return &s })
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
	err := c.store.View(ctx, func(tx cnm.Tx) error { l = loaded{}; return l.read(tx) })
	if err != nil {
		return nil, err
	}
	l.connect()
	c.dropExecChecks(&l)
	c.noteDamage(ctx, &l)
	c.records.Put(&l.Change)
	return l.messages, nil
}

// dropExecChecks removes health checks that run a command ("exec:") from the services of cluster networks. Such a check
// cannot be trusted. Another host could have forged it, and earlier releases stored the check locally when they took
// over that host's service.
func (c *Core) dropExecChecks(l *loaded) {
	global := make(map[string]bool)
	for _, p := range l.Networks {
		global[p.Is.ID] = p.Is.Scope == cnm.Global
	}
	for _, p := range l.Endpoints {
		if ep := p.Is; global[ep.NetworkID] && strings.HasPrefix(ep.HealthCheck, cnm.CheckByProgram) {
			c.log.Warn("load: dropped an exec health check that another host wrote; an earlier release may have run it", "service", ep.Name, "check", ep.HealthCheck)
			ep.HealthCheck, l.edited = "", append(l.edited, ep)
		}
	}
}

// setAside moves unreadable records under keyDamaged, and writes back the entries that loading converted or edited.
func (c *Core) setAside(ctx context.Context, l *loaded) error {
	var b batch
	for key, damage := range l.damaged {
		b.deletes = append(b.deletes, key)
		b.puts = append(b.puts, cnm.KeyValue{Key: keyDamaged + key, Value: damage.value})
	}
	if len(l.damaged) > 0 {
		b.put(keyLosses, l.losses)
	}
	b.deletes = append(b.deletes, l.replaced...)
	for _, m := range l.fresh {
		b.put(keyMessage+m.Key(), m)
	}
	for _, ep := range l.edited {
		b.put(keyEndpoint+ep.ID, ep)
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
	// fresh holds the outbox messages converted from entries of older schemas.
	fresh []*cnm.Message
	// replaced holds the store keys of the older-schema entries that were converted to outbox messages, and are to be
	// deleted.
	replaced []string
	// edited are the endpoints that were changed while loading, and are written back.
	edited []*cnm.Endpoint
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
	if l.losses, err = readLosses(tx); err != nil {
		return err
	}
	return l.readTold(tx)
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
		if n, is := any(r).(*cnm.Network); schema > cnm.SchemaVersion && (!is || schema > n.StoredVersion()) {
			return nil, tooNew(entry.Key, schema)
		}
		if schema < 1 || !fits {
			l.damaged[entry.Key] = damage{entry.Value, errors.New("its schema version or identity is invalid")}
			continue
		}
		if s, ok := any(r).(*cnm.Sandbox); ok && schema < 3 {
			if err := upgradeSandbox(s, entry.Value); err != nil {
				l.damaged[entry.Key] = damage{entry.Value, err}
				continue
			}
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

// upgradeSandbox converts the namespace fields of a sandbox stored with schema 1 or 2.
func upgradeSandbox(s *cnm.Sandbox, value []byte) error {
	var old struct {
		Key, Identity                            string
		Host, External, Handover, Foreign, Ready bool
	}
	if err := json.Unmarshal(value, &old); err != nil {
		return err
	}
	s.Namespace = cnm.Namespace{Path: old.Key, Identity: old.Identity}
	switch {
	case old.Host:
		s.Namespace = cnm.Namespace{Kind: cnm.HostNamespace}
	case old.Handover:
		s.Namespace.Kind = cnm.Handover
	case old.Foreign:
		s.Namespace.Kind = cnm.Given
	case old.External && old.Ready:
		s.Namespace.Kind = cnm.Bound
	case old.External:
		s.Namespace.Kind = cnm.Awaited
	}
	return nil
}

// readTold converts entries of store schemas 1 and 2 into outbox messages. Those schemas kept an entry under the prefix
// keyTold for each network or endpoint that a plugin knew about. An entry becomes a message only if its network or
// endpoint has been deleted, because the plugin must still be told of the deletion.
func (l *loaded) readTold(tx cnm.Tx) error {
	entries, err := tx.List(keyTold)
	if err != nil {
		return err
	}
	known := make(map[string]bool)
	for _, p := range l.Networks {
		known[p.Is.ID] = true
	}
	for _, p := range l.Endpoints {
		known[p.Is.ID] = true
	}
	for _, entry := range entries {
		var old struct {
			Network  cnm.Network
			Endpoint *cnm.Endpoint
			Joined   bool
			Release  *struct{ IPAM, Pool, Address string }
		}
		l.replaced = append(l.replaced, entry.Key)
		if err := json.Unmarshal(entry.Value, &old); err != nil {
			l.damaged[entry.Key] = damage{entry.Value, err}
			continue
		}
		m := &cnm.Message{Schema: cnm.SchemaVersion, Ended: true}
		switch {
		case old.Release != nil:
			m.IPAM, m.Pool = old.Release.IPAM, old.Release.Pool
			if old.Release.Address != "" && m.Address.UnmarshalText([]byte(old.Release.Address)) != nil {
				continue
			}
		case known[strings.TrimPrefix(strings.TrimPrefix(entry.Key, keyTold+"endpoint/"), keyTold+"network/")]:
			continue
		default:
			m.Driver, m.Network, m.Endpoint, m.Left = old.Network.Driver, &old.Network, old.Endpoint, old.Joined
		}
		l.messages, l.fresh = append(l.messages, m), append(l.fresh, m)
	}
	return nil
}
