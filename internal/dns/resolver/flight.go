package resolver

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"
)

// flight is a question under way, for all clients that ask it.
type flight struct {
	done   chan struct{}
	answer *answer // set when done is closed
}

// upstreamSet is a list of upstreams with what stands for it in keys of the cache.
type upstreamSet struct {
	list []Upstream
	id   [16]byte
}

// newUpstreamSet copies the list.
func newUpstreamSet(list []Upstream) *upstreamSet {
	s := &upstreamSet{list: append([]Upstream(nil), list...)}
	var text []byte
	for _, u := range list {
		text = fmt.Appendf(text, "%q %s\n", u.Key, u.Address)
	}
	sum := sha256.Sum256(text) // so that no two lists have the same
	copy(s.id[:], sum[:])
	return s
}

// is reports whether the set is that of a list.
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

// maxKey is the most bytes that appendKey appends.
const maxKey = 16 + 3 + maxName

// appendKey appends what equal questions to equal upstreams have in common.
func appendKey(out []byte, s *upstreamSet, q *query) []byte {
	out = append(out, s.id[:]...)
	bits := byte(q.flags>>8)&1 | byte(q.flags)&(bitAD|bitCD)
	if q.do {
		bits |= 2
	}
	out = append(out, bits)
	out = binary.BigEndian.AppendUint16(out, q.kind)
	return append(out, q.name...)
}

// load is how many questions a server has under way; the forwarder's lock guards it.
type load struct{ inFlight int }

// admits reports whether a server may put another question. It may always have a few under
// way, and beyond them less than half of what is free: however many others ask as much as
// they can, there is room for one that has not asked yet.
func (f *Forwarder) admits(l *load) bool {
	free := f.options.MaxInFlight - int(f.inFlight.Load())
	return l.inFlight < max(reservedInFlight, free/2)
}

// ask begins to find an answer, or joins the search for it that is under way. If key is
// empty the question is asked apart. A nil flight means that there are too many
// questions, or that the forwarder is closed.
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
		// The answer may have come since it was looked for.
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
		if name != "" && (len(upstreams) == 0 || !upstreams[0].Uncached) {
			f.cache.put(name, fl.answer)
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
