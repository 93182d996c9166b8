package nft

import (
	"errors"
	"maps"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// Balance describes the nftables table that load-balances connections to service VIPs, by DNAT to the backends. It
// handles both the connections that a namespace opens and those that it forwards. Conntrack keeps each connection on its
// first backend.
type Balance struct {
	// Table is the table's name, in family inet.
	Table string
	// Targets maps each VIP to its backend addresses. A hash of the source address and port picks one. A VIP without
	// any refuses the TCP connections that the namespace opens.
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
	had := maps.Clone(b.Was)
	maps.DeleteFunc(had, func(_ netip.Addr, backends []netip.Addr) bool { return len(backends) == 0 })

	closeSocket, err = update("change services", func(s socket) (err error) {
		if b.Was != nil {
			return b.change(s)
		}
		had, err = b.sync(s)
		return err
	})
	if b.Was != nil && (errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EEXIST) || errors.Is(err, unix.EBUSY)) {
		err = ErrOtherwise
	}
	if err != nil {
		return nil, nil, err
	}
	for vip, backends := range b.Targets {
		if _, was := had[vip]; !was && len(backends) > 0 {
			fresh = append(fresh, vip)
		}
	}
	return fresh, closeSocket, nil
}

// ErrOtherwise means that the VIPs and backends in the kernel's table differ from those in Balance.Was.
var ErrOtherwise = errors.New("the namespace has other services than it was given")

// change updates the kernel's table from the old backends (b.Was) to the new ones (b.Targets), without reading it.
func (b Balance) change(s socket) error {
	l, before, after := b.maps(), backendCounts(b.Was), backendCounts(b.Targets)
	for _, count := range slices.Sorted(maps.Keys(after)) {
		if !before[count] && !b.Unchanged[count] {
			l.queueChains(s, []chain{among(count)})
		}
	}
	// Commit the new chains before any element jumps to them. A packet that arrives during the commit of a chain sees it
	// empty.
	if err := s.conn.Flush(); err != nil {
		return err
	}
	if err := l.queueElements(s, balanceElements(b.Was), balanceElements(b.Targets)); err != nil {
		return err
	}
	for count := range before {
		if !after[count] && !b.Unchanged[count] {
			s.conn.DelChain(&nftables.Chain{Name: chainAmong(count), Table: l.table})
		}
	}
	return s.conn.Flush()
}

// backendCounts returns the backend counts that need a chain.
func backendCounts(targets map[netip.Addr][]netip.Addr) map[int]bool {
	out := make(map[int]bool)
	for _, backends := range targets {
		if len(backends) != 1 {
			out[len(backends)] = true
		}
	}
	return out
}

// sync makes the kernel's table match b.Targets. It returns the VIPs that were in the table before, without their backends.
// A container can change the table, so sync does not trust its contents.
func (b Balance) sync(s socket) (had map[netip.Addr][]netip.Addr, err error) {
	serving, err := b.serving(s)
	if err != nil || (!serving && len(b.Targets) == 0) {
		return nil, err
	}
	l, known, want := b.layout(), make(setElements), balanceElements(b.Targets)
	if !serving {
		return nil, l.sync(s, nil, want)
	}
	had = make(map[netip.Addr][]netip.Addr)
	for _, f := range families() {
		for _, set := range []string{setSingle, setBackends} {
			name := f.named(set)
			if known[name], err = s.readElements(&nftables.Set{Table: l.table, Name: name}); err != nil {
				return nil, err
			}
			for _, e := range known[name] {
				vip, _ := netip.AddrFromSlice(e.Key[:min(len(e.Key), int(f.bytes))])
				had[vip] = nil
			}
		}
	}
	return had, l.sync(s, known, want)
}

// serving reports whether the namespace already has a table, written by any release, that translates its own connections.
func (b Balance) serving(s socket) (bool, error) {
	rules, err := s.listRules(b.maps().table, chainBalance)
	return len(rules) > 0, err
}

// Present reports whether the table exists and has the rules of its base chains.
func (b Balance) Present() (bool, error) {
	return b.layout().hasRules()
}

// Holds reports whether the kernel's table contains exactly the VIPs and backends in b.Targets.
func (b Balance) Holds() (same bool, err error) {
	return query("read services", func(s socket) (bool, error) {
		if serving, err := b.serving(s); !serving {
			return err == nil && len(b.Targets) == 0, err
		}
		return b.layout().holds(s, balanceElements(b.Targets), true)
	})
}

// Single returns the VIPs in the calling thread's namespace that have exactly one backend, each mapped to that
// backend's address.
func (b Balance) Single() (map[netip.Addr]netip.Addr, error) {
	return query("read services", func(s socket) (map[netip.Addr]netip.Addr, error) {
		out, sets := make(map[netip.Addr]netip.Addr), b.maps().sets()
		for _, f := range families() {
			found, err := s.readElements(sets[f.named(setSingle)])
			if err != nil {
				return nil, err
			}
			for _, e := range found {
				service, ok := netip.AddrFromSlice(e.Key)
				target, led := netip.AddrFromSlice(e.Val)
				if ok && led {
					out[service] = target
				}
			}
		}
		return out, nil
	})
}
