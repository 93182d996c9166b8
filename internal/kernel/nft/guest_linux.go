package nft

import (
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

const guestTable = "libnetwork-guest"

// Guest writes a [netstate.Guest] table in the calling thread's namespace. The returned closeSocket function may take 10 ms,
// so callers run it in the background. It is nil if there is an error.
func Guest(want netstate.Guest) (closeSocket func() error, err error) {
	return update("route for the guest", func(s socket) error { return guestLayout(want).sync(s, nil, nil) })
}

// HasGuest reports whether the table that [Guest] writes exists with all its rules.
func HasGuest(want netstate.Guest) (bool, error) {
	return query("look for the guest's rules", func(s socket) (bool, error) { return guestLayout(want).holds(s, nil, false) })
}

func guestLayout(want netstate.Guest) layout {
	four, six := netstate.GuestGateways()
	onLink := func(key expr.MetaKey, name string) match { return all(meta(key, register1), equals(linkName(name)...)) }
	fromTap, toTap := onLink(expr.MetaKeyIIFNAME, netstate.GuestLink), onLink(expr.MetaKeyOIFNAME, netstate.GuestLink)

	// The tap may carry loopback addresses, for the DNS server's sake. The guest must not use that to reach its monitor.
	screen := []rule{
		static("accept the sandbox's own packets", onLink(expr.MetaKeyIIFNAME, "lo"), accept()),
		static("drop packets to the sandbox's loopback", families()[0].loopback(families()[0].destination), drop()),
		static("accept the guest's neighbour discovery", fromTap, linkLocalSource(), isProtocol(unix.IPPROTO_ICMPV6), accept()),
	}
	var inbound, outbound []rule

	for i, gateway := range []netip.Prefix{four, six} {
		f, guest := families()[i], netstate.GuestAddress(gateway).Addr()
		fromGuest := all(f.is(), f.address(f.source, register1), equals(guest.AsSlice()...))

		screen = append(screen,
			static("accept the guest's own address", fromTap, fromGuest, accept()),
			static("drop the guest's address on other links", fromGuest, drop()),
			static("hide the tap's subnet from other links", toSubnet(gateway), drop()))
		inbound = append(inbound,
			static("leave the loopback to the sandbox", f.loopback(f.destination), accept()),
			static("leave the tap's subnet alone", toSubnet(gateway), accept()),
			static("DNAT the sandbox's addresses to the guest", f.is(), toHost(), match{immediate(guest.AsSlice())}, f.translate()))
		outbound = append(outbound, static("masquerade the guest's connections", fromGuest, masquerade()))
	}
	screen = append(screen, static("drop the guest's other packets", fromTap, drop()))

	queries := translateQueries(fromTap, four.Addr(), want.DNSOverUDP, want.DNSOverTCP)
	filter, nat, beforeVIPs := nftables.ChainTypeFilter, nftables.ChainTypeNAT, priorityOffset(nftables.ChainPriorityNATDest, -1)

	return layout{table: &nftables.Table{Name: guestTable, Family: tableFamily}, chains: []chain{
		base("screen", nftables.ChainHookPrerouting, nftables.ChainPriorityRaw, filter, screen...),
		base("prerouting", nftables.ChainHookPrerouting, beforeVIPs, nat, append(queries, inbound...)...),
		base("output", nftables.ChainHookOutput, beforeVIPs, nat, inbound...),
		base("forward", nftables.ChainHookForward, nftables.ChainPriorityFilter, filter,
			static("accept established connections", answers(), accept()),
			static("accept the guest's new connections", fromTap, bits(expr.CtKeySTATE, stateNew), accept()),
			static("accept new connections to the guest", toTap, translated(), accept()),
			static("drop all other traffic", drop())),
		base("postrouting", nftables.ChainHookPostrouting, nftables.ChainPriorityNATSource, nat, outbound...),
	}}
}
