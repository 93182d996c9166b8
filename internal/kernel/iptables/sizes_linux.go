package iptables

import (
	"context"
	"errors"
	"maps"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
)

// lookEvery is the polling interval for iptables-legacy, which sends no events.
const lookEvery = 250 * time.Millisecond

// watchSizes implements Watch for iptables-legacy, by polling the tables' sizes.
func (f *Filter) watchSizes(ctx context.Context, notify, done func()) error {
	seen, own, err := f.changes()
	if err != nil {
		return cnm.Wrap("iptables: watch", err)
	}
	go func() {
		defer done()
		ticker := time.NewTicker(lookEvery)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
			nowSeen, nowOwn, err := f.changes()
			if err != nil {
				continue
			}
			// Notify if the table sizes show a change by another program. If we have also changed the tables since the
			// last check, the sizes may hide the other program's change. In that case, compare the rules themselves.
			if nowSeen != seen || (nowOwn != own && !f.verify(ctx)) {
				notify()
			}
			seen, own = nowSeen, nowOwn
		}
	}()
	return nil
}

// changes checks whether the iptables rules were modified, and returns two running totals. The "seen" result counts
// modifications by other programs, and the "own" result counts ours.
func (f *Filter) changes() (seen, own int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	err = f.inspect()
	return f.seen + f.hidden, f.own, err
}

// verify reports whether our rules in the kernel still match the cached copy, and discards the cache if they do not. It
// skips an IP family whose rules cannot be read.
func (f *Filter) verify(ctx context.Context) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, p := range f.families {
		if f.states[i] == nil {
			continue
		}
		s, err := f.load(ctx, p)
		if err == nil && (!s.whole || !maps.Equal(s.present, f.states[i].present)) {
			clear(f.states)
			return false
		}
	}
	return true
}

// sizeSeal is the changeDetector for iptables-legacy, based on the tables' sizes. It misses a change that keeps all
// sizes, such as a replaced rule.
type sizeSeal struct {
	sockets map[bool]int // one socket per IP family; the key is true for IPv6
	// used holds the IP families that are known to have our chains; the key is true for IPv6. The tables of an unused
	// family are not queried, because the query would create them.
	used  map[bool]bool
	last  map[tableOf]tableInfo
	count int
}

// tableOf identifies a table by family and name.
type tableOf struct {
	six  bool
	name string
}

// tableInfo is the kernel's description of a table (struct ipt_getinfo in
// include/uapi/linux/netfilter_ipv4/ip_tables.h; struct ip6t_getinfo is the same).
type tableInfo struct {
	Name                  [unix.IFNAMSIZ * 2]byte // XT_TABLE_MAXNAMELEN
	ValidHooks            uint32
	HookEntry, Underflow  [5]uint32 // NF_INET_NUMHOOKS
	NumberOfEntries, Size uint32
}

// getInfo is IPT_SO_GET_INFO, and IP6T_SO_GET_INFO.
const getInfo = 64

// newSizeSeal returns a changeDetector that watches the sizes of the iptables-legacy tables in the calling thread's
// namespace.
func newSizeSeal() (changeDetector, error) {
	s := &sizeSeal{sockets: make(map[bool]int), used: make(map[bool]bool)}
	for _, six := range []bool{false, true} {
		fd, err := tableSocket(six)
		if errors.Is(err, unix.EAFNOSUPPORT) {
			continue
		}
		if err != nil {
			return nil, errors.Join(err, s.close())
		}
		s.sockets[six] = fd
	}
	return s, nil
}

func (s *sizeSeal) close() error {
	var errs []error
	for _, fd := range s.sockets {
		errs = append(errs, unix.Close(fd))
	}
	return errors.Join(errs...)
}

func (s *sizeSeal) use(f family) {
	if !s.used[f.six] {
		s.used[f.six] = true
		s.ours()
	}
}

func (s *sizeSeal) broken() int {
	now := s.read()
	for table, info := range now {
		if last, known := s.last[table]; known && last != info {
			s.count++
			break
		}
	}
	s.last = now
	return s.count
}

func (s *sizeSeal) ours() { s.last = s.read() }

func (s *sizeSeal) read() map[tableOf]tableInfo {
	out := make(map[tableOf]tableInfo)
	for six, fd := range s.sockets {
		if !s.used[six] {
			continue
		}
		for _, table := range familyOf(six).tables() {
			// A table that cannot be read counts as one without rules.
			out[tableOf{six, table}], _ = readInfo(fd, six, table)
		}
	}
	return out
}

// tableSocket opens a raw socket for querying legacy tables, in the calling thread's namespace.
func tableSocket(six bool) (int, error) {
	domain := unix.AF_INET
	if six {
		domain = unix.AF_INET6
	}
	return unix.Socket(domain, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW)
}

func readInfo(fd int, six bool, table string) (tableInfo, error) {
	var info tableInfo
	copy(info.Name[:], table)
	err := getOption(fd, six, getInfo, unsafe.Pointer(&info), unsafe.Sizeof(info))
	return info, err
}

// getOption calls getsockopt with an x_tables request, whose buffer starts with the table's name.
func getOption(fd int, six bool, option int, into unsafe.Pointer, length uintptr) error {
	level := unix.SOL_IP
	if six {
		level = unix.SOL_IPV6
	}
	size := uint32(length)
	_, _, number := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), uintptr(level), uintptr(option),
		uintptr(into), uintptr(unsafe.Pointer(&size)), 0)
	if number != 0 {
		return number
	}
	return nil
}
