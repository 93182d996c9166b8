package datastore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/docker/libnetwork/discoverapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/bolt"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
	"github.com/docker/libnetwork/internal/registry"
	"github.com/docker/libnetwork/types"
)

// NewDataStore opens a store for the caller's own objects. If cfg is nil or names no provider, the scope's default
// store is used. For a remote store, the program must import the matching package, such as stores/etcd.
//
// The result is not shared with a controller, which opens its own store. A store file can be open only once at a time,
// so the two cannot use the same file.
func NewDataStore(scope string, cfg *ScopeCfg) (DataStore, error) {
	if cfg == nil || cfg.Client.Provider == "" {
		if cfg = DefaultScopes("")[scope]; cfg == nil {
			return nil, types.BadRequestErrorf("open store of scope %q: there is no default for it; name a provider", scope)
		}
	}
	kv, err := open(cfg.Client)
	if err != nil {
		return nil, fmt.Errorf("open store of scope %q: %w", scope, err)
	}
	return &store{scope: scope, kv: kv}, nil
}

// NewDataStoreFromConfig opens a store as NewDataStore does, but takes the settings in the form in which drivers
// receive them. dsc.Config must be a *StoreConfig or nil.
func NewDataStoreFromConfig(dsc discoverapi.DatastoreConfigData) (DataStore, error) {
	config, ok := dsc.Config.(*StoreConfig)
	if !ok && dsc.Config != nil {
		return nil, types.BadRequestErrorf("open store of scope %q: its settings are a %T, must be a *datastore.StoreConfig", dsc.Scope, dsc.Config)
	}
	return NewDataStore(dsc.Scope, &ScopeCfg{Client: ScopeClientCfg{Provider: dsc.Provider, Address: dsc.Address, Config: config}})
}

func open(client ScopeClientCfg) (cnm.Store, error) {
	config := client.Config
	if config == nil {
		config = &StoreConfig{}
	}
	switch client.Provider {
	case ProviderMemory:
		return memory.New(), nil
	case ProviderBolt:
		return bolt.Open(client.Address, bolt.Options{LockTimeout: config.ConnectionTimeout})
	}
	open, linked := registry.Store(client.Provider)
	if open == nil {
		return nil, types.NotImplementedErrorf("store %q: is not linked into this program, which has %q, %q and %q; "+
			"import its package below github.com/docker/libnetwork/stores", client.Provider, ProviderBolt, ProviderMemory, linked)
	}
	return open(client.Address, remotestore.Options{TLS: config.TLS, Username: config.Username, Password: config.Password, Timeout: config.ConnectionTimeout})
}

// store implements DataStore. Each stored value starts with its 8-byte revision.
type store struct {
	scope string
	kv    cnm.Store
}

const revisionSize = 8

// entry is the revision and value stored at a key. The zero entry means that the key does not exist.
type entry struct {
	revision uint64
	value    []byte
}

func decode(key string, content []byte) (entry, error) {
	if len(content) < revisionSize {
		return entry{}, types.InternalErrorf("store: key %q: the value is damaged", key)
	}
	return entry{binary.BigEndian.Uint64(content), content[revisionSize:]}, nil
}

func get(tx cnm.Tx, key string) (entry, error) {
	content, err := tx.Get(key)
	if errors.Is(err, cnm.NotFound) {
		return entry{}, nil
	}
	if err != nil {
		return entry{}, err
	}
	return decode(key, content)
}

// put writes an object with a new revision. It first passes the currently stored entry to the callback, and writes
// nothing if that returns an error. Revisions are based on the clock, so that an object which is deleted and re-created
// never reuses an earlier revision.
func (s *store) put(o KVObject, allowed func(entry) error) error {
	if o == nil {
		return types.BadRequestErrorf("write to store: there is no object")
	}
	if o.Skip() {
		return nil
	}
	key, value := Key(o.Key()...), o.Value()
	if value == nil {
		return types.BadRequestErrorf("write to store: key %q: the object has no value", key)
	}
	var revision uint64
	err := s.kv.Update(context.Background(), func(tx cnm.Tx) error {
		before, err := get(tx, key)
		if err == nil {
			err = allowed(before)
		}
		if err != nil {
			return err
		}
		revision = max(before.revision+1, uint64(time.Now().UnixNano()))
		return tx.Put(key, append(binary.BigEndian.AppendUint64(nil, revision), value...))
	})
	if err != nil {
		return err
	}
	o.SetIndex(revision)
	return nil
}

func always(entry) error { return nil }

// unchanged returns a function that compares a stored entry's revision with the revision at which o was read. The
// function returns ErrKeyModified if the revisions differ.
func unchanged(o KVObject) func(entry) error {
	expected := uint64(0)
	if o != nil && o.Exists() {
		expected = o.Index()
	}
	return func(before entry) error {
		if before.revision != expected {
			return ErrKeyModified
		}
		return nil
	}
}

// PutObject implements DataStore. It writes the object unconditionally.
func (s *store) PutObject(o KVObject) error { return s.put(o, always) }

// PutObjectAtomic implements DataStore. It writes the object only if the stored revision has not changed since it was
// read.
func (s *store) PutObjectAtomic(o KVObject) error { return s.put(o, unchanged(o)) }

func (s *store) delete(o KVObject, allowed func(entry) error) error {
	if o == nil {
		return types.BadRequestErrorf("delete from store: there is no object")
	}
	key := Key(o.Key()...)
	return s.kv.Update(context.Background(), func(tx cnm.Tx) error {
		before, err := get(tx, key)
		if err == nil {
			err = allowed(before)
		}
		if err != nil {
			return err
		}
		return tx.Delete(key)
	})
}

// DeleteObject implements DataStore. It deletes the object unconditionally.
func (s *store) DeleteObject(o KVObject) error { return s.delete(o, always) }

// DeleteObjectAtomic implements DataStore. It deletes the object only if the stored revision has not changed since it
// was read. If there is no such object, it returns ErrKeyNotFound.
func (s *store) DeleteObjectAtomic(o KVObject) error {
	same := unchanged(o)
	return s.delete(o, func(before entry) error {
		if before.revision == 0 {
			return ErrKeyNotFound
		}
		return same(before)
	})
}

// DeleteTree implements DataStore. It deletes all objects under o's key prefix.
func (s *store) DeleteTree(o KVObject) error {
	if o == nil {
		return types.BadRequestErrorf("delete from store: there is no object")
	}
	return s.kv.Update(context.Background(), func(tx cnm.Tx) error {
		below, err := tx.List(Key(o.KeyPrefix()...))
		for _, found := range below {
			err = errors.Join(err, tx.Delete(found.Key))
		}
		return err
	})
}

// GetObject implements DataStore. It reads the object at key into o, or returns ErrKeyNotFound.
func (s *store) GetObject(key string, o KVObject) error {
	var found entry
	err := s.kv.View(context.Background(), func(tx cnm.Tx) (err error) {
		found, err = get(tx, key)
		return err
	})
	if err != nil {
		return err
	}
	if found.revision == 0 {
		return ErrKeyNotFound
	}
	return fill(o, found)
}

func fill(o KVObject, from entry) error {
	if err := o.SetValue(from.value); err != nil {
		return err
	}
	o.SetIndex(from.revision)
	return nil
}

// Map implements DataStore. It returns the objects stored under the given key prefix, in a map keyed by each object's
// store key.
func (s *store) Map(key string, o KVObject) (map[string]KVObject, error) {
	out := make(map[string]KVObject)
	err := s.each(key, o, func(key string, object KVObject) { out[key] = object })
	if err != nil {
		return nil, err
	}
	return out, nil
}

// List implements DataStore. It returns the objects under key.
func (s *store) List(key string, o KVObject) ([]KVObject, error) {
	var out []KVObject
	err := s.each(key, o, func(_ string, object KVObject) { out = append(out, object) })
	return out, err
}

func (s *store) each(key string, o KVObject, visit func(key string, object KVObject)) error {
	maker, ok := o.(KVConstructor)
	if !ok {
		return types.BadRequestErrorf("list store: key %q: a %T cannot make objects of its kind", key, o)
	}
	var below []cnm.KeyValue
	err := s.kv.View(context.Background(), func(tx cnm.Tx) (err error) {
		below, err = tx.List(strings.TrimSuffix(key, "/") + "/")
		return err
	})
	if err != nil {
		return err
	}
	if len(below) == 0 {
		return ErrKeyNotFound
	}
	for _, kv := range below {
		found, err := decode(kv.Key, kv.Value)
		object := maker.New()
		if err == nil {
			err = fill(object, found)
		}
		if err != nil {
			return fmt.Errorf("list store: key %q: %w", kv.Key, err)
		}
		visit(kv.Key, object)
	}
	return nil
}

// Scope implements DataStore.
func (s *store) Scope() string { return s.scope }

// Watchable implements DataStore. It always returns false.
func (*store) Watchable() bool { return false }

// Watch implements DataStore. It always fails, because watches are not supported.
func (*store) Watch(KVObject, <-chan struct{}) (<-chan KVObject, error) {
	return nil, ErrNotImplmented
}

// RestartWatch implements DataStore. It does nothing.
func (*store) RestartWatch() {}

// Active implements DataStore. It reports whether a read transaction succeeds.
func (s *store) Active() bool {
	return s.kv.View(context.Background(), func(cnm.Tx) error { return nil }) == nil
}

// Close implements DataStore. It ignores errors, which the interface cannot return; committed writes are not affected.
func (s *store) Close() { _ = s.kv.Close() }
