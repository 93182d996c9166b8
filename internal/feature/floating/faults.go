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

// rivalry says whether, according to the other hosts' records, a second host also holds the address.
type rivalry int

const (
	// unrivalled means that no other live host reports holding the address, or that this host does not hold it.
	unrivalled rivalry = iota
	// rivalled means that another live host reports holding the address too, but its record may just be out of date.
	rivalled
	// doubled means that another host has reported holding the address for doubleTime, so there really are two holders.
	doubled
)

// faults finds out that the election on a LAN segment does not work, as when the switch drops its messages.
type faults struct {
	rivalry rivalry
	// double and doubleName are the MAC address and the name of the host that reports holding the address too.
	double     netstate.MAC
	doubleName string
	// rivalledAt is when the state became rivalled. doubledAt is when the state was last found to be doubled.
	rivalledAt, doubledAt time.Time
	// moves has the times at which this host has lately taken or lost the address.
	moves []time.Time
}

// observeFaults brings e.faults up to date.
func (e *elector) observeFaults() {
	e.moves = slices.DeleteFunc(e.moves, func(t time.Time) bool { return time.Since(t) > moveTime })
	name, mac, found := e.secondHolder()
	switch {
	case !found:
		e.rivalry = unrivalled
	case e.rivalry == unrivalled || e.double != mac:
		e.rivalry, e.double, e.rivalledAt = rivalled, mac, time.Now()
	case time.Since(e.rivalledAt) >= doubleTime:
		e.rivalry, e.doubleName, e.doubledAt = doubled, name, time.Now()
	}
}

// fault describes what is wrong with the election, or returns "". One cause can alternate between two symptoms: two hosts hold the
// address at once, or the address keeps moving. Each symptom is therefore remembered for moveTime.
func (f *faults) fault() string {
	switch {
	case f.rivalry == doubled:
		return fmt.Sprintf("host %q reports that it holds the address too", f.doubleName)
	case len(f.moves) >= maxMoves:
		return "its holder keeps changing"
	case time.Since(f.doubledAt) <= moveTime:
		return "it had two holders within the last minute"
	}
	return ""
}

// secondHolder returns another live host whose record says that it holds the address that this host holds. Without quorum it
// returns none, because the records may be out of date.
func (e *elector) secondHolder() (name string, mac netstate.MAC, found bool) {
	v := e.feature.Core.View()
	if !e.held() || withoutQuorum(v) {
		return "", mac, false
	}
	for _, node := range nodes(v) {
		if c, _ := candidacy(node, e.address); c.Held && !node.Down {
			return node.Name, c.MAC, true
		}
	}
	return "", mac, false
}
