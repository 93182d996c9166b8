package floating

import (
	"context"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// Store is what the feature needs of the cluster store.
type Store interface {
	// EditHolder reads the record of a routed address's holder with quorum, and stores what edit makes of it, atomically.
	// The callback may run more than once.
	EditHolder(ctx context.Context, address netip.Addr, edit func(*cnm.RouteHolder)) (cnm.RouteHolder, error)
	// WatchHolders calls changed whenever such a record may have changed, until ctx is done.
	WatchHolders(ctx context.Context, changed func())
	// LastHeard returns when another host's kernel last answered a probe, and when its daemon last showed that it reaches
	// the store.
	LastHeard(host string) (kernel, daemon time.Time)
}

// alone is the Store of a host outside a cluster, which always finds an address without a holder.
type alone struct{}

func (alone) EditHolder(_ context.Context, _ netip.Addr, edit func(*cnm.RouteHolder)) (h cnm.RouteHolder, _ error) {
	edit(&h)
	return h, nil
}

func (alone) WatchHolders(context.Context, func())        {}
func (alone) LastHeard(string) (kernel, daemon time.Time) { return kernel, daemon }

// withoutQuorum reports whether this host is known to lack quorum.
func withoutQuorum(v *cnm.View) bool { return v.Cluster() != nil && v.Cluster().Outage != "" }

const (
	// suspectPause is the interval at which a standby asks the store while the holder seems to have failed.
	suspectPause = 500 * time.Millisecond
	// freshTime is how long after a holder's last answer a standby counts as having seen it fail. It allows for the
	// election of a new leader in the store.
	freshTime = 10 * time.Second
	// soleTime is how long a standby waits if the holder is the only other host. If the standby itself was cut off, its
	// probes are answered again within that time.
	soleTime = time.Second
	// patience is how long a standby waits if it has not seen the holder fail. It exceeds the interval of the heartbeats
	// that a host sends to the store while its probes fail, and the time for which a restart withdraws a candidacy.
	patience = 15 * time.Second
)

// succession decides when a standby takes a routed address from its holder.
//
// Probes cannot tell a host that is down from a broken path. Two hosts that both reach the store, but not each other,
// would take the address from each other without end. So a standby acts at once only if it has seen the holder answer
// during its term, and then fall silent. Otherwise it also waits until the holder's heartbeats have stopped.
type succession struct {
	// holder is the store's record, as last read.
	holder cnm.RouteHolder
	// since is the time from which the holder's answers count as evidence.
	since time.Time
	// suspected is the time since which the store has answered and the holder has been unfit; zero if that is not so.
	suspected time.Time
}

func sameTerm(a, b cnm.RouteHolder) bool { return a.Host == b.Host && a.Term == b.Term }

// note records a successful read of the store's record.
func (s *succession) note(h cnm.RouteHolder, unfit bool) {
	if !sameTerm(h, s.holder) {
		s.since, s.suspected = time.Now(), time.Time{}
	}
	s.holder = h
	if !unfit {
		s.suspected = time.Time{}
	} else if s.suspected.IsZero() {
		s.suspected = time.Now()
	}
}

// verdict is a standby's assessment of the host that the store's record names as the holder.
type verdict int

const (
	// vacant means that no host holds the address, according to its record.
	vacant verdict = iota
	// present means that the holder is up, and is still a candidate.
	present
	// withdrawn means that the holder is no longer a candidate, but is not known to be down.
	withdrawn
	// fallen means that the holder answered this host's probes during its term, and has just gone down.
	fallen
	// unreachable means that the holder is down but not fallen, and that its daemon has recently written to the store.
	unreachable
	// silent means that the holder is unreachable, and its heartbeats have stopped too.
	silent
)

// judge assesses whether the host that holds the address, according to h, should be replaced.
func (s *succession) judge(f *Feature, address netip.Addr, h cnm.RouteHolder) verdict {
	v := f.Core.View()
	switch node := nodeByID(v, h.Host); {
	case h.Host == "":
		return vacant
	case f.isFit(address, h.Host):
		return present
	case node == nil || !node.Down:
		return withdrawn
	}
	kernel, daemon := f.Store.LastHeard(h.Host)
	seenToFail := sameTerm(h, s.holder) && kernel.After(s.since) && time.Since(kernel) < freshTime
	switch {
	case seenToFail && !isolated(v):
		return fallen
	case time.Since(daemon) < patience:
		return unreachable
	}
	return silent
}

// delay returns how long a verdict must last before a standby takes over. The second result is false if this verdict never
// leads to a takeover.
func (d verdict) delay(v *cnm.View) (_ time.Duration, replaces bool) {
	switch {
	case d == present, d == unreachable:
		return 0, false
	case d == withdrawn, d == silent, d == vacant && isolated(v):
		return patience, true
	case d == fallen && cutOff(v):
		return soleTime, true
	}
	return 0, true
}

// mayReplace reports whether this host may take the address over from the host named in h, a record just read from the store. That host
// must have been suspect for the delay that judge's verdict requires, plus deferral.
func (s *succession) mayReplace(f *Feature, address netip.Addr, h cnm.RouteHolder, deferral time.Duration) bool {
	var waited time.Duration
	if sameTerm(h, s.holder) && !s.suspected.IsZero() {
		waited = time.Since(s.suspected)
	}
	delay, replaces := s.judge(f, address, h).delay(f.Core.View())
	return replaces && waited >= delay+deferral
}

// isolated reports whether several other hosts are all down. The fault is then more likely this host's.
func isolated(v *cnm.View) bool { return len(nodes(v)) > 1 && cutOff(v) }

// isFit reports whether another host is up, and is a candidate for a routed address that can answer at it.
func (f *Feature) isFit(address netip.Addr, hostID string) bool {
	node := nodeByID(f.Core.View(), hostID)
	if node == nil || node.Down {
		return false
	}
	f.mu.Lock()
	d := f.declared[address]
	f.mu.Unlock()
	c, _ := candidacy(*node, address)
	return c.Routed && c.Problem == "" && (d == nil || d.admits(*node))
}

func nodeByID(v *cnm.View, id string) *cnm.Node {
	for _, node := range nodes(v) {
		if node.ID == id {
			return &node
		}
	}
	return nil
}
