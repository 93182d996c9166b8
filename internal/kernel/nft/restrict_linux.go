package nft

import (
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// policySuffix is what the name of the table for users' policies ends with.
const policySuffix = "-policy"

// Sets of that table.
const (
	setRestricted  = "restricted" // place of a policy, and its port of a bridge
	setPolicies    = "policies"   // the same, to the number of the policy
	setNeighbour   = "neighbour"  // policy, and an address on the same bridge that may send by it
	setPermitted   = "permitted"  // policy, and addresses that may, wherever they are
	setDestination = "allowports" // policy and ports, of TCP; see destinations for the others
	setAllowICMP   = "allowicmp"  // policies that permit ICMP
	setAllowAll    = "allowall"   // policies that permit every protocol
	setAsked       = "asked"      // port of a bridge, and whom it has sent to: address, protocol, port there, port here
	setAskedBare   = "askedbare"  // the same, for protocols without ports
	setAsking      = "asking"     // port of a bridge, with how fast it begins to send to others
)

// Chains that others jump to.
const (
	chainAsks      = "asks"
	chainAsksPorts = "asksports"
	chainArrives   = "arrives"
	chainRouted    = "routed"
	chainAnswers   = "answers"
	chainForwarded = "forwarded"
	chainPermitted = "permitted"
	chainPorts     = "ports"
	chainDenied    = "denied"
)

const (
	// answerTime is how long answers are let in after the last packet that the container has sent: twice as long as the
	// kernel remembers a first datagram of UDP (nf_conntrack_udp_timeout).
	answerTime = time.Minute
	// mostAsked bounds the memory of all ports of a family; an entry takes some 150 bytes.
	mostAsked = 1 << 19
	// A port begins to send to so many others in a second, and so many at once: what one alone can take of mostAsked is
	// an eighth.
	askedEach, askedAtOnce = 1000, 1000
)

// Offsets and bits of headers: the flags of TCP (RFC 9293 section 3.1), and where the fragments of a packet begin (RFC 791
// section 3.1, RFC 8200 section 4.5).
const (
	tcpFlags         = 13
	tcpSyn, tcpAck   = 2, 16
	fragmentOffset   = 6
	ipv6Fragment     = 44
	icmpEchoReply    = 0
	icmpUnreachable  = 3
	icmpTimeExceeded = 11
	icmpParameter    = 12
	icmp6EchoRequest = 128
	behindName       = unix.NFT_REG32_04 // behind the name of a link, in the first register
)

// restrictions is the table that lets in only what users' policies permit. It judges frames where they leave a bridge for a
// container, so that it does not matter whence and how they came. It does without the kernel's tracking of connections,
// which not all kernels have for bridges: the first segment of a TCP connection is known by its flags, and of other
// protocols the table remembers whom a container has sent to.
func (o Options) restrictions() layout {
	number, name := []nftables.SetDatatype{nftables.TypeClassID}, nftables.TypeIFName
	l := layout{
		table: &nftables.Table{Name: o.Table + policySuffix, Family: nftables.TableFamilyBridge}, only: netstate.Intent.Restricts,
		shapes: []setShape{
			{name: setRestricted, key: types(nftables.TypeMark, name)},
			{name: setPolicies, key: types(nftables.TypeMark, name), data: number},
			{name: setAllowICMP, key: number}, {name: setAllowAll, key: number},
			{name: setAsking, key: types(name), learned: mostAsked},
		},
	}
	for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP, netstate.SCTP} {
		l.shapes = append(l.shapes, setShape{name: destinations(protocol), key: append(number[:1:1], nftables.TypeInetService), interval: true})
	}
	for _, f := range families() {
		address := nftables.TypeIPAddr
		if f.suffix == ipv6 {
			address = nftables.TypeIP6Addr
		}
		l.shapes = append(l.shapes,
			setShape{name: setNeighbour + f.suffix, key: append(number[:1:1], address)},
			setShape{name: setPermitted + f.suffix, key: append(number[:1:1], address), interval: true},
			setShape{name: setAsked + f.suffix, key: types(name, address, nftables.TypeInetProto, nftables.TypeInetService, nftables.TypeInetService), learned: mostAsked},
			setShape{name: setAskedBare + f.suffix, key: types(name, address, nftables.TypeInetProto), learned: mostAsked})
	}
	restricted := func(link expr.MetaKey) match { return all(policyAt(link, 0), inSet(setRestricted)) }
	arrives := func(name, judge string) chain {
		return chain{name: name, rules: []rule{static("accept replies and control traffic", jump(chainAnswers)), static("check the rest against the port's policies", goTo(judge))}}
	}
	drops := o.verdictLog(netstate.LogInboundDrop, expr.MetaKeyOIFNAME)
	l.chains = []chain{
		denied(drops), asksPorts(), asks(), answersToPort(), permittedPorts(), permitted(), forwarded(), arrives(chainArrives, chainForwarded), arrives(chainRouted, chainPermitted),
		base("prerouting", nftables.ChainHookPrerouting, beside(bridgeFilter(), 1), nftables.ChainTypeFilter,
			static("record non-TCP flows from containers with policies, to accept their replies", noTCP(), restricted(expr.MetaKeyIIFNAME), jump(chainAsks))),
		base("forward", nftables.ChainHookForward, bridgeFilter(), nftables.ChainTypeFilter,
			static("check bridged traffic to containers with policies", restricted(expr.MetaKeyOIFNAME), goTo(chainArrives))),
		base("output", nftables.ChainHookOutput, bridgeFilter(), nftables.ChainTypeFilter,
			static("accept connections whose client the userland proxy has checked", meta(expr.MetaKeyPRIORITY, register1), equals(native(CheckedPriority)...), setPriority(0), accept()),
			static("check routed and host traffic to containers with policies", restricted(expr.MetaKeyOIFNAME), goTo(chainRouted))),
	}
	drops.addTo(&l)
	return l
}

// answerPriority is the priority of answers from published ports between the hook where the kernel knows them and the bridge. Its
// last bits are those of usual packets, and no queue has a class of that number.
const answerPriority = 0xfffe << 16

// CheckedPriority is the socket priority (SO_PRIORITY) that exempts a connection of the host from policies. Setting it takes
// CAP_NET_ADMIN or CAP_NET_RAW on the host, and a veth resets it.
const CheckedPriority = 0x7ffd << 16

// published is a second table, for packets: where bridges filter by the rules for IP (br_netfilter), an answer from a neighbour's
// published port has neither its old addresses and ports nor its new ones when the bridge sends it on.
func (o Options) published() layout {
	l := layout{
		table: &nftables.Table{Name: o.Table + policySuffix, Family: tableFamily}, only: netstate.Intent.Restricts,
		chains: []chain{base("prerouting", nftables.ChainHookPrerouting, nftables.ChainPriorityNATSource, nftables.ChainTypeFilter,
			static("tag non-TCP replies of published ports for the bridge table", noTCP(), replying(), translated(), setPriority(answerPriority)))},
	}
	l.addClientFilter(o, needClientFilter, families()...)
	return l
}

// setPriority writes the packet's priority. It is zero in packets that come from containers.
func setPriority(value uint32) match {
	return match{&expr.Immediate{Register: register1, Data: native(value)}, &expr.Meta{Key: expr.MetaKeyPRIORITY, SourceRegister: true, Register: register1}}
}

// policyAt loads the place of a policy, and its link. The nft program cannot load a constant in a key, so the place is
// written over the packet's mark, in the register. That is valid in a statement only as the first field.
func policyAt(link expr.MetaKey, place int) match {
	return all(meta(expr.MetaKeyMARK, register1), match{
		&expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: 4, Mask: native(0), Xor: native(uint32(place))},
	}, meta(link, behindOne))
}

// choose makes the policy at a place of a port the one that byPolicy is about. It is known by the packet's priority, as
// the nft program cannot show a rule that looks something up with what it has from a map. No queue has the packet yet.
func choose(place int) rule {
	return static("select the port's next policy", policyAt(expr.MetaKeyOIFNAME, place), inMap(setPolicies), match{
		&expr.Meta{Key: expr.MetaKeyPRIORITY, SourceRegister: true, Register: register1},
	})
}

// byPolicy accepts packets that the chosen policy permits from an address in one of the sets.
func (f family) byPolicy(comment, set string) rule {
	return static(comment, etherType(f.etherType()),
		meta(expr.MetaKeyPRIORITY, register1), f.address(f.source, behindOne), inSet(set+f.suffix), jump(chainPorts))
}

// destinations names the set with the ports of a protocol. The protocol cannot be in the key: see
// trackedProtocol, which bridges lack.
func destinations(protocol netstate.Protocol) string {
	if protocol == netstate.TCP {
		return setDestination
	}
	return setDestination + "-" + protocol.String()
}

// permittedPorts accepts the protocols and ports of the chosen policy.
func permittedPorts() chain {
	policy, permit := meta(expr.MetaKeyPRIORITY, register1), all(setPriority(0), accept())
	c := chain{name: chainPorts, rules: []rule{static("accept if the policy allows all protocols", policy, inSet(setAllowAll), permit)}}
	for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP, netstate.SCTP} {
		c.rules = append(c.rules, static("accept if the policy allows this port", transport(), equals(byte(protocol)), policy, destinationPort(behindOne), inSet(destinations(protocol)), permit))
	}
	for _, protocol := range []byte{unix.IPPROTO_ICMP, unix.IPPROTO_ICMPV6} {
		c.rules = append(c.rules, static("accept if the policy allows ICMP", transport(), equals(protocol), policy, inSet(setAllowICMP), permit))
	}
	return c
}

func (f family) etherType() uint16 {
	if f.suffix == ipv6 {
		return unix.ETH_P_IPV6
	}
	return unix.ETH_P_IP
}

// forwarded judges what came by another port of the same bridge, where nobody sends from an address that is not its own.
func forwarded() chain { return judge(chainForwarded, setNeighbour, goTo(chainPermitted)) }

// permitted judges by addresses alone, and drops what no policy permits.
func permitted() chain { return judge(chainPermitted, setPermitted, goTo(chainDenied)) }

// denied drops a packet, and counts it for each policy of the port: none of them allowed it.
func denied(drops verdictLog) chain {
	c := chain{name: chainDenied, rules: []rule{static("drop broadcasts and multicasts without logging", toMany(), drop())}}
	for place := range netstate.MostPolicies {
		c.rules = append(c.rules, static("count the drop for the port's next policy", choose(place).expressions, drops.count()))
	}
	c.rules = append(c.rules, static("log the drop", drops.log()), static("no policy allows this packet", drop()))
	return c
}

// toMany matches the frames that toOne does not.
func toMany() match {
	out := toOne()
	out[len(out)-1].(*expr.Cmp).Op = expr.CmpOpNeq
	return out
}

// judge accepts what one of the port's policies permits to an address in a set.
func judge(name, set string, otherwise match) chain {
	c := chain{name: name}
	for place := range netstate.MostPolicies {
		if place > 0 {
			c.rules = append(c.rules, static("stop after the port's last policy", policyAt(expr.MetaKeyOIFNAME, place), notInSet(setRestricted), otherwise))
		}
		c.rules = append(c.rules, choose(place))
		for _, f := range families() {
			c.rules = append(c.rules, f.byPolicy("check the destination port if the policy allows this source", set))
		}
	}
	c.rules = append(c.rules, static("no policy allows this packet", otherwise))
	return c
}

// answersToPort lets in what needs no policy. What is frequent comes first.
func answersToPort() chain {
	c := chain{name: chainAnswers, rules: []rule{
		static("accept TCP other than the initial SYN", transport(), equals(byte(netstate.TCP)), masked(tcpFlags, tcpSyn|tcpAck),
			match{&expr.Cmp{Op: expr.CmpOpNeq, Register: register1, Data: []byte{tcpSyn}}}, accept()),
		static("the initial SYN needs a policy", transport(), equals(byte(netstate.TCP)), leave()),
	}}
	for _, f := range families() {
		c.rules = append(c.rules, static("accept replies to recorded flows", etherType(f.etherType()),
			f.conversation(expr.MetaKeyOIFNAME, f.source, offsetSourcePort, offsetDestinationPort), inSet(setAsked+f.suffix), accept()))
	}
	c.rules = append(c.rules,
		static("accept replies of published ports on the same bridge", meta(expr.MetaKeyPRIORITY, register1), equals(native(answerPriority)...), setPriority(0), accept()),
		static("accept IPv4 fragments after the first", etherType(unix.ETH_P_IP), match{
			&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: fragmentOffset, Len: 2, DestRegister: register1},
		}, anyOf(0x1f, 0xff), accept()),
		static("accept IPv6 fragments after the first", etherType(unix.ETH_P_IPV6), match{
			&expr.Exthdr{Op: expr.ExthdrOpIpv6, Type: ipv6Fragment, Offset: 2, Len: 2, DestRegister: register1},
		}, anyOf(0xff, 0xf8), accept()),
		static("other UDP needs a policy", transport(), equals(byte(netstate.UDP)), leave()),
		static("accept ARP", etherType(unix.ETH_P_ARP), accept()),
		static("accept ICMPv6 other than echo requests", etherType(unix.ETH_P_IPV6), transport(), equals(unix.IPPROTO_ICMPV6), transportByte(0),
			match{&expr.Cmp{Op: expr.CmpOpNeq, Register: register1, Data: []byte{icmp6EchoRequest}}}, accept()))
	for _, kind := range []byte{icmpEchoReply, icmpUnreachable, icmpTimeExceeded, icmpParameter} {
		c.rules = append(c.rules, static("accept ICMP errors and echo replies", etherType(unix.ETH_P_IP), transport(), equals(unix.IPPROTO_ICMP), transportByte(0), equals(kind), accept()))
	}
	for _, f := range families() {
		c.rules = append(c.rules, static("accept replies to recorded flows without ports", etherType(f.etherType()), f.portless(expr.MetaKeyOIFNAME, f.source), inSet(setAskedBare+f.suffix), accept()))
	}
	return c
}

// noTCP matches all protocols but that one.
func noTCP() match {
	return append(transport(), &expr.Cmp{Op: expr.CmpOpNeq, Register: register1, Data: []byte{byte(netstate.TCP)}})
}

// asks remembers whom a container has sent to, but by TCP and ICMP, whose answers are known without that.
func asks() chain {
	c := chain{name: chainAsks}
	for _, protocol := range []netstate.Protocol{netstate.UDP, netstate.SCTP} {
		c.rules = append(c.rules, static("record flows with ports", transport(), equals(byte(protocol)), goTo(chainAsksPorts)))
	}
	for _, protocol := range []byte{unix.IPPROTO_ICMP, unix.IPPROTO_ICMPV6} {
		c.rules = append(c.rules, static("ICMP replies need no record", transport(), equals(protocol), leave()))
	}
	c.rules = append(c.rules, remember(setAskedBare, func(f family) match { return f.portless(expr.MetaKeyIIFNAME, f.destination) })...)
	return c
}

func asksPorts() chain {
	return chain{name: chainAsksPorts, rules: remember(setAsked, func(f family) match {
		return f.conversation(expr.MetaKeyIIFNAME, f.destination, offsetDestinationPort, offsetSourcePort)
	})}
}

// remember keeps what is known longer, and adds what is new unless the container begins too much at a time: so it takes
// no room from others.
func remember(asked string, load func(family) match) []rule {
	return rememberBy(setAsking, asked, load)
}

// rememberBy is remember with the set that has the senders' rates.
func rememberBy(rates, asked string, load func(family) match) []rule {
	update := func(set string, expressions ...expr.Any) match { return updateSet(set, answerTime, expressions...) }
	var known, fresh []rule
	for _, f := range families() {
		known = append(known, static("refresh a known flow", etherType(f.etherType()), load(f), inSet(asked+f.suffix), update(asked+f.suffix), leave()))
		fresh = append(fresh, static("record a new flow", etherType(f.etherType()), load(f), update(asked+f.suffix)))
	}
	tooFast := &expr.Limit{Type: expr.LimitTypePkts, Rate: askedEach, Unit: expr.LimitTimeSecond, Burst: askedAtOnce, Over: true}
	known = append(known, static("record no more flows above the port's rate limit", meta(expr.MetaKeyIIFNAME, register1), update(rates, tooFast), leave()))
	return append(known, fresh...)
}

// conversation loads a link, the other side's address, the protocol and both ports, that of the other side first.
func (f family) conversation(link expr.MetaKey, address, there, here uint32) match {
	protocol := behindName + f.bytes/4
	load := func(offset, register uint32) *expr.Payload {
		return &expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: 2, DestRegister: register}
	}
	return append(f.portless(link, address), load(there, protocol+1), load(here, protocol+2))
}

// portless loads the same without ports. Links go by name: a saved ruleset with an index loads only while the link exists.
func (f family) portless(link expr.MetaKey, address uint32) match {
	return all(meta(link, register1), f.address(address, behindName), meta(expr.MetaKeyL4PROTO, behindName+f.bytes/4))
}

// masked loads bits of a byte behind the header of IP.
func masked(offset uint32, mask byte) match {
	return append(transportByte(offset), &expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: 1, Mask: []byte{mask}, Xor: []byte{0}})
}

// anyOf matches if one of the bits is set of what is loaded.
func anyOf(mask ...byte) match {
	none := make([]byte, len(mask))
	return match{
		&expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: uint32(len(mask)), Mask: mask, Xor: none},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: register1, Data: none},
	}
}

// restriction renders the intents for this table.
func restriction(i netstate.Intent) []element {
	number := native(i.PolicyNumber)
	suffix := ipv4
	if i.Is6() {
		suffix = ipv6
	}
	var out []element
	add := func(set string, e nftables.SetElement) { out = append(out, element{set: set, item: e}) }
	switch i.Kind {
	case netstate.FilterClients, netstate.AllowClients:
		return []element{clientElement(i)}
	case netstate.Restrict:
		key := join(native(uint32(i.Place)), linkName(i.Link))
		add(setRestricted, nftables.SetElement{Key: key})
		add(setPolicies, nftables.SetElement{Key: key, Val: number})
	case netstate.Permit:
		if i.Source.IsValid() {
			add(setNeighbour+suffix, nftables.SetElement{Key: join(number, i.Source.AsSlice())})
			break
		}
		add(setPermitted+suffix, nftables.SetElement{Key: join(number, i.Prefix.Masked().Addr().AsSlice()), KeyEnd: join(number, last(i.Prefix).AsSlice())})
	case netstate.PermitPorts:
		switch i.Protocol {
		case 0:
			add(setAllowAll, nftables.SetElement{Key: number})
		case netstate.ICMP:
			add(setAllowICMP, nftables.SetElement{Key: number})
		default:
			add(destinations(i.Protocol), nftables.SetElement{Key: join(number, port(i.Port)), KeyEnd: join(number, port(i.PortEnd))})
		}
	}
	return out
}
