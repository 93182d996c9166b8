package floating

import (
	"fmt"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// doubleTime is how long another host's record must say that it holds the address too before the holder reports that.
	// A former holder's record says so until it is rewritten, or until its host counts as down, which takes up to 8 s.
	doubleTime = 10 * time.Second
	// maxMoves is how often a host takes or loses the address within moveTime before it reports that.
	maxMoves, moveTime = 4, time.Minute
)

// faults finds out that the election on a LAN segment does not work, as when the switch drops its messages.
type faults struct {
	// double is the MAC address of another host that reports holding the address too. doubled is since when it has, and
	// zero if there is no such host.
	double  netstate.MAC
	doubled time.Time
	// reported is when this host last reported a second holder.
	reported time.Time
	// moves has the times at which this host has lately taken or lost the address.
	moves []time.Time
}

// fault returns what is wrong with the election, or "". One cause can alternate between both symptoms, so each counts for moveTime.
func (e *elector) fault() string {
	e.moves = slices.DeleteFunc(e.moves, func(t time.Time) bool { return time.Since(t) > moveTime })
	if other := e.secondHolder(); other != "" {
		e.reported = time.Now()
		return fmt.Sprintf("host %q reports that it holds the address too", other)
	}
	if len(e.moves) >= maxMoves {
		return "its holder keeps changing"
	}
	if time.Since(e.reported) <= moveTime {
		return "it had two holders within the last minute"
	}
	return ""
}

// secondHolder returns the name of a live host that has long held the address together with this one, or "". Without quorum
// the other hosts' records may be out of date.
func (e *elector) secondHolder() string {
	if e.held && !withoutQuorum(e.feature.Core.View()) {
		for _, node := range nodes(e.feature.Core.View()) {
			c, _ := candidacy(node, e.address)
			if !c.Held || node.Down {
				continue
			}
			if e.doubled.IsZero() || e.double != c.MAC {
				e.double, e.doubled = c.MAC, time.Now()
			}
			if time.Since(e.doubled) < doubleTime {
				return ""
			}
			return node.Name
		}
	}
	e.doubled = time.Time{}
	return ""
}
