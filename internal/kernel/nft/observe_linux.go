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

// Observe returns the installed firewall rules, grouped by the network or endpoint that they belong to. It omits the
// contents of a damaged table, one that lacks chains or static rules. The caller will then add the omitted rules again,
// which re-creates the damaged table. The other tables stay in force.
func (f *Filter) Observe(ctx context.Context) ([]netstate.Part, error) {
	if parts, ok := f.observeUnlocked(); ok {
		return parts, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.load(); err != nil {
		return nil, err
	}
	return f.parts(), nil
}

// observeUnlocked reads the installed rules without holding f.mu, because for a thousand containers that takes 50 ms
// and would block changes. It returns false if the read fails, or if the kernel's rules differ from the Filter's cached
// copy. Changes that this Filter made during the read do not count as differences.
func (f *Filter) observeUnlocked() ([]netstate.Part, bool) {
	f.observing.Lock()
	defer f.observing.Unlock()
	if !f.noteChanges() {
		return nil, false
	}
	var there contents
	reader, err := dial(f.options)
	if err == nil {
		there, err = f.readAll(reader)
		err = errors.Join(err, reader.conn.CloseLasting())
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	changed := f.changed
	f.changed = nil
	if err != nil || f.present == nil || slices.ContainsFunc(f.layouts, func(l layout) bool { return l.only == nil && there.broken[l.table.Name] }) {
		return nil, false
	}
	if there.differs(f.hooks.installed) {
		return nil, false
	}
	for e := range there.present {
		if !f.present[e] && !changed[e] {
			return nil, false
		}
	}
	for e := range f.present {
		if !there.present[e] && !changed[e] {
			return nil, false
		}
	}
	return f.parts(), true
}

func (f *Filter) parts() []netstate.Part {
	all := slices.AppendSeq(slices.Collect(maps.Keys(f.present)), maps.Keys(f.traces.present))
	if f.hasSpares {
		all = slices.DeleteFunc(all, func(e entry) bool { return e.owner == spareOwner })
	}
	return netstate.IntentParts(slices.Values(all), entry.split)
}

// noteChanges starts change tracking: from now on, Apply records each firewall rule that it adds or removes in
// f.changed. If the Filter has not yet read the installed rules from the kernel, noteChanges does nothing and returns
// false.
func (f *Filter) noteChanges() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.present == nil {
		return false
	}
	f.changed = make(map[entry]bool)
	return true
}

// load reads the tables into the cached state. The first call also upgrades outdated tables.
func (f *Filter) load() error {
	f.upgraded.Do(func() {
		if f.options.Transient {
			f.settleLimit(limitChains)
		}
		_ = f.upgrade() // after a failed upgrade the tables appear empty, and a later repair fills them
	})
	there, err := f.readAll(f.socket)
	f.present, f.broken = there.present, there.broken
	f.filled, f.remnant = nil, true
	all := slices.Collect(maps.Keys(f.present))
	if err == nil {
		err = f.probeFor(all)
	}
	f.filled = f.filledAfter(nil, all)
	f.hooks = hooks{hooks{}.causesAfter(nil, all), there.installed}
	_ = f.followHost() // if this fails, the next change tries again
	return err
}

// contents is the result of reading the kernel's tables.
type contents struct {
	present map[entry]bool
	// broken holds the names of the tables that are missing, or that lack a chain or rule. Tables of different families
	// with the same name count as one table, because one firewall intent can have set elements in both.
	broken map[string]bool
	// installed records which on-demand rules are in the kernel, for each chain that has such rules. An on-demand rule
	// is installed only while it is needed.
	installed map[chainID]selection
}

// differs reports whether the on-demand rules that were read from the kernel differ from the expected ones, given in
// the "installed" parameter. An on-demand rule is installed only while it is needed. Damaged tables are ignored.
func (c contents) differs(installed map[chainID]selection) bool {
	for id, s := range c.installed {
		if !c.broken[id.table.Name] && installed[id] != s {
			return true
		}
	}
	return false
}

// readAll reads the tables, and retries if they change during the read.
func (f *Filter) readAll(s socket) (contents, error) {
	var err error
	for range attempts {
		there := contents{make(map[entry]bool), make(map[string]bool), make(map[chainID]selection)}
		if err = f.read(s, there); err == nil {
			return there, nil
		}
		if errors.Is(err, unix.ENOENT) {
			// A table was deleted during the read. Retry: the next attempt will see that table as missing.
			continue
		}
		if !retryable(err) {
			break
		}
	}
	return contents{}, errno.Wrap("nftables: read table", err)
}

func (f *Filter) read(s socket, into contents) error {
	present, broken := into.present, into.broken
	for _, l := range f.layouts {
		whole, err := l.inspect(s.conn, s.raw, into.installed)
		if err != nil {
			return err
		}
		broken[l.table.Name] = broken[l.table.Name] || !whole
	}
	found, err := f.countAll(s, broken)
	if err == nil && f.breakUnsafe(into, needsOf(maps.Keys(found))) {
		found, err = f.countAll(s, broken)
	}
	if err != nil {
		return err
	}
	for e, n := range found {
		// An entry that lacks some of its set elements counts as absent, so that it is added again. Re-adding its other
		// elements is harmless.
		if elements, err := elementsOf(e.intent); err == nil && n == len(elements) {
			present[e] = true
		}
	}
	return nil
}

// breakUnsafe marks a table as broken, in there.broken, if the table has the wrong on-demand rules. The conditions in n
// determine which of these rules are required and which are forbidden. It reports whether it marked any table.
func (f *Filter) breakUnsafe(there contents, n needs) (found bool) {
	if there.broken[f.options.Table+guardSuffix] {
		n &^= needLoopback // do not require the loopback rule: it is unknown which bridges the damaged anti-spoofing table covered
	}
	for _, l := range f.layouts {
		for id, c := range l.conditional {
			if s := there.installed[id]; !there.broken[l.table.Name] && c.widen(s, n) != s {
				there.broken[l.table.Name], found = true, true
			}
		}
	}
	return found
}

// countAll returns the number of set elements that each firewall intent has in the kernel. It skips the tables that are
// listed in the "broken" map.
func (f *Filter) countAll(s socket, broken map[string]bool) (map[entry]int, error) {
	found := make(map[entry]int)
	for _, set := range f.sets {
		if set.Dynamic || broken[set.Table.Name] {
			continue // skip dynamic sets, which rules fill, and the sets of missing or damaged tables
		}
		if err := s.count(set, found); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// count reads a set and counts its elements per firewall rule, adding the counts to the "found" map. An element's
// comment names the firewall rule that the element belongs to.
func (s socket) count(set *nftables.Set, found map[entry]int) error {
	elements, err := s.conn.GetSetElements(set)
	for _, e := range elements {
		if ours, ok := parseComment(e.Comment); ok {
			found[ours]++
		}
	}
	return err
}
