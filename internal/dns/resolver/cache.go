package resolver

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"
)

// The cache is split into shards with one lock each. maxShards is well above the usual number of CPUs, to keep lock
// contention low. A small cache gets fewer shards (see entriesPerShard), because tiny shards would fill unevenly.
const (
	maxShards       = 64
	entriesPerShard = 64
)

// cache stores DNS answers, keyed by question and list of upstream servers. Eviction uses the CLOCK (second chance)
// algorithm: a recently used entry survives one more round. With CLOCK, a lookup needs no exclusive lock.
type cache struct {
	seed    maphash.Seed
	shards  []shard
	evicted atomic.Int64
}

type shard struct {
	mu      sync.RWMutex // guards the fields below; never held while blocking
	index   map[string]int
	ring    []*cached
	hand    int
	bytes   int
	entries int // maximum number of entries
	limit   int // maximum size in bytes
}

// cached is one cache entry.
type cached struct {
	key    string
	answer *answer
	size   int
	used   atomic.Bool
}

// newCache returns an empty cache. The "entries" parameter is the maximum number of answers, and "size" is their
// maximum total size in bytes.
func newCache(entries, size int) *cache {
	number := min(max(entries/entriesPerShard, 1), maxShards)
	c := &cache{seed: maphash.MakeSeed(), shards: make([]shard, number)}
	for i := range c.shards {
		s := &c.shards[i]
		s.index = make(map[string]int)
		s.entries, s.limit = entries/number, size/number
	}
	return c
}

func (c *cache) shard(key []byte) *shard {
	return &c.shards[maphash.Bytes(c.seed, key)%uint64(len(c.shards))]
}

// get returns an unexpired answer, or nil. A nil cache is empty.
func (c *cache) get(key []byte, now time.Time) *answer {
	if c == nil {
		return nil
	}
	s := c.shard(key)
	s.mu.RLock()
	defer s.mu.RUnlock()
	at, ok := s.index[string(key)]
	if !ok {
		return nil
	}
	entry := s.ring[at]
	if now.Sub(entry.answer.came) >= entry.answer.life {
		return nil // expired; evict removes it later
	}
	if !entry.used.Load() {
		entry.used.Store(true)
	}
	return entry.answer
}

// put stores an answer, replacing any with the same key. It skips an answer that would fill more than half a shard.
func (c *cache) put(key string, a *answer) {
	if c == nil || a.life <= 0 {
		return
	}
	entry := &cached{key: key, answer: a, size: a.size() + len(key)}
	s := c.shard([]byte(key))
	s.mu.Lock()
	defer s.mu.Unlock()
	if entry.size > s.limit/2 {
		return
	}
	if at, ok := s.index[key]; ok {
		s.bytes += entry.size - s.ring[at].size
		s.ring[at] = entry
	} else {
		s.index[key] = len(s.ring)
		s.ring = append(s.ring, entry)
		s.bytes += entry.size
	}
	for len(s.ring) > s.entries || s.bytes > s.limit {
		s.evict(entry, a.came)
		c.evicted.Add(1)
	}
}

// evict advances the CLOCK hand and removes the first entry that has expired or was not used recently. The fresh
// parameter is the entry that was just inserted, and is never removed.
func (s *shard) evict(fresh *cached, now time.Time) {
	for {
		if s.hand >= len(s.ring) {
			s.hand = 0
		}
		entry := s.ring[s.hand]
		stale := now.Sub(entry.answer.came) >= entry.answer.life
		if entry == fresh || (!stale && entry.used.Swap(false)) {
			s.hand++
			continue
		}
		last := len(s.ring) - 1
		s.ring[s.hand] = s.ring[last]
		s.index[s.ring[s.hand].key] = s.hand
		s.ring[last] = nil
		s.ring = s.ring[:last]
		delete(s.index, entry.key)
		s.bytes -= entry.size
		return
	}
}

// usage returns the number of cached answers and their size in bytes.
func (c *cache) usage() (entries, size int) {
	if c == nil {
		return 0, 0
	}
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.RLock()
		entries += len(s.ring)
		size += s.bytes
		s.mu.RUnlock()
	}
	return entries, size
}
