package nft

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// The base chains of a [Balance] table, for locally generated and for forwarded packets.
const (
	chainBalance          = "services"
	chainBalanceForwarded = "forwarded"
)

// Names of the maps of a [Balance] table. Each takes the suffix of an IP family as its format argument.
const (
	setSingle   = "slots%s-a"  // maps a VIP to its only backend
	setCounts   = "counts%s"   // maps any other VIP to the chain for its number of backends
	setBackends = "backends%s" // maps such a VIP and an index to a backend
)

func (f family) named(set string) string { return fmt.Sprintf(set, f.suffix) }

// maps returns the table's layout without its chains. It has one element for each backend.
func (b Balance) maps() layout {
	l := layout{table: &nftables.Table{Name: b.Table, Family: tableFamily}}
	for _, f := range families() {
		address := nftables.TypeIPAddr
		if f.suffix == ipv6 {
			address = nftables.TypeIP6Addr
		}
		l.shapes = append(l.shapes,
			setShape{name: f.named(setSingle), key: types(address), data: types(address)},
			setShape{name: f.named(setCounts), key: types(address), data: types(nftables.TypeVerdict)},
			setShape{name: f.named(setBackends), key: types(address, typeNumber), data: types(address)})
	}
	return l
}

// layout returns the table's layout. A rule that hashes connections over n backends has n as a constant, so there is one
// chain for each number of backends, shared by all VIPs with that number. These chains change whenever backends do, so they
// are not included in the layout's mark.
func (b Balance) layout() layout {
	l := b.maps()
	l.chains = balanceBases()
	l = l.withCachedMark()
	for _, count := range slices.Sorted(maps.Keys(backendCounts(b.Targets))) {
		l.chains = append(l.chains, among(count))
	}
	return l
}

func balanceElements(targets map[netip.Addr][]netip.Addr) setElements {
	out := make(setElements)
	for _, f := range families() {
		single, counts, indexed := elements{}, elements{}, elements{}
		out[f.named(setSingle)], out[f.named(setCounts)], out[f.named(setBackends)] = single, counts, indexed
		for vip, backends := range targets {
			switch {
			case vip.Is6() != (f.suffix == ipv6):
			case netstate.AreHeld(backends): // a dropped SYN leaves no conntrack entry, so the next one is balanced anew
				counts.lead(expr.VerdictDrop, "", vip.AsSlice())
			case len(backends) == 1:
				single.put(backends[0].AsSlice(), vip.AsSlice())
			default:
				counts.lead(expr.VerdictJump, chainAmong(len(backends)), vip.AsSlice())
				for i, backend := range backends {
					indexed.put(backend.AsSlice(), vip.AsSlice(), native(uint32(i)))
				}
			}
		}
	}
	return out
}

func balanceBases() []chain {
	var rules []rule
	for _, f := range families() {
		vip := all(f.is(), f.address(f.destination, register1))
		// Look up the VIP twice. A commit that happens during the first pass can move the VIP to a map or chain that the
		// packet has already passed.
		for _, when := range []string{"", ", if the backends have just changed"} {
			rules = append(rules,
				static("DNAT to the VIP's only backend"+when, vip, inMap(f.named(setSingle)), f.translate()),
				static("choose among the VIP's backends"+when, vip, verdictMap(f.named(setCounts))))
		}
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

func (f family) translate() match {
	return match{&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(f.protocol), RegAddrMin: register1}}
}

func chainAmong(count int) string { return fmt.Sprint("among-", count) }

// among returns the chain for VIPs with count backends. A hash of the source address, protocol and source port picks the
// backend.
func among(count int) chain {
	out := chain{name: chainAmong(count)}
	for _, f := range families() {
		if count == 0 {
			out.rules = append(out.rules, f.refuseOwnTCP())
			continue
		}

		const chooser = unix.NFT_REG32_08 // well past the registers of the map's key
		protocol := chooser + f.bytes/4
		port := &expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: offsetSourcePort, Len: 2, DestRegister: protocol + 1}
		out.rules = append(out.rules, static("DNAT to a backend of the VIP", f.is(),
			f.address(f.source, chooser), meta(expr.MetaKeyL4PROTO, protocol), match{port}, f.address(f.destination, register1),
			match{&expr.Hash{SourceRegister: chooser, DestRegister: f.afterAddress, Length: f.bytes + 8, Modulus: uint32(count), Type: expr.HashTypeJenkins}},
			inMap(f.named(setBackends)), f.translate()))
	}
	return out
}

// refuseOwnTCP returns a rule that refuses the TCP connections that the namespace opens. It sends them to port 0 of their own
// source address, where no socket can listen. "reject" would need another kernel module, and before Linux 5.9 it cannot be
// reached from the prerouting hook, which shares the chain.
func (f family) refuseOwnTCP() rule {
	return static("refuse TCP connections to a VIP without backends", f.is(),
		meta(expr.MetaKeyL4PROTO, register1), equals(unix.IPPROTO_TCP), isLocal(&expr.Fib{FlagSADDR: true}),
		f.address(f.source, register1), match{&expr.Immediate{Register: register2, Data: []byte{0, 0}}},
		match{&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(f.protocol), RegAddrMin: register1, RegProtoMin: register2, Specified: true}})
}
