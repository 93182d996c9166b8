package nft

import (
	"errors"
	"maps"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
)

// Balance describes the nftables table that load-balances connections to service VIPs, by DNAT to the backends. It
// handles both the connections that a namespace opens and those that it forwards. Conntrack keeps each connection on its
// first backend.
type Balance struct {
	// Table is the table's name, in family inet.
	Table string
	// Targets maps each VIP to its backend addresses. A hash of the source address and port picks one.
	Targets map[netip.Addr][]netip.Addr
	// Was, if not nil, holds the previous backends of the VIPs that are changing. [Balance.Apply] then writes only the
	// differences between this field and Targets, and leaves other VIPs alone. If the field is nil, Apply reads the
	// kernel's table and makes it match Targets exactly.
	Was map[netip.Addr][]netip.Addr
	// Unchanged holds the backend counts of the VIPs that are in neither Was nor Targets. Their chains stay.
	Unchanged map[int]bool
}

// Apply updates the table in the calling thread's namespace. It returns the VIPs that had no backends before, for which
// conntrack may still hold untranslated entries. It returns [ErrOtherwise] if b.Was is set but does not match the
// kernel's table.
//
// The returned closeSocket function may take 10 ms, so callers run it in the background. It is nil if there is an
// error.
func (b Balance) Apply() (fresh []netip.Addr, closeSocket func() error, err error) {
	opened, err := dial(Options{})
	if err != nil {
		return nil, nil, err
	}
	conn, had := opened.conn, b.Was
	if b.Was != nil {
		err = otherwise(b.change(conn))
	} else {
		had, err = b.replace(conn)
	}
	if err != nil {
		_ = conn.CloseLasting() // report the earlier error instead
		return nil, nil, err
	}
	for vip := range b.Targets {
		if _, was := had[vip]; !was {
			fresh = append(fresh, vip)
		}
	}
	return fresh, conn.CloseLasting, nil
}

// ErrOtherwise means that the VIPs and backends in the kernel's table differ from those in Balance.Was.
var ErrOtherwise = errors.New("the namespace has other services than it was given")

func otherwise(err error) error {
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EEXIST) || errors.Is(err, unix.EBUSY) {
		return ErrOtherwise
	}
	return errno.Wrap("nftables: change services", err)
}

// change updates the kernel's table from the old backends (b.Was) to the new ones (b.Targets), without reading it.
func (b Balance) change(conn *nftables.Conn) error {
	l, before, after := newBalanceLayout(b.Table), backendCounts(b.Was), backendCounts(b.Targets)
	for _, count := range slices.Sorted(maps.Keys(after)) {
		if !before[count] && !b.Unchanged[count] {
			l.addAmong(conn, count)
		}
	}
	for _, m := range l.families {
		was, is := m.elements(b.Was), m.elements(b.Targets)
		for _, set := range m.sets() {
			if err := replace(conn, set, was[set], is[set]); err != nil {
				return err
			}
		}
	}
	for count := range before {
		if !after[count] && !b.Unchanged[count] {
			conn.DelChain(l.among(count))
		}
	}
	return conn.Flush()
}

// backendCounts returns the backend counts that need a chain.
func backendCounts(targets map[netip.Addr][]netip.Addr) map[int]bool {
	out := make(map[int]bool)
	for _, backends := range targets {
		if len(backends) > 1 {
			out[len(backends)] = true
		}
	}
	return out
}

// replace makes the kernel's table match b.Targets, and returns the VIPs that it had. A table that is damaged, or of
// another version, is recreated in the transaction that fills it, so that no connection meets an empty one.
func (b Balance) replace(conn *nftables.Conn) (had map[netip.Addr][]netip.Addr, err error) {
	l := newBalanceLayout(b.Table)
	had, state, err := l.read(conn)
	switch {
	case err != nil:
		return nil, errno.Wrap("nftables: read services", err)
	case state == balanceAbsent && len(b.Targets) == 0:
		return nil, nil
	case state == balanceIntact:
		b.Was = had
		if err = otherwise(b.change(conn)); !errors.Is(err, ErrOtherwise) {
			return had, err
		}
	}
	b.Was = nil
	if err = l.make(conn); err == nil {
		err = b.change(conn)
	}
	return had, errno.Wrap("nftables: make the table of services", err)
}

// Present reports whether the table exists and has the rules of its base chains.
func (b Balance) Present() (bool, error) {
	state, err := newBalanceLayout(b.Table).baseChains()
	return state == balanceIntact, errno.Wrap("nftables: look for services", err)
}

// Holds reports whether the kernel's table contains exactly the VIPs and backends in b.Targets.
func (b Balance) Holds() (same bool, err error) {
	opened, err := dial(Options{})
	if err != nil {
		return false, err
	}
	defer opened.conn.CloseLasting() //nolint:errcheck // nothing was written
	there, state, err := newBalanceLayout(b.Table).read(opened.conn)
	return err == nil && state != balanceDamaged && maps.EqualFunc(there, b.Targets, slices.Equal), errno.Wrap("nftables: read services", err)
}

// Single returns the VIPs in the calling thread's namespace that have exactly one backend, each mapped to that
// backend's address.
func (b Balance) Single() (map[netip.Addr]netip.Addr, error) {
	there, err := hasChain(unix.NFPROTO_INET, b.Table, chainBalance)
	if err != nil || !there {
		return nil, errno.Wrap("nftables: look for services", err)
	}
	conn, err := nftables.New()
	if err != nil {
		return nil, err
	}
	out := make(map[netip.Addr]netip.Addr)
	for _, m := range newBalanceLayout(b.Table).families {
		elements, err := conn.GetSetElements(m.single)
		if err != nil {
			return nil, errno.Wrap("nftables: read services", err)
		}
		for _, e := range elements {
			service, ok := netip.AddrFromSlice(e.Key)
			target, led := netip.AddrFromSlice(e.Val)
			if ok && led {
				out[service] = target
			}
		}
	}
	return out, nil
}
