package nft

import (
	"encoding/binary"

	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// nftables registers. The 16-byte registers are numbered from 1. Each overlaps four 4-byte registers, which are
// numbered from 8 (include/uapi/linux/netfilter/nf_tables.h).
const (
	register1      = unix.NFT_REG_1    // also the first 4-byte register
	register2      = unix.NFT_REG_2    // the register that follows a 16-byte field
	behindOne      = unix.NFT_REG32_01 // the register that follows one 4-byte field
	behindTwo      = unix.NFT_REG32_02
	behindOneAnd16 = unix.NFT_REG32_05 // the register that follows a 4-byte and a 16-byte field
)

// Bits of ct state and ct status (include/uapi/linux/netfilter/nf_conntrack_common.h).
const (
	stateInvalid     = 1 << 0
	stateEstablished = 1 << 1
	stateRelated     = 1 << 2
	stateNew         = 1 << 3
	statusSNAT       = 1 << 4
	statusDNAT       = 1 << 5
)

// family holds the constants that expressions need for IPv4 or IPv6.
type family struct {
	suffix               string
	protocol             byte // NFPROTO_*
	ping                 byte // the protocol number of ICMP or ICMPv6
	source, destination  uint32
	bytes                uint32 // address length
	afterAddress         uint32 // the register after an address in register1
	afterProtocolAddress uint32 // the register after a protocol and an address
}

// families returns IPv4 and IPv6, in that order. The address offsets are from RFC 791 and RFC 8200.
func families() []family {
	return []family{
		{ipv4, unix.NFPROTO_IPV4, unix.IPPROTO_ICMP, 12, 16, 4, behindOne, behindTwo},
		{ipv6, unix.NFPROTO_IPV6, unix.IPPROTO_ICMPV6, 8, 24, 16, register2, behindOneAnd16},
	}
}

// match is a sequence of expressions that forms part of a rule.
type match = []expr.Any

// all concatenates matches.
func all(pieces ...match) match {
	var out match
	for _, p := range pieces {
		out = append(out, p...)
	}
	return out
}

func meta(key expr.MetaKey, register uint32) match {
	return match{&expr.Meta{Key: key, Register: register}}
}

func equals(value ...byte) match {
	return match{&expr.Cmp{Op: expr.CmpOpEq, Register: register1, Data: value}}
}

func (f family) is() match { return all(meta(expr.MetaKeyNFPROTO, register1), equals(f.protocol)) }

func (f family) address(offset, register uint32) match {
	return match{&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: f.bytes, DestRegister: register}}
}

// destinationPort loads the destination port, which TCP, UDP and SCTP have at the same offset.
func destinationPort(register uint32) match {
	return match{&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2, DestRegister: register}}
}

// loopback matches if the address at offset is in 127.0.0.0/8 or is ::1 (RFC 1122 section 3.2.1.3, RFC 4291).
func (f family) loopback(offset uint32) match {
	if f.suffix == ipv4 {
		first := &expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: 1, DestRegister: register1}
		return append(all(f.is(), match{first}), equals(127)...)
	}
	return all(f.is(), f.address(offset, register1), equals(append(make([]byte, 15), 1)...))
}

// linkLocalSource matches fe80::/10 (RFC 4291 section 2.5.6).
func linkLocalSource() match {
	v6 := families()[1]
	return append(all(v6.is(), match{
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: v6.source, Len: 2, DestRegister: register1},
		&expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: 2, Mask: []byte{0xff, 0xc0}, Xor: make([]byte, 2)},
	}), equals(0xfe, 0x80)...)
}

func inSet(name string) match { return match{&expr.Lookup{SourceRegister: register1, SetName: name}} }

func notInSet(name string) match {
	return match{&expr.Lookup{SourceRegister: register1, SetName: name, Invert: true}}
}

func inMap(name string) match {
	return match{&expr.Lookup{SourceRegister: register1, SetName: name, DestRegister: register1, IsDestRegSet: true}}
}

func verdictMap(name string) match {
	return match{&expr.Lookup{SourceRegister: register1, SetName: name, DestRegister: unix.NFT_REG_VERDICT, IsDestRegSet: true}}
}

func bits(key expr.CtKey, mask uint32) match {
	return match{
		&expr.Ct{Key: key, Register: register1},
		&expr.Bitwise{
			SourceRegister: register1, DestRegister: register1, Len: 4,
			Mask: binaryutil.NativeEndian.PutUint32(mask), Xor: make([]byte, 4),
		},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: register1, Data: make([]byte, 4)},
	}
}

func invalid() match { return bits(expr.CtKeySTATE, stateInvalid) }

// resetFlag matches the RST bit of a TCP header (RFC 9293 section 3.1).
func resetFlag() match {
	return match{
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 13, Len: 1, DestRegister: register1},
		&expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: 1, Mask: []byte{4}, Xor: []byte{0}},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: register1, Data: []byte{0}},
	}
}

func answers() match    { return bits(expr.CtKeySTATE, stateEstablished|stateRelated) }
func translated() match { return bits(expr.CtKeySTATUS, statusDNAT) }

func mark(value, mask uint32) match {
	return all(meta(expr.MetaKeyMARK, register1), match{
		&expr.Bitwise{
			SourceRegister: register1, DestRegister: register1, Len: 4,
			Mask: binary.NativeEndian.AppendUint32(nil, mask), Xor: make([]byte, 4),
		},
	}, equals(binary.NativeEndian.AppendUint32(nil, value&mask)...))
}

// toHost matches packets to an address of the host.
func toHost() match { return isLocal(&expr.Fib{FlagDADDR: true}) }

// isLocal matches if a packet's address belongs to the host. The FIB expression selects the source or the destination
// address.
func isLocal(lookup *expr.Fib) match {
	lookup.Register, lookup.ResultADDRTYPE = register1, true
	return append(match{lookup}, equals(binary.NativeEndian.AppendUint32(nil, unix.RTN_LOCAL)...)...)
}

func isNotLocal(lookup *expr.Fib) match {
	out := isLocal(lookup)
	out[1].(*expr.Cmp).Op = expr.CmpOpNeq
	return out
}

func accept() match { return match{&expr.Verdict{Kind: expr.VerdictAccept}} }
func drop() match   { return match{&expr.Verdict{Kind: expr.VerdictDrop}} }
func leave() match  { return match{&expr.Verdict{Kind: expr.VerdictReturn}} }

func goTo(chain string) match { return match{&expr.Verdict{Kind: expr.VerdictGoto, Chain: chain}} }
func jump(chain string) match { return match{&expr.Verdict{Kind: expr.VerdictJump, Chain: chain}} }
func masquerade() match       { return match{&expr.Masq{}} }

// setMark writes the masked bits of the packet mark, and keeps the others.
func setMark(value, mask uint32) match {
	return append(meta(expr.MetaKeyMARK, register1),
		&expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: 4, Mask: native(^mask), Xor: native(value)},
		&expr.Meta{Key: expr.MetaKeyMARK, Register: register1, SourceRegister: true})
}
