package nft

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file has the table that queues the start of a TCP connection to user space, where its server name is checked.
//
// The bridge table tags each packet that only a checked grant allows (see [netstate.GrantPort]). The first packet of a
// connection labels its conntrack entry, and from then on the labels decide, also if the grant is gone. Labels are used because
// other programs overwrite conntrack marks. The client's packets are queued before DNAT and the server's after it is undone, so
// both have the addresses that the client sees.
//
// A verdict returns as a packet mark, which the next base chain turns into a label or a reset.

const (
	namesSuffix = "-names"

	setNamePolicies = "name-policies" // the policies that need this table; no rule reads it
	setQueuedCount  = "queued-"       // limits the packets that are queued for a container's address; one set for each direction
	setQueuedBytes  = "queued-bytes-" // likewise for their bytes

	chainLabels   = "labelling"
	chainClient   = "fromclient"
	chainServer   = "fromserver"
	chainQueue    = "queueing"
	chainVerdict  = "applying"
	chainTooMany  = "toomany"
	chainBareAcks = "bare-acks"

	// checkPriority is the packet priority that tags a packet that only a checked grant allows. auditPriority is its
	// counterpart under an audit-only policy.
	checkPriority, auditPriority = 0xfff8 << 16, 0xfff7 << 16
)

// Conntrack labels, of which there are 128. A label cannot be cleared.
const (
	labelChecked  = 120 // the connection's server name has to be checked
	labelAudited  = 121 // its packets must not be dropped
	labelJudged   = 122 // the name is allowed, and the server's acknowledgement is awaited
	labelReleased = 123 // the check is over

	labelBytes = 16
)

// Packet marks that carry a verdict from the queue to the next base chain.
const (
	markJudged  = 0x1000000
	markReset   = 0x2000000
	markRelease = markJudged | markReset
	markMask    = markRelease
)

// Limits on what is queued for one address in each direction, so that one container cannot fill the queue. A connection takes
// about two packets each way.
const (
	queuedPerSecond, queuedBurst = 20_000, 1024
	queuedBytesPerSecond         = 16 << 20
)

// Further bits of a TCP header's flags (RFC 9293 section 3.1), and of ct state.
const (
	flagFin, flagReset, flagUrgent = 0x01, 0x04, 0x20
	stateUntracked                 = 1 << 6
)

// Queues returns the numbers of the queues for connections under enforced policies and under audit-only policies. Like
// [Options.LogGroup], they differ between the instances on a host.
func (o Options) Queues() (enforced, audited uint16) { return o.LogGroup() &^ 1, o.LogGroup() | 1 }

// MarkFor returns the mark with which a queued packet must be accepted for a verdict to take effect.
func MarkFor(verdict netstate.QueueVerdict, mark uint32) uint32 {
	switch verdict {
	case netstate.QueueJudged:
		return mark | markJudged
	case netstate.QueueReset:
		return mark | markReset
	case netstate.QueueRelease:
		return mark | markRelease
	}

	return mark
}

func checksNames(i netstate.Intent) bool { return i.Kind == netstate.CheckNames }

// serverNames returns the layout of the table that queues connections for the check of their server names.
func (o Options) serverNames() layout {
	fromClient := match{&expr.Ct{Key: expr.CtKeyDIRECTION, Register: register1}, &expr.Cmp{Op: expr.CmpOpEq, Register: register1, Data: []byte{0}}}
	isOpen := all(hasLabel(labelChecked), lacksLabel(labelReleased))
	early := func(by int32) *nftables.ChainPriority { return priorityOffset(nftables.ChainPriorityConntrack, by) }
	late := func(by int32) *nftables.ChainPriority { return priorityOffset(nftables.ChainPriorityNATSource, by) }

	l := layout{
		table: &nftables.Table{Name: o.Table + namesSuffix, Family: tableFamily}, only: checksNames,
		shapes: []setShape{{name: setNamePolicies, key: types(nftables.TypeClassID)}},
	}
	l.chains = []chain{
		labelling(), o.queueing(), applyingVerdict(), bareAcks(),
		{name: chainTooMany, rules: []rule{
			static("accept under an audit-only policy", hasLabel(labelAudited), accept()),
			static("drop: the container has too many packets in the queue", drop()),
		}},
		{name: chainClient, rules: slices.Concat([]rule{
			static("clear the mark for the verdict", setMark(0, markMask)),
			static("look for an acknowledgement without data", masked(tcpFlags, flagFin|tcpSyn|flagReset|flagUrgent), equals(0), jump(chainBareAcks)),
		}, l.limitQueue(chainClient, func(f family) uint32 { return f.source }))},
		{name: chainServer, rules: slices.Concat([]rule{
			static("clear the mark for the verdict", setMark(0, markMask)),
			static("accept what the server sends before the client has named it", lacksLabel(labelJudged), masked(tcpFlags, tcpSyn|flagReset), equals(0), accept()),
		}, l.limitQueue(chainServer, func(f family) uint32 { return f.destination }))},
	}

	l.chains = append(l.chains,
		base("prerouting", nftables.ChainHookPrerouting, early(2), nftables.ChainTypeFilter,
			static("label connections that only a DNS name allows", priorityIs(checkPriority), jump(chainLabels)),
			static("label new connections under an audit-only policy", priorityIs(auditPriority), isProtocol(unix.IPPROTO_TCP), bits(expr.CtKeySTATE, stateNew),
				addLabel(labelChecked), addLabel(labelAudited)),
			static("clear the tag of an audit-only policy", priorityIs(auditPriority), setPriority(0)),
			static("check the client's packets", isOpen, fromClient, isProtocol(unix.IPPROTO_TCP), goTo(chainClient))),
		base("prerouting-verdict", nftables.ChainHookPrerouting, early(3), nftables.ChainTypeFilter,
			static("reset a connection whose server name is not allowed", mark(markReset, markMask), hasLabel(labelChecked), fromClient, isProtocol(unix.IPPROTO_TCP), resetTCP()),
			static("apply the verdict on a client's packet", isOpen, fromClient, isProtocol(unix.IPPROTO_TCP), goTo(chainVerdict))),
		base("postrouting", nftables.ChainHookPostrouting, late(3), nftables.ChainTypeFilter,
			static("check the server's packets", isOpen, replying(), isProtocol(unix.IPPROTO_TCP), goTo(chainServer))),
		base("postrouting-verdict", nftables.ChainHookPostrouting, late(4), nftables.ChainTypeFilter,
			static("apply the verdict on a server's packet", isOpen, replying(), isProtocol(unix.IPPROTO_TCP), goTo(chainVerdict))))

	return l
}

// labelling returns the chain for packets that only a checked grant allows. A connection that conntrack knows without a label
// was opened under other rules, or by the other end, and continues. One that conntrack picks up in mid-stream is labelled, and
// so fails the check.
func labelling() chain {
	return chain{name: chainLabels, rules: []rule{
		static("clear the tag", setPriority(0)),
		static("accept other protocols than TCP", transport(), differs(unix.IPPROTO_TCP), accept()),
		static("drop segments that belong to no tracked connection", bits(expr.CtKeySTATE, stateInvalid|stateUntracked), drop()),
		static("label a new connection", bits(expr.CtKeySTATE, stateNew), addLabel(labelChecked), leave()),
		static("refuse a SYN that would reuse a checked connection", opening(), hasLabel(labelReleased), resetTCP()),
		static("refuse a SYN that would reuse an unchecked connection", opening(), lacksLabel(labelChecked), resetTCP()),
	}}
}

// bareAcks returns the chain that accepts segments without data. nftables cannot compare two fields, so there is a rule for
// each size of the TCP header.
func bareAcks() chain {
	const offsetDataOffset, shortest, longest = 12, 5, 15 // in words of 4 bytes
	field := func(offset, bytes uint32) match {
		return match{&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: bytes, DestRegister: register1}}
	}

	c := chain{name: chainBareAcks}
	for words := uint16(shortest); words <= longest; words++ {
		hasHeader := all(isProtocol(unix.IPPROTO_TCP), masked(offsetDataOffset, 0xf0), equals(byte(words<<4)))
		c.rules = append(c.rules,
			static("accept an IPv4 segment without data", hasHeader, families()[0].is(), field(2, 2), equals(port(20+4*words)...), accept()),
			static("accept an IPv6 segment without data", hasHeader, families()[1].is(), field(4, 2), equals(port(4*words)...), accept()))
	}

	return c
}

// limitQueue returns the rules that queue a packet unless its container has exceeded the limits, and adds their sets to l. The
// callback returns the offset of the container's address.
func (l *layout) limitQueue(direction string, container func(family) uint32) (rules []rule) {
	for _, f := range families() {
		limit := func(set, comment string, over *expr.Limit) {
			over.Unit, over.Over = expr.LimitTimeSecond, true
			l.shapes = append(l.shapes, setShape{name: set + direction + f.suffix, key: types(f.addressType()), learned: maxCounters})
			rules = append(rules, static(comment, f.is(), f.address(container(f), register1), updateSet(set+direction+f.suffix, 10*time.Second, over), goTo(chainTooMany)))
		}
		limit(setQueuedCount, "limit the packets that are queued for an IPv"+f.suffix+" address", &expr.Limit{Type: expr.LimitTypePkts, Rate: queuedPerSecond, Burst: queuedBurst})
		limit(setQueuedBytes, "limit the bytes that are queued for an IPv"+f.suffix+" address", &expr.Limit{Type: expr.LimitTypePktBytes, Rate: queuedBytesPerSecond})
	}

	return append(rules, static("queue the packet", goTo(chainQueue)))
}

// queueing returns the chain that hands a packet to user space. While no process reads the queue, the kernel drops the packets
// of enforced policies, and accepts those of audit-only policies.
func (o Options) queueing() chain {
	enforced, audited := o.Queues()

	return chain{name: chainQueue, rules: []rule{
		static("queue under an audit-only policy", hasLabel(labelAudited), queueStatement(audited, true)).onlyFor(hasQueue),
		static("queue for the check of the server name", queueStatement(enforced, false)).onlyFor(hasQueue),
		static("queue under an audit-only policy, by the NFQUEUE target", hasLabel(labelAudited), queueTarget(audited, true)).onlyFor(hasQueueTarget),
		static("queue for the check of the server name, by the NFQUEUE target", queueTarget(enforced, false)).onlyFor(hasQueueTarget),
		static("drop: this kernel has no queue", drop()),
	}}
}

func applyingVerdict() chain {
	return chain{name: chainVerdict, rules: []rule{
		static("await the server's acknowledgement", mark(markJudged, markMask), addLabel(labelJudged)),
		static("end the check", mark(markRelease, markMask), addLabel(labelReleased)),
		static("clear the verdict's mark", setMark(0, markMask)),
	}}
}

func queueStatement(number uint16, bypass bool) match {
	q := &expr.Queue{Num: number, Total: 1}
	if bypass {
		q.Flag = expr.QueueFlagBypass
	}

	return match{q}
}

// queueTarget is like queueStatement for a kernel without CONFIG_NFT_QUEUE. It uses the target of iptables.
func queueTarget(number uint16, bypass bool) match {
	const revision, size = 2, 8 // of struct xt_NFQ_info_v2, which has the first queue, the number of queues, and the flag
	info := make(xt.Unknown, size)
	binary.NativeEndian.PutUint16(info, number)
	binary.NativeEndian.PutUint16(info[2:], 1)
	if bypass {
		binary.NativeEndian.PutUint16(info[4:], 1)
	}

	return match{&expr.Target{Name: "NFQUEUE", Rev: revision, Info: &info}}
}

// labelBits returns the conntrack labels of which only the given one is set.
func labelBits(label int) []byte {
	out := make([]byte, labelBytes)
	binary.NativeEndian.PutUint64(out[label/64*8:], 1<<(label%64))

	return out
}

func testLabel(label int, op expr.CmpOp) match {
	return match{
		&expr.Ct{Key: expr.CtKeyLABELS, Register: register1},
		&expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: labelBytes, Mask: labelBits(label), Xor: make([]byte, labelBytes)},
		&expr.Cmp{Op: op, Register: register1, Data: make([]byte, labelBytes)},
	}
}

func hasLabel(label int) match   { return testLabel(label, expr.CmpOpNeq) }
func lacksLabel(label int) match { return testLabel(label, expr.CmpOpEq) }

func addLabel(label int) match {
	return match{immediate(labelBits(label)), &expr.Ct{Key: expr.CtKeyLABELS, Register: register1, SourceRegister: true}}
}

// probeQueue tests the kernel for a way to queue packets, together with the table's other optional statements.
func (f *Filter) probeQueue() error {
	label, reset := static("test", addLabel(labelChecked)), static("test", isProtocol(unix.IPPROTO_TCP), resetTCP())
	if err := f.probe(hasQueue, tableFamily, label, reset, static("test", queueStatement(0, true))); err != nil || f.offers.found&hasQueue != 0 {
		return err
	}

	return f.probe(hasQueueTarget, tableFamily, label, reset, static("test", queueTarget(0, true)))
}

// CanCheckNames returns Unsupported if the kernel cannot run the rules of [netstate.CheckNames].
func (f *Filter) CanCheckNames() error {
	f.mu.Lock()
	defer f.mu.Unlock()

	if err := f.probeQueue(); err != nil {
		return errno.Wrap("nftables: test the queue", err)
	}
	if f.offers.found&(hasQueue|hasQueueTarget) == 0 {
		return cnm.E("", cnm.Unsupported, errors.New("this kernel cannot check server names, which needs Linux 5.9 "+
			"with CONFIG_NFT_QUEUE, CONFIG_NFT_REJECT_INET and CONFIG_NF_CONNTRACK_LABELS"))
	}

	return nil
}
