package nft

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// chain describes an nftables chain and its rules.
type chain struct {
	name string
	// hook and priority are set only for a base chain. They are nil for a regular chain, which is reached by a jump.
	hook     *nftables.ChainHook
	priority *nftables.ChainPriority
	kind     nftables.ChainType
	// device is the link of a base chain in family netdev.
	device string
	rules  []rule
}

// rule is an nftables rule whose expressions never change. Its comment, which the nft program shows, says what the rule
// is for in at most 128 bytes (NFTNL_UDATA_COMMENT_MAXLEN).
type rule struct {
	comment     string
	expressions match
	// The "when" field, if set, holds the conditions under which the rule is installed. The "unless" field holds the
	// conditions under which the rule is left out. See [rule.onlyFor] and [rule.exceptFor]. A rule with conditions must
	// be in one of a Filter's base chains, and must have a comment that is unique in that chain.
	when, unless needs
}

// userData encodes the rule's comment in the nft program's format, followed by an attribute that shows that we wrote
// the rule ourselves; see sealType.
func (r rule) userData() []byte {
	return userdata.Append(userdata.AppendString(nil, userdata.TypeComment, r.comment), sealType, []byte{1})
}

func static(comment string, pieces ...match) rule {
	return rule{comment: comment, expressions: all(pieces...)}
}

// Names of regular chains, which are reached by a jump from other chains.
const (
	chainPublish = "publish"
	chainUnknown = "unknown"
)

// chains returns the filter table's chains, each before any chain that jumps to it.
func (o Options) chains() []chain {
	out := []chain{publishing(), unknown()}
	out = append(out, o.policies()...)
	return append(out, antispoof(), o.forward(), resets(), prerouting(), o.output(), postrouting())
}

// publishing returns the DNAT chain for published ports. A binding to a specific host address takes precedence over a
// wildcard.
func publishing() chain {
	c := chain{name: chainPublish}
	for _, f := range families() {
		to := func(comment, set string, key match, port uint32) {
			nat := &expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(f.protocol), RegAddrMin: register1, RegProtoMin: port}
			c.rules = append(c.rules, static(comment, f.is(), key, inMap(set+f.suffix), match{nat}))
		}
		to("DNAT for ports published on this host address", setPort, f.service(), f.afterAddress)
		to("DNAT for ports published on all host addresses", setAnyPort, all(transport(), destinationPort(behindOne)), f.afterAddress)
		to("DNAT for port ranges that are mapped one to one", setRange, f.serviceBy(trackedProtocol()), 0)
	}
	return c
}

// transport loads the transport protocol into the first register.
func transport() match { return meta(expr.MetaKeyL4PROTO, register1) }

// service loads a set key of the transport protocol, the destination address and the destination port.
func (f family) service() match { return f.serviceBy(transport()) }

// trackedProtocol loads the connection's protocol from conntrack. Keys of interval sets use this field, or the IP
// header's protocol field, instead of meta l4proto. With meta l4proto, nft 1.0.6 compiles a byte swap that newer
// kernels refuse, so a saved ruleset would not load.
func trackedProtocol() match { return match{&expr.Ct{Key: expr.CtKeyPROTOCOL, Register: register1}} }

// serviceBy loads a set key of three fields: the protocol, the destination address and the destination port. The caller
// supplies the expression that loads the protocol.
func (f family) serviceBy(protocol match) match {
	return all(protocol, f.address(f.destination, behindOne), destinationPort(f.afterProtocolAddress))
}

// nextHeader loads the protocol field of the IP header, which in IPv6 may name an extension header.
func (f family) nextHeader() match {
	offset := map[string]uint32{ipv4: 9, ipv6: 6}[f.suffix]
	return match{&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: 1, DestRegister: register1}}
}

func links() match {
	return all(meta(expr.MetaKeyIIFNAME, register1), meta(expr.MetaKeyOIFNAME, register2))
}

// unknown returns the chain that drops a container's packets that belong to no tracked connection, such as a late RST.
// They would leave the host without SNAT, with the container's own address.
func unknown() chain {
	c := chain{name: chainUnknown}
	for _, f := range families() {
		subnetOn := func(link expr.MetaKey) match {
			return all(f.is(), f.address(f.source, register1), meta(link, f.afterAddress), inSet(setHairpin+f.suffix))
		}
		c.rules = append(c.rules,
			static("skip packets that stay on their bridge", subnetOn(expr.MetaKeyOIFNAME), leave()),
			static("drop invalid packets that would leave without NAT", subnetOn(expr.MetaKeyIIFNAME), drop()))
	}
	return c
}

// resets returns the chain that keeps the host from resetting containers' connections. An out-of-window segment is not
// translated, so it reaches the host, which has no such connection and replies with RST (RFC 9293 section 3.10.7.1).
// That RST is invalid to conntrack too, and is dropped.
func resets() chain {
	return base("resets", nftables.ChainHookOutput, nftables.ChainPriorityFilter, nftables.ChainTypeFilter,
		static("drop the host's RST for an invalid segment, which would end a container's connection", transport(), equals(byte(netstate.TCP)), resetFlag(), invalid(), drop()))
}

// policies returns a chain for each inbound policy of a bridge. A packet that no rule accepts is dropped.
func (o Options) policies() []chain {
	policy := func(p netstate.Policy, lets ...rule) chain {
		c := chain{name: policyChain(p)}
		if p != netstate.Nothing {
			c.rules = append(c.rules, static("accept established connections", answers(), accept()))
			if o.AcceptMask != 0 {
				c.rules = append(c.rules, static("accept packets with the configured accept mark", mark(o.AcceptMark, o.AcceptMask), accept()))
			}
		}
		c.rules = append(c.rules, lets...)
		if p == netstate.Everything {
			return c
		}
		c.rules = append(c.rules, static("drop all other inbound traffic", drop()))
		return c
	}
	var opened []rule
	for _, f := range families() {
		opened = append(opened,
			static("accept ICMP", f.is(), transport(), equals(f.ping), accept()),
			static("accept open ports", f.is(), f.service(), inSet(setOpen+f.suffix), accept()),
			static("accept open port ranges", f.is(), f.serviceBy(f.nextHeader()), inSet(setOpenRange+f.suffix), accept()))
	}
	v6 := families()[1]
	opened = append(opened, static("accept open port ranges behind IPv6 extension headers", v6.is(), v6.serviceBy(trackedProtocol()), inSet(setOpenRange+ipv6), accept()))
	return []chain{
		policy(netstate.Published, static("accept connections to published ports", translated(), accept())),
		policy(netstate.Opened, opened...),
		policy(netstate.Everything, static("accept everything: the network is unprotected", accept())),
		policy(netstate.Nothing),
	}
}

// antispoof returns the chain that drops packets from containers to the host's loopback addresses. The route_localnet
// sysctl would otherwise let them through. Bridges with anti-spoofing (netstate.Guard) do not need this chain, because
// the guard table has the same rule.
func antispoof() chain {
	v4 := families()[0]
	return base("raw", nftables.ChainHookPrerouting, nftables.ChainPriorityRaw, nftables.ChainTypeFilter,
		static("drop packets from containers to the host's loopback",
			v4.loopback(v4.destination), meta(expr.MetaKeyIIFNAME, register1), inSet(setLoopback), drop()).onlyFor(needLoopback))
}

func (o Options) forward() chain {
	c := base("forward", nftables.ChainHookForward, nftables.ChainPriorityFilter, nftables.ChainTypeFilter)
	for _, f := range families() {
		c.rules = append(c.rules, static("accept established IPv"+f.suffix+" connections", f.is(), answers(), accept()).exceptFor(strict(f.suffix == ipv6)))
	}
	c.rules = append(c.rules, static("check packets that conntrack considers invalid", invalid(), jump(chainUnknown)))
	c.rules = append(c.rules, byBridge()...)
	return c
}

// byBridge returns the rules that accept or drop a forwarded packet by the bridges that it comes from and goes to.
func byBridge() []rule {
	rules := []rule{static("traffic within a bridge, and from trusted interfaces", links(), verdictMap(setPairs))}
	for _, f := range families() {
		rules = append(rules,
			static("drop IPv"+f.suffix+" from bridges without outbound access",
				f.is(), meta(expr.MetaKeyIIFNAME, register1), inSet(setConfine+f.suffix), drop()),
			static("apply the bridge's inbound IPv"+f.suffix+" policy",
				f.is(), meta(expr.MetaKeyOIFNAME, register1), verdictMap(setInbound+f.suffix)))
	}
	return rules
}

// prerouting returns the chain that applies DNAT to incoming packets for the host's addresses. It skips loopback
// addresses, whose ports must not be reachable from outside.
func prerouting() chain {
	v4 := families()[0]
	return base("prerouting", nftables.ChainHookPrerouting, nftables.ChainPriorityNATDest, nftables.ChainTypeNAT,
		static("no DNAT for incoming packets to loopback addresses", v4.loopback(v4.destination), leave()),
		static("leave link-local clients to the userland proxy", linkLocalSource(), leave()),
		static("look up published ports for packets to the host", toHost(), jump(chainPublish)))
}

func (o Options) output() chain {
	c := base("output", nftables.ChainHookOutput, nftables.ChainPriorityNATDest, nftables.ChainTypeNAT)
	for _, f := range families() {
		// Always skip DNAT for the IPv6 loopback: Linux never routes a packet from ::1 to another link, whatever the
		// sysctls say.
		if o.LoopbackProxied || f.suffix == ipv6 {
			c.rules = append(c.rules, static("leave loopback connections to the userland proxy", f.loopback(f.destination), leave()))
		}
	}
	c.rules = append(c.rules, static("look up published ports for the host's own connections", toHost(), jump(chainPublish)))
	return c
}

func postrouting() chain {
	v4 := families()[0]
	c := base("postrouting", nftables.ChainHookPostrouting, nftables.ChainPriorityNATSource, nftables.ChainTypeNAT,
		static("masquerade loopback connections to published ports",
			v4.loopback(v4.source), meta(expr.MetaKeyOIFNAME, register1), inSet(setLoopback), masquerade()))
	for _, f := range families() {
		ownBridge := all(f.is(), f.address(f.source, register1), meta(expr.MetaKeyOIFNAME, f.afterAddress), inSet(setHairpin+f.suffix))
		source := all(f.is(), f.address(f.source, register1))
		c.rules = append(c.rules,
			static("hairpin NAT: masquerade connections to a published port on the same bridge", translated(), ownBridge, masquerade()),
			static("no SNAT for other traffic within a bridge", ownBridge, leave()),
			static("SNAT for subnets with a fixed source address", source, inMap(setSource+f.suffix), match{
				&expr.NAT{Type: expr.NATTypeSourceNAT, Family: uint32(f.protocol), RegAddrMin: register1},
			}),
			static("masquerade outbound traffic", source, inSet(setMasquerade+f.suffix), masquerade()))
	}
	return c
}

func base(name string, hook *nftables.ChainHook, priority *nftables.ChainPriority, kind nftables.ChainType, rules ...rule) chain {
	return chain{name: name, hook: hook, priority: priority, kind: kind, rules: rules}
}

// tableFamily is inet, which covers IPv4 and IPv6.
const tableFamily = nftables.TableFamily(unix.NFPROTO_INET)
