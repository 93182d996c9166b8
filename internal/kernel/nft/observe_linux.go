package nft

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/netstate"
)

// Observe returns the intents that are in force, one part for each owner. If a table lacks
// chains or rules, it returns nothing, so that all are re-created.
func (f *Filter) Observe(ctx context.Context) ([]netstate.Part, error) {
	if parts, ok := f.observeBeside(); ok {
		return parts, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.load(); err != nil {
		return nil, err
	}
	return f.parts(), nil
}

// observeBeside reads the tables while others change them by the same filter: for a thousand containers that
// takes 50 ms, for which no container should wait. It reports whether nobody else has changed them.
func (f *Filter) observeBeside() ([]netstate.Part, bool) {
	f.observing.Lock()
	defer f.observing.Unlock()
	if !f.noteChanges() {
		return nil, false
	}
	var there map[entry]bool
	reader, err := dial(f.options)
	if err == nil {
		there, err = f.readAll(reader)
		err = errors.Join(err, reader.conn.CloseLasting())
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	changed := f.changed
	f.changed = nil
	if err != nil || f.present == nil {
		return nil, false
	}
	for e := range there {
		if !f.present[e] && !changed[e] {
			return nil, false
		}
	}
	for e := range f.present {
		if !there[e] && !changed[e] {
			return nil, false
		}
	}
	return f.parts(), true
}

func (f *Filter) parts() []netstate.Part {
	all := slices.AppendSeq(slices.Collect(maps.Keys(f.present)), maps.Keys(f.traces.present))
	return netstate.IntentParts(slices.Values(all), entry.split)
}

// noteChanges has Apply note what it changes; it reports false if it is not known what there is.
func (f *Filter) noteChanges() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.present == nil {
		return false
	}
	f.changed = make(map[entry]bool)
	return true
}

// load reads the tables.
func (f *Filter) load() (err error) {
	// If this fails the tables read as empty, and a repair fills them.
	f.upgraded.Do(func() { _ = f.upgrade() })
	f.present, err = f.readAll(f.socket)
	f.filled, f.remnant = nil, true
	f.filled = f.filledAfter(nil, slices.Collect(maps.Keys(f.present)))
	return err
}

// readAll reads the tables anew if they change meanwhile.
func (f *Filter) readAll(s socket) (map[entry]bool, error) {
	var err error
	for range attempts {
		present := make(map[entry]bool)
		if err = f.read(s, present); err == nil {
			return present, nil
		}
		if errors.Is(err, unix.ENOENT) {
			// A table vanished while it was read; the next pass finds none.
			continue
		}
		if !mayPass(err) {
			break
		}
	}
	return nil, errno.Wrap("nftables: read table", err)
}

func (f *Filter) read(s socket, present map[entry]bool) error {
	// All our tables must be there with their static parts.
	broken := make(map[string]bool) // optional tables, by name
	for _, l := range f.layouts {
		whole, err := l.whole(s.conn, s.raw)
		if err != nil || !whole && l.only == nil {
			return err
		}
		broken[l.table.Name] = broken[l.table.Name] || !whole
	}
	found := make(map[entry]int)
	for _, set := range f.sets {
		if set.Dynamic || broken[set.Table.Name] {
			continue // rules fill it, or there is none
		}
		if err := s.count(set, found); err != nil {
			return err
		}
	}
	for e, n := range found {
		// An intent of which a part is missing is made again: what is there is no obstacle.
		if elements, err := elementsOf(e.intent); err == nil && n == len(elements) {
			present[e] = true
		}
	}
	return nil
}

// count adds how many elements each intent has in a set.
func (s socket) count(set *nftables.Set, found map[entry]int) error {
	elements, err := s.conn.GetSetElements(set)
	for _, e := range elements {
		if ours, ok := parseComment(e.Comment); ok {
			found[ours]++
		}
	}
	return err
}
