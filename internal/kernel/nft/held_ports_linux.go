package nft

import (
	"encoding/binary"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// metaTime is NFT_META_TIME_NS, the wall clock in nanoseconds. It needs Linux 5.4.
	metaTime expr.MetaKey = 30
	// Offsets and flags of a TCP header (RFC 9293 section 3.1).
	offsetSequence, offsetFlags = 4, 13
	flagSYN, flagRST, flagACK   = 0x02, 0x04, 0x10
	// loopbackIndex is the index of "lo" in every namespace.
	loopbackIndex = 1
)

// HoldsTable names the table of [HeldPorts] in a container. It makes connections wait while the container is being replaced, or
// does not listen yet.
const HoldsTable = "libnetwork-replacing"

// HeldPorts is a [netstate.Holds] table in the calling thread's namespace.
type HeldPorts struct {
	Table string
	netstate.Holds
	// OnHost makes the namespace's own connections wait too.
	OnHost bool
}

// Write writes the table, or removes it if it is empty.
//
// The returned closeSocket function may take 10 ms, so callers run it in the background. It is nil on error.
func (h HeldPorts) Write() (closeSocket func() error, err error) {
	const op = "hold connections"
	if len(h.Ports) == 0 {
		return update(op, h.layout().remove)
	}
	return update(op, func(s socket) error { return h.layout().sync(s, nil, nil) })
}

// Present reports whether the table has all its rules. It returns true for an empty table.
func (h HeldPorts) Present() (bool, error) {
	if len(h.Ports) == 0 {
		return true, nil
	}
	return query("look for held connections", func(s socket) (bool, error) { return h.layout().holds(s, nil, false) })
}

// layout returns the table. SYNs are dropped before conntrack sees them, and refusals after it has deleted the SYN's entry.
// Either way no entry remains, so DNAT applies to the next SYN.
func (h HeldPorts) layout() layout {
	arriving := base("prerouting", nftables.ChainHookPrerouting, nftables.ChainPriorityRaw, nftables.ChainTypeFilter)
	own := base("output", nftables.ChainHookOutput, nftables.ChainPriorityRaw, nftables.ChainTypeFilter)
	refusals := base("refusals", nftables.ChainHookOutput, nftables.ChainPriorityFilter, nftables.ChainTypeFilter)

	var fromOutside, toOutside match
	if !h.OnHost {
		fromOutside = all(meta(expr.MetaKeyIIF, register1), differs(native(loopbackIndex)...))
		toOutside = all(meta(expr.MetaKeyOIF, register1), differs(native(loopbackIndex)...))
	}

	for _, p := range h.Ports {
		source, destination := heldAddress(p)
		isRefusal := all(hasFlags(flagRST|flagACK, flagRST|flagACK), transportField(offsetSequence, 4), equals(0, 0, 0, 0))
		refusals.rules = append(refusals.rules, static("do not refuse a connection to a container that is being replaced",
			isRefusal, transportField(offsetSourcePort, 2), equals(port(p.Address.Port())...), source, toOutside, lasts(p), drop()))
		if !p.Closed {
			continue
		}

		wait := static("make a new connection wait for the next container",
			hasFlags(flagSYN|flagACK, flagSYN), destinationPort(register1), equals(port(p.Address.Port())...), destination,
			toHost(), fromOutside, lasts(p), drop())
		arriving.rules = append(arriving.rules, wait)
		if h.OnHost {
			own.rules = append(own.rules, wait)
		}
	}

	return layout{table: &nftables.Table{Name: h.Table, Family: tableFamily}, chains: []chain{arriving, own, refusals}}
}

// heldAddress returns the matches for packets from and to a held port's address. They are empty if it has none.
func heldAddress(p netstate.HeldPort) (source, destination match) {
	address := p.Address.Addr().Unmap()
	if address.IsUnspecified() {
		return nil, nil
	}

	f := families()[0]
	if address.Is6() {
		f = families()[1]
	}
	at := func(offset uint32) match {
		return all(f.is(), f.address(offset, register1), equals(address.AsSlice()...))
	}

	return at(f.source), at(f.destination)
}

func transportField(offset, length uint32) match {
	return match{&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: length, DestRegister: register1}}
}

// hasFlags matches TCP segments whose masked flags have a value.
func hasFlags(mask, value byte) match {
	return all(meta(expr.MetaKeyL4PROTO, register1), equals(unix.IPPROTO_TCP), transportField(offsetFlags, 1),
		match{&expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: 1, Mask: []byte{mask}, Xor: []byte{0}}}, equals(value))
}

// lasts matches until a held port expires.
func lasts(p netstate.HeldPort) match {
	return append(meta(metaTime, register1),
		&expr.Byteorder{SourceRegister: register1, DestRegister: register1, Op: expr.ByteorderHton, Len: 8, Size: 8},
		&expr.Cmp{Op: expr.CmpOpLt, Register: register1, Data: binary.BigEndian.AppendUint64(nil, uint64(p.Until.UnixNano()))}) //nolint:gosec // it is after 1970
}
