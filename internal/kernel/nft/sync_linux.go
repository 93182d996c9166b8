package nft

import (
	"bytes"
	"log/slog"
	"maps"
	"slices"
)

// This file writes and compares all tables that are not a Filter's.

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

// hasRules is a cheaper holds, for polling each container's tables from a thread in its namespace. It compares only the rules'
// comments, and so does not notice the layout of another release.
func (l layout) hasRules() (bool, error) {
	for _, c := range l.chains {
		found, err := dumpRules(l.table, c.name)
		if err != nil || !slices.EqualFunc(found, c.rules, func(got []byte, want rule) bool { return bytes.Contains(got, want.userData()) }) {
			return false, err
		}
	}
	return true, nil
}

// read returns the elements of the layout's sets, except those that rules fill. It does not read the sets in known.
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

// sync gives the kernel's table the layout and the wanted elements, whatever it has now. known holds the sets that the
// caller has just read.
//
// A packet can miss both tables if one replaces the other, so that is the last resort, for a table that the kernel refuses
// to rewrite.
func (l layout) sync(s socket, known, want setElements) error {
	switch there, err := s.hasTable(l.table); {
	case err != nil:
		return err
	case !there:
		s.conn.FlushTable(s.conn.AddTable(l.table)) // another instance may be creating it too
		l.add(s.conn, l.sets(), 0)
	default:
		if err = s.rewrite(target{l, known, want}); err == nil {
			return nil
		}
		logReplacement(l.table.Name, err)
		l.make(s.conn, l.sets())
	}
	return l.change(s, nil, want)
}

// logReplacement uses the default logger, which is the daemon's, because most tables are written without any Options.
func logReplacement(table string, cause error) {
	slog.Warn("cannot rewrite an nftables table in place; replacing it, which a packet may miss", "table", table, "error", cause)
}

// change commits the differences between two sets of elements, with whatever is queued. It reads nothing.
func (l layout) change(s socket, before, after setElements) error {
	if err := l.queueElements(s, before, after); err != nil {
		return err
	}
	return s.conn.Flush()
}

// queueElements goes through the sets in reverse order, which matters if they take several transactions. Allow lists come
// last in a layout, and must be in place no later than the DNAT entries that they protect.
func (l layout) queueElements(s socket, before, after setElements) error {
	sets := l.sets()
	for _, shape := range slices.Backward(l.shapes) {
		if err := replace(s.conn, sets[shape.name], before[shape.name], after[shape.name]); err != nil {
			return err
		}
	}
	return nil
}

// remove deletes the table. It looks first, because a deletion blocks other changes for about 15 ms.
func (l layout) remove(s socket) error {
	if there, err := s.hasTable(l.table); !there {
		return err
	}
	s.conn.DelTable(s.conn.AddTable(l.table)) // another instance may have just deleted it
	return s.conn.Flush()
}
