package etcd

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
)

// This file implements updates whose context comes from cnm.Optimistic. The first attempt reads from a cache, and
// assumes that an uncached key does not exist. Its commit is conditional on the store having the assumed values. If any
// value differs, the same etcd request returns the current values for the next attempt.

// Limits of the cache for optimistic updates: the maximum number of entries, and the maximum size of one value in
// bytes.
const (
	cacheEntries = 4096
	cacheValue   = 4096
)

// cache holds values that this process has read or written. A stale value costs an extra request, but never causes a
// wrong result, because each commit verifies the cached values that it used.
type cache struct {
	mu     sync.Mutex
	values map[string][]byte
}

func (c *cache) get(key string) ([]byte, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	value, found := c.values[key]
	return value, found
}

func (c *cache) set(key string, value []byte, exists bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.values, key)
	if !exists || len(value) > cacheValue {
		return
	}
	if c.values == nil {
		c.values = make(map[string][]byte)
	}
	for other := range c.values { // map order makes the eviction random
		if len(c.values) < cacheEntries {
			break
		}
		delete(c.values, other)
	}
	c.values[key] = bytes.Clone(value)
}

// errNotCached aborts an optimistic update that makes a read which the cache cannot answer.
var errNotCached = errors.New("the cache cannot answer this read")

// guess is a remotestore.Reader that answers from the cache.
type guess struct {
	cache *cache
	// assumed holds the value that Get returned for each key, or nil if Get reported the key as missing.
	assumed map[string][]byte
}

// Get returns the cached value of a key, treating an uncached key as missing. It records the result, which the commit
// must verify.
func (g *guess) Get(key string) ([]byte, bool, error) {
	value, repeated := g.assumed[key]
	if !repeated {
		if len(g.assumed) == maxOperations {
			return nil, false, errNotCached
		}
		if cached, found := g.cache.get(key); found {
			value = append([]byte{}, cached...)
		}
		g.assumed[key] = value
	}
	return bytes.Clone(value), value != nil, nil
}

// List always fails with errNotCached, because the cache may lack keys under the prefix.
func (*guess) List(string) ([]cnm.KeyValue, error) { return nil, errNotCached }

// tryCached makes the first attempt at an optimistic update. It runs fn on cached values, and commits fn's writes if
// etcd still has those values.
//
// If the "next" result is not nil, the caller must run fn again and read through "next". If it is nil, the commit
// succeeded or etcd returned an error. tryCached never returns fn's error, which a stale cached value may have caused.
func (s *Store) tryCached(ctx context.Context, fn func(cnm.Tx) error) (next *reader, err error) {
	g := &guess{cache: &s.cache, assumed: make(map[string][]byte)}
	t := remotestore.NewTransaction(g, true)
	failed := t.Run(fn) != nil
	keys, writes := slices.Sorted(maps.Keys(g.assumed)), t.Writes()
	var c transaction
	for _, key := range keys {
		comparison := clientv3.Compare(clientv3.Value(s.root()+key), "=", string(g.assumed[key]))
		if g.assumed[key] == nil {
			comparison = clientv3.Compare(clientv3.ModRevision(s.root()+key), "=", 0)
		}
		c.comparisons, c.reads = append(c.comparisons, comparison), append(c.reads, clientv3.OpGet(s.root()+key))
	}
	next = &reader{store: s, ctx: ctx}
	var response *clientv3.TxnResponse
	switch {
	case !failed && len(writes) > 0 && len(writes) <= maxOperations:
		c.writes = writes
		if response, err = s.commitIf(ctx, c); !errors.Is(err, remotestore.ErrLost) {
			return nil, cnm.Wrap("write", err)
		}
	case len(keys) > 0:
		err = s.ask(ctx, func(ctx context.Context, client *clientv3.Client) (err error) {
			response, err = client.Txn(ctx).Then(c.reads...).Commit()
			return err
		})
		if err != nil {
			return nil, cnm.Wrap("read", err)
		}
	}
	if response != nil {
		next.revision, next.fetched = response.Header.Revision, make(map[string]*clientv3.GetResponse)
		for i, key := range keys {
			next.fetched[key] = (*clientv3.GetResponse)(response.Responses[i].GetResponseRange())
		}
	}
	return next, nil
}
