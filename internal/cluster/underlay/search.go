package underlay

import "github.com/docker/libnetwork/internal/netstate"

const (
	// leastPathMTU is the lowest result accepted, because ICMP errors can be forged, and some firewalls drop only long
	// pings.
	leastPathMTU = netstate.LeastIPv6MTU
	// mostProbes is how often a size is tried before it counts as too long (MAX_PROBES in RFC 8899 section 5.1.2).
	mostProbes = 3
)

// search finds a path MTU by pings that must not be fragmented. It follows ICMP errors (RFC 1191), and bisects where long pings
// vanish without one.
type search struct {
	// size is the size of the next long ping, in bytes.
	size int
	// passes is the largest packet size that got a reply. limit is the largest size that has not been ruled out.
	passes, limit int
	// ceiling is the upper bound that does not rely on lost pings: this host's own MTU, or one reported by ICMP.
	ceiling int
	// unconfirmed is true if lost pings lowered the field limit, and a smaller ping was answered afterwards. The path
	// MTU may have grown in between, so the limit must be tested again.
	unconfirmed bool
	// reported is the MTU in an ICMP error; zero without one.
	reported int
	// lost counts the rounds in which only the short ping was answered. silent counts the rounds in which neither ping
	// was.
	lost, silent int
	// result is the path MTU found, or zero if the search was inconclusive.
	result int
}

func newSearch(ceiling int) *search { return &search{size: ceiling, limit: ceiling, ceiling: ceiling} }

// advance updates the search after a round. A round sends one ping of the size under test and one small ping, and the
// parameters long and short tell whether each was answered. The reported parameter is the kernel's path MTU. The result
// is true if the search has ended.
func (s *search) advance(long, short bool, reported int) (ended bool) {
	switch {
	case long && s.size > s.limit && s.size < s.ceiling: // the limit no longer holds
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
		if s.silent++; s.silent == mostProbes && s.passes == 0 {
			s.result = s.reported
		}
		return s.silent == mostProbes
	default:
		if s.lost++; s.lost < mostProbes {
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
