package survey

import (
	"bytes"
	"encoding/binary"
	"math"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/nftrules"
	"github.com/docker/libnetwork/internal/netstate"
)

// tableReader translates the rules of an nftables table, which may be one of iptables-nft.
type tableReader struct {
	conn   *nftables.Conn
	socket *netlink.Conn
	table  *nftables.Table
	rules  ruleset
}

// complete gives a forward or input chain of another program its rules.
func (t *tableReader) complete(out *Chain, c *nftables.Chain, rules []nftrules.Rule) {
	if (out.Hook == "forward" || out.Hook == "input") && !strings.HasPrefix(out.Table, "libnetwork-") {
		t.read(c.Name, rules)
	}
	out.setRules(t.rules, c.Policy != nil && *c.Policy == nftables.ChainPolicyDrop)
}

// read adds a chain and those that it jumps to.
func (t *tableReader) read(chain string, rules []nftrules.Rule) {
	t.rules[chain] = nil
	for _, in := range rules {
		r := t.translate(in)
		if _, known := t.rules[r.jump]; r.jump != "" && !known {
			next, _ := nftrules.List(t.socket, byte(t.table.Family), t.table.Name, r.jump) // it may have been deleted
			t.read(r.jump, next)
		}
		t.rules[chain] = append(t.rules[chain], r)
	}
}

// register computes what an expression has loaded. It is nil, or returns nil, if Packet does not have it.
type register func(Packet) []byte

func (t *tableReader) decode(e nftrules.Expression, to expr.Any) bool {
	return expr.Unmarshal(byte(t.table.Family), e.Data, to) == nil
}

func (t *tableReader) translate(in nftrules.Rule) (r rule) {
	r.handle = in.Handle
	var loaded register
	for i, e := range in.Expressions {
		switch e.Name {
		case "counter", "log":
		case "meta", "ct", "bitwise", "payload":
			loaded = t.load(e, loaded)
		case "cmp":
			r.when(t.compare(e, loaded))
			if i > 0 {
				t.bothPorts(&r, in.Expressions[i-1], e)
			}
		case "range":
			r.when(t.between(e, loaded))
		case "lookup":
			t.lookup(&r, e, loaded)
		case "match":
			r.when(t.extension(e))
		case "reject":
			r.verdict = Dropped
		case "target":
			if target := new(expr.Target); t.decode(e, target) && target.Name == "REJECT" {
				r.verdict = Dropped
			}
		case "immediate":
			if e.Decides {
				r.jump, r.verdict = e.Chain, map[expr.VerdictKind]Verdict{
					expr.VerdictAccept: Accepted, expr.VerdictDrop: Dropped, expr.VerdictReturn: returned, expr.VerdictGoto: returned,
				}[e.Verdict]
			}
		default:
			loaded = nil
			r.when(unknown)
		}
	}
	return r
}

// state returns the packet's bit in a mask of conntrack states, which is the same in nftables and iptables.
func (p Packet) state() uint32 {
	if p.Reply {
		return expr.CtStateBitESTABLISHED
	}
	return expr.CtStateBitNEW
}

func (t *tableReader) load(e nftrules.Expression, before register) register {
	name := func(link string) []byte { return append([]byte(link), make([]byte, unix.IFNAMSIZ)...)[:unix.IFNAMSIZ] }
	meta, ct, bits, field := new(expr.Meta), new(expr.Ct), new(expr.Bitwise), new(expr.Payload)
	switch {
	case e.Name == "meta" && t.decode(e, meta) && meta.Register == unix.NFT_REG_1:
		return map[expr.MetaKey]register{
			expr.MetaKeyIIFNAME: func(p Packet) []byte { return name(p.In) },
			expr.MetaKeyOIFNAME: func(p Packet) []byte { return name(p.Out) },
			expr.MetaKeyL4PROTO: func(p Packet) []byte { return []byte{byte(p.Protocol)} },
			expr.MetaKeyNFPROTO: func(p Packet) []byte {
				return map[bool][]byte{false: {unix.NFPROTO_IPV4}, true: {unix.NFPROTO_IPV6}}[p.IPv6]
			},
		}[meta.Key]
	case e.Name == "ct" && t.decode(e, ct) && ct.Key == expr.CtKeySTATE && ct.Register == unix.NFT_REG_1:
		return func(p Packet) []byte { return binary.NativeEndian.AppendUint32(nil, p.state()) }
	case e.Name == "ct" && ct.Key == expr.CtKeySTATUS && ct.Register == unix.NFT_REG_1:
		return func(p Packet) []byte { return knownIf(p.Local && !p.Reply, make([]byte, 4)) }
	case e.Name == "payload" && t.decode(e, field) &&
		*field == expr.Payload{DestRegister: unix.NFT_REG_1, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2}:
		return func(p Packet) []byte { return knownIf(p.Port != 0, binary.BigEndian.AppendUint16(nil, p.Port)) }
	case e.Name == "bitwise" && before != nil && t.decode(e, bits):
		return func(p Packet) []byte {
			value := before(p)
			for i := range min(len(value), len(bits.Mask), len(bits.Xor)) {
				value[i] = value[i]&bits.Mask[i] ^ bits.Xor[i]
			}
			return value
		}
	}
	return nil
}

func knownIf(known bool, value []byte) []byte {
	if !known {
		return nil
	}
	return value
}

// test is a condition on what is loaded.
func (load register) test(holds func(value []byte) bool) func(Packet) match {
	if load == nil {
		return unknown
	}
	return func(p Packet) match {
		if value := load(p); value != nil {
			return matchIf(holds(value))
		}
		return perhaps
	}
}

func (t *tableReader) compare(e nftrules.Expression, loaded register) func(Packet) match {
	c := new(expr.Cmp)
	if !t.decode(e, c) {
		return unknown
	}
	return loaded.test(func(value []byte) bool {
		order := bytes.Compare(value[:min(len(value), len(c.Data))], c.Data)
		return map[expr.CmpOp]bool{
			expr.CmpOpEq: order == 0, expr.CmpOpNeq: order != 0, expr.CmpOpLt: order < 0, expr.CmpOpLte: order <= 0, expr.CmpOpGt: order > 0, expr.CmpOpGte: order >= 0,
		}[c.Op]
	})
}

// bothPorts adds the destination's half of one comparison of both ports, which is how "--sport 67 --dport 68" is compiled.
func (t *tableReader) bothPorts(r *rule, load, compare nftrules.Expression) {
	field, c := new(expr.Payload), new(expr.Cmp)
	if load.Name == "payload" && t.decode(load, field) && field.Base == expr.PayloadBaseTransportHeader && field.Offset == 0 &&
		t.decode(compare, c) && c.Op == expr.CmpOpEq && len(c.Data) == 4 {
		port := binary.BigEndian.Uint16(c.Data[2:])
		r.when(toPorts(false, netstate.PortRange{First: port, Last: port}))
	}
}

func (t *tableReader) between(e nftrules.Expression, loaded register) func(Packet) match {
	r := new(expr.Range)
	if !t.decode(e, r) {
		return unknown
	}
	return loaded.test(func(value []byte) bool {
		return (bytes.Compare(value, r.FromData) >= 0 && bytes.Compare(value, r.ToData) <= 0) == (r.Op == expr.CmpOpEq)
	})
}

func (t *tableReader) lookup(r *rule, e nftrules.Expression, loaded register) {
	l := new(expr.Lookup)
	if !t.decode(e, l) || l.IsDestRegSet { // a verdict map may accept what is in it
		r.when(unknown)
		r.verdict = Accepted
	}
	if loaded == nil {
		r.when(unknown)
		return
	}
	var elements []nftables.SetElement
	set, err := t.conn.GetSetByName(t.table, l.SetName)
	if err == nil {
		elements, err = t.conn.GetSetElements(set)
	}
	if err != nil {
		r.when(unknown)
		return
	}
	r.when(loaded.test(func(key []byte) bool { return contains(elements, set.Interval, key) != l.Invert }))
}

// contains looks a key up. In a set of intervals, the closest element at or below the key decides.
func contains(elements []nftables.SetElement, intervals bool, key []byte) (found bool) {
	var closest []byte
	for _, e := range elements {
		if order := bytes.Compare(e.Key, key); order > 0 || order < 0 && !intervals {
			continue
		}
		if order := bytes.Compare(e.Key, closest); order > 0 || order == 0 && !e.IntervalEnd {
			closest, found = e.Key, !e.IntervalEnd
		}
	}
	return found
}

// natStates are the states SNAT and DNAT of iptables (XT_CONNTRACK_STATE_ in xt_conntrack.h).
const natStates = 1<<6 | 1<<7

// extension evaluates a match extension of iptables.
func (t *tableReader) extension(e nftrules.Expression) func(Packet) match {
	m := new(expr.Match)
	if t.decode(e, m) && m.Name == "comment" {
		return func(Packet) match { return always }
	}
	if condition := destination(m); condition != nil {
		return condition
	}
	ct, ok := m.Info.(*xt.ConntrackMtinfo3)
	if !ok || xt.ConntrackFlags(ct.MatchFlags)&^xt.ConntrackStateAlias != xt.ConntrackState || ct.StateMask&natStates != 0 {
		return unknown
	}
	return func(p Packet) match { return matchIf((uint32(ct.StateMask)&p.state() != 0) == (ct.InvertFlags == 0)) }
}

// destination evaluates the extensions that test the destination port or address type; nil for others.
func destination(m *expr.Match) func(Packet) match {
	// With a further option, a packet to the port may or may not match.
	ports := func(negated, further bool, to [2]uint16) func(Packet) match {
		condition := toPorts(negated, netstate.PortRange{First: to[0], Last: to[1]})
		if !further {
			return condition
		}
		return func(p Packet) match { return min(condition(p), perhaps) }
	}
	all := [2]uint16{0, math.MaxUint16}
	switch info := m.Info.(type) {
	case *xt.Tcp:
		return ports(info.InvFlags&xt.TcpInvDestPorts != 0, info.SrcPorts != all || info.Option != 0 || info.FlagsMask != 0, info.DstPorts)
	case *xt.Udp:
		return ports(info.InvFlags&xt.UdpInvDestPorts != 0, info.SrcPorts != all, info.DstPorts)
	case *xt.AddrTypeV1:
		if info.Source == 0 && info.Flags == 0 {
			return toLocal(xt.AddrTypeFlags(info.Dest)&xt.AddrTypeLocal != 0)
		}
	case *xt.Unknown:
		if m.Name == "multiport" && m.Rev == 1 {
			return multiport(*info)
		}
	}
	return nil
}

// multiport reads struct xt_multiport_v1 (include/uapi/linux/netfilter/xt_multiport.h); nil unless it is about the destination.
func multiport(data []byte) func(Packet) match {
	const forDestination, most, ports, startsRange, inverted = 1, 15, 2, 32, 47
	if len(data) <= inverted || data[0] != forDestination {
		return nil
	}
	var ranges []netstate.PortRange
	for i := range min(int(data[1]), most) {
		port := binary.NativeEndian.Uint16(data[ports+2*i:])
		if i > 0 && data[startsRange+i-1] != 0 {
			ranges[len(ranges)-1].Last = port
		} else {
			ranges = append(ranges, netstate.PortRange{First: port, Last: port})
		}
	}
	return toPorts(data[inverted] != 0, ranges...)
}
