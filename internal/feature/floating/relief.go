package floating

import (
	"fmt"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file lets a standby take over a routed address from a holder that is up but cannot serve it. The holder only reports
// its problem, and never gives the address up by itself. So it keeps the address unless a better host has a running daemon
// and quorum.

const (
	// offlineTime is how long a holder may be without its uplink before a standby takes over. It is long enough for a link
	// to renegotiate, and for a standby to notice that its own uplink is down too.
	offlineTime = 2 * time.Second
	// failingTime is how long a holder's command may keep failing before a standby takes over. It allows for four attempts.
	failingTime = 10 * time.Second
	// retrialTime replaces failingTime for a standby whose own command failed the last time it ran. It is long, because all
	// hosts may be failing for the same reason, but finite, because that reason may have gone.
	retrialTime = 5 * time.Minute
	// deference is the extra time that a standby waits before any takeover if it has a problem itself and another standby
	// does not.
	deference = 3 * time.Second
)

// ailment is a problem of a running holder that makes a standby take over.
type ailment int

const (
	// sound means that the holder has no problem, or that this host would do no better.
	sound ailment = iota
	// failing means that the holder's command failed the last time it ran.
	failing
	// offline means that the holder cannot answer outside clients.
	offline
)

// relief is a standby host's record of the problem, if any, of the host that holds the floating address.
type relief struct {
	ailment ailment
	// ailingAt is when the ailment was first seen.
	ailingAt time.Time
}

// uplinkFault returns why a host with this uplink cannot answer outside clients, or "".
func uplinkFault(uplink netstate.Uplink) string {
	switch {
	case uplink.Link == "":
		return "it has no default route from that address"
	case !uplink.Carrier:
		return fmt.Sprintf("link %q of its default route is down", uplink.Link)
	}
	return ""
}

// observeHolder brings r.relief up to date.
func (r *router) observeHolder() {
	if is := r.diagnose(); is != r.ailment {
		r.relief = relief{ailment: is, ailingAt: time.Now()}
	}
}

func (r *router) diagnose() ailment {
	node := nodeByID(r.feature.Core.View(), r.holder.Host)
	if node == nil || r.problem != "" || r.uplinkFault != "" || !r.feature.isFit(r.address, node.ID) {
		return sound
	}
	switch c, _ := candidacy(*node, r.address); {
	case c.Fault != "":
		return offline
	case c.Held && c.Term == r.holder.Term && c.CommandError != "":
		return failing
	}
	return sound
}

// reliefAt returns when this host should take over from the holder, or the zero time if it should not.
func (r *router) reliefAt() time.Time {
	var wait time.Duration
	switch {
	case r.ailment == sound:
		return time.Time{}
	case r.ailment == offline:
		wait = offlineTime
	case r.formerError != "":
		wait = retrialTime
	default:
		wait = failingTime
	}
	return r.ailingAt.Add(wait + r.deferral())
}

func (r *router) relieves() bool {
	at := r.reliefAt()
	return !at.IsZero() && !time.Now().Before(at)
}

// deferral returns how long this host waits to let a better standby take over first. It does not wait forever, because that
// standby's daemon may be stopped.
func (r *router) deferral() time.Duration {
	better := func(node cnm.Node) bool {
		c, _ := candidacy(node, r.address)
		return node.ID != r.holder.Host && r.feature.isFit(r.address, node.ID) && handicap(c) < handicap(r.candidacy())
	}
	if slices.ContainsFunc(nodes(r.feature.Core.View()), better) {
		return deference
	}
	return 0
}

// handicap returns the problem that a standby host would have if it took over the address. Hosts with a lower value are preferred.
func handicap(c cnm.Candidacy) ailment {
	switch {
	case c.Fault != "":
		return offline
	case c.CommandError != "":
		return failing
	}
	return sound
}
