package nft

import (
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// Egress policies are evaluated where a frame enters its bridge, because only that hook knows the container's bridge
// port. Not every kernel has conntrack at that hook, so replies cannot be recognised there. A frame that no policy
// allows is therefore tagged instead of dropped: its priority is set to the number of the port's first policy. A later
// chain drops the tagged packet unless it belongs to an open connection. For packets that reach the host, that chain is
// in the inet table and uses conntrack. For frames that stay on the bridge, it is the bridge table's forward chain.

// egressSuffix ends the names of the two egress tables, of families bridge and inet.
const egressSuffix = "-egress"

// Names of the sets and maps in the egress policy tables. The comment on each name describes its elements. In those
// comments, "port" means a bridge port unless stated otherwise, and "grant" means an address that a DNS answer has
// allowed.
const (
	setConfined   = "confined"     // maps a bridge port to the number of its first policy
	setPlaced     = "placed"       // the keys of setConfined, because Linux 6.1 cannot test whether a map has a key
	setTags       = "tags"         // policy numbers
	setRetired    = "retired"      // policies that were removed recently
	setAudited    = "audited"      // audit-only policies
	setResolvers  = "resolvers"    // a bridge port, its container's address, and a DNS server that the container may query
	setSubnets    = "subnets"      // a policy, and the subnets and L4 ports that it allows; one set per protocol
	setPeers      = "peers"        // like setSubnets, for single containers
	setGranted    = "granted"      // destinations allowed by DNS answers: bridge port, address, protocol and L4 port
	setPinged     = "granted-icmp" // like setGranted, for ICMP: bridge port, address and protocol
	setOpened     = "granted-all"  // like setGranted, for all protocols: bridge port and address
	setChecked    = "checked"      // like setGranted, for connections whose server name is checked
	setAllChecked = "checked-all"  // like setOpened, for those
	setAnswered   = "answered"     // a bridge port and an address from a DNS answer; expires when the grant's lifetime ends
	setUsed       = "used"         // a bridge port and a DNS-allowed address that is in use; each packet renews the timeout
	setHeard      = "heard"        // inbound flows: bridge port, remote address, protocol, remote and local L4 port
	setHeardBare  = "heardbare"    // like setHeard, for protocols without L4 ports
	setHearing    = "hearing"      // limits, per bridge port, the rate at which new inbound flows are recorded
	// routedSuffix is appended to set names in the inet egress table. It keeps them distinct from the names of the
	// corresponding sets in the bridge egress table.
	routedSuffix = "-routed"
)

// Names of the regular (non-base) chains in the egress policy tables.
const (
	chainSends   = "sends"
	chainAllowed = "allowed"
	chainAllows  = "allows"
	chainPlaces  = "places"
	chainGranted = "granted"
	chainByName  = "byname"
	chainChecked = "checked"
	chainBySite  = "bysite"
	chainReports = "reports"
	chainTagged  = "tagged"
	chainReplies = "replies"
	chainHears   = "hears"
	chainHearsAt = "hearsports"
)

const (
	// maxGrants is the maximum size of each set of DNS-allowed addresses, for all containers together. The caller
	// limits each container's share.
	maxGrants = 1 << 22
	// retireTime is how long the firewall still recognises the number of a removed policy, in the set setRetired. It
	// must exceed the time that a packet tagged with that number takes from its bridge port to the last netfilter hook.
	retireTime = time.Minute
	// namePriority is the packet priority that tags a packet allowed only by a DNS answer. The inet table drops such a
	// packet if it is addressed to the host.
	namePriority = 0xfffb << 16
	// icmp6LastError is the highest ICMPv6 error type (RFC 4443 section 2.1).
	icmp6LastError, icmp6EchoReply = 127, 129
)

// reachProtocols returns the protocols that an egress rule can name; zero means any protocol. Each protocol has
// separate nftables sets of allowed destinations; see [destinations] for why.
func reachProtocols() []netstate.Protocol {
	return []netstate.Protocol{0, netstate.TCP, netstate.UDP, netstate.SCTP, netstate.ICMP}
}

func hasPorts(p netstate.Protocol) bool { return p != 0 && p != netstate.ICMP }

func reachSet(kind string, p netstate.Protocol, suffix string) string {
	switch p {
	case 0:
		return kind + "-all" + suffix
	case netstate.ICMP:
		return kind + "-icmp" + suffix
	}
	return kind + "-" + p.String() + suffix
}

func (f family) addressType() nftables.SetDatatype {
	if f.suffix == ipv6 {
		return nftables.TypeIP6Addr
	}
	return nftables.TypeIPAddr
}

func egressShapes() []setShape {
	policy, name, proto, port := nftables.TypeClassID, nftables.TypeIFName, nftables.TypeInetProto, nftables.TypeInetService
	out := []setShape{
		{name: setConfined, key: types(name), data: types(policy)},
		{name: setPlaced, key: types(name)},
		{name: setHearing, key: types(name), learned: maxFlows},
	}
	out = slices.Concat(out, egressPolicies().shapes(), refusalShapes(), listShapes())
	for _, f := range families() {
		address := f.addressType()
		out = append(out,
			setShape{name: setResolvers + f.suffix, key: types(name, address, address)},
			setShape{name: setGranted + f.suffix, key: types(name, address, proto, port), learned: maxGrants},
			setShape{name: setPinged + f.suffix, key: types(name, address, proto), learned: maxGrants},
			setShape{name: setOpened + f.suffix, key: types(name, address), learned: maxGrants},
			setShape{name: setChecked + f.suffix, key: types(name, address, proto, port), learned: maxGrants},
			setShape{name: setAllChecked + f.suffix, key: types(name, address), learned: maxGrants},
			setShape{name: setAnswered + f.suffix, key: types(name, address), learned: maxGrants},
			setShape{name: setUsed + f.suffix, key: types(name, address), learned: maxGrants},
			setShape{name: setHeard + f.suffix, key: types(name, address, proto, port, port), learned: maxFlows},
			setShape{name: setHeardBare + f.suffix, key: types(name, address, proto), learned: maxFlows})
		for _, protocol := range reachProtocols() {
			key := types(policy, address)
			if hasPorts(protocol) {
				key = append(key, port)
			}
			for _, kind := range []string{setSubnets, setPeers} {
				out = append(out, setShape{name: reachSet(kind, protocol, f.suffix), key: key, interval: true})
			}
		}
	}
	return out
}

// egressFrames returns the layout of the bridge-family egress table.
func (o Options) egressFrames() layout {
	bridged := append(forwardedReports(),
		static("drop a denied SYN that has not passed the inet table", priorityIs(refusePriority), drop()),
		static("accept by address: without br_netfilter, no server name can be checked", priorityIs(checkPriority), pass()),
		static("accept under an audit-only policy", priorityIs(auditPriority), pass()))
	l := layout{
		table: &nftables.Table{Name: o.Table + egressSuffix, Family: nftables.TableFamilyBridge}, only: netstate.Intent.IsEgress, shapes: egressShapes(),
		chains: slices.Concat(policyChains(), []chain{
			byName(), granted(chainGranted, chainByName), bySite(), granted(chainChecked, chainBySite), allowed(),
			reports(), sends(), replies(), tagged("", bridged...), hearsPorts(), hears(),
			base("prerouting", nftables.ChainHookPrerouting, priorityOffset(bridgeFilter(), 2), nftables.ChainTypeFilter,
				static("tag and check frames from containers with egress policies", tag(), goTo(chainSends))),
			// Run before the receiver's inbound policies, which also use the packet priority.
			base("forward", nftables.ChainHookForward, priorityOffset(bridgeFilter(), -1), nftables.ChainTypeFilter,
				static("check tagged frames that have not passed the inet table", hasPriority(), goTo(chainTagged))),
			// This chain records incoming flows, so that replies can be allowed. It runs after all policy chains, and
			// so sees only accepted frames.
			base("delivered", nftables.ChainHookForward, priorityOffset(bridgeFilter(), 1), nftables.ChainTypeFilter,
				static("record flows to containers with egress policies, to accept their replies", meta(expr.MetaKeyOIFNAME, register1), inSet(setPlaced), goTo(chainHears))),
		}),
	}
	o.addDenied(&l, "", isMulticast())
	return l
}

// egressPackets returns the layout of the inet egress table. It hooks in after conntrack and before DNAT.
func (o Options) egressPackets() layout {
	toLink := all(meta(expr.MetaKeyPKTTYPE, register1), differs(unix.PACKET_HOST))
	l := layout{
		table: &nftables.Table{Name: o.Table + egressSuffix, Family: tableFamily}, only: netstate.Intent.IsEgress,
		shapes: []setShape{{name: setConfined + routedSuffix, key: types(nftables.TypeIFName)}},
		chains: []chain{
			{name: chainReplies, rules: []rule{
				static("accept established connections and replies", answers(), pass()),
				static("accept neighbour discovery with the host", families()[1].is(), discovery(), toHost(), pass()),
				static("deny: no egress policy allows it", goTo(chainDenied)),
			}},
			tagged(routedSuffix, append(routedRefusal(),
				static("an allow-list's internet excludes the host's own addresses", priorityIs(internetPriority), toHost(), goTo(chainReplies)),
				static("an allowed DNS name gives no access to the host's own addresses", priorityIs(namePriority), toHost(), goTo(chainReplies)),
				static("nor does a name whose connections are checked", priorityIs(checkPriority), toHost(), goTo(chainReplies)))...),
			base("prerouting", nftables.ChainHookPrerouting, priorityOffset(nftables.ChainPriorityConntrack, 1), nftables.ChainTypeFilter,
				static("accept tagged packets of established connections early", hasPriority(), answers(), isTag(routedSuffix), pass()),
				static("leave established connections to the check of server names", priorityIs(checkPriority), answers(), accept()),
				static("check packets that no egress policy has allowed", hasPriority(), goTo(chainTagged)),
				static("drop link-local frames, which bypass the bridge table", toLink, meta(expr.MetaKeyIIFNAME, register1), inSet(setConfined+routedSuffix), drop())),
		},
	}
	o.addDenied(&l, routedSuffix, toLink)
	return l
}

// tag matches frames from bridge ports that have egress policies. It uses the packet priority (skb->priority) as a tag,
// and stores there the number of the port's first policy.
func tag() match {
	return all(meta(expr.MetaKeyIIFNAME, register1), inMap(setConfined), storePriority())
}

func storePriority() match {
	return match{&expr.Meta{Key: expr.MetaKeyPRIORITY, SourceRegister: true, Register: register1}}
}

// pass resets the packet's priority, which these tables use as a tag, and accepts the packet.
func pass() match { return all(setPriority(0), accept()) }

func differs(value ...byte) match {
	return match{&expr.Cmp{Op: expr.CmpOpNeq, Register: register1, Data: value}}
}

func hasPriority() match { return all(meta(expr.MetaKeyPRIORITY, register1), differs(native(0)...)) }

func isProtocol(number byte) match { return all(transport(), equals(number)) }

// opening matches the initial SYN of a TCP connection.
func opening() match {
	return all(isProtocol(unix.IPPROTO_TCP), masked(tcpFlags, tcpSyn|tcpAck), equals(tcpSyn))
}

// midStream matches all TCP segments except an initial SYN.
func midStream() match {
	return all(isProtocol(unix.IPPROTO_TCP), masked(tcpFlags, tcpSyn|tcpAck), differs(tcpSyn))
}

func icmp6Between(first, last byte) match {
	return all(isProtocol(unix.IPPROTO_ICMPV6), transportByte(0), match{
		&expr.Cmp{Op: expr.CmpOpGte, Register: register1, Data: []byte{first}}, &expr.Cmp{Op: expr.CmpOpLte, Register: register1, Data: []byte{last}},
	})
}

func priorityIs(value uint32) match {
	return all(meta(expr.MetaKeyPRIORITY, register1), equals(native(value)...))
}

// isAudited matches packets tagged with an audit-only policy.
func isAudited(suffix string) match {
	return all(meta(expr.MetaKeyPRIORITY, register1), inSet(setAudited+suffix))
}

// isTag matches packets whose priority is the number of an egress policy.
func isTag(suffix string) match {
	return all(meta(expr.MetaKeyPRIORITY, register1), inSet(setTags+suffix))
}

// tagged returns the chain for packets that carry a tag from our egress rules. The tag is stored in the packet
// priority. The chain runs three steps:
//   - A packet that no policy has allowed goes to the chain that checks for replies.
//   - The rules in the "more" parameter run. They are specific to the bridge table or the inet table.
//   - A packet whose destination a DNS answer has allowed is accepted.
func tagged(suffix string, more ...rule) chain {
	return chain{name: chainTagged, rules: slices.Concat([]rule{
		static("check for a reply if tagged with a policy", isTag(suffix), goTo(chainReplies)),
		static("check for a reply if tagged with a policy that was just removed", meta(expr.MetaKeyPRIORITY, register1), inSet(setRetired+suffix), goTo(chainReplies)),
		static("check for a reply if the container's labels are not known yet", priorityIs(netstate.PendingPolicy), goTo(chainReplies)),
	}, more, []rule{
		static("accept destinations that a DNS answer has allowed", priorityIs(namePriority), pass()),
		static("accept the internet that an allow-list allows", priorityIs(internetPriority), pass()),
	})}
}

// sends returns the chain that checks frames sent by containers with egress policies. The chain clears the tag (the
// packet priority) of each frame that a policy allows. It checks every TCP segment, not only the SYN, so that an
// allowed connection does not depend on its conntrack entry.
func sends() chain {
	return chain{name: chainSends, rules: slices.Concat([]rule{
		static("accept ARP", etherType(unix.ETH_P_ARP), atMost(maxARP), pass()),
		static("accept allowed destinations", jump(chainAllowed)),
		static("restore the policy tag", tag()),
	}, linkRules(), []rule{
		static("refuse other new TCP connections", opening(), goTo(chainRefuses)),
	})}
}

// allowed returns the chain that accepts a frame if a DNS answer, or an egress policy of the sending container, allows
// its destination. Any other frame returns to the calling chain, which must restore the frame's priority.
func allowed() chain {
	c, link := chain{name: chainAllowed}, meta(expr.MetaKeyIIFNAME, register1)
	for _, f := range families() {
		is, portless, behind := etherType(f.etherType()), f.portless(expr.MetaKeyIIFNAME, f.destination), behindName+f.bytes/4
		c.rules = append(c.rules,
			static("match an allowed port of a resolved name", is, portless, destinationPort(behind+1), inSet(setGranted+f.suffix), jump(chainGranted)),
			static("match a resolved name with all ports allowed", is, link, f.address(f.destination, behindName), inSet(setOpened+f.suffix), jump(chainGranted)),
			static("match a ping to a resolved name", is, portless, inSet(setPinged+f.suffix), jump(chainGranted)),
			static("match a checked port of a resolved name", is, portless, destinationPort(behind+1), inSet(setChecked+f.suffix), jump(chainChecked)),
			static("match a resolved name with all ports checked", is, link, f.address(f.destination, behindName), inSet(setAllChecked+f.suffix), jump(chainChecked)))
		for _, protocol := range []byte{unix.IPPROTO_UDP, unix.IPPROTO_TCP} {
			c.rules = append(c.rules, static("accept queries to dnet's DNS server", is, isProtocol(protocol), destinationPort(register1), equals(port(portDNS)...),
				link, f.address(f.source, behindName), f.address(f.destination, behind), inSet(setResolvers+f.suffix), pass()))
		}
	}
	c.rules = append(c.rules, static("check the destination against the container's policies", goTo(chainPlaces)))
	return c
}

// egressPolicies returns the list of the sending bridge port's egress policies.
func egressPolicies() policyList {
	return policyList{name: "places", link: expr.MetaKeyIIFNAME, many: needManyEgress}
}

// allows returns a chain that gives a verdict to the frames that a single egress policy allows. The calling chain selects the
// policy by storing the policy's number in the packet's priority.
func allows(name string, verdict match) chain {
	c := chain{name: name}
	for _, f := range families() {
		for _, protocol := range reachProtocols() {
			is, key := etherType(f.etherType()), all(meta(expr.MetaKeyPRIORITY, register1), f.address(f.destination, behindOne))
			if hasPorts(protocol) {
				is, key = all(is, isProtocol(byte(protocol))), all(key, destinationPort(f.afterProtocolAddress))
			} else if protocol == netstate.ICMP {
				is = all(is, isProtocol(f.ping))
			}
			c.rules = append(c.rules,
				static("match allowed containers", is, key, inSet(reachSet(setPeers, protocol, f.suffix)), verdict),
				static("match allowed subnets", is, key, inSet(reachSet(setSubnets, protocol, f.suffix)), verdict))
		}
	}
	return c
}

// ourPorts returns two matches on a link's name: one for our veths and one for our tunnels. Those bridge ports lead
// only to containers, never to a router.
func ourPorts(link expr.MetaKey) (out []match) {
	for _, prefix := range []string{netstate.VethPrefix, netstate.TunnelPrefix} {
		out = append(out, all(meta(link, register1), equals([]byte(prefix)...)))
	}
	return out
}

// replies returns the chain for frames that stay on the bridge and that no egress policy has allowed. It accepts
// replies to recorded incoming flows. Between containers, it also accepts packets that cannot open a connection, such
// as mid-stream TCP segments and ICMP errors. It denies everything else.
func replies() chain {
	c := chain{name: chainReplies}
	harmless := []match{
		midStream(),
		all(etherType(unix.ETH_P_IP), match{&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: fragmentOffset, Len: 2, DestRegister: register1}}, anyOf(0x1f, 0xff)),
		all(etherType(unix.ETH_P_IPV6), match{&expr.Exthdr{Op: expr.ExthdrOpIpv6, Type: ipv6Fragment, Offset: 2, Len: 2, DestRegister: register1}}, anyOf(0xff, 0xf8)),
		all(etherType(unix.ETH_P_IPV6), icmp6Between(1, icmp6LastError)),
		all(etherType(unix.ETH_P_IPV6), icmp6(icmp6EchoReply)),
	}
	for _, kind := range []byte{icmpEchoReply, icmpUnreachable, icmpTimeExceeded, icmpParameter} {
		harmless = append(harmless, all(etherType(unix.ETH_P_IP), isProtocol(unix.IPPROTO_ICMP), transportByte(0), equals(kind)))
	}
	for _, one := range harmless {
		for _, toContainer := range ourPorts(expr.MetaKeyOIFNAME) {
			c.rules = append(c.rules, static("accept mid-stream TCP, later fragments, ICMP errors and echo replies to containers", toContainer, one, pass()))
		}
	}
	for _, f := range families() {
		c.rules = append(c.rules,
			static("accept replies to recorded flows", etherType(f.etherType()), f.conversation(expr.MetaKeyIIFNAME, f.destination, offsetDestinationPort, offsetSourcePort), inSet(setHeard+f.suffix), pass()),
			static("accept replies to recorded flows without ports", etherType(f.etherType()), f.portless(expr.MetaKeyIIFNAME, f.destination), inSet(setHeardBare+f.suffix), pass()))
	}
	c.rules = append(c.rules, static("deny: no egress policy allows it", goTo(chainDenied)))
	return c
}

// hears returns the chain that records incoming flows to containers with egress policies, so that those containers may
// reply. TCP and ICMP flows from other containers are not recorded, because replies to those flows can be recognised
// from the packet headers alone.
func hears() chain {
	c := chain{name: chainHears}
	for _, protocol := range []byte{unix.IPPROTO_TCP, unix.IPPROTO_ICMP, unix.IPPROTO_ICMPV6} {
		for _, fromContainer := range ourPorts(expr.MetaKeyIIFNAME) {
			c.rules = append(c.rules, static("skip TCP and ICMP from containers, whose replies need no record", isProtocol(protocol), fromContainer, leave()))
		}
	}
	for _, protocol := range []byte{unix.IPPROTO_TCP, unix.IPPROTO_UDP, unix.IPPROTO_SCTP} {
		c.rules = append(c.rules, static("record flows with ports", isProtocol(protocol), goTo(chainHearsAt)))
	}
	c.rules = append(c.rules, rememberBy(setHearing, setHeardBare, func(f family) match { return f.portless(expr.MetaKeyOIFNAME, f.source) })...)
	return c
}

func hearsPorts() chain {
	return chain{name: chainHearsAt, rules: rememberBy(setHearing, setHeard, func(f family) match {
		return f.conversation(expr.MetaKeyOIFNAME, f.source, offsetSourcePort, offsetDestinationPort)
	})}
}

// retire queues commands that add the numbers of removed egress policies to setRetired. It skips audit-only policies.
// This closes a race: a packet can be tagged with a policy's number just before the policy is removed, and be checked
// just after. That packet would pass if the number were unknown by then.
func (f *Filter) retire(gone []entry) (err error) {
	var numbers []nftables.SetElement
	for _, e := range gone {
		if e.intent.Kind == netstate.Enforce {
			numbers = append(numbers, nftables.SetElement{Key: native(e.intent.PolicyNumber), Timeout: retireTime})
		}
	}
	if len(numbers) > 0 {
		err = errors.Join(err, f.conn.SetAddElements(f.sets[setRetired], numbers), f.conn.SetAddElements(f.sets[setRetired+routedSuffix], numbers))
	}
	return err
}

// egressElements returns the set elements that implement one rule of an egress policy.
func egressElements(i netstate.Intent) (out []element) {
	number, suffix := native(i.PolicyNumber), ipv4
	if i.Is6() {
		suffix = ipv6
	}
	add := func(set string, key, value []byte) {
		out = append(out, element{set: set, item: nftables.SetElement{Key: key, Val: value}})
	}
	switch i.Kind {
	case netstate.Egress:
		out = egressPolicies().elements(i)
		if i.Place == 0 {
			add(setPlaced, linkName(i.Link), nil)
			add(setConfined, linkName(i.Link), number)
			add(setConfined+routedSuffix, linkName(i.Link), nil)
		}
	case netstate.Enforce, netstate.Audit:
		for _, table := range []string{"", routedSuffix} {
			add(setTags+table, number, nil)
			if i.Kind == netstate.Audit {
				add(setAudited+table, number, nil)
			}
		}
	case netstate.Narrow, netstate.Internet, netstate.Exclude:
		return listElements(i, suffix)
	case netstate.CheckNames:
		add(setNamePolicies, number, nil)
	case netstate.Await:
		add(setAwaiting, linkName(i.Link), number)
	case netstate.Settled:
		add(setSettled+suffix, join(number, i.Target.AsSlice()), nil)
	case netstate.Resolve:
		add(setResolvers+suffix, join(linkName(i.Link), i.Source.AsSlice(), i.Target.AsSlice()), nil)
	case netstate.Reach:
		kind, prefix := setSubnets, i.Prefix
		if i.Target.IsValid() {
			kind, prefix = setPeers, netip.PrefixFrom(i.Target, i.Target.BitLen())
		}
		first, end := join(number, prefix.Addr().AsSlice()), join(number, last(prefix).AsSlice())
		if hasPorts(i.Protocol) {
			first, end = join(first, port(i.Port)), join(end, port(i.PortEnd))
		}
		out = append(out, element{set: reachSet(kind, i.Protocol, suffix), item: nftables.SetElement{Key: first, KeyEnd: end}})
	}
	return out
}
