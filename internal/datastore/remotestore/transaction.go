package remotestore

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// Reader reads from one consistent snapshot of a store.
type Reader interface {
	// Get returns the value of a key, and whether the key exists. The caller may keep the value.
	Get(key string) ([]byte, bool, error)
	// List returns the entries under a prefix, sorted by key in byte order. The caller may keep them.
	List(prefix string) ([]cnm.KeyValue, error)
}

// Write is a buffered put or delete of one key.
type Write struct {
	Key    string
	Value  []byte
	Delete bool
}

// Transaction implements cnm.Tx. It reads from a Reader and buffers its writes.
type Transaction struct {
	reader   Reader
	writable bool
	writes   map[string]Write
	// failure is the first error that the reader returned. It is remembered because the caller's function may ignore
	// the error, and writes made after a failed read cannot be trusted.
	failure error
}

// NewTransaction returns a transaction that reads from reader.
func NewTransaction(reader Reader, writable bool) *Transaction {
	return &Transaction{reader: reader, writable: writable, writes: make(map[string]Write)}
}

// Run calls fn with the transaction. An error from the reader takes precedence over fn's error.
func (t *Transaction) Run(fn func(cnm.Tx) error) error {
	err := fn(t)
	if t.failure != nil {
		return t.failure
	}
	return err
}

// Writes returns the buffered writes, sorted by key.
func (t *Transaction) Writes() []Write {
	out := make([]Write, 0, len(t.writes))
	for _, key := range slices.Sorted(maps.Keys(t.writes)) {
		out = append(out, t.writes[key])
	}
	return out
}

func (t *Transaction) fail(err error) error {
	if t.failure == nil {
		t.failure = err
	}
	return err
}

// Get returns the value of a key, taking the buffered writes into account. A missing key is a NotFound error.
func (t *Transaction) Get(key string) ([]byte, error) {
	if w, ok := t.writes[key]; ok {
		if w.Delete {
			return nil, notFound(key)
		}
		return append([]byte{}, w.Value...), nil
	}
	if key == "" {
		return nil, notFound(key)
	}
	value, found, err := t.reader.Get(key)
	if err != nil {
		return nil, t.fail(err)
	}
	if !found {
		return nil, notFound(key)
	}
	return value, nil
}

func notFound(key string) error {
	return cnm.E("", cnm.NotFound, fmt.Errorf("key %q: not found", key))
}

// Put buffers a write of a key.
func (t *Transaction) Put(key string, value []byte) error {
	if err := cnm.CheckWrite(key, t.writable); err != nil {
		return err
	}
	t.writes[key] = Write{Key: key, Value: append([]byte{}, value...)}
	return nil
}

// Delete buffers the deletion of a key.
func (t *Transaction) Delete(key string) error {
	if err := cnm.CheckWrite(key, t.writable); err != nil {
		return err
	}
	t.writes[key] = Write{Key: key, Delete: true}
	return nil
}

// List returns the entries under a prefix, sorted by key, with the buffered writes applied.
func (t *Transaction) List(prefix string) ([]cnm.KeyValue, error) {
	entries, err := t.reader.List(prefix)
	if err != nil {
		return nil, t.fail(err)
	}
	overlaid := slices.DeleteFunc(entries, func(e cnm.KeyValue) bool {
		_, written := t.writes[e.Key]
		return written
	})
	before := len(overlaid)
	for key, w := range t.writes {
		if !w.Delete && strings.HasPrefix(key, prefix) {
			overlaid = append(overlaid, cnm.KeyValue{Key: key, Value: bytes.Clone(w.Value)})
		}
	}
	if len(overlaid) > before {
		slices.SortFunc(overlaid, func(a, b cnm.KeyValue) int { return strings.Compare(a.Key, b.Key) })
	}
	return overlaid, nil
}
