package nft

import (
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

const (
	chainFloatingInput = "input"
	chainFloatingHost  = "to-host"
	chainFloatingNAT   = "translated"
)

// ICMP types that a floating address accepts (RFC 792, RFC 4443 and RFC 4861).
const (
	floatingEcho4, floatingEcho6                = 8, 128
	floatingSolicitation, floatingAdvertisement = 135, 136
)

// GuardFloating writes the nftables table that protects floating addresses, in the calling thread's namespace. The
// table restricts those addresses to serving published services. If want has no addresses, the table is deleted.
//
// The returned closeSocket function may take 10 ms, so callers run it in the background. It is nil on error.
func GuardFloating(table string, want netstate.Floating) (closeSocket func() error, err error) {
	l := floatingLayout(table, want)
	if len(want.Addresses) == 0 {
		return update("floating addresses", l.remove)
	}
	return update("floating addresses", func(s socket) error { return l.sync(s, nil, nil) })
}

// GuardsFloating reports whether the table that [GuardFloating] writes exists with all its rules. It returns true if
// want has no addresses.
func GuardsFloating(table string, want netstate.Floating) (bool, error) {
	if len(want.Addresses) == 0 {
		return true, nil
	}
	same, err := query("read the rules for floating addresses", func(s socket) (bool, error) { return floatingLayout(table, want).holds(s, nil, false) })
	return same, ignoreAbsent(err)
}

// floatingLayout returns the nftables table that drops traffic to floating addresses, except traffic for published
// services. This table relies on the ingress table, which runs earlier. The ingress table marks each connection to a
// published service, and either DNATs the connection or forwards it to another host.
func floatingLayout(table string, want netstate.Floating) layout {
	input := base(chainFloatingInput, nftables.ChainHookInput, nftables.ChainPriorityFilter, nftables.ChainTypeFilter)
	translations := chain{name: chainFloatingNAT}
	for _, a := range want.Addresses {
		f := families()[0]
		if a.Address.Is6() {
			f = families()[1]
		}
		input.rules = append(input.rules, static("check packets to a floating address", toSubnet(netip.PrefixFrom(a.Address, a.Address.BitLen())), goTo(chainFloatingHost)))
		translations.rules = append(translations.rules, static("drop connections to a container's published port at a floating address",
			f.is(), f.originalDestination(), equals(a.Address.AsSlice()...), drop()))
	}
	return layout{table: &nftables.Table{Name: table, Family: tableFamily}, chains: []chain{
		{name: chainFloatingHost, rules: []rule{
			static("accept replies to the host's own connections", match{&expr.Ct{Key: expr.CtKeyDIRECTION, Register: register1}}, equals(reply), accept()),
			static("accept ping", transport(), equals(unix.IPPROTO_ICMP), transportByte(0), equals(floatingEcho4), accept()),
			static("accept ping", icmp6(floatingEcho6), accept()),
			static("accept neighbour discovery", icmp6Between(floatingSolicitation, floatingAdvertisement), accept()),
			static("drop other traffic to the host, because a floating address serves only published services", drop()),
		}},
		translations, input,
		base("forward", nftables.ChainHookForward, nftables.ChainPriorityFilter, nftables.ChainTypeFilter,
			static("check new DNATed connections that are not for a published service", bits(expr.CtKeySTATE, stateNew), translated(), markFields{want.Mask}.is(0, want.Mask),
				goTo(chainFloatingNAT))),
	}}
}
