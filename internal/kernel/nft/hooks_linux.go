package nft

import (
	"bytes"
	"maps"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/nftrules"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file keeps a Filter's conditional chains in step with its needs.

// chainID identifies a chain of a Filter.
type chainID struct {
	table *nftables.Table
	name  string
}

// hooks is the state of the conditional chains.
type hooks struct {
	// causes are the entries in force that affectsNeeds reports.
	causes map[entry]bool
	// installed has the kernel's rules. It says nothing about tables that are missing or broken.
	installed map[chainID]selection
}

// conditional yields the conditional chains of a table.
func (l layout) conditional(yield func(chainID, chain) bool) {
	for _, c := range l.chains {
		if c.conditions() != 0 && !yield(chainID{l.table, c.name}, c) {
			return
		}
	}
}

// recognize returns which of the chain's rules the kernel has, by their comments. It fails if it has others, or another order.
func (c chain) recognize(found []nftrules.Rule) (s selection, ok bool) {
	for i, r := range c.rules {
		if len(found) > 0 && bytes.Equal(found[0].UserData, r.userData()) {
			s, found = s|1<<i, found[1:]
		}
	}
	return s, len(found) == 0
}

// reselect queues the change of a conditional chain from one selection to another.
func (c chain) reselect(conn *nftables.Conn, table *nftables.Table, from, to selection) {
	switch {
	case from == to:
	case to == 0:
		conn.DelChain(&nftables.Chain{Name: c.name, Table: table})
	default:
		made := c.add(conn, table) // no error if it exists
		conn.FlushChain(made)
		for i, r := range c.rules {
			if to&(1<<i) != 0 {
				r.add(conn, made)
			}
		}
	}
}

// causesAfter returns the causes after a change. It does not modify them.
func (h hooks) causesAfter(gone, come []entry) map[entry]bool {
	if !slices.ContainsFunc(gone, affectsNeeds) && !slices.ContainsFunc(come, affectsNeeds) {
		return h.causes
	}
	out := make(map[entry]bool, len(h.causes))
	maps.Copy(out, h.causes)
	for _, e := range gone {
		delete(out, e)
	}
	for _, e := range come {
		if affectsNeeds(e) {
			out[e] = true
		}
	}
	return out
}

// needsWith returns the host's needs if these causes are in force.
func (f *Filter) needsWith(causes map[entry]bool) needs {
	if f.routing == routingPlain {
		return needsOf(maps.Keys(causes))
	}
	return needsOf(maps.Keys(causes)) | needReplyRouting
}

// selections returns the rules of all conditional chains for these needs.
func (f *Filter) selections(n needs) map[chainID]selection {
	out := make(map[chainID]selection)
	for _, l := range f.layouts {
		for id, c := range l.conditional {
			out[id] = c.selectFor(n)
		}
	}
	return out
}

// widenUnseen queues the rules that a change needs, without knowing which intents are in force. So it removes no guard; the next
// change after a read does. It returns ENOENT, and queues nothing, if a chain is damaged or of another version.
func (f *Filter) widenUnseen(gone, come []entry) error {
	n := needsOf(slices.Values(come))
	if slices.ContainsFunc(gone, func(e entry) bool { return e.intent.Kind == netstate.Guard }) {
		n |= needLoopback
	}
	var queue []func()
	for _, l := range f.layouts {
		for _, c := range l.conditional {
			if c.conditions()&n == 0 {
				continue
			}
			found, err := nftrules.List(f.raw, byte(l.table.Family), l.table.Name, c.name)
			if err != nil {
				return err
			}
			s, ok := c.recognize(found)
			if !ok || c.widen(s, 0) != s {
				return unix.ENOENT
			}
			queue = append(queue, func() { c.reselect(f.conn, l.table, s, c.widen(s, n)) })
		}
	}
	for _, reselect := range queue {
		reselect()
	}
	return nil
}

// routing is what a Filter knows of the host's routes.
type routing int

const (
	routingUnknown routing = iota
	routingPlain
	routingBySource
)

// SetSourceRouting says whether a routing rule or a route of the host selects by source address. Replies of published ports are
// rewritten before the routing decision only if one does. Until the first call, new tables assume so and existing ones stay as they are.
func (f *Filter) SetSourceRouting(bySource bool) (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.routing = routingPlain; bySource {
		f.routing = routingBySource
	}
	if f.present != nil {
		if err = f.routeReplies(); !retryable(err) {
			return errno.Wrap("nftables: route replies", err)
		}
	}
	if err := f.load(); err != nil {
		return err
	}
	return errno.Wrap("nftables: route replies", f.routeReplies())
}

// routeReplies adds or deletes the chain for needReplyRouting, if its table is whole.
func (f *Filter) routeReplies() error {
	for _, l := range f.layouts {
		for id, c := range l.conditional {
			if c.conditions() != needReplyRouting || len(f.present) == 0 || f.broken[l.table.Name] {
				continue
			}
			if f.routing == routingUnknown && f.hooks.installed[id] == 0 {
				f.routing = routingPlain // as the last process found
			}
			want := c.selectFor(f.needsWith(nil))
			c.reselect(f.conn, l.table, f.hooks.installed[id], want)
			if err := f.conn.Flush(); err != nil {
				return err
			}
			f.hooks.installed[id] = want
		}
	}
	return nil
}
