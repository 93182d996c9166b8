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

// ActAsRelease gives all tables another layout that treats packets alike. Release 0 is this one. The others have a chain
// and a set of their own, and each third one, from release 2 on, has another type for the numbers of policies.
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

// mortal is a socket that fails after some transactions.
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

// UpgradeWithin upgrades the tables as a process that is killed after some transactions.
func (f *Filter) UpgradeWithin(batches int) (err error) {
	if f.conn, err = f.over(&mortal{passthrough{to: f.raw}, batches}); err != nil {
		return err
	}
	return f.upgrade()
}
