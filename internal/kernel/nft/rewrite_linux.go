package nft

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// This file changes the layout of tables that are in use. See docs/internals/decisions/0115-table-rewrites.md.

const (
	// interimSuffix ends the temporary name of a chain or set that changes its type.
	interimSuffix = "-interim"
	// interimMark is the name of a table's marker chain during a rewrite. It matches no real layout, so if the rewrite is
	// interrupted, the next daemon rewrites the table, whatever its release.
	interimMark = markPrefix + "interim"
)

// target is the wanted state of a table. Its field known holds the elements of sets that the caller has just read.
type target struct {
	layout
	known, want setElements
}

// difference describes how the chains and sets of a table in the kernel differ from a layout.
type difference struct {
	missing, outdated []chain
	// retyped names the chains that exist with a different hook, priority or type. retypedSets names the sets that exist
	// with a different type.
	retyped, retypedSets []string
	// marks names the marker chains of other layouts. surplus names any other chains that are not in the layout.
	marks, surplus []string
	missingSets    map[string]*nftables.Set
	surplusSets    []*nftables.Set
	// current is true if the table has the empty chain that identifies the wanted layout; see [layout.mark].
	current bool
}

func (l layout) compare(s socket) (d difference, err error) {
	found, err := l.listChains(s.conn)
	if err != nil {
		return d, err
	}
	d.current = found[l.mark()] != nil
	delete(found, l.mark())
	for _, c := range l.chains {
		old := found[c.name]
		delete(found, c.name)
		switch {
		case old == nil:
			d.missing = append(d.missing, c)
		case old.Type != c.kind || !reflect.DeepEqual(old.Hooknum, c.hook) || !reflect.DeepEqual(old.Priority, c.priority):
			d.retyped = append(d.retyped, c.name)
		case !d.current || (old.Policy != nil && *old.Policy != nftables.ChainPolicyAccept):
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
		switch wanted := d.missingSets[old.Name]; {
		case old.Anonymous: // it goes with its rule
		case wanted == nil:
			d.surplusSets = append(d.surplusSets, old)
		case !sameType(old, wanted):
			d.retypedSets = append(d.retypedSets, old.Name)
		}
		delete(d.missingSets, old.Name)
	}
	return d, err
}

// sameType reports whether a set that was read from the kernel can serve as the wanted one.
func sameType(found, wanted *nftables.Set) bool {
	flags := func(s *nftables.Set) [4]bool { return [4]bool{s.IsMap, s.Interval, s.Dynamic, s.HasTimeout} }
	same := func(a, b nftables.SetDatatype) bool { return a.GetNFTMagic() == b.GetNFTMagic() && a.Bytes == b.Bytes }
	switch {
	case flags(found) != flags(wanted), wanted.Size != 0 && found.Size != wanted.Size, !same(found.KeyType, wanted.KeyType):
		return false
	case wanted.DataType == nftables.TypeVerdict: // the kernel chooses a verdict's size
		return found.DataType.Name == wanted.DataType.Name
	}
	return same(found.DataType, wanted.DataType)
}

// plan lists the changes that a rewrite must make to one table.
type plan struct {
	target
	difference
}

// plans compares the kernel's tables with their targets, and returns the changes for each. If a chain or set must change its type, plans
// first rewrites the table with a temporary name for it, because the old and new versions cannot share a name.
func (s socket) plans(targets []target) ([]plan, error) {
	plans, interim, retypes := make([]plan, len(targets)), slices.Clone(targets), false
	for i, t := range targets {
		d, err := t.compare(s)
		if err != nil {
			return nil, err
		}
		if len(d.retyped)+len(d.retypedSets) > 0 {
			interim[i], retypes = t.renamed(d.retyped, d.retypedSets), true
		}
		plans[i] = plan{t, d}
	}
	if !retypes {
		return plans, nil
	}
	err := s.rewrite(interim...)
	for i := 0; i < len(plans) && err == nil; i++ {
		plans[i].known = plans[i].want
		plans[i].difference, err = plans[i].compare(s)
	}
	return plans, err
}

// rewrite changes existing tables in three steps: it adds the new chains and sets, updates the ones that remain, and deletes
// the obsolete ones. A single transaction would not be safe, because a packet can pass one chain before the commit and the
// next chain after it. With three steps, a packet may pass both the old and the new rules, but never misses both. All tables
// take each step together.
func (s socket) rewrite(targets ...target) error {
	plans, err := s.plans(targets)
	if err != nil {
		return err
	}
	var hooks, changes, deletes bool
	for i, p := range plans {
		if plans[i].known, err = p.extend(s); err != nil {
			return err
		}
		hooks = hooks || slices.ContainsFunc(p.missing, func(c chain) bool { return c.hook != nil })
		changes, deletes = changes || len(p.outdated) > 0, deletes || len(p.surplus)+len(p.surplusSets) > 0
	}
	if hooks && changes {
		awaitPackets()
	}
	for _, p := range plans {
		if err := p.queueChange(s); err != nil {
			return err
		}
	}
	if err := s.conn.Flush(); err != nil {
		return err
	}
	if deletes {
		awaitPackets()
	}
	for _, p := range plans {
		p.queueDeletion(s, p.surplus, p.surplusSets)
		if !p.current {
			p.queueDeletion(s, []string{interimMark}, nil)
			chain{name: p.mark()}.add(s.conn, p.table)
		}
	}
	return s.conn.Flush()
}

// extend adds the missing chains, and the missing sets with their elements. It returns the elements of all sets.
func (p plan) extend(s socket) (setElements, error) {
	have, err := p.read(s, p.known)
	if err != nil {
		return nil, err
	}
	s.conn.AddTable(p.table) // this wakes a dormant table
	p.queueDeletion(s, p.marks, nil)
	if !p.current {
		chain{name: interimMark}.add(s.conn, p.table)
	}
	if p.brief && len(p.missing) > 0 {
		addBriefTimeouts(s.conn, p.table)
	}
	first := make(setElements)
	for name, set := range p.missingSets {
		_ = s.conn.AddSet(set, nil) // it can fail only when it is given elements
		first[name], have[name] = p.want[name], p.want[name]
	}
	p.queueChains(s, p.missing)
	return have, p.change(s, nil, first)
}

// queueChange queues the new rules and elements of the chains and sets that stay.
func (p plan) queueChange(s socket) error {
	p.queueChains(s, p.outdated)
	for _, shape := range p.shapes {
		if shape.untimed && len(p.outdated) > 0 { // each element keeps the limit of the rule that has added it
			s.conn.FlushSet(shape.set(p.table, 0))
		}
	}
	return p.queueElements(s, p.known, p.want)
}

// renamed returns a copy of the target in which the named base chains and sets have temporary names.
func (t target) renamed(chains, sets []string) target {
	t.chains, t.shapes, t.want = slices.Clone(t.chains), slices.Clone(t.shapes), maps.Clone(t.want)
	for i, c := range t.chains {
		t.chains[i].name, t.chains[i].rules = interimName(c.name, chains), slices.Clone(c.rules)
		for k, r := range c.rules {
			t.chains[i].rules[k].expressions = withInterimSets(r.expressions, sets)
		}
	}
	for i, shape := range t.shapes {
		t.shapes[i].name = interimName(shape.name, sets)
		if wanted := t.want[shape.name]; wanted != nil {
			t.want[t.shapes[i].name] = wanted
		}
	}
	t.layout = t.withCachedMark()
	return t
}

func interimName(name string, renamed []string) string {
	if slices.Contains(renamed, name) {
		return name + interimSuffix
	}
	return name
}

func withInterimSets(expressions match, sets []string) match {
	out := slices.Clone(expressions)
	for i, e := range out {
		switch e := e.(type) {
		case *expr.Lookup:
			own := *e
			own.SetName, out[i] = interimName(e.SetName, sets), &own
		case *expr.Dynset:
			own := *e
			own.SetName, out[i] = interimName(e.SetName, sets), &own
		}
	}
	return out
}

// queueChains queues the requests that give each chain exactly its rules. It creates the chains that do not exist.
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

// awaitPackets waits until the packets that the kernel is currently processing have passed their hooks. It does so by
// waiting for an RCU grace period with membarrier(2). Kernels with nohz_full refuse that call.
func awaitPackets() {
	const global, usualGracePeriod = 1, 30 * time.Millisecond // MEMBARRIER_CMD_GLOBAL
	if _, _, refused := unix.Syscall(unix.SYS_MEMBARRIER, global, 0, 0); refused != 0 {
		time.Sleep(usualGracePeriod)
	}
}
