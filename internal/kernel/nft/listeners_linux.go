package nft

import (
	"github.com/google/nftables"

	"github.com/docker/libnetwork/internal/netstate"
)

// Listeners writes a [netstate.Listeners] table in the calling thread's namespace, or removes it if it is empty.
//
// The returned closeSocket function may take 10 ms, so callers run it in the background. It is nil on error.
func Listeners(table string, want netstate.Listeners) (closeSocket func() error, err error) {
	const op = "translate published ports"
	l := listenersLayout(table, want)
	if len(want.Translations) == 0 {
		return update(op, l.remove)
	}
	return update(op, func(s socket) error { return l.sync(s, nil, nil) })
}

// HasListeners reports whether the table that [Listeners] writes has all its rules. It returns true for an empty table.
func HasListeners(table string, want netstate.Listeners) (bool, error) {
	if len(want.Translations) == 0 {
		return true, nil
	}
	l := listenersLayout(table, want)
	return query("look for translated ports", func(s socket) (bool, error) { return l.holds(s, nil, false) })
}

// listenersLayout returns an nftables table with one prerouting DNAT rule per translation. Each rule matches a
// destination address, protocol and port, and rewrites only the address.
func listenersLayout(table string, want netstate.Listeners) layout {
	prerouting := base("prerouting", nftables.ChainHookPrerouting, nftables.ChainPriorityNATDest, nftables.ChainTypeNAT)
	for _, t := range want.Translations {
		f := families()[0] // IPv4
		if t.To.Is6() {
			f = families()[1]
		}

		prerouting.rules = append(prerouting.rules, static("DNAT a published port to the address at which its server listens",
			f.is(), f.address(f.destination, register1), equals(t.From.Addr().AsSlice()...),
			transport(), equals(byte(t.Protocol)),
			destinationPort(register1), equals(port(t.From.Port())...),
			match{immediate(t.To.AsSlice())}, f.translate()))
	}
	return layout{table: &nftables.Table{Name: table, Family: tableFamily}, chains: []chain{prerouting}}
}
