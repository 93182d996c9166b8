package nft

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// This file writes and compares all tables that are not a Filter's. See docs/internals/decisions/0115-table-rewrites.md.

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
// to rewrite. A set whose type changes between releases therefore needs a new name.
func (l layout) sync(s socket, known, want setElements) error {
	switch there, err := s.hasTable(l.table); {
	case err != nil:
		return err
	case !there:
		s.conn.FlushTable(s.conn.AddTable(l.table)) // another instance may be creating it too
		l.add(s.conn, l.sets(), 0)
	case l.rewrite(s, known, want) == nil:
		return nil
	default:
		l.make(s.conn, l.sets())
	}
	return l.change(s, nil, want)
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

// difference says how the chains and sets of a kernel's table differ from a layout.
type difference struct {
	missing, outdated []chain
	// retyped names the chains that exist with another hook, priority or type.
	retyped []string
	// marks and surplus name the marks of other layouts, and the other chains that the layout lacks.
	marks, surplus []string
	missingSets    map[string]*nftables.Set
	surplusSets    []*nftables.Set
	marked         bool
}

func (l layout) compare(s socket) (d difference, err error) {
	found, err := l.listChains(s.conn)
	if err != nil {
		return d, err
	}
	d.marked = found[l.mark()] != nil
	delete(found, l.mark())
	for _, c := range l.chains {
		old := found[c.name]
		delete(found, c.name)
		switch {
		case old == nil:
			d.missing = append(d.missing, c)
		case old.Type != c.kind || !reflect.DeepEqual(old.Hooknum, c.hook) || !reflect.DeepEqual(old.Priority, c.priority):
			d.retyped = append(d.retyped, c.name)
		case !d.marked || (old.Policy != nil && *old.Policy != nftables.ChainPolicyAccept):
			d.outdated = append(d.outdated, c)
		default:
			if rules, err := s.listRules(l.table, c.name); err != nil || !c.consistsOf(rules) {
				d.outdated = append(d.outdated, c)
			}
		}
	}
	for name := range found {
		if strings.HasPrefix(name, markPrefix) {
			d.marks = append(d.marks, name)
		} else {
			d.surplus = append(d.surplus, name)
		}
	}
	sets, err := s.conn.GetSets(l.table)
	d.missingSets = l.sets()
	for _, old := range sets {
		if d.missingSets[old.Name] == nil && !old.Anonymous { // an anonymous set goes with its rule
			d.surplusSets = append(d.surplusSets, old)
		}
		delete(d.missingSets, old.Name)
	}
	return d, err
}

// rewrite changes an existing table in three steps: it adds chains and sets, changes those that stay, and deletes the
// rest. One transaction would not do, because a packet can meet one chain before the commit, and the next one after it.
// A packet may thus pass both the old and the new rules. In between the table has no mark, so that any release finishes
// a rewrite that was interrupted.
func (l layout) rewrite(s socket, known, want setElements) error {
	d, err := l.compare(s)
	if err != nil {
		return err
	}
	if len(d.retyped) > 0 { // the old and the new chain can exist together only under two names
		if err := l.renamed(d.retyped).rewrite(s, known, want); err != nil {
			return err
		}
		if d, err = l.compare(s); err != nil {
			return err
		}
		known = want
	}
	have, err := l.read(s, known)
	if err != nil {
		return err
	}
	s.conn.AddTable(l.table) // this wakes a dormant table
	l.queueDeletion(s, d.marks, nil)
	first := make(setElements)
	for name, set := range d.missingSets {
		_ = s.conn.AddSet(set, nil) // it can fail only when it is given elements
		first[name], have[name] = want[name], want[name]
	}
	l.queueChains(s, d.missing)
	if err := l.change(s, nil, first); err != nil {
		return err
	}
	if len(d.outdated) > 0 && slices.ContainsFunc(d.missing, func(c chain) bool { return c.hook != nil }) {
		awaitPackets()
	}
	l.queueChains(s, d.outdated)
	if err := l.change(s, have, want); err != nil {
		return err
	}
	if len(d.surplus)+len(d.surplusSets) > 0 {
		awaitPackets()
		l.queueDeletion(s, d.surplus, d.surplusSets)
	}
	if !d.marked {
		chain{name: l.mark()}.add(s.conn, l.table)
	}
	return s.conn.Flush()
}

// renamed returns a copy of the layout in which the named base chains have temporary names.
func (l layout) renamed(names []string) layout {
	l.chains = slices.Clone(l.chains)
	for i, c := range l.chains {
		if slices.Contains(names, c.name) {
			l.chains[i].name += "-next"
		}
	}
	return l.withCachedMark()
}

// queueChains queues the chains with exactly their rules, whether or not they exist.
func (l layout) queueChains(s socket, chains []chain) {
	for _, c := range chains {
		made := c.add(s.conn, l.table)
		if c.hook != nil {
			s.conn.AddChain(&nftables.Chain{Name: c.name, Table: l.table, Policy: new(nftables.ChainPolicyAccept)})
		}
		s.conn.FlushChain(made)
		for _, r := range c.rules {
			r.add(s.conn, made)
		}
	}
}

// queueDeletion queues the deletion of chains and sets that may refer to each other. The chains need not exist.
func (l layout) queueDeletion(s socket, chains []string, sets []*nftables.Set) {
	for _, name := range chains {
		s.conn.FlushChain(chain{name: name}.add(s.conn, l.table))
	}
	for _, set := range sets {
		s.conn.DelSet(set)
	}
	for _, name := range chains {
		s.conn.DelChain(&nftables.Chain{Name: name, Table: l.table})
	}
}

// awaitPackets returns when the packets that the kernel is processing have passed their hooks. That is an RCU grace period,
// for which membarrier(2) waits. Kernels with nohz_full refuse the call.
func awaitPackets() {
	const global, usualGracePeriod = 1, 30 * time.Millisecond // MEMBARRIER_CMD_GLOBAL
	if _, _, refused := unix.Syscall(unix.SYS_MEMBARRIER, global, 0, 0); refused != 0 {
		time.Sleep(usualGracePeriod)
	}
}
