package rtnl

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/nlsocket"
)

// Rule is a routing policy rule (ip-rule(8)).
type Rule struct {
	Priority uint32
	// Destination is 0.0.0.0/0 or ::/0 if the rule matches all destinations.
	Destination netip.Prefix
	// Ours is set for a rule that AddRule added.
	Ours bool
	// Diverts is set if the rule applies to all senders, and selects a table other than main, local or default. A rule
	// applies to only some senders if it matches on source, fwmark, VRF or a link other than the loopback. An inverted
	// rule is always treated as applying to all senders.
	Diverts bool
	// Source is valid if the rule selects by source address.
	Source netip.Prefix
}

// AddRule returns a request that adds a routing rule which looks up the destination in the main table. The rule ignores
// routes there that are less specific than the destination, such as the default route.
func AddRule(priority uint32, destination netip.Prefix) Request {
	return Request{message: ruleRequest(unix.RTM_NEWRULE, unix.NLM_F_CREATE|unix.NLM_F_EXCL, priority, destination)}
}

// RemoveRule returns a request that deletes a rule added by AddRule.
func RemoveRule(priority uint32, destination netip.Prefix) Request {
	return Request{message: ruleRequest(unix.RTM_DELRULE, 0, priority, destination)}
}

// ruleRequest builds a request to add or delete one of our routing rules. It encodes struct fib_rule_hdr as a struct
// rtmsg, which has the same layout. The rule's action goes in rtmsg's type field.
func ruleRequest(kind, flags int, priority uint32, destination netip.Prefix) *nl.NetlinkRequest {
	r := nl.NewNetlinkRequest(kind, flags)
	r.AddData(&nl.RtMsg{RtMsg: unix.RtMsg{
		Family: uint8(family(destination.Addr())), Dst_len: uint8(destination.Bits()), Table: unix.RT_TABLE_MAIN, Type: unix.FR_ACT_TO_TBL,
	}})
	r.AddData(nl.NewRtAttr(unix.FRA_DST, destination.Addr().AsSlice()))
	r.AddData(nl.NewRtAttr(unix.FRA_PRIORITY, nl.Uint32Attr(priority)))
	r.AddData(nl.NewRtAttr(unix.FRA_SUPPRESS_PREFIXLEN, nl.Uint32Attr(uint32(destination.Bits()-1))))
	r.AddData(nl.NewRtAttr(unix.FRA_PROTOCOL, nl.Uint8Attr(Protocol)))
	return r
}

// Rules returns the IPv4 and IPv6 routing rules.
func (c *Conn) Rules(ctx context.Context) ([]Rule, error) {
	r := nl.NewNetlinkRequest(unix.RTM_GETRULE, 0)
	r.AddData(&nl.RtMsg{})
	return dump(ctx, c, Request{message: r}, parseRule)
}

func parseRule(body []byte) (rule Rule, ok bool) {
	if len(body) < unix.SizeofRtMsg {
		return rule, false
	}
	header := nl.DeserializeRtMsg(body)
	attributes, err := parseAttributes(body[unix.SizeofRtMsg:])
	if err != nil || (header.Family != unix.AF_INET && header.Family != unix.AF_INET6) {
		return rule, false
	}
	destination, selective := netip.IPv4Unspecified(), header.Src_len > 0
	if header.Family == unix.AF_INET6 {
		destination = netip.IPv6Unspecified()
	}
	all := destination
	for _, a := range attributes {
		switch a.kind {
		case unix.FRA_DST:
			destination, _ = netip.AddrFromSlice(a.value)
		case unix.FRA_SRC:
			source, _ := netip.AddrFromSlice(a.value)
			rule.Source = netip.PrefixFrom(source, int(header.Src_len))
		case unix.FRA_PRIORITY:
			rule.Priority = number(a.value)
		case unix.FRA_PROTOCOL:
			rule.Ours = len(a.value) > 0 && a.value[0] == Protocol
		case unix.FRA_FWMARK:
			selective = selective || number(a.value) != 0
		case unix.FRA_IIFNAME:
			selective = selective || unix.ByteSliceToString(a.value) != "lo"
		case unix.FRA_OIFNAME, unix.FRA_L3MDEV:
			selective = true
		}
	}
	rule.Destination = netip.PrefixFrom(destination, int(header.Dst_len))
	if header.Flags&unix.FIB_RULE_INVERT != 0 {
		rule.Destination, selective = netip.PrefixFrom(all, 0), false
	}
	// The header's 8-bit table field is enough to recognise the main, local and default tables. For a table number
	// above 255, the field holds RT_TABLE_COMPAT, which is none of those three.
	usual := slices.Contains([]uint8{unix.RT_TABLE_MAIN, unix.RT_TABLE_LOCAL, unix.RT_TABLE_DEFAULT}, header.Table)
	rule.Diverts = !selective && header.Type == unix.FR_ACT_TO_TBL && !usual
	return rule, rule.Destination.IsValid()
}

// RoutesBySource reports whether routing in the namespace depends on the source address. That is the case if a routing
// rule selects by source address, or if any table has a source-specific IPv6 route.
func (c *Conn) RoutesBySource(ctx context.Context) (bool, error) {
	rules, err := c.Rules(ctx)
	if err != nil && !errors.Is(err, unix.EOPNOTSUPP) {
		return false, err
	}
	if slices.ContainsFunc(rules, func(r Rule) bool { return r.Source.IsValid() }) {
		return true, nil
	}
	r := nl.NewNetlinkRequest(unix.RTM_GETROUTE, 0)
	r.AddData(&nl.RtMsg{RtMsg: unix.RtMsg{Family: unix.AF_INET6}})
	routes, err := dump(ctx, c, Request{message: r}, func(body []byte) (struct{}, bool) { return struct{}{}, isSourceRoute(body) })
	return len(routes) > 0, err
}

// isSourceRoute reports whether a route message is about a source-specific IPv6 route.
func isSourceRoute(body []byte) bool {
	if len(body) < unix.SizeofRtMsg {
		return false
	}
	header := nl.DeserializeRtMsg(body)
	return header.Family == unix.AF_INET6 && header.Src_len > 0 && header.Flags&unix.RTM_F_CLONED == 0
}

// ChangesRules reports whether a datagram contains a notification about a routing rule or a source-specific route.
func ChangesRules(datagram []byte) (changes bool) {
	_ = nlsocket.EachMessage(datagram, func(m nlsocket.Message) { // skip malformed messages
		isRule := m.Type == unix.RTM_NEWRULE || m.Type == unix.RTM_DELRULE
		isRoute := m.Type == unix.RTM_NEWROUTE || m.Type == unix.RTM_DELROUTE
		changes = changes || isRule || (isRoute && isSourceRoute(m.Body))
	})
	return changes
}

// AddsSubnet reports whether a netlink datagram announces a connected route, which the kernel adds for the subnet of a new address.
// Link-local subnets do not count.
func AddsSubnet(datagram []byte) (adds bool) {
	_ = nlsocket.EachMessage(datagram, func(m nlsocket.Message) { // skip malformed messages
		if m.Type == unix.RTM_NEWROUTE {
			r, ok := parseRoute(m.Body)
			adds = adds || (ok && r.Protocol == unix.RTPROT_KERNEL && r.Destination.Addr().IsGlobalUnicast())
		}
	})
	return adds
}
