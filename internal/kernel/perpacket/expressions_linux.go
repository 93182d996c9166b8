package perpacket

import (
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/nftrules"
)

// steps classifies the expressions of an nftables rule.
func (t *nftTable) steps(r nftrules.Rule) (out []step) {
	var loaded field // the previous expression's result
	for _, e := range r.Expressions {
		a, input := parse(e.Data), loaded
		loaded = field{}
		s := step{name: e.Name}
		switch e.Name {
		case "meta":
			s.effect, loaded = meta(a)
		case "ct":
			s.effect, loaded = conntrack(a)
		case "payload":
			s.effect, loaded = payload(a)
		case "bitwise":
			s.effect, loaded = observes, input.masked(a)
		case "cmp":
			s = input.compared(a)
		default:
			out = append(out, t.statement(e, a)...)
			continue
		}
		out = append(out, s)
	}
	return out
}

// statement classifies an expression that neither loads nor tests a [field].
func (t *nftTable) statement(e nftrules.Expression, a attributes) []step {
	s := step{name: e.Name}
	switch e.Name {
	case "byteorder", "counter", "hash", "last", "log":
		s.effect = observes
	case "connlimit", "fib", "range", "rt", "socket", "xfrm":
		s.effect = matches
	case "limit", "numgen":
		s.effect = varies
	case "masq", "nat", "notrack", "redir", "tproxy":
		s.effect = acts
	case "reject":
		s.effect = decides
	case "exthdr":
		s = option(a)
	case "objref":
		s = object(a)
	case "target":
		s = target(a.text(unix.NFTA_TARGET_NAME))
	case "match":
		return match(a.text(unix.NFTA_MATCH_NAME), a.number(unix.NFTA_MATCH_REV), a[unix.NFTA_MATCH_INFO])
	case "immediate":
		return verdict(e)
	case "dynset":
		return []step{{effect: acts}, element(t.meters[a.text(unix.NFTA_DYNSET_SET_NAME)] || a.meters(unix.NFTA_DYNSET_EXPR, dynsetExpressions))}
	case "lookup":
		s = element(t.meters[a.text(unix.NFTA_LOOKUP_SET)])
		if a.has(unix.NFTA_LOOKUP_DREG) && a.number(unix.NFTA_LOOKUP_DREG) == unix.NFT_REG_VERDICT {
			return []step{s, {effect: jumps}}
		}
	}
	return []step{s}
}

func element(meters bool) step {
	if meters {
		return step{effect: varies, name: "meter"}
	}
	return step{effect: matches}
}

func verdict(e nftrules.Expression) []step {
	switch {
	case !e.Decides || e.Verdict == expr.VerdictContinue:
		return nil
	case e.Verdict == expr.VerdictAccept || e.Verdict == expr.VerdictDrop:
		return []step{{effect: decides}}
	case e.Verdict == expr.VerdictReturn:
		return []step{{effect: returns}}
	case e.Verdict == expr.VerdictJump:
		return []step{{effect: jumps, chain: e.Chain}}
	case e.Verdict == expr.VerdictGoto:
		return []step{{effect: jumps, chain: e.Chain}, {effect: returns}}
	}
	return []step{{name: "queue"}}
}

func object(a attributes) step {
	switch a.number(unix.NFTA_OBJREF_IMM_TYPE) {
	case unix.NFT_OBJECT_COUNTER:
		return step{effect: observes}
	case unix.NFT_OBJECT_CONNLIMIT:
		return step{effect: matches}
	case unix.NFT_OBJECT_LIMIT:
		return step{effect: varies, name: "limit"}
	case unix.NFT_OBJECT_CT_HELPER, unix.NFT_OBJECT_CT_TIMEOUT:
		return step{effect: acts}
	case unix.NFT_OBJECT_QUOTA:
		return step{name: "quota"}
	}
	return step{name: "stateful object"}
}

func option(a attributes) step {
	const maxSegmentSize = "\x02" // only a SYN has it
	s := step{name: "TCP option"}
	switch {
	case a.number(unix.NFTA_EXTHDR_OP) != unix.NFT_EXTHDR_OP_TCPOPT: // no cached packet has IP options or extension headers
		s.effect = matches
	case string(a[unix.NFTA_EXTHDR_TYPE]) == maxSegmentSize:
		s.effect = matches
	case a.has(unix.NFTA_EXTHDR_DREG):
		s.effect = varies
	}
	return s
}

func meta(a attributes) (effect, field) {
	const lastKnown = 34 // NFT_META_SDIFNAME
	switch key := a.number(unix.NFTA_META_KEY); {
	case key > lastKnown:
		return unknown, field{}
	case a.has(unix.NFTA_META_SREG):
		return acts, field{}
	case key == unix.NFT_META_L4PROTO:
		return observes, protocols()
	case key == unix.NFT_META_LEN || key == unix.NFT_META_CPU || key == unix.NFT_META_PRANDOM:
		return varies, field{}
	}
	return matches, field{}
}

func conntrack(a attributes) (effect, field) {
	const lastKnown = 23 // NFT_CT_ID
	switch key := a.number(unix.NFTA_CT_KEY); {
	case key > lastKnown:
		return unknown, field{}
	case a.has(unix.NFTA_CT_SREG):
		return acts, field{}
	case key == unix.NFT_CT_STATE:
		return observes, states()
	case key == unix.NFT_CT_EXPIRATION || key == unix.NFT_CT_PKTS || key == unix.NFT_CT_BYTES || key == unix.NFT_CT_AVGPKT:
		return varies, field{}
	}
	return matches, field{}
}

func payload(a attributes) (effect, field) {
	const ethernetEnd, portsEnd, flagsAt = 18, 4, 13 // the first includes a VLAN tag
	base, offset := a.number(unix.NFTA_PAYLOAD_BASE), a.number(unix.NFTA_PAYLOAD_OFFSET)
	end := offset + a.number(unix.NFTA_PAYLOAD_LEN)
	out, value := varies, field{}
	switch {
	case base == unix.NFT_PAYLOAD_NETWORK_HEADER:
		out, value = ipHeader(offset, end)
	case base == unix.NFT_PAYLOAD_LL_HEADER && end <= ethernetEnd, base == unix.NFT_PAYLOAD_TRANSPORT_HEADER && end <= portsEnd:
		out = matches
	case base == unix.NFT_PAYLOAD_TRANSPORT_HEADER && offset == flagsAt && end == flagsAt+1:
		out, value = observes, tcpFlags()
	}
	switch {
	case !a.has(unix.NFTA_PAYLOAD_SREG):
		return out, value
	case out == matches:
		return acts, field{}
	}
	return unknown, field{}
}

// ipHeader classifies a load from an IPv4 or IPv6 header. It does not need to know the IP version, because the fields'
// offsets and sizes identify them.
func ipHeader(offset, end uint32) (effect, field) {
	const classEnd, nextHeaderAt, protocolAt, checksumAt, ipv6End = 2, 6, 9, 10, 40
	switch {
	case end == offset+1 && (offset == nextHeaderAt || offset == protocolAt):
		return observes, protocols()
	case end <= classEnd, offset >= nextHeaderAt && offset != checksumAt && end <= ipv6End: // not the length, ID or flow label
		return matches, field{}
	}
	return varies, field{}
}

func (f field) masked(a attributes) field {
	mask, masks := a.operand(unix.NFTA_BITWISE_MASK)
	flip, flips := a.operand(unix.NFTA_BITWISE_XOR)
	f.known = f.known && masks && flips
	for i, value := range f.values {
		f.values[i] = value&mask ^ flip
	}
	return f
}

func (f field) compared(a attributes) step {
	operator := a.number(unix.NFTA_CMP_OP)
	operand, ok := a.operand(unix.NFTA_CMP_DATA)
	if !f.known || !ok || (operator != unix.NFT_CMP_EQ && operator != unix.NFT_CMP_NEQ) {
		return step{effect: matches}
	}
	return f.where(func(value uint32) bool { return (value == operand) == (operator == unix.NFT_CMP_EQ) })
}
