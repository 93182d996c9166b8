package nft

import (
	"errors"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	holdSuffix = "-hold"
	setKnown   = "known" // bridge ports whose traffic is let through
	// knownPriority is the packet priority that tags frames from identified bridge ports until they reach the inet
	// table.
	knownPriority = 0xfffc << 16
)

// holding returns two nftables tables that together drop a bridge's traffic from containers not yet identified. The
// first table, of family bridge, tags frames from the ports of identified containers. The second, of family inet, drops
// untagged packets from the given bridge. One table would not do, because some kernels cannot match on the bridge that
// a port belongs to.
//
// Both tables run after the egress policies' bridge-family table, and before their inet table.
func (o Options) holding(bridge string) (frames, packets layout) {
	priority := func(value uint32) match { return all(meta(expr.MetaKeyPRIORITY, register1), equals(native(value)...)) }
	frames = layout{
		table:  &nftables.Table{Name: o.Table + holdSuffix, Family: nftables.TableFamilyBridge},
		shapes: []setShape{{name: setKnown, key: types(nftables.TypeIFName)}},
		chains: []chain{base("prerouting", nftables.ChainHookPrerouting, priorityOffset(bridgeFilter(), 3), nftables.ChainTypeFilter,
			static("tag frames from ports whose containers are identified", meta(expr.MetaKeyIIFNAME, register1), inSet(setKnown), priority(0), setPriority(knownPriority)))},
	}
	packets = layout{
		table: &nftables.Table{Name: o.Table + holdSuffix, Family: tableFamily},
		chains: []chain{base("prerouting", nftables.ChainHookPrerouting, priorityOffset(nftables.ChainPriorityConntrack, -1), nftables.ChainTypeFilter,
			static("accept packets from identified containers, and clear their tag", priority(knownPriority), pass()),
			static("drop packets from containers that may have egress policies", meta(expr.MetaKeyIIFNAME, register1), equals(linkName(bridge)...), priority(0), drop()))},
	}
	return frames, packets
}

// Hold installs or updates the rules that drop traffic from a bridge's unknown ports. If want is nil, Hold removes the
// rules. When it first installs them, it calls the "ports" callback to list the bridge's existing ports, and treats
// those ports as known.
func (f *Filter) Hold(want *netstate.Hold, ports func() ([]string, error)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	var hold netstate.Hold
	if want != nil {
		hold = *want
	}
	frames, packets := f.options.holding(hold.Bridge)
	there, err := f.hasTable(packets.table)
	if err != nil || (!there && want == nil) {
		return err
	}
	if want == nil {
		f.deleteHold()
		return errno.Wrap("nftables: release new ports", f.conn.Flush())
	}
	known := frames.shapes[0].set(frames.table, 1)
	if !there {
		before, err := ports()
		if err != nil {
			return err
		}
		hold.Known = slices.Concat(hold.Known, before)
		frames.make(f.conn, map[string]*nftables.Set{setKnown: known})
		packets.make(f.conn, nil)
	}

	var links []nftables.SetElement
	for _, name := range hold.Known {
		links = append(links, nftables.SetElement{Key: linkName(name)})
	}
	err = errors.Join(err, f.conn.SetAddElements(known, links))

	return errno.Wrap("nftables: hold new ports", errors.Join(err, f.conn.Flush()))
}

// deleteHold queues the deletion of the two tables that drop traffic from unidentified containers. The tables need not
// exist.
func (f *Filter) deleteHold() {
	frames, packets := f.options.holding("")
	for _, table := range []*nftables.Table{frames.table, packets.table} {
		f.conn.AddTable(table)
		f.conn.DelTable(table)
	}
}
