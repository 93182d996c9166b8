package nft

import (
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/docker/libnetwork/internal/kernel/nftrules"
)

// rewrite gives an existing table the layout and the wanted elements, without deleting the table. Packets then always meet
// the same base chains, and the elements that stay. Replacing the table is atomic only on paper: a packet that is being
// processed during the commit can miss both tables, interval sets fill only when the commit ends, and many elements take
// several transactions.
//
// The kernel refuses the change if a set or base chain of the same name has another type.
func (l layout) rewrite(conn *nftables.Conn, sets map[string]*nftables.Set, want map[string]elements) error {
	oldSets, err := conn.GetSets(l.table)
	if err != nil {
		return err
	}
	oldChains, err := conn.ListChainsOfTableFamily(l.table.Family)
	if err != nil {
		return err
	}
	have := make(map[string]elements)
	for _, shape := range l.shapes {
		if shape.learned == 0 && slices.ContainsFunc(oldSets, func(s *nftables.Set) bool { return s.Name == shape.name }) {
			if have[shape.name], err = readElements(conn, sets[shape.name]); err != nil {
				return err
			}
		}
	}
	conn.AddTable(l.table) // this wakes a dormant table
	conn.FlushTable(l.table)
	l.add(conn, sets, 0)
	for _, old := range oldChains {
		if old.Table.Name == l.table.Name && old.Policy != nil && *old.Policy != nftables.ChainPolicyAccept {
			conn.AddChain(&nftables.Chain{Name: old.Name, Table: l.table, Policy: new(nftables.ChainPolicyAccept)})
		}
	}
	if err := l.replaceAll(conn, sets, have, want); err != nil {
		return err
	}
	for _, old := range oldSets {
		if sets[old.Name] == nil && !old.Anonymous { // an anonymous set went with its rule
			conn.DelSet(&nftables.Set{Table: l.table, Name: old.Name})
		}
	}
	for _, old := range oldChains {
		if old.Table.Name == l.table.Name && old.Name != l.mark() && !slices.ContainsFunc(l.chains, func(c chain) bool { return c.name == old.Name }) {
			conn.DelChain(&nftables.Chain{Name: old.Name, Table: l.table})
		}
	}
	return conn.Flush()
}

// replaceAll queues the changes to the elements of all sets, in the reverse order of the layout. Allow lists come last in a
// layout, and must be in place no later than the DNAT entries that they protect.
func (l layout) replaceAll(conn *nftables.Conn, sets map[string]*nftables.Set, before, after map[string]elements) error {
	for _, shape := range slices.Backward(l.shapes) {
		if err := replace(conn, sets[shape.name], before[shape.name], after[shape.name]); err != nil {
			return err
		}
	}
	return nil
}

// readElements returns the elements that a set has in the kernel, in the form in which they are written.
func readElements(conn *nftables.Conn, set *nftables.Set) (elements, error) {
	found, err := conn.GetSetElements(set)
	out := make(elements, len(found))
	for _, e := range found {
		one, key := nftables.SetElement{Key: e.Key, KeyEnd: e.KeyEnd, Val: e.Val}, e.Key
		if set.DataType.Name == nftables.TypeVerdict.Name {
			kind, chain, _ := nftrules.ParseVerdict(e.Val) // an unreadable verdict differs from every wanted one
			one.Val, one.VerdictData = nil, &expr.Verdict{Kind: kind, Chain: chain}
		}
		if e.KeyEnd != nil {
			key = join(e.Key, e.KeyEnd)
		}
		out[string(key)] = one
	}
	return out, err
}
