package nft

import (
	"errors"
	"maps"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/netstate"
)

// Balance describes the nftables table that load-balances connections to service VIPs, by DNAT to the backends. It
// handles both the connections that a namespace opens and those that it forwards. Conntrack keeps each connection on its
// first backend.
type Balance struct {
	// Table is the table's name, in family inet.
	Table string
	// Targets maps each VIP to its backend addresses, one per slot. A hash of the source address and port picks the
	// slot. The number of slots must be one of netstate.ServiceSlots.
	Targets map[netip.Addr][]netip.Addr
	// Was, if not nil, holds the previous backends of the VIPs that are changing. [Balance.Apply] then writes only the
	// differences between this field and Targets, and leaves other VIPs alone. If the field is nil, Apply reads the
	// kernel's table and makes it match Targets exactly.
	Was map[netip.Addr][]netip.Addr
}

// chainBalance is the name of the chain at the output hook. A table without it, such as one from an earlier version, is
// recreated.
const chainBalance = "services"

// chainBalanceForwarded is the name of the chain that load-balances forwarded packets. In a table written by an earlier
// version, the chain or its first rule may be missing.
const chainBalanceForwarded = "forwarded"

// slotted is an nftables map from service VIPs to backends. A service's traffic is hashed into a fixed number of
// buckets, called slots, each with one backend. There is one map for each IP family and number of slots.
type slotted struct {
	family
	slots int
	set   *nftables.Set
}

// Apply updates the table in the calling thread's namespace. It returns the VIPs that had no backends before, for which
// conntrack may still hold untranslated entries. It returns [ErrOtherwise] if b.Was is set but does not match the
// kernel's table.
//
// The returned closeSocket function may take 10 ms, so callers run it in the background. It is nil if there is an
// error.
func (b Balance) Apply() (fresh []netip.Addr, closeSocket func() error, err error) {
	opened, err := dial(Options{})
	if err != nil {
		return nil, nil, err
	}
	conn := opened.conn
	if b.Was != nil {
		fresh, err = b.change(conn)
	} else {
		fresh, err = b.replace(conn)
	}
	if err != nil {
		_ = conn.CloseLasting() // report the earlier error instead
		return nil, nil, err
	}
	return fresh, conn.CloseLasting, nil
}

// ErrOtherwise means that the VIPs and backends in the kernel's table differ from those in Balance.Was.
var ErrOtherwise = errors.New("the namespace has other services than it was given")

// change updates the kernel's maps from the old backends (b.Was) to the new ones (b.Targets), without reading the
// table. It returns the VIPs that had no backends before.
func (b Balance) change(conn *nftables.Conn) (fresh []netip.Addr, err error) {
	for service := range b.Targets {
		if len(b.Was[service]) == 0 {
			fresh = append(fresh, service)
		}
	}
	for _, m := range slottedMaps(&nftables.Table{Name: b.Table, Family: tableFamily}) {
		if err := replace(conn, m.set, m.elements(b.Was), m.elements(b.Targets)); err != nil {
			return nil, otherwise(err)
		}
	}
	return fresh, otherwise(conn.Flush())
}

func otherwise(err error) error {
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EEXIST) {
		return ErrOtherwise
	}
	return errno.Wrap("nftables: change services", err)
}

// replace reads the kernel's table and makes its VIPs and backends match b.Targets. It creates a missing table.
func (b Balance) replace(conn *nftables.Conn) (fresh []netip.Addr, err error) {
	table := &nftables.Table{Name: b.Table, Family: tableFamily}
	all := slottedMaps(table)
	there, forwards, err := b.chains()
	if err != nil {
		return nil, err
	}
	if there && !forwards { // add only the missing chain and keep the maps, so that open connections survive
		addBalanceChain(conn, table, all, chainBalanceForwarded)
	}
	if !there {
		if len(b.Targets) == 0 {
			return nil, nil
		}
		if err := b.make(conn, table, all); err != nil {
			return nil, errno.Wrap("nftables: make the table of services", err)
		}
	}
	unknown := make(map[netip.Addr]bool)
	for service := range b.Targets {
		unknown[service] = true
	}
	for _, m := range all {
		if err := b.fill(conn, m, !there, unknown); err != nil {
			return nil, errno.Wrap("nftables: services", err)
		}
	}
	return slices.Collect(maps.Keys(unknown)), errno.Wrap("nftables: services", conn.Flush())
}

// Single returns the VIPs in the calling thread's namespace that have exactly one backend, each mapped to that
// backend's address.
func (b Balance) Single() (map[netip.Addr]netip.Addr, error) {
	there, err := hasChain(unix.NFPROTO_INET, b.Table, chainBalance)
	if err != nil || !there {
		return nil, errno.Wrap("nftables: look for services", err)
	}
	conn, err := nftables.New()
	if err != nil {
		return nil, err
	}
	out := make(map[netip.Addr]netip.Addr)
	for _, m := range slottedMaps(&nftables.Table{Name: b.Table, Family: tableFamily}) {
		if m.slots > 1 {
			continue
		}
		elements, err := conn.GetSetElements(m.set)
		if err != nil {
			return nil, errno.Wrap("nftables: read services", err)
		}
		for _, e := range elements {
			service, ok := netip.AddrFromSlice(e.Key)
			target, led := netip.AddrFromSlice(e.Val)
			if ok && led {
				out[service] = target
			}
		}
	}
	return out, nil
}

func slottedMaps(table *nftables.Table) (out []slotted) {
	for _, f := range families() {
		address := nftables.TypeIPAddr
		if f.suffix == ipv6 {
			address = nftables.TypeIP6Addr
		}
		for i, slots := range netstate.ServiceSlots() {
			shape := setShape{name: "slots" + f.suffix + "-" + string(rune('a'+i)), key: types(address, nftables.TypeMark), data: types(address)}
			if slots == 1 {
				shape.key = types(address)
			}
			out = append(out, slotted{f, slots, shape.set(table, uint32(len(out)+1))})
		}
	}
	return out
}

// make creates the table with empty maps, replacing any incomplete one.
func (b Balance) make(conn *nftables.Conn, table *nftables.Table, maps []slotted) error {
	conn.AddTable(table)
	conn.DelTable(table)
	conn.AddTable(table)
	for _, m := range maps {
		if err := conn.AddSet(m.set, nil); err != nil {
			return err
		}
	}
	addBalanceChain(conn, table, maps, chainBalance)
	addBalanceChain(conn, table, maps, chainBalanceForwarded)
	return conn.Flush()
}

// addBalanceChain adds a load-balancing chain to conn's batch, replacing the chain's rules if it already exists. The
// name selects the chain: chainBalance for locally generated packets, or chainBalanceForwarded for forwarded packets.
func addBalanceChain(conn *nftables.Conn, table *nftables.Table, maps []slotted, name string) {
	hook, rules := nftables.ChainHookOutput, []rule(nil)
	if name == chainBalanceForwarded {
		// Do not load-balance packets that come from other containers on the VIP's network. Network policies have
		// checked those packets only against the VIP. Forwarding them would let the sender reach a backend that its
		// policies may forbid.
		hook, rules = nftables.ChainHookPrerouting, []rule{static("skip packets from the VIP's own network, whose containers balance for themselves", routedBack(), accept())}
	}
	for _, m := range maps {
		rules = append(rules, static("DNAT to a backend of the VIP", m.is(), m.target(), match{
			&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(m.protocol), RegAddrMin: register1},
		}))
	}
	chain := conn.AddChain(&nftables.Chain{Name: name, Table: table, Type: nftables.ChainTypeNAT, Hooknum: hook, Priority: nftables.ChainPriorityNATDest})
	conn.FlushChain(chain)
	for _, r := range rules {
		conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: r.expressions, UserData: r.userData()})
	}
}

// routedBack matches packets whose destination is routed through the link that they arrived on.
func routedBack() match {
	return all(match{&expr.Fib{Register: register1, FlagDADDR: true, FlagIIF: true, ResultOIF: true}}, differs(native(0)...))
}

// chains checks the table's two load-balancing chains. The "own" result reports whether the chain for locally generated
// packets has all its rules. The "forwarded" result reports the same for the chain for forwarded packets.
func (b Balance) chains() (own, forwarded bool, err error) {
	want := len(families()) * len(netstate.ServiceSlots())
	count, err := countRules(unix.NFPROTO_INET, b.Table, chainBalance)
	if own = count == want; own && err == nil {
		count, err = countRules(unix.NFPROTO_INET, b.Table, chainBalanceForwarded)
		forwarded = count == want+1
	}
	return own, forwarded, errno.Wrap("nftables: look for services", err)
}

// target loads the address of a backend for the VIP that the packet is sent to. If the VIP has several load-balancing
// slots, a hash of the source address, protocol and source port picks the slot.
func (m slotted) target() match {
	if m.slots == 1 {
		return all(m.address(m.destination, register1), inMap(m.set.Name))
	}
	const chooser = unix.NFT_REG32_08 // well past the registers of the map's key
	protocol := chooser + m.bytes/4
	port := &expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: offsetSourcePort, Len: 2, DestRegister: protocol + 1}
	return all(
		m.address(m.source, chooser), meta(expr.MetaKeyL4PROTO, protocol), match{port}, m.address(m.destination, register1),
		match{&expr.Hash{SourceRegister: chooser, DestRegister: m.afterAddress, Length: m.bytes + 8, Modulus: uint32(m.slots), Type: expr.HashTypeJenkins}},
		inMap(m.set.Name),
	)
}

// elements returns the map elements for the services that match m's family and number of slots.
func (m slotted) elements(targets map[netip.Addr][]netip.Addr) elements {
	out := make(elements)
	for service, behind := range targets {
		if service.Is6() != (m.suffix == ipv6) || len(behind) != m.slots {
			continue
		}
		for slot, target := range behind {
			key := [][]byte{service.AsSlice()}
			if m.slots > 1 {
				key = append(key, native(uint32(slot)))
			}
			out.put(target.AsSlice(), key...)
		}
	}
	return out
}

// fill updates one nftables map of backends to match b.Targets. If the "fresh" parameter is true, the map was just
// created and is assumed to be empty. Otherwise fill reads the map first. Each VIP found there is deleted from the
// "unknown" set, which leaves the caller with the set of new VIPs.
func (b Balance) fill(conn *nftables.Conn, m slotted, fresh bool, unknown map[netip.Addr]bool) error {
	there := make(elements)
	if !fresh {
		found, err := conn.GetSetElements(m.set)
		if err != nil {
			return err
		}
		for _, e := range found {
			if service, ok := netip.AddrFromSlice(e.Key[:m.bytes]); ok {
				delete(unknown, service)
			}
			there.put(e.Val, e.Key)
		}
	}
	return replace(conn, m.set, there, m.elements(b.Targets))
}
