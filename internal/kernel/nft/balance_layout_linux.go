package nft

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/nftrules"
)

// The base chains of a [Balance] table, for locally generated and for forwarded packets.
const (
	chainBalance          = "services"
	chainBalanceForwarded = "forwarded"
)

// balanceLayout is the table of a [Balance]. It has one element for each backend. The modulus of a hash is a constant
// of its rule, so all VIPs with the same number of backends lead to one chain, which has that modulus.
type balanceLayout struct {
	table    *nftables.Table
	families []balanceMaps
}

// balanceMaps holds the maps of one IP family.
type balanceMaps struct {
	family
	// single maps a VIP to its only backend. counts maps any other VIP to the chain for its number of backends, and
	// backends maps such a VIP and an index to a backend.
	single, counts, backends *nftables.Set
}

func newBalanceLayout(name string) balanceLayout {
	l := balanceLayout{table: &nftables.Table{Name: name, Family: tableFamily}}
	id := uint32(0)
	set := func(shape setShape) *nftables.Set { id++; return shape.set(l.table, id) }
	for _, f := range families() {
		address := nftables.TypeIPAddr
		if f.suffix == ipv6 {
			address = nftables.TypeIP6Addr
		}
		l.families = append(l.families, balanceMaps{
			family:   f,
			single:   set(setShape{name: "slots" + f.suffix + "-a", key: types(address), data: types(address)}), // all releases read session affinity from this name
			counts:   set(setShape{name: "counts" + f.suffix, key: types(address), data: types(nftables.TypeVerdict)}),
			backends: set(setShape{name: "backends" + f.suffix, key: types(address, typeNumber), data: types(address)}),
		})
	}
	return l
}

// sets returns the maps in the order in which they are written: backends before the elements that lead to them.
func (m balanceMaps) sets() []*nftables.Set { return []*nftables.Set{m.backends, m.counts, m.single} }

// elements returns the map elements for the VIPs of m's family.
func (m balanceMaps) elements(targets map[netip.Addr][]netip.Addr) map[*nftables.Set]elements {
	out := map[*nftables.Set]elements{m.single: {}, m.counts: {}, m.backends: {}}
	for vip, backends := range targets {
		switch {
		case vip.Is6() != (m.suffix == ipv6):
		case len(backends) == 1:
			out[m.single].put(backends[0].AsSlice(), vip.AsSlice())
		case len(backends) > 1:
			out[m.counts].lead(expr.VerdictGoto, chainAmong(len(backends)), vip.AsSlice())
			for i, backend := range backends {
				out[m.backends].put(backend.AsSlice(), vip.AsSlice(), native(uint32(i)))
			}
		}
	}
	return out
}

// make queues the creation of the table with empty maps, replacing any existing one.
func (l balanceLayout) make(conn *nftables.Conn) error {
	conn.AddTable(l.table)
	conn.DelTable(l.table)
	conn.AddTable(l.table)
	for _, m := range l.families {
		for _, set := range m.sets() {
			if err := conn.AddSet(set, nil); err != nil {
				return err
			}
		}
	}
	for _, c := range l.bases() {
		made := c.add(conn, l.table)
		for _, r := range c.rules {
			r.add(conn, made)
		}
	}
	return nil
}

func (l balanceLayout) bases() []chain {
	var rules []rule
	for _, m := range l.families {
		vip := all(m.is(), m.address(m.destination, register1))
		rules = append(rules,
			static("DNAT to the VIP's only backend", vip, inMap(m.single.Name), m.translate()),
			static("choose among the VIP's backends", vip, verdictMap(m.counts.Name)))
	}
	// Do not load-balance packets that come from other containers on the VIP's network. Network policies have checked
	// those packets only against the VIP. Forwarding them would let the sender reach a backend that its policies may
	// forbid.
	skip := static("skip packets from the VIP's own network, whose containers balance for themselves", routedBack(), accept())
	return []chain{
		base(chainBalance, nftables.ChainHookOutput, nftables.ChainPriorityNATDest, nftables.ChainTypeNAT, rules...),
		base(chainBalanceForwarded, nftables.ChainHookPrerouting, nftables.ChainPriorityNATDest, nftables.ChainTypeNAT, append([]rule{skip}, rules...)...),
	}
}

// routedBack matches packets whose destination is routed through the link that they arrived on.
func routedBack() match {
	return all(match{&expr.Fib{Register: register1, FlagDADDR: true, FlagIIF: true, ResultOIF: true}}, differs(native(0)...))
}

func (m balanceMaps) translate() match {
	return match{&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(m.protocol), RegAddrMin: register1}}
}

func chainAmong(count int) string { return fmt.Sprint("among-", count) }

func (l balanceLayout) among(count int) *nftables.Chain {
	return &nftables.Chain{Name: chainAmong(count), Table: l.table}
}

// addAmong queues the chain for VIPs with count backends. A hash of the source address, protocol and source port picks
// the backend.
func (l balanceLayout) addAmong(conn *nftables.Conn, count int) {
	made := conn.AddChain(l.among(count))
	conn.FlushChain(made)
	for _, m := range l.families {
		const chooser = unix.NFT_REG32_08 // well past the registers of the map's key
		protocol := chooser + m.bytes/4
		port := &expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: offsetSourcePort, Len: 2, DestRegister: protocol + 1}
		static("DNAT to a backend of the VIP", m.is(),
			m.address(m.source, chooser), meta(expr.MetaKeyL4PROTO, protocol), match{port}, m.address(m.destination, register1),
			match{&expr.Hash{SourceRegister: chooser, DestRegister: m.afterAddress, Length: m.bytes + 8, Modulus: uint32(count), Type: expr.HashTypeJenkins}},
			inMap(m.backends.Name), m.translate(),
		).add(conn, made)
	}
}

// balanceState is the condition of a [Balance] table in the kernel.
type balanceState int

const (
	// balanceAbsent means that the table translates none of the namespace's own connections.
	balanceAbsent balanceState = iota
	// balanceDamaged is also the state of a table that another version wrote.
	balanceDamaged
	balanceIntact
)

// baseChains judges the table by the number of rules in its base chains.
func (l balanceLayout) baseChains() (balanceState, error) {
	for _, c := range l.bases() {
		switch count, err := countRules(unix.NFPROTO_INET, l.table.Name, c.name); {
		case err != nil, count == 0 && c.name == chainBalance:
			return balanceAbsent, err
		case count != len(c.rules):
			return balanceDamaged, nil
		}
	}
	return balanceIntact, nil
}

// read returns the VIPs of the kernel's table. Their backends are right only if the table is intact. A container can
// change the table, so read trusts nothing in it.
func (l balanceLayout) read(conn *nftables.Conn) (map[netip.Addr][]netip.Addr, balanceState, error) {
	state, err := l.baseChains()
	if state == balanceAbsent {
		return nil, state, err
	}
	there := make(map[netip.Addr][]netip.Addr)
	for _, m := range l.families {
		consistent, err := m.read(conn, there)
		if err == nil && state == balanceDamaged {
			err = m.readSlots(conn, there)
		}
		if err != nil {
			return nil, state, err
		}
		if !consistent {
			state = balanceDamaged
		}
	}
	for count := range backendCounts(there) {
		rules, err := countRules(unix.NFPROTO_INET, l.table.Name, chainAmong(count))
		if err != nil || rules != len(l.families) {
			return there, balanceDamaged, err
		}
	}
	return there, state, nil
}

// read adds the family's VIPs and backends to there, and reports whether the maps are exactly what those would give.
func (m balanceMaps) read(conn *nftables.Conn, there map[netip.Addr][]netip.Addr) (consistent bool, err error) {
	found := make(map[*nftables.Set][]nftables.SetElement)
	for _, set := range m.sets() {
		if found[set], err = elementsIfPresent(conn, set); err != nil {
			return false, err
		}
	}
	index := func(e nftables.SetElement) int {
		if len(e.Key) != int(m.bytes)+4 {
			return 0
		}
		return int(binary.NativeEndian.Uint32(e.Key[m.bytes:]))
	}
	slices.SortFunc(found[m.backends], func(a, b nftables.SetElement) int { return index(a) - index(b) })
	for _, e := range slices.Concat(found[m.single], found[m.backends]) {
		backend, valid := netip.AddrFromSlice(e.Val)
		if vip := m.vipOf(e); valid && vip.IsValid() {
			there[vip] = append(there[vip], backend)
		}
	}
	for set, want := range m.elements(there) {
		differs := func(e nftables.SetElement) bool {
			wanted, is := want[string(e.Key)]
			if !is || wanted.VerdictData == nil {
				return !is
			}
			kind, chain, _ := nftrules.ParseVerdict(e.Val) // an unreadable verdict differs from every wanted one
			return *wanted.VerdictData != expr.Verdict{Kind: kind, Chain: chain}
		}
		if len(found[set]) != len(want) || slices.ContainsFunc(found[set], differs) {
			return false, nil
		}
	}
	return true, nil
}

// readSlots adds the VIPs that releases up to 0.4.0 keep in maps of 16, 128 and 2,048 slots. Their connections then
// survive an upgrade.
func (m balanceMaps) readSlots(conn *nftables.Conn, there map[netip.Addr][]netip.Addr) error {
	for _, size := range []string{"-b", "-c", "-d"} {
		found, err := elementsIfPresent(conn, &nftables.Set{Table: m.single.Table, Name: "slots" + m.suffix + size})
		if err != nil {
			return err
		}
		for _, e := range found {
			there[m.vipOf(e)] = nil
		}
	}
	return nil
}

// vipOf returns the address with which an element's key starts, or the zero address.
func (m balanceMaps) vipOf(e nftables.SetElement) netip.Addr {
	vip, _ := netip.AddrFromSlice(e.Key[:min(len(e.Key), int(m.bytes))])
	return vip
}
