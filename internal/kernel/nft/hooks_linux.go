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

// This file adds and removes a Filter's conditional chains, whose rules are installed only while the host needs them.

// chainID identifies a chain of a Filter.
type chainID struct {
	table *nftables.Table
	name  string
}

// hooks is the state of the conditional chains, whose rules are installed only while the host needs them.
type hooks struct {
	// causes holds the installed intents that determine which conditional nftables rules are needed. For example, an
	// overlay network's intent requires the rules that check VXLAN packets. See affectsNeeds.
	causes map[entry]bool
	// installed records which rules of each conditional chain are in the kernel. It is meaningless for tables that are
	// missing or damaged.
	installed map[chainID]selection
}

// conditional iterates over the table's chains that have conditional rules.
func (l layout) conditional(yield func(chainID, chain) bool) {
	for _, c := range l.chains {
		if c.conditions() != 0 && !yield(chainID{l.table, c.name}, c) {
			return
		}
	}
}

// recognize compares the chain's rules, by comment, with the rules that were found in the kernel. It returns a bit set
// of the chain's rules that are installed. The ok result is false if the kernel's chain has an unknown rule, or rules
// in a different order.
func (c chain) recognize(found []nftrules.Rule) (s selection, ok bool) {
	for i, r := range c.rules {
		if len(found) > 0 && bytes.Equal(found[0].UserData, r.userData()) {
			s, found = s|1<<i, found[1:]
		}
	}
	return s, len(found) == 0
}

// reselect queues the commands that change which of a conditional chain's rules are installed. It deletes the chain if
// none remain.
func (c chain) reselect(conn *nftables.Conn, table *nftables.Table, from, to selection) {
	switch {
	case from == to:
	case to == 0:
		conn.DelChain(&nftables.Chain{Name: c.name, Table: table})
	default:
		made := c.add(conn, table) // adding a chain that already exists is not an error
		conn.FlushChain(made)
		for i, r := range c.rules {
			if to&(1<<i) != 0 {
				r.add(conn, made)
			}
		}
	}
}

// causesAfter returns the intents that will determine which conditional rules are needed after a change. It starts from
// h.causes, removes the intents in "gone", and adds the relevant intents in "come". It does not modify h.causes.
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

// needsWith returns the conditions that decide which conditional rules to install. It derives them from the given
// firewall rules, and from what is known of the host's kernel, routing and bridge ports.
func (f *Filter) needsWith(causes map[entry]bool) needs {
	n := needsOf(maps.Keys(causes)) | f.offers.found
	if f.routing != routingPlain {
		n |= needReplyRouting
	}
	if f.ports != PortsChecked {
		n |= needLinkCheck
	}
	return n
}

// selections returns, for each chain with conditional rules, which rules to install while the given conditions hold.
func (f *Filter) selections(n needs) map[chainID]selection {
	out := make(map[chainID]selection)
	for _, l := range f.layouts {
		for id, c := range l.conditional {
			out[id] = c.selectFor(n)
		}
	}
	return out
}

// widenUnseen queues the conditional rules that a change requires, for a Filter that has not read its tables yet. Such a
// Filter cannot tell which rules the existing intents still need, so widenUnseen never removes a rule that protects
// containers. A later change removes unneeded rules, once the tables have been read.
//
// If a chain is damaged or was written by another release, widenUnseen queues nothing and returns ENOENT.
func (f *Filter) widenUnseen(gone, come []entry) error {
	n := needsOf(slices.Values(come))
	if slices.ContainsFunc(gone, func(e entry) bool { return e.intent.Kind == netstate.Guard }) {
		n |= needLoopback
	}
	if f.ports == PortsUnchecked {
		n |= needLinkCheck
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

// routing records whether the host routes by source address, as far as the Filter knows.
type routing int

const (
	routingUnknown routing = iota
	routingPlain
	routingBySource
)

// SetSourceRouting tells the Filter whether any routing rule or route of the host selects by source address. With source
// routing, replies from published ports must have the host's source address before the route lookup. The Filter
// therefore installs a rule that rewrites the address early, but only if bySource is true. Until the first call, new
// tables assume source routing, and existing tables stay as they are.
func (f *Filter) SetSourceRouting(bySource bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.routing = routingPlain
	if bySource {
		f.routing = routingBySource
	}
	return errno.Wrap("nftables: route replies", f.adapt())
}

// Ports says whether all of the host's bridge ports are known to have the source check.
type Ports int

// Values of Ports.
const (
	// PortsUnknown means that we cannot tell, because nothing is watching for new ports.
	PortsUnknown Ports = iota
	// PortsChecked means that every port has the source check, so packets to the host need no check of their input link.
	PortsChecked
	// PortsUnchecked means that a port has been seen without the source check. The state never changes back, so that ports
	// which come and go do not keep changing the chains.
	PortsUnchecked
)

// SetPorts records the state of the bridge ports, and installs or removes the check of input links accordingly.
func (f *Filter) SetPorts(ports Ports) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	was := f.ports
	if was != PortsUnchecked {
		f.ports = ports
	}
	if was != PortsChecked && f.ports != PortsChecked && !f.portsDue {
		return nil
	}
	err := f.adapt()
	f.portsDue = err != nil
	if err != nil {
		f.present = nil // the next change reads the tables, and tries again
	}
	return errno.Wrap("nftables: guard the host against bridge ports", err)
}

// adapt calls followHost, after reading the kernel's tables if they are not known yet.
func (f *Filter) adapt() error {
	if f.present != nil {
		if err := f.followHost(); !retryable(err) {
			return err
		}
	}
	if err := f.load(); err != nil {
		return err
	}
	return f.followHost()
}

// followHost adds or deletes the rules that depend on needsOfHost. A damaged table is left alone.
func (f *Filter) followHost() error {
	for _, l := range f.layouts {
		for id, c := range l.conditional {
			if c.conditions()&needsOfHost == 0 || len(f.present) == 0 || f.broken[l.table.Name] {
				continue
			}
			if c.conditions() == needReplyRouting && f.routing == routingUnknown && f.hooks.installed[id] == 0 {
				f.routing = routingPlain // the previous process found no source routing
			}
			want := c.selectFor(f.needsWith(f.hooks.causes))
			c.reselect(f.conn, l.table, f.hooks.installed[id], want)
			if err := f.conn.Flush(); err != nil {
				return err
			}
			f.hooks.installed[id] = want
		}
	}
	return nil
}
