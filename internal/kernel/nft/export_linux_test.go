package nft

import (
	"errors"
	"fmt"
	"slices"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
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

// SyncMovingDrop writes a table that drops all forwarded IPv4 packets. Each round changes where the drop rule is: it moves
// to a new base chain, moves out of a chain that is deleted, or stays in a chain whose hook or type changes.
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

// ActAsRelease simulates another release: it gives all tables a different layout that treats packets in the same way.
// Release 0 is the real layout. Every other release adds its own chain and set, and releases 2, 5, 8 and so on also use a
// different type for policy numbers.
func (f *Filter) ActAsRelease(release int) {
	if release == 0 {
		return
	}
	for i, l := range f.layouts {
		own := fmt.Sprint("release", release, "-", i)
		l.chains = append(l.chains, base(own, nftables.ChainHookForward, nftables.ChainPriorityFilter, nftables.ChainTypeFilter, static("own", transport(), inSet(own))))
		l.shapes = append(l.shapes, setShape{name: own, key: types(nftables.TypeInetProto)})
		for k, shape := range l.shapes {
			if release%3 == 2 && shape.key[0] == nftables.TypeClassID && shape.typeof() == nil {
				l.shapes[k].key = slices.Concat(types(nftables.TypeMark), shape.key[1:])
			}
			f.sets[shape.name] = l.shapes[k].set(l.table, uint32(1000*i+k+1))
		}
		f.layouts[i] = l.withCachedMark()
	}
}

// mortal is a socket that fails after a given number of transactions, as if its process had been killed.
type mortal struct {
	passthrough
	batches int
}

func (m *mortal) SendMessages(messages []netlink.Message) error {
	if messages[0].Header.Type == unix.NFNL_MSG_BATCH_BEGIN {
		if m.batches--; m.batches < 0 {
			return unix.EPIPE
		}
	}
	return m.passthrough.SendMessages(messages)
}

// UpgradeWithin upgrades the tables, but stops after the given number of transactions, as if the process had been killed.
func (f *Filter) UpgradeWithin(batches int) (err error) {
	if f.conn, err = f.over(&mortal{passthrough{to: f.raw}, batches}); err != nil {
		return err
	}
	return f.upgrade()
}
