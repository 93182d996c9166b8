package nft

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/google/nftables"
)

// upgrade takes over tables that were created by another version, with other options, or from a saved ruleset, and keeps
// their entries. Leaving the entries to a later repair would leave containers unfiltered, because a repair restores one
// network or endpoint at a time.
//
// Tables are rewritten in place where possible, because while a table is replaced, a packet can bypass both the old and the new one. They
// are replaced only if the kernel refuses the rewrite, or if the nft program has loaded their sets from a saved ruleset.
func (f *Filter) upgrade() error {
	there, err := f.existing()
	if err != nil || (!there.outdated && !there.reloaded) {
		return err
	}
	entries, err := f.entriesIn(there.tables)
	if err != nil || len(entries) == 0 {
		return err
	}
	if !there.reloaded {
		if err = f.rewriteFor(entries); err == nil {
			return nil
		}
		logReplacement(f.options.Table, err)
	}
	f.present, f.filled, f.remnant = make(map[entry]bool), nil, true
	return f.keepingGrants(func() error { return f.commit(nil, entries) })
}

// entriesIn returns the entries that have an element in the tables, whatever their layout.
func (f *Filter) entriesIn(tables []*nftables.Table) ([]entry, error) {
	found := make(map[entry]int)
	for _, table := range tables {
		sets, err := f.conn.GetSets(table)
		if err != nil {
			return nil, err
		}
		for _, set := range sets {
			if ours := f.sets[set.Name]; ours != nil && ours.Table == table {
				set = ours
			}
			if set.Dynamic || set.HasTimeout {
				continue
			}
			if err := f.count(set, found); err != nil {
				return nil, err
			}
		}
	}
	if f.options.Tables != GuardTables { // the host has left the iptables backend
		maps.DeleteFunc(found, func(e entry, _ int) bool { return e.intent.Copy })
	}
	return slices.Collect(maps.Keys(found)), nil
}

// rewriteFor rewrites the tables in place, so that they have the current layouts and exactly the given entries.
func (f *Filter) rewriteFor(entries []entry) error {
	if err := f.probeFor(entries); err != nil {
		return err
	}
	want := make(setElements)
	for name := range f.sets {
		want[name] = make(elements)
	}
	err := f.queue(entries, func(set *nftables.Set, items []nftables.SetElement) error {
		for _, item := range items {
			want[set.Name].insert(item)
		}
		return nil
	}, true)
	if err != nil {
		return err
	}
	var targets []target
	var unused []layout
	n := f.needsWith(hooks{}.causesAfter(nil, entries))
	for _, l := range f.layouts {
		if l.only != nil && l.count(entries) == 0 {
			unused = append(unused, l)
			continue
		}
		f.conn.AddTable(l.table)
		targets = append(targets, target{layout: l.selected(n), want: want})
	}
	if err := f.conn.Flush(); err != nil {
		return err
	}
	if err := f.rewrite(targets...); err != nil {
		return err
	}
	for _, l := range unused {
		err = errors.Join(err, l.remove(f.socket))
	}
	return err
}

// inherited describes the tables of a Filter that already exist in the kernel.
type inherited struct {
	tables []*nftables.Table
	// outdated is true if a table has a different layout. reloaded is true if a table was loaded from a saved ruleset.
	outdated, reloaded bool
}

func (f *Filter) existing() (there inherited, err error) {
	chains, err := f.conn.ListChains()
	for _, l := range f.layouts {
		for _, c := range chains {
			if c.Table.Name == l.table.Name && c.Table.Family == l.table.Family && strings.HasPrefix(c.Name, markPrefix) {
				reloaded, err := l.reloaded(f.raw)
				if err != nil {
					return there, err
				}
				there = inherited{append(there.tables, l.table), there.outdated || c.Name != l.mark(), there.reloaded || reloaded}
			}
		}
	}
	return there, err
}
