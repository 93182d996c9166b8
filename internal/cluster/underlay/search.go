package underlay

import "github.com/docker/libnetwork/internal/netstate"

const (
	// leastPathMTU is the minimum path MTU that a measurement may report. Lower results are not trusted, because ICMP
	// errors can be forged and some firewalls drop large pings.
	leastPathMTU = netstate.LeastIPv6MTU
	// maxProbes is the number of pings of one size that must be lost before that size counts as exceeding the path MTU
	// (MAX_PROBES in RFC 8899 section 5.1.2).
	maxProbes = 3
)

// search finds a path MTU by sending pings with the Don't Fragment bit set. It uses the MTU from ICMP errors (RFC 1191)
// if they arrive. If large pings are dropped silently, it does a binary search on the size.
type search struct {
	// size is the size of the next long ping, in bytes.
	size int
	// passes is the largest packet size that got a reply. limit is the largest size that has not been ruled out.
	passes, limit int
	// ceiling is a firm upper bound of the path MTU: this host's own MTU, or an MTU from an ICMP error. Lost pings never
	// lower it.
	ceiling int
	// unconfirmed is true if the upper bound in s.limit must be tested again. It is set when a smaller ping is answered
	// after lost pings have lowered the bound, because the path MTU may have grown since those pings were lost.
	unconfirmed bool
	// reported is the path MTU that the kernel learned from an ICMP error during the search, or zero if no such error
	// arrived.
	reported int
	// lost counts the rounds in which only the short ping was answered. silent counts the rounds in which neither ping
	// was.
	lost, silent int
	// result is the path MTU found, or zero if the search was inconclusive.
	result int
}

func newSearch(ceiling int) *search { return &search{size: ceiling, limit: ceiling, ceiling: ceiling} }

// advance updates the path MTU search after a round of pings, and reports whether the search has ended.
//
// Each round sends one ping of the size under test and one small ping. The "long" parameter is true if the ping under
// test was answered, and "short" is true if the small ping was answered. The "reported" parameter is the kernel's path
// MTU.
func (s *search) advance(long, short bool, reported int) (ended bool) {
	switch {
	case long && s.size > s.limit && s.size < s.ceiling: // a ping above the assumed limit was answered, so search up to the ceiling again
		s.passes, s.size, s.limit, s.lost, s.silent = s.size, s.ceiling, s.ceiling, 0, 0
		return false
	case long:
		s.passes, s.limit = s.size, max(s.limit, s.size)
		s.unconfirmed = s.limit < s.ceiling
	case reported != 0 && max(reported, leastPathMTU) < s.size:
		s.reported = max(reported, leastPathMTU, s.passes)
		s.size, s.limit, s.lost, s.silent = s.reported, s.reported, 0, 0
		s.ceiling, s.unconfirmed = s.reported, false
		if s.passes < s.limit {
			return false
		}
	case !short:
		if s.silent++; s.silent == maxProbes && s.passes == 0 {
			s.result = s.reported
		}
		return s.silent == maxProbes
	default:
		if s.lost++; s.lost < maxProbes {
			return false
		}
		s.limit, s.unconfirmed = s.size-1, false
	}
	s.lost, s.silent = 0, 0
	switch {
	case s.passes >= s.limit && s.unconfirmed:
		s.size, s.unconfirmed = s.limit+1, false
		return false
	case s.passes >= s.limit:
		s.result = s.passes
	case s.passes != 0:
		s.size = (s.passes + s.limit + 1) / 2
		return false
	case s.limit >= leastPathMTU:
		s.size = leastPathMTU
		return false
	default:
		s.result = s.reported
	}
	return true
}
