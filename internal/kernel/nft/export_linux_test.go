package nft

import (
	"errors"

	"github.com/google/nftables"
)

// LimitBuffers gives the socket the buffers that it gets in a user namespace if net.core.wmem_max and rmem_max have that value.
func (f *Filter) LimitBuffers(bytes int) error {
	return errors.Join(f.raw.SetWriteBuffer(bytes), f.raw.SetReadBuffer(bytes))
}

// LimitWithoutKernelSupport asks for a connection limit with a rule that the kernel refuses with ENOENT, as it does an expression
// that it lacks.
func (f *Filter) LimitWithoutKernelSupport(limit int) {
	f.options.ConnectionLimit = func() int { return limit }
	f.settleLimit(func(limit int) []chain {
		return append(limitChains(limit), chain{name: "missing", rules: []rule{static("missing", transport(), inSet("missing"))}})
	})
}

// SyncMovingDrop writes a table that drops all forwarded IPv4 packets. From one round to the next, the rule moves to a base
// chain that is new, leaves one that goes, or stays in one that changes its hook or type.
func SyncMovingDrop(round int) (closeSocket func() error, err error) {
	early, late, priority := nftables.ChainHookPrerouting, nftables.ChainHookPostrouting, nftables.ChainPriorityFilter
	filter, nat, r := nftables.ChainTypeFilter, nftables.ChainTypeNAT, static("drop", drop())
	rounds := [][]chain{
		{base("a", late, priority, filter, r)},
		{base("a", late, priority, filter), base("b", early, priority, filter, r)},
		{base("a", late, priority, filter, r)},
		{base("a", early, priority, filter, r)},
		{base("a", late, priority, nat, r)},
		{base("c", early, priority, nat, r)},
	}
	l := layout{table: families()[0].tableNamed("moving"), chains: rounds[round%len(rounds)]}
	return update("move the drop", func(s socket) error { return l.sync(s, nil, nil) })
}
