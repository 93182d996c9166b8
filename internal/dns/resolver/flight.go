package resolver

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"
)

// flight is an upstream query in progress, shared by all clients that ask the same question.
type flight struct {
	done   chan struct{}
	answer *answer // valid once the done channel is closed
}

// upstreamSet is a list of upstreams, and its hash for use in cache keys.
type upstreamSet struct {
	list []Upstream
	id   [16]byte
}

// newUpstreamSet returns an upstreamSet that holds a copy of the given upstream servers.
func newUpstreamSet(list []Upstream) *upstreamSet {
	s := &upstreamSet{list: append([]Upstream(nil), list...)}
	var text []byte
	for _, u := range list {
		text = fmt.Appendf(text, "%q %s\n", u.Key, u.Address)
	}
	sum := sha256.Sum256(text) // collision-resistant, so that different lists never share answers
	copy(s.id[:], sum[:])
	return s
}

// is reports whether the set holds the same upstreams as list.
func (s *upstreamSet) is(list []Upstream) bool {
	if s == nil || len(s.list) != len(list) {
		return false
	}
	for i := range list {
		a, b := &s.list[i], &list[i]
		if a.Address != b.Address || a.Key != b.Key || a.Fallback != b.Fallback || a.Stream != b.Stream || a.Timeout != b.Timeout {
			return false
		}
	}
	return true
}

// maxKey is the maximum length of a cache key in bytes: the epoch, the hash of the upstream list, the flags, the query type and
// the name. See appendKey.
const maxKey = 8 + 16 + 3 + maxName

// appendKey appends the cache key for a query to a set of upstreams.
func appendKey(out []byte, s *upstreamSet, q *query) []byte {
	var epoch uint64
	if policy := policyOf(s.list); policy != nil {
		epoch = policy.Epoch(q.text())
	}
	out = binary.BigEndian.AppendUint64(out, epoch)
	out = append(out, s.id[:]...)
	bits := byte(q.flags>>8)&1 | byte(q.flags)&(bitAD|bitCD)
	if q.do {
		bits |= 2
	}
	out = append(out, bits)
	out = binary.BigEndian.AppendUint16(out, q.kind)
	return append(out, q.name...)
}

func policyOf(upstreams []Upstream) CachePolicy {
	if len(upstreams) == 0 {
		return nil
	}
	return upstreams[0].Cache
}

// keep caches a new answer, before any client has seen it. The policy, which may be nil, can shorten or forbid the caching.
func (f *Forwarder) keep(key string, a *answer, policy CachePolicy) {
	if policy != nil {
		if epoch := binary.BigEndian.Uint64([]byte(key)); epoch == 0 {
			return
		}
		a.life = policy.Life(a.life, a.negative())
	}
	f.cache.put(key, a)
}

// load counts one Server's upstream queries in flight. The forwarder's mu guards it.
type load struct{ inFlight int }

// admits reports whether a Server may start another upstream query; l counts that Server's queries in flight. The limit
// per Server is half of the forwarder's free capacity, but at least reservedInFlight. It keeps busy Servers from
// starving the others.
func (f *Forwarder) admits(l *load) bool {
	free := f.options.MaxInFlight - int(f.inFlight.Load())
	return l.inFlight < max(reservedInFlight, free/2)
}

// ask starts an upstream query, or joins an identical query that is already in flight. Queries are identical if they
// have the same non-empty cache key. ask returns nil if too many queries are in flight or the forwarder is closed.
func (f *Forwarder) ask(key []byte, q *query, upstreams []Upstream, of *load) *flight {
	f.mu.Lock()
	defer f.mu.Unlock()
	if joined := f.flights[string(key)]; joined != nil {
		f.shared.Add(1)
		return joined
	}
	if f.closed {
		return nil
	}
	if !f.admits(of) {
		f.limited.Add(1)
		return nil
	}
	fl := &flight{done: make(chan struct{})}
	if len(key) > 0 {
		// Check the cache again: another query may have stored the answer since the caller's cache lookup.
		if a := f.cache.get(key, time.Now()); a != nil {
			fl.answer = a
			close(fl.done)
			return fl
		}
		f.flights[string(key)] = fl
	}
	of.inFlight++
	f.inFlight.Add(1)
	f.asked.Add(1)
	trip := newTrip(f, q, upstreams)
	name := string(key)
	f.group.Go(func() {
		fl.answer = trip.run()
		if name != "" {
			f.keep(name, fl.answer, policyOf(upstreams))
		}
		f.mu.Lock()
		if name != "" {
			delete(f.flights, name)
		}
		of.inFlight--
		f.inFlight.Add(-1)
		f.mu.Unlock()
		close(fl.done)
	})
	return fl
}
