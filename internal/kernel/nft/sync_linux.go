package nft

import (
	"bytes"
	"log/slog"
	"maps"
	"slices"
)

// This file writes and compares every table except the tables of a Filter.

// setElements holds a table's elements, by set name.
type setElements map[string]elements

// holds reports whether the kernel's table has the layout's rules and, if deep is true, exactly the wanted elements.
func (l layout) holds(s socket, want setElements, deep bool) (bool, error) {
	if whole, err := l.inspect(s.conn, s.raw, make(map[chainID]selection)); !whole || !deep {
		return whole, err
	}
	have, err := l.read(s, nil)
	differs := func(shape setShape) bool { return !maps.EqualFunc(have[shape.name], want[shape.name], sameValue) }
	return err == nil && !slices.ContainsFunc(l.shapes, differs), err
}

// hasRules is a cheaper version of holds, for polling each container's tables from a thread in its namespace. It compares
// only the rules' comments, so it does not notice if the table has another release's layout.
func (l layout) hasRules() (bool, error) {
	for _, c := range l.chains {
		found, err := dumpRules(l.table, c.name)
		if err != nil || !slices.EqualFunc(found, c.rules, func(got []byte, want rule) bool { return bytes.Contains(got, want.userData()) }) {
			return false, err
		}
	}
	return true, nil
}

// read returns the elements of the layout's sets. It skips the sets that rules fill dynamically, and the sets in known.
func (l layout) read(s socket, known setElements) (out setElements, err error) {
	out = make(setElements)
	for name, set := range l.sets() {
		if out[name] = known[name]; out[name] == nil && !set.Dynamic {
			if out[name], err = s.readElements(set); err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}

// sync makes the kernel's table match the layout and the wanted elements, whatever its current state. known holds the
// elements of sets that the caller has just read.
//
// sync replaces the table only as a last resort, if the kernel refuses to rewrite it, because a packet can miss both the old
// table and its replacement.
func (l layout) sync(s socket, known, want setElements) error {
	switch there, err := s.hasTable(l.table); {
	case err != nil:
		return err
	case !there:
		s.conn.FlushTable(s.conn.AddTable(l.table)) // another instance may be creating it too
		l.add(s.conn, l.sets(), 0)
		return l.change(s, nil, want)
	}
	refusal := s.rewrite(target{l, known, want})
	if refusal == nil {
		return nil
	}
	l.make(s.conn, l.sets())
	if err := l.change(s, nil, want); err != nil {
		return err
	}
	logReplacement(l.table.Name, refusal)
	return nil
}

// logReplacement logs that a table had to be replaced. It uses the default logger, which is the daemon's, because most
// tables are written without any Options.
func logReplacement(table string, cause error) {
	slog.Warn("cannot rewrite an nftables table in place; replacing it, which a packet may miss", "table", table, "error", cause)
}

// change commits the difference between two sets of elements, along with any requests that are already queued. It does not
// read from the kernel.
func (l layout) change(s socket, before, after setElements) error {
	if err := l.queueElements(s, before, after); err != nil {
		return err
	}
	return s.conn.Flush()
}

// queueElements queues the element changes, starting with the layout's last set. That order matters if the changes need
// several transactions: allow lists come last in a layout, and must be in place no later than the DNAT entries that they
// protect.
func (l layout) queueElements(s socket, before, after setElements) error {
	sets := l.sets()
	for _, shape := range slices.Backward(l.shapes) {
		if err := replace(s.conn, sets[shape.name], before[shape.name], after[shape.name]); err != nil {
			return err
		}
	}
	return nil
}

// remove deletes the table. It first checks that the table exists, because a deletion blocks other changes for about 15 ms.
func (l layout) remove(s socket) error {
	if there, err := s.hasTable(l.table); !there {
		return err
	}
	s.conn.DelTable(s.conn.AddTable(l.table)) // another instance may have just deleted it
	return s.conn.Flush()
}
