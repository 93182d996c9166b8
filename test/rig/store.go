package rig

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
)

// Store is the server side of the cluster store. Like etcd, it commits a transaction unless a key or prefix that it read has changed.
type Store struct {
	mu       sync.Mutex // guards what follows
	entries  snapshot
	revision int64
	noQuorum bool
	watches  map[*watch]bool
}

type entry struct {
	key      string
	value    []byte
	revision int64
}

// snapshot is the store's content, sorted by key. It is immutable.
type snapshot []*entry

func (s snapshot) find(key string) (int, bool) {
	return slices.BinarySearchFunc(s, key, func(e *entry, key string) int { return strings.Compare(e.key, key) })
}

func (s snapshot) get(key string) *entry {
	if i, found := s.find(key); found {
		return s[i]
	}
	return nil
}

func (s snapshot) below(prefix string) snapshot {
	from, _ := s.find(prefix)
	to := from
	for to < len(s) && strings.HasPrefix(s[to].key, prefix) {
		to++
	}
	return s[from:to]
}

// watch collects the keys that have changed below a prefix. Store.mu guards dirty.
type watch struct {
	prefix string
	dirty  map[string]bool
	wake   chan struct{}
}

// NewStore returns an empty store with quorum.
func NewStore() *Store { return &Store{watches: make(map[*watch]bool)} }

// SetQuorum makes the store answer requests, or stop answering.
func (s *Store) SetQuorum(has bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noQuorum = !has
}

// Quorum reports whether the store answers.
func (s *Store) Quorum() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.noQuorum
}

// Commits returns the number of transactions that have written something.
func (s *Store) Commits() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.revision
}

// Backup takes a snapshot, and returns a function that restores it.
func (s *Store) Backup() (restore func()) {
	saved := s.snapshot()
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, e := range slices.Concat(s.entries, saved) {
			s.notify(e.key)
		}
		s.entries = saved
	}
}

// List returns the entries below a prefix, with or without quorum. The caller must not change the values.
func (s *Store) List(prefix string) (out []cnm.KeyValue) {
	for _, e := range s.snapshot().below(prefix) {
		out = append(out, cnm.KeyValue{Key: e.key, Value: e.value})
	}
	return out
}

func (s *Store) snapshot() snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.entries
}

// commit applies the writes, unless something that the transaction read has changed.
func (s *Store) commit(read *reader, writes []remotestore.Write) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.ContainsFunc(read.keys, func(key string) bool { return read.entries.get(key) != s.entries.get(key) }) ||
		slices.ContainsFunc(read.prefixes, func(prefix string) bool { return !slices.Equal(read.entries.below(prefix), s.entries.below(prefix)) }) {
		return remotestore.ErrLost
	}
	s.revision++
	entries := slices.Clone(s.entries)
	for _, w := range writes {
		i, found := entries.find(w.Key)
		if found {
			entries = slices.Delete(entries, i, i+1)
		}
		if !w.Delete {
			entries = slices.Insert(entries, i, &entry{w.Key, w.Value, s.revision})
		}
		s.notify(w.Key)
	}
	s.entries = entries
	return nil
}

// notify marks a key as changed in the watches that cover it. The caller holds mu.
func (s *Store) notify(key string) {
	for w := range s.watches {
		if !strings.HasPrefix(key, w.prefix) {
			continue
		}
		w.dirty[key] = true
		select {
		case w.wake <- struct{}{}:
		default:
		}
	}
}

// watch starts a watch whose first changes are all entries below the prefix.
func (s *Store) watch(prefix string) (w *watch, stop func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w = &watch{prefix: prefix, dirty: make(map[string]bool), wake: make(chan struct{}, 1)}
	for _, e := range s.entries.below(prefix) {
		w.dirty[e.key] = true
	}
	s.watches[w] = true
	return w, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.watches, w)
	}
}

// changes returns how the watch's dirty keys differ from known, and updates known.
func (s *Store) changes(w *watch, known map[string]*entry) (out []cnm.StoreChange) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range w.dirty {
		switch e := s.entries.get(key); e {
		case known[key]:
		case nil:
			delete(known, key)
			out = append(out, cnm.StoreChange{Key: key, Deleted: true})
		default:
			known[key] = e
			out = append(out, cnm.StoreChange{Key: key, Value: bytes.Clone(e.value)})
		}
	}
	clear(w.dirty)
	slices.SortFunc(out, func(a, b cnm.StoreChange) int { return cmp.Compare(a.Key, b.Key) })
	return out
}
