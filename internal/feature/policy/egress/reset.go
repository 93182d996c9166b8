package egress

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// PrepareReset notes which DNS names have opened addresses for a container. Call it before changing the container's
// allow-list. Afterwards, call the result, which ends the open connections that are no longer allowed.
//
// The firewall does not remember for which name a connection was opened. If an address and port lose one of several names,
// all connections to them are therefore ended. So are those that were opened without a check of their server name, if they
// now need one.
func (f *Feature) PrepareReset(sandboxID string) (reset func(context.Context) error) {
	c := f.container(sandboxID)
	if c == nil {
		return func(context.Context) error { return nil }
	}

	before := c.rules()
	c.mu.Lock()
	grants := maps.Clone(c.grants)
	c.mu.Unlock()

	isDenied := func(protocol netstate.Protocol, to netip.AddrPort) bool {
		if !netstate.HasPorts(protocol) {
			protocol, to = netstate.ICMP, netip.AddrPortFrom(to.Addr(), 0)
		}

		opens := func(r *rules, h holder) bool { return r.byName(h.name, to.Addr(), uint8(protocol), to.Port()) != "" }
		isLost := func(h holder) bool { return opens(before, h) && !opens(c.rules(), h) }
		verdict := f.Judge(sandboxID, protocol, to)
		if verdict.ChecksName && f.allowedEverySite(before, grants[to.Addr()], to) {
			return true
		}
		return !verdict.Allowed || (verdict.Name != "" && slices.ContainsFunc(grants[to.Addr()].holders, isLost))
	}

	return func(ctx context.Context) error {
		v := f.Core.View()
		sb := v.Sandbox(sandboxID)
		if sb == nil || !sb.Namespace.Entered() {
			return nil
		}

		var addresses []netip.Addr
		for _, ep := range v.Members(sandboxID) {
			addresses = append(addresses, cnm.Addresses(ep)...)
		}
		return f.Firewall.EndOutbound(ctx, sb.Namespace.Path, c.rules().links, addresses, isDenied)
	}
}

// allowedEverySite reports whether earlier rules, and their grant for the address, allowed a TCP connection without a check of
// its server name.
func (f *Feature) allowedEverySite(before *rules, g grant, to netip.AddrPort) bool {
	if !before.Selected() || before.Audit {
		return true
	}

	by, _ := f.judgeAddress(before, netstate.TCP, to, func() [][]peer { return nil }) // a name opens no container's address
	return by != "" || slices.ContainsFunc(g.holders, func(h holder) bool {
		return covers(before.uncheckedPorts(h.name, to.Addr()), netstate.TCP, to.Port())
	})
}
