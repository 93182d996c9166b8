package builtin

import (
	"fmt"
	"net/netip"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
)

// pool is an allocated subnet. It represents each address as an offset from the subnet's lowest address.
type pool struct {
	id      string
	space   *space
	prefix  netip.Prefix
	subPool netip.Prefix // zero if there is none
	holder  string       // name of the network that uses the pool; may be empty

	base number // the address at offset 0
	// first and last are the offsets of the lowest and highest address that may be allocated automatically.
	first, last number

	mu    sync.Mutex // guards the fields below
	taken set
	used  uint64 // number of addresses in taken
	// usedInRange is the number of taken addresses within the range that is used for automatic allocation.
	usedInRange uint64
	// hint is the offset at which the search for a free address starts. All addresses below it that could be allocated
	// automatically are taken.
	hint number
	// next is the offset at which serial allocation continues.
	next number
	// started is true once the pool has chosen an address itself, instead of granting a requested one.
	started bool
}

func newPool(s *space, prefix netip.Prefix, r cnm.PoolRequest) *pool {
	p := &pool{
		id: r.AddressSpace + "/" + prefix.String(), space: s, prefix: prefix, subPool: r.SubPool,
		holder: r.Holder, base: numberOf(prefix.Addr()),
	}
	if r.SubPool.IsValid() {
		p.id += "/" + r.SubPool.String()
	}
	first, last := automaticRange(prefix, r.SubPool)
	p.first, p.last = first.minus(p.base), last.minus(p.base)
	p.hint, p.next = p.first, p.first
	return p
}

// automaticRange returns the first and last address that a pool may allocate automatically. A nonzero subPool narrows
// the range. If no address is left, the first result is greater than the second.
//
// For IPv4, the range excludes the network and broadcast addresses. For IPv6, it excludes the lowest address, which is
// the subnet-router anycast address (RFC 4291 section 2.6.1). Nothing is excluded from a subnet of one or two addresses
// (RFC 3021, RFC 6164).
func automaticRange(prefix, subPool netip.Prefix) (first, final number) {
	first, final = numberOf(prefix.Addr()), last(prefix)
	if hostBits(prefix) > 1 {
		first = first.next()
		if prefix.Addr().Is4() {
			final = final.minus(number{low: 1})
		}
	}
	if subPool.IsValid() {
		if n := numberOf(subPool.Addr()); first.less(n) {
			first = n
		}
		if n := last(subPool); n.less(final) {
			final = n
		}
	}
	return first, final
}

func (p *pool) request(r cnm.AddressRequest) (netip.Prefix, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n, err := p.choose(r)
	if err != nil {
		return netip.Prefix{}, err
	}
	p.taken.add(n)
	p.used++
	if p.inRange(n) {
		p.usedInRange++
	}
	return netip.PrefixFrom(p.base.plus(n).address(p.prefix.Addr().Is4()), p.prefix.Bits()), nil
}

func (p *pool) choose(r cnm.AddressRequest) (number, error) {
	if r.Address.IsValid() {
		return p.chosen(r.Address.Unmap())
	}
	var n number
	if r.Serial && !r.Gateway {
		if n = p.taken.free(p.next); p.last.less(n) {
			n = p.taken.free(p.first)
		}
	} else {
		n = p.taken.free(p.hint)
		p.hint = n
	}
	if p.last.less(n) {
		return number{}, cnm.E("", cnm.Exhausted, fmt.Errorf(
			"%s: no free address: %d of %d are in use; delete endpoints, or use a larger subnet or address range",
			p.subject(), p.usedInRange, p.size().uint64()))
	}
	p.next, p.started = n.next(), true
	return n, nil
}

// chosen validates an address that the caller chose, and returns its offset.
func (p *pool) chosen(address netip.Addr) (number, error) {
	if !p.prefix.Contains(address) {
		return number{}, notIn(address, p)
	}
	n := numberOf(address).minus(p.base)
	if p.prefix.Addr().Is4() && hostBits(p.prefix) > 1 {
		switch n {
		case number{}:
			return number{}, cnm.E("", cnm.Invalid, fmt.Errorf(
				"address %q: is the network address of subnet %q, which no host can have; choose another", address, p.prefix))
		case ones(hostBits(p.prefix)):
			return number{}, cnm.E("", cnm.Invalid, fmt.Errorf(
				"address %q: is the broadcast address of subnet %q, which no host can have; choose another", address, p.prefix))
		}
	}
	if p.taken.has(n) {
		return number{}, cnm.E("", cnm.Exists, fmt.Errorf(
			"address %q: is in use in %s; choose another or none", address, p.name()))
	}
	// Until the first automatic allocation, move the starting point of serial allocation past each explicitly requested
	// address. Those early requests are for the gateway, or restore addresses after a restart. A free address below the
	// highest restored one may have been released just before the restart, and should not be reused yet.
	if !p.started && p.inRange(n) && !n.less(p.next) {
		p.next = n.next()
	}
	return n, nil
}

func (p *pool) release(address netip.Addr) error {
	address = address.Unmap()
	if !p.prefix.Contains(address) {
		return notIn(address, p)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	n := numberOf(address).minus(p.base)
	if !p.taken.remove(n) {
		return nil
	}
	p.used--
	if p.inRange(n) {
		p.usedInRange--
		if n.less(p.hint) {
			p.hint = n
		}
	}
	return nil
}

func (p *pool) inRange(n number) bool { return !n.less(p.first) && !p.last.less(n) }

// size returns the number of addresses in the range that is used for automatic allocation.
func (p *pool) size() number { return p.last.minus(p.first).next() }

// name describes the pool for error messages: its subnet, and the network that uses it.
func (p *pool) name() string { return heldBy(fmt.Sprintf("subnet %q", p.prefix), p.holder) }

// subject describes the pool, and its sub-pool if it has one, for errors from automatic address allocation.
func (p *pool) subject() string {
	if p.subPool.IsValid() {
		return fmt.Sprintf("address range %q of %s", p.subPool, p.name())
	}
	return p.name()
}

func heldBy(what, holder string) string {
	if holder == "" {
		return what
	}
	return what + " of " + holder
}

func notIn(address netip.Addr, p *pool) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf("address %q: is not in %s; choose one of its addresses", address, p.name()))
}
