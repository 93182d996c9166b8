package nft

import (
	"maps"
	"slices"
	"strings"

	"github.com/google/nftables"
)

// upgrade rebuilds tables that were created by another version, with other options, or from a saved ruleset. The same
// batch copies the old entries into the new tables. Leaving the entries to a later repair would leave containers
// unfiltered, because a repair restores one network or endpoint at a time.
func (f *Filter) upgrade() error {
	tables, outdated, err := f.existing()
	if err != nil || !outdated {
		return err
	}
	found := make(map[entry]int)
	for _, table := range tables {
		sets, err := f.conn.GetSets(table)
		if err != nil {
			return err
		}
		for _, set := range sets {
			if ours := f.sets[set.Name]; ours != nil && ours.Table == table {
				set = ours
			}
			if set.Dynamic || set.HasTimeout {
				continue
			}
			if err := f.count(set, found); err != nil {
				return err
			}
		}
	}
	if len(found) == 0 {
		return nil
	}
	f.present, f.filled, f.remnant = make(map[entry]bool), nil, true
	return f.keepingGrants(func() error { return f.commit(nil, slices.Collect(maps.Keys(found))) })
}

// existing returns those of the Filter's tables that exist in the kernel. The "outdated" result is true if any of them
// has an unexpected layout, or was loaded from a saved ruleset.
func (f *Filter) existing() (tables []*nftables.Table, outdated bool, err error) {
	chains, err := f.conn.ListChains()
	for _, l := range f.layouts {
		for _, c := range chains {
			if c.Table.Name == l.table.Name && c.Table.Family == l.table.Family && strings.HasPrefix(c.Name, markPrefix) {
				reloaded, err := l.reloaded(f.raw)
				if err != nil {
					return nil, false, err
				}
				tables, outdated = append(tables, l.table), outdated || reloaded || c.Name != l.mark()
			}
		}
	}
	return tables, outdated, err
}
