// Package memory implements cnm.Store in memory. Its contents are lost when the process exits.
package memory

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
)

// Store is an in-memory cnm.Store. Each commit replaces the whole map, so readers see immutable snapshots.
type Store struct {
	writer sync.Mutex // serialises Update

	mu      sync.RWMutex // guards what follows
	entries map[string][]byte
	closed  bool
}

// New returns an empty store.
func New() *Store { return &Store{entries: make(map[string][]byte)} }

func (s *Store) snapshot(ctx context.Context) (map[string][]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, cnm.E("memory store", cnm.Timeout, err)
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.closed {
		return nil, cnm.E("memory store", cnm.Unavailable, errors.New("is closed"))
	}
	return s.entries, nil
}

// View runs fn on a read-only snapshot of the entries.
func (s *Store) View(ctx context.Context, fn func(cnm.Tx) error) error {
	entries, err := s.snapshot(ctx)
	if err != nil {
		return err
	}
	return fn(&tx{entries: entries})
}

// Update runs fn on a copy of the entries, and keeps the copy if fn succeeds. Updates run one at a time.
func (s *Store) Update(ctx context.Context, fn func(cnm.Tx) error) error {
	s.writer.Lock()
	defer s.writer.Unlock()
	entries, err := s.snapshot(ctx)
	if err != nil {
		return err
	}
	t := &tx{entries: maps.Clone(entries), writable: true}
	if err := fn(t); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return cnm.E("memory store", cnm.Unavailable, errors.New("is closed"))
	}
	s.entries = t.entries
	return nil
}

// Close discards all entries. Later calls of View and Update return Unavailable.
func (s *Store) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed, s.entries = true, nil
	return nil
}

type tx struct {
	entries  map[string][]byte
	writable bool
}

func (t *tx) Get(key string) ([]byte, error) {
	value, ok := t.entries[key]
	if !ok {
		return nil, cnm.E("", cnm.NotFound, fmt.Errorf("key %q: not found", key))
	}
	return bytes.Clone(value), nil
}

func (t *tx) Put(key string, value []byte) error {
	if err := cnm.CheckWrite(key, t.writable); err != nil {
		return err
	}
	t.entries[key] = append([]byte{}, value...)
	return nil
}

func (t *tx) Delete(key string) error {
	if err := cnm.CheckWrite(key, t.writable); err != nil {
		return err
	}
	delete(t.entries, key)
	return nil
}

func (t *tx) List(prefix string) ([]cnm.KeyValue, error) {
	var out []cnm.KeyValue
	for key, value := range t.entries {
		if strings.HasPrefix(key, prefix) {
			out = append(out, cnm.KeyValue{Key: key, Value: bytes.Clone(value)})
		}
	}
	slices.SortFunc(out, func(a, b cnm.KeyValue) int { return strings.Compare(a.Key, b.Key) })
	return out, nil
}
