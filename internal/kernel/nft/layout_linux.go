package nft

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"

	"github.com/docker/libnetwork/internal/kernel/nftrules"
	"github.com/docker/libnetwork/internal/netstate"
)

// guardSuffix is the suffix of the names of our anti-spoofing (guard) nftables tables.
const guardSuffix = "-guard"

// markPrefix starts the name of the empty chain that identifies a table's layout; a hash of the layout follows.
const markPrefix = "layout-"

// layout is the static part of a table: its sets, and chains with their rules.
type layout struct {
	table  *nftables.Table
	shapes []setShape
	chains []chain
	// brief is true if the table has the conntrack timeout policy briefTimeouts.
	brief bool
	// The "only" function, if set, selects the firewall rules that belong in this table. It also makes the table
	// optional: the table exists only while at least one such rule is installed. Tables of the same name must use the
	// same function.
	only func(netstate.Intent) bool
	// marked, if set, returns the cached result of [layout.mark], which takes milliseconds to compute.
	marked func() string
}

// layouts returns the layouts of the tables that o selects.
func (o Options) layouts() []layout {
	var out []layout
	if o.Tables != GuardTables {
		out = append(out, layout{table: &nftables.Table{Name: o.Table, Family: tableFamily}, shapes: shapes(), chains: o.chains()})
	}
	if o.Tables != FilterTable {
		out = append(out, o.replies(), o.senders(), o.localGateways(), o.restrictions(), o.published(), o.egressFrames(), o.egressPackets(), o.serverNames())
	}
	if o.Tables == GuardTables {
		out[0].addCopies(o)
	}
	if o.Group != 0 && !o.KeepPackets {
		out[0].addClamp(o.Group, o.pastHandshake()) // the filter table or, beside iptables, the inet guard table
	}
	for i, l := range out {
		out[i] = l.withCachedMark()
	}
	return out
}

// withCachedMark returns a copy of the layout that computes its hash ([layout.mark]) only once. Its chains must not
// change afterwards.
func (l layout) withCachedMark() layout {
	l.marked = nil
	cached := l
	cached.marked = sync.OnceValue(l.mark)
	return cached
}

// mark returns the name of the empty chain that identifies the table's layout. The name contains a hash of the layout's
// sets, chains and rules. A table created by another version or with other options lacks that chain, and is rewritten.
func (l layout) mark() string {
	if l.marked != nil {
		return l.marked()
	}
	hash := sha256.New()
	_, _ = fmt.Fprintf(hash, "%s %d %+v", l.table.Name, l.table.Family, l.shapes)
	for _, c := range l.chains {
		_, _ = fmt.Fprintf(hash, "%s\n", c.name)
		if c.hook != nil {
			_, _ = fmt.Fprintf(hash, "%d %d %s\n", *c.hook, *c.priority, c.kind)
		}
		for _, r := range c.rules {
			_, _ = fmt.Fprintf(hash, "%s\n", r.comment)
			if r.when|r.unless != 0 {
				_, _ = fmt.Fprintf(hash, "%d %d\n", r.when, r.unless)
			}
			for _, e := range r.expressions {
				describe(hash, e)
			}
		}
	}
	return fmt.Sprintf("%s%x", markPrefix, hash.Sum(nil)[:6])
}

// describe writes all fields of an expression, for hashing.
func describe(to io.Writer, e expr.Any) {
	if d, is := e.(*expr.Dynset); is { // its nested expressions would print as pointers
		for _, inner := range d.Exprs {
			describe(to, inner)
		}
		own := *d
		own.Exprs = nil
		e = &own
	}
	if t, is := e.(*expr.Target); is { // so would its parameters
		_, _ = fmt.Fprintf(to, "%s %d %v;", t.Name, t.Rev, t.Info)
		return
	}
	_, _ = fmt.Fprintf(to, "%T %+v;", e, e)
}

// sets returns the table's sets by name.
func (l layout) sets() map[string]*nftables.Set {
	out := make(map[string]*nftables.Set)
	for i, shape := range l.shapes {
		out[shape.name] = shape.set(l.table, uint32(i+1))
	}
	return out
}

// make queues the creation of the table with its sets and chains. Any existing table of the same name is replaced.
func (l layout) make(conn *nftables.Conn, sets map[string]*nftables.Set) { l.makeFor(conn, sets, 0) }

// makeFor queues the creation of the table, replacing any existing one. Some rules are installed only under certain
// conditions, such as the host having VXLAN tunnels. The parameter n is the set of conditions that currently hold.
func (l layout) makeFor(conn *nftables.Conn, sets map[string]*nftables.Set, n needs) {
	conn.AddTable(l.table)
	conn.DelTable(l.table)
	conn.AddTable(l.table)
	l.add(conn, sets, n)
}

// add queues the table's sets and chains, and the rules for the given conditions.
func (l layout) add(conn *nftables.Conn, sets map[string]*nftables.Set, n needs) {
	if l.brief {
		addBriefTimeouts(conn, l.table)
	}
	for _, shape := range l.shapes {
		// Ignore the error: AddSet can fail only when it is given elements.
		_ = conn.AddSet(sets[shape.name], nil)
	}
	for _, c := range l.selected(n).chains {
		made := c.add(conn, l.table)
		for _, r := range c.rules {
			r.add(conn, made)
		}
	}
	conn.AddChain(&nftables.Chain{Name: l.mark(), Table: l.table})
}

// selected returns the layout with only the chains and rules that the given conditions need. The result keeps the full layout's
// identifying chain; see [layout.mark].
func (l layout) selected(n needs) layout {
	out := l
	out.chains, out.marked = nil, l.mark
	for _, c := range l.chains {
		if c.conditions() == 0 || c.selectFor(n) != 0 {
			c.rules = slices.DeleteFunc(slices.Clone(c.rules), func(r rule) bool { return !r.wanted(n) })
			out.chains = append(out.chains, c)
		}
	}
	return out
}

// add queues the chain, without its rules.
func (c chain) add(conn *nftables.Conn, table *nftables.Table) *nftables.Chain {
	return conn.AddChain(&nftables.Chain{Name: c.name, Table: table, Hooknum: c.hook, Priority: c.priority, Type: c.kind, Device: c.device})
}

// add queues the rule at the end of a chain.
func (r rule) add(conn *nftables.Conn, to *nftables.Chain) {
	conn.AddRule(&nftables.Rule{Table: to.Table, Chain: to, Exprs: r.expressions, UserData: r.userData()})
}

// inspect reports whether the table exists with all its required chains and rules. Some chains have optional rules,
// which are installed only when needed. For each such chain, inspect records in the "installed" map which of those
// rules the kernel has.
func (l layout) inspect(conn *nftables.Conn, socket *netlink.Conn, installed map[chainID]selection) (bool, error) {
	tables, err := conn.ListTablesOfFamily(l.table.Family)
	if err != nil {
		return false, err
	}
	if !slices.ContainsFunc(tables, func(t *nftables.Table) bool { return t.Name == l.table.Name }) {
		return false, nil
	}
	found, err := l.listChains(conn)
	if err != nil || found[l.mark()] == nil {
		return false, err
	}
	for _, c := range l.chains {
		var rules []nftrules.Rule
		if found[c.name] != nil {
			if rules, err = nftrules.List(socket, byte(l.table.Family), l.table.Name, c.name); err != nil {
				return false, err
			}
		}
		if c.conditions() == 0 {
			if found[c.name] == nil || !c.consistsOf(rules) {
				return false, nil
			}
			continue
		}
		s, ok := c.recognize(rules)
		if !ok || (found[c.name] != nil && s == 0) || c.widen(s, 0) != s {
			return false, nil
		}
		installed[chainID{l.table, c.name}] = s
	}
	return true, nil
}

// listChains returns the chains of the kernel's table by name.
func (l layout) listChains(conn *nftables.Conn) (map[string]*nftables.Chain, error) {
	chains, err := conn.ListChainsOfTableFamily(l.table.Family)
	out := make(map[string]*nftables.Chain)
	for _, c := range chains {
		if c.Table.Name == l.table.Name {
			out[c.Name] = c
		}
	}
	return out, err
}

// consistsOf reports whether the rules that were read from the kernel are exactly the rules of c. It compares their
// comments.
func (c chain) consistsOf(rules []nftrules.Rule) bool {
	return slices.EqualFunc(rules, c.rules, func(got nftrules.Rule, want rule) bool { return bytes.Equal(got.UserData, want.userData()) })
}
