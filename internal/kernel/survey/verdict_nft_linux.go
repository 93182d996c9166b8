package survey

import (
	"bytes"
	"encoding/binary"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/nftrules"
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

// register computes what an expression has loaded; nil if Packet does not have it.
type register func(Packet) []byte

func (t *tableReader) decode(e nftrules.Expression, to expr.Any) bool {
	return expr.Unmarshal(byte(t.table.Family), e.Data, to) == nil
}

func (t *tableReader) translate(in nftrules.Rule) (r rule) {
	r.handle = in.Handle
	var loaded register
	for _, e := range in.Expressions {
		switch e.Name {
		case "counter", "log":
		case "meta", "ct", "bitwise":
			loaded = t.load(e, loaded)
		case "cmp":
			r.when(t.compare(e, loaded))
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
	meta, ct, bits := new(expr.Meta), new(expr.Ct), new(expr.Bitwise)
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

func (t *tableReader) compare(e nftrules.Expression, loaded register) func(Packet) match {
	c := new(expr.Cmp)
	if loaded == nil || !t.decode(e, c) || c.Op != expr.CmpOpEq && c.Op != expr.CmpOpNeq {
		return unknown
	}
	return func(p Packet) match { return matchIf(bytes.HasPrefix(loaded(p), c.Data) == (c.Op == expr.CmpOpEq)) }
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
	r.when(func(p Packet) match { return matchIf(contains(elements, set.Interval, loaded(p)) != l.Invert) })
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
	ct, ok := m.Info.(*xt.ConntrackMtinfo3)
	if !ok || xt.ConntrackFlags(ct.MatchFlags)&^xt.ConntrackStateAlias != xt.ConntrackState || ct.StateMask&natStates != 0 {
		return unknown
	}
	return func(p Packet) match { return matchIf((uint32(ct.StateMask)&p.state() != 0) == (ct.InvertFlags == 0)) }
}
