package builtin

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// check rejects pool requests that can never succeed, regardless of which subnets are free.
func check(r cnm.PoolRequest) error {
	for _, given := range []struct {
		what   string
		prefix netip.Prefix
	}{{"subnet", r.Pool}, {"address range", r.SubPool}} {
		if err := checkPrefix(given.what, given.prefix); err != nil {
			return err
		}
	}
	for _, preferred := range r.Prefer {
		if !preferred.IsValid() {
			return cnm.E("", cnm.Invalid, errors.New("a preferred subnet is empty"))
		}
		if err := checkPrefix("preferred subnet", preferred); err != nil {
			return err
		}
	}
	if !r.SubPool.IsValid() {
		return nil
	}
	if automatic(r.Pool) {
		return cnm.E("", cnm.Invalid, fmt.Errorf("address range %q: needs a subnet to be in; give the subnet too", r.SubPool))
	}
	if !r.Pool.Contains(r.SubPool.Addr()) || r.SubPool.Bits() < r.Pool.Bits() {
		return cnm.E("", cnm.Invalid, fmt.Errorf("address range %q: is not within subnet %q; choose a part of it", r.SubPool, r.Pool))
	}
	if first, final := automaticRange(r.Pool, r.SubPool); final.less(first) {
		return cnm.E("", cnm.Invalid, fmt.Errorf(
			"address range %q: has no address that hosts of subnet %q can be given; choose a larger range", r.SubPool, r.Pool))
	}
	return nil
}

// checkPrefix validates a prefix that the caller chose. The zero Prefix means no choice, and is valid.
func checkPrefix(what string, prefix netip.Prefix) error {
	switch {
	case prefix == netip.Prefix{}:
		return nil
	case !prefix.IsValid() || prefix.Bits() == 0:
		return cnm.E("", cnm.Invalid, fmt.Errorf("%s %q: its length is not from 1 to %d; choose another, or none", what, prefix, prefix.Addr().BitLen()))
	case prefix.Addr().Is4In6():
		return cnm.E("", cnm.Invalid, fmt.Errorf("%s %q: is IPv4 written as IPv6; write it as IPv4", what, prefix))
	case prefix != prefix.Masked():
		return cnm.E("", cnm.Invalid, fmt.Errorf("%s %q: has bits set beyond its length; did you mean %q?", what, prefix, prefix.Masked()))
	}
	return nil
}

// automatic reports whether the requested pool leaves the choice of a subnet to the driver.
func automatic(pool netip.Prefix) bool { return !pool.IsValid() || pool.Addr().IsUnspecified() }

// choosePool returns the requested prefix if it is free, or picks one. The caller holds m.mu.
func (m *IPAM) choosePool(s *space, r cnm.PoolRequest) (netip.Prefix, error) {
	if automatic(r.Pool) {
		return m.automaticPool(s, r)
	}
	if other, ok := s.allocated.overlapping(r.Pool); ok {
		return netip.Prefix{}, cnm.E("", cnm.Exists, fmt.Errorf("subnet %q: overlaps %s; choose another", r.Pool, s.pools[other].name()))
	}
	return r.Pool, nil
}

func (m *IPAM) automaticPool(s *space, r cnm.PoolRequest) (netip.Prefix, error) {
	ipv6 := r.IPv6
	if r.Pool.IsValid() {
		ipv6 = r.Pool.Addr().Is6()
	}
	avoid := prefixesOf(append(m.neverUse[:len(m.neverUse):len(m.neverUse)], r.Avoid...)...)
	// Local and global networks share the host, so avoid the pools of both spaces.
	obstacles := []prefixes{m.local.allocated, m.global.allocated, avoid}
	for _, preferred := range r.Prefer {
		if r.Pool.IsValid() || preferred.Addr().Is6() != ipv6 { // a valid pool asks for a size
			continue
		}
		if prefix, ok := cut(preferred, preferred.Bits(), obstacles); ok {
			return prefix, nil
		}
	}

	bases := s.bases
	if r.Uncommon {
		bases = s.uncommon
	}
	supplies, largeEnough := 0, 0
	for _, base := range bases {
		if base.Base.Addr().Is6() != ipv6 {
			continue
		}
		supplies++
		size := base.Size
		if r.Pool.IsValid() {
			size = r.Pool.Bits()
		}
		if size < base.Base.Bits() {
			continue
		}
		largeEnough++
		if prefix, ok := cut(base.Base, size, obstacles); ok {
			return prefix, nil
		}
	}
	switch {
	case supplies == 0:
		return netip.Prefix{}, noSupply(ipv6, r.AddressSpace)
	case largeEnough == 0:
		return netip.Prefix{}, cnm.E("", cnm.Invalid, fmt.Errorf(
			"subnet %q: no %s pool of address space %q is that large; choose a longer prefix or a subnet, or change the setting %q",
			r.Pool, family(ipv6), r.AddressSpace, setting))
	}
	return netip.Prefix{}, exhausted(s, r.AddressSpace, ipv6, len(avoid))
}

// cut returns the first subnet of base, with prefix length size, that overlaps none of the prefixes in obstacles.
func cut(base netip.Prefix, size int, obstacles []prefixes) (netip.Prefix, bool) {
	ahead := make([]prefixes, len(obstacles)) // each list of obstacles, without the prefixes that end before the current candidate
	for i, list := range obstacles {
		ahead[i] = list.from(base)
	}
	ipv4, final := base.Addr().Is4(), last(base)
	for n := numberOf(base.Addr()); ; {
		candidate := netip.PrefixFrom(n.address(ipv4), size)
		end := last(candidate)
		obstacle, blocked := firstOverlapping(ahead, candidate)
		if !blocked {
			return candidate, true
		}
		// Continue the search after whichever ends later: the candidate subnet or the prefix that it overlaps.
		if e := last(obstacle); end.less(e) {
			end = e
		}
		if !end.less(final) {
			return netip.Prefix{}, false
		}
		n = end.next()
	}
}

// firstOverlapping returns a prefix from one of the sorted lists that overlaps the candidate, and whether there is one.
// As a side effect, it removes the prefixes that end before the candidate. Callers try candidates in ascending order,
// so all the calls together scan each list only once.
func firstOverlapping(lists []prefixes, candidate netip.Prefix) (netip.Prefix, bool) {
	for i, list := range lists {
		for len(list) > 0 {
			if list[0].Overlaps(candidate) {
				return list[0], true
			}
			if candidate.Addr().Less(list[0].Addr()) {
				break
			}
			list = list[1:]
			lists[i] = list
		}
	}
	return netip.Prefix{}, false
}

// setting is the name by which error messages refer to Config.LocalPools and Config.GlobalPools.
const setting = "default address pools"

func family(ipv6 bool) string {
	if ipv6 {
		return "IPv6"
	}
	return "IPv4"
}

func noSupply(ipv6 bool, space string) error {
	why := "the setting has none"
	if ipv6 {
		why = "the setting has none, and the installation has no unique local prefix"
	}
	return cnm.E("", cnm.Invalid, fmt.Errorf("address space %q: has no automatic %s pools (%s); give a subnet, or change the setting %q",
		space, family(ipv6), why, setting))
}

// exhausted returns the error for an address space that has no free pools. The message names some of the networks that
// hold pools, and says what to change. The avoided parameter is the number of prefixes that were excluded from
// allocation.
func exhausted(s *space, space string, ipv6 bool, avoided int) error {
	const named = 3
	var holders []string
	count := 0
	for _, prefix := range s.allocated {
		if prefix.Addr().Is6() != ipv6 {
			continue
		}
		if count++; count <= named {
			holders = append(holders, heldBy(fmt.Sprintf("%q", prefix), s.pools[prefix].holder))
		}
	}
	why := fmt.Sprintf("%d exist", count)
	if count > 0 {
		why += ": " + strings.Join(holders, ", ")
	}
	if count > named {
		why += " and others"
	}
	if avoided > 0 {
		why += fmt.Sprintf("; %d prefixes that the host uses or that must not be used are left out", avoided)
	}
	return cnm.E("", cnm.Exhausted, fmt.Errorf("address space %q: no %s pool is left (%s); delete networks, give a subnet, or change the setting %q",
		space, family(ipv6), why, setting))
}
