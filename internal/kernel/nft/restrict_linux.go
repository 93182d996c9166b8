package nft

import (
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// policySuffix ends the names of the tables for users' inbound policies.
const policySuffix = "-policy"

// Sets and maps of the inbound policy table. Each comment describes the elements.
const (
	setRestricted  = "restricted" // bridge ports that have inbound policies
	setShares      = "shares"     // maps a policy and a bridge port to the policy whose senders it permits there
	setNeighbour   = "neighbour"  // a policy, and a sender on the same bridge that it permits
	setPermitted   = "permitted"  // a policy, and source addresses that it permits, on or off the bridge
	setDestination = "allowports" // a policy and its permitted TCP ports; the function destinations names the other protocols' sets
	setAllowICMP   = "allowicmp"  // policies that permit ICMP
	setAllowAll    = "allowall"   // policies that permit every protocol
	setAsked       = "asked"      // outbound flows: bridge port, remote address, protocol, remote and local port
	setAskedBare   = "askedbare"  // like setAsked, for protocols without ports
	setAsking      = "asking"     // limits, per bridge port, the rate at which new outbound flows are recorded
)

// Names of the inbound policy chains that are the targets of jumps from other chains.
const (
	chainAsks      = "asks"
	chainAsksPorts = "asksports"
	chainArrives   = "arrives"
	chainRouted    = "routed"
	chainAnswers   = "answers"
	chainForwarded = "forwarded"
	chainNeighbour = "neighbour"
	chainSenders   = "senders"
	chainPrefixes  = "prefixes"
	chainCountDrop = "count"
	chainPermitted = "permitted"
	chainPorts     = "ports"
	chainDenied    = "denied"
)

const (
	// answerTime is how long the firewall accepts replies to a container's outgoing flow, after the container's last
	// packet. It is twice conntrack's timeout for unreplied UDP (nf_conntrack_udp_timeout).
	answerTime = time.Minute
	// maxFlows is the maximum number of remembered flows per IP family, for all ports together. Each takes about 150
	// bytes.
	maxFlows = 1 << 19
	// askedEach is the maximum number of new flows per second that are remembered for one bridge port, and askedAtOnce
	// is the maximum burst. Together they limit one port to about an eighth of maxFlows.
	askedEach, askedAtOnce = 1000, 1000
)

// Header offsets and values: the TCP flags (RFC 9293 section 3.1), the fragment offset (RFC 791 section 3.1, RFC 8200
// section 4.5), and ICMP types.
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
	behindName       = unix.NFT_REG32_04 // the register after a link name in the first register
)

// restrictions returns the layout of the bridge table that enforces users' inbound policies. It filters frames as they
// leave a bridge for a container, so their origin and path do not matter. It avoids conntrack, which not all kernels
// have for bridges: it recognises a new TCP connection by its flags, and for other protocols remembers where the
// container has sent packets.
func (o Options) restrictions() layout {
	number, name := []nftables.SetDatatype{nftables.TypeClassID}, nftables.TypeIFName
	l := layout{
		table: &nftables.Table{Name: o.Table + policySuffix, Family: nftables.TableFamilyBridge}, only: netstate.Intent.Restricts,
		shapes: append(inboundPolicies().shapes(), []setShape{
			{name: setRestricted, key: types(name)},
			{name: setShares, key: types(nftables.TypeClassID, name), data: number},
			{name: setAllowICMP, key: number}, {name: setAllowAll, key: number},
			{name: setAsking, key: types(name), learned: maxFlows},
		}...),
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
			setShape{name: setAsked + f.suffix, key: types(name, address, nftables.TypeInetProto, nftables.TypeInetService, nftables.TypeInetService), learned: maxFlows},
			setShape{name: setAskedBare + f.suffix, key: types(name, address, nftables.TypeInetProto), learned: maxFlows})
	}
	restricted := func(link expr.MetaKey) match { return all(meta(link, register1), inSet(setRestricted)) }
	arrives := func(name, judge string) chain {
		return chain{name: name, rules: []rule{static("accept replies and control traffic", jump(chainAnswers)), static("check the rest against the port's policies", goTo(judge))}}
	}
	drops := o.verdictLog(netstate.LogInboundDrop, expr.MetaKeyOIFNAME)
	l.chains = slices.Concat(denied(drops), permitted(), forwarded(), []chain{
		asksPorts(), asks(), answersToPort(), arrives(chainArrives, chainForwarded), arrives(chainRouted, chainPermitted),
		base("prerouting", nftables.ChainHookPrerouting, priorityOffset(bridgeFilter(), 1), nftables.ChainTypeFilter,
			static("record non-TCP flows from containers with policies, to accept their replies", noTCP(), restricted(expr.MetaKeyIIFNAME), jump(chainAsks))),
		base("forward", nftables.ChainHookForward, bridgeFilter(), nftables.ChainTypeFilter,
			static("check bridged traffic to containers with policies", restricted(expr.MetaKeyOIFNAME), goTo(chainArrives))),
		base("output", nftables.ChainHookOutput, bridgeFilter(), nftables.ChainTypeFilter,
			static("accept connections whose client the userland proxy has checked", meta(expr.MetaKeyPRIORITY, register1), equals(native(CheckedPriority)...), setPriority(0), accept()),
			static("check routed and host traffic to containers with policies", restricted(expr.MetaKeyOIFNAME), goTo(chainRouted))),
	})
	drops.addTo(&l)
	return l
}

// answerPriority is the packet priority that tags replies from published ports. The inet table identifies those replies
// with conntrack and sets the tag, and the bridge table reads the tag. The value is chosen to leave queueing unaffected:
// its low bits are zero, as in ordinary packets, and it matches no qdisc class.
const answerPriority = 0xfffe << 16

// CheckedPriority is the socket priority (SO_PRIORITY) that exempts a connection made by the host from network policies.
// Setting this priority on the host requires CAP_NET_ADMIN or CAP_NET_RAW. A container cannot use the exemption, because
// a packet's priority is reset when the packet crosses a veth.
const CheckedPriority = 0x7ffd << 16

// published returns the layout of the inet policy table, which enforces the client allow lists of published ports.
//
// The table also tags replies from published ports, so that the bridge policy table accepts them. The tag matters for a
// client on the same bridge as the server. With br_netfilter, the bridge forwards a reply to such a client before NAT is
// fully undone, so the reply matches none of the client's remembered flows.
func (o Options) published() layout {
	l := layout{
		table: &nftables.Table{Name: o.Table + policySuffix, Family: tableFamily}, only: netstate.Intent.Restricts,
		chains: []chain{base("prerouting", nftables.ChainHookPrerouting, nftables.ChainPriorityNATSource, nftables.ChainTypeFilter,
			static("check where a runtime has sent a client that is not on the port's allow list",
				meta(expr.MetaKeyPRIORITY, register1), equals(native(unlistedPriority)...), setPriority(0), translated(), goTo(chainMoved)),
			static("tag non-TCP replies of published ports for the bridge table", noTCP(), replying(), translated(), setPriority(answerPriority)))},
	}
	l.addClientFilter(o, needClientFilter, families()...)
	l.addProxyFilter()
	return l
}

// setPriority sets the packet's priority to the given value. Packets from containers arrive with priority zero.
func setPriority(value uint32) match {
	return match{&expr.Immediate{Register: register1, Data: native(value)}, &expr.Meta{Key: expr.MetaKeyPRIORITY, SourceRegister: true, Register: register1}}
}

// inboundPolicies returns the list of the receiving bridge port's inbound policies.
func inboundPolicies() policyList {
	return policyList{name: "policies", link: expr.MetaKeyOIFNAME, many: needManyInbound}
}

// allowedSource matches packets whose source address the named set has for the policy in the packet's priority.
func (f family) allowedSource(set string) match {
	return all(etherType(f.etherType()), meta(expr.MetaKeyPRIORITY, register1), f.address(f.source, behindOne), inSet(set+f.suffix))
}

// destinations returns the name of the set that holds the permitted destination ports for a protocol. Each protocol has
// a separate set. A shared interval set would need the protocol in its key, loaded from conntrack (see
// trackedProtocol), and conntrack is not available in the bridge family.
func destinations(protocol netstate.Protocol) string {
	if protocol == netstate.TCP {
		return setDestination
	}
	return setDestination + "-" + protocol.String()
}

// permittedPorts returns a chain that gives a packet the verdict if an inbound policy permits its protocol and destination
// port. The policy's number must already be in the packet's priority.
func permittedPorts(name string, verdict match) chain {
	policy := meta(expr.MetaKeyPRIORITY, register1)
	c := chain{name: name, rules: []rule{static("the policy allows all protocols", policy, inSet(setAllowAll), verdict)}}
	for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP, netstate.SCTP} {
		c.rules = append(c.rules, static("the policy allows this port", transport(), equals(byte(protocol)), policy, destinationPort(behindOne), inSet(destinations(protocol)), verdict))
	}
	for _, protocol := range []byte{unix.IPPROTO_ICMP, unix.IPPROTO_ICMPV6} {
		c.rules = append(c.rules, static("the policy allows ICMP", transport(), equals(protocol), policy, inSet(setAllowICMP), verdict))
	}
	return c
}

func (f family) etherType() uint16 {
	if f.suffix == ipv6 {
		return unix.ETH_P_IPV6
	}
	return unix.ETH_P_IP
}

// forwarded returns the chains that apply inbound policies to frames from another port of the same bridge. The source
// address of such a frame cannot be spoofed.
//
// The ports are checked first, because looking up a shared list of senders replaces the policy's number. If the list lacks
// the sender, the loop goes on behind the last policy that shares it.
func forwarded() []chain {
	senders := chain{name: chainSenders, rules: []rule{
		static("use the senders of another policy if it shares them", inboundPolicies().key(), inMap(setShares), storePriority()),
	}}
	for _, f := range families() {
		senders.rules = append(senders.rules, static("accept if the policy allows this sender", f.allowedSource(setNeighbour), pass()))
	}
	return append([]chain{senders, permittedPorts(chainNeighbour, goTo(chainSenders))},
		inboundPolicies().loop(chainForwarded, chainNeighbour, static("check the policies' address ranges", goTo(chainPermitted)))...)
}

// permitted returns the chains that check a packet's source address against the address ranges in the receiver's
// inbound policies. The packet is dropped if no policy permits it.
func permitted() []chain {
	prefixes := chain{name: chainPrefixes}
	for _, f := range families() {
		prefixes.rules = append(prefixes.rules, static("check the destination port if the policy allows this source", f.allowedSource(setPermitted), goTo(chainPorts)))
	}
	return append([]chain{permittedPorts(chainPorts, pass()), prefixes},
		inboundPolicies().loop(chainPermitted, chainPrefixes, static("no policy allows this packet", goTo(chainDenied)))...)
}

// denied returns the chains that drop a packet that no inbound policy allows. They count the drop once for each
// policy of the receiving bridge port.
func denied(drops verdictLog) []chain {
	const counted = "counted"
	return slices.Concat(
		[]chain{{name: chainCountDrop, rules: []rule{static("count the drop for the policy", drops.count())}}},
		inboundPolicies().loop(counted, chainCountDrop),
		[]chain{{name: chainDenied, rules: []rule{
			static("drop broadcasts and multicasts without logging", isMulticast(), drop()),
			static("count the drop for each of the port's policies", jump(counted)),
			static("log the drop", drops.log()),
			static("no policy allows this packet", drop()),
		}}})
}

// isMulticast matches broadcast and multicast frames.
func isMulticast() match {
	out := isUnicast()
	out[len(out)-1].(*expr.Cmp).Op = expr.CmpOpNeq
	return out
}

// answersToPort returns the chain that accepts traffic that needs no policy, such as replies. The most frequent cases
// come first.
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

// noTCP matches all protocols except TCP.
func noTCP() match {
	return append(transport(), &expr.Cmp{Op: expr.CmpOpNeq, Register: register1, Data: []byte{byte(netstate.TCP)}})
}

// asks returns the chain that remembers a container's outgoing flows, so that their replies are accepted. It skips TCP
// and ICMP, whose replies can be recognised without state.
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

// remember returns rules that refresh a known flow in the named set, or add a new flow to it. New flows are
// rate-limited per bridge port, so that one container cannot fill the set.
func remember(asked string, load func(family) match) []rule {
	return rememberBy(setAsking, asked, load)
}

// rememberBy returns rules that refresh a known flow in a set of flows, or add a new flow to that set. The "asked"
// parameter is the name of the set of flows. The "rates" parameter is the name of the set that holds each bridge port's
// rate limit for new flows.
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

// conversation loads a flow key: a link's name, the remote address, the protocol, the remote port and the local port.
func (f family) conversation(link expr.MetaKey, address, there, here uint32) match {
	protocol := behindName + f.bytes/4
	load := func(offset, register uint32) *expr.Payload {
		return &expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: 2, DestRegister: register}
	}
	return append(f.portless(link, address), load(there, protocol+1), load(here, protocol+2))
}

// portless loads a flow key without port numbers: a link's name, the remote IP address and the protocol. The key has
// the link's name rather than its index, because a saved ruleset that contains an index can be loaded only while that
// link exists.
func (f family) portless(link expr.MetaKey, address uint32) match {
	return all(meta(link, register1), f.address(address, behindName), meta(expr.MetaKeyL4PROTO, behindName+f.bytes/4))
}

// masked loads one byte of the transport header and applies mask to it.
func masked(offset uint32, mask byte) match {
	return append(transportByte(offset), &expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: 1, Mask: []byte{mask}, Xor: []byte{0}})
}

// anyOf matches if the first register has any of the bits in mask set.
func anyOf(mask ...byte) match {
	none := make([]byte, len(mask))
	return match{
		&expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: uint32(len(mask)), Mask: mask, Xor: none},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: register1, Data: none},
	}
}

// restriction returns the set elements that implement one rule of an inbound policy.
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
		return clientElements(i)
	case netstate.FilterProxy, netstate.AllowProxy:
		return proxyElements(i, suffix)
	case netstate.Covered:
		add(setCovered+suffix, nftables.SetElement{Key: i.Target.AsSlice()})
	case netstate.Restrict:
		out = inboundPolicies().elements(i)
		if i.Place == 0 {
			add(setRestricted, nftables.SetElement{Key: linkName(i.Link)})
		}
	case netstate.Share:
		add(setShares, nftables.SetElement{Key: join(number, linkName(i.Link)), Val: native(i.Sources)})
		if i.Place != 0 {
			out = append(out, inboundPolicies().following(i.Link, i.Sources, i.Place))
		}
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
