package floating

import (
	"bytes"
	"context"
	"crypto/sha256"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// Timing of the election. The holder is the host that has the floating address, and the other candidates are standbys.
// A standby takes over from a failed holder within 2*watchPause + claims*claimPause, which is 1.75 s.
const (
	// watchPause is the interval between a standby's probes of the host that has the address.
	watchPause = 500 * time.Millisecond
	// claims is how many broadcast probes must go unanswered before a host takes the address (PROBE_NUM, RFC 5227
	// section 1.1). claimPause is the wait after each.
	claims, claimPause = 3, 250 * time.Millisecond
	// alertPause is the interval at which standby hosts probe the floating address's holder after the holder's daemon
	// has stopped. It replaces watchPause and claimPause, and is short because the holder may be shutting down.
	// alertTime is how long alertPause applies. It is longer than systemd's default stop timeout.
	alertPause, alertTime = 20 * time.Millisecond, 2 * time.Minute
	// holdPause is the interval between the ElectionHold messages of the host that has the address.
	holdPause = time.Second
	// memory is how long an election message from another host counts as recent.
	memory = 3 * holdPause
	// announcements is how many gratuitous ARPs or neighbour advertisements a host sends after taking the address.
	announcements = 4
	// maxConflicts is the number of consecutive conflicts after which this host gives up the floating address. A
	// conflict occurs when another machine answers this host's ElectionHold message, and so shows that both have the
	// address. If the other machine runs our daemon, the election settles the conflict sooner.
	maxConflicts = 3
	// maxCutOff is the number of consecutive holdPause intervals after which a host that reaches no other cluster host
	// gives up the address. An interval counts only if a standby on the LAN reports that it does reach other hosts.
	maxCutOff = 5
)

// role is this host's part in the election for one address.
type role int

const (
	// claiming means that the host is a standby that has heard from no holder, and is broadcasting claims on the segment.
	claiming role = iota
	// following means that the host is a standby, and the holder has answered it.
	following
	// probing means that the host is a standby that is waiting for the holder to answer an ElectionWatch.
	probing
	// holding means that the host has the address.
	holding
)

// election is this host's state in the election for one address.
type election struct {
	role role
	// term counts how often the floating address has moved between hosts. The value comes from the latest advertisement
	// by the address's holder.
	term   uint16
	cutOff bool
	// next is the time of the election's next timer step (tick).
	next time.Time

	// holder is the MAC address of the machine that answers for the address while this host is a standby; zero if none
	// has answered.
	holder netstate.MAC
	// followed is the time at which this host first heard from the floating address's current holder. advertised is the
	// time at which the holder's latest ElectionHold message arrived.
	followed, advertised time.Time
	// claimed counts the unanswered ElectionClaim messages that this host has sent since the floating address's holder
	// stopped replying.
	claimed int
	// alertUntil is the end of the period in which this host probes the floating address's holder at the short interval
	// alertPause.
	alertUntil time.Time

	// watched is the time of the last probe from any standby host. watchedFit is the time of the last probe from a
	// standby that can reach other cluster hosts.
	watched, watchedFit time.Time
	// rival is the MAC address of another machine that has answered for the address since the last tick; zero if none.
	rival netstate.MAC
	// objected is true if, since the last timer tick, this host has replied to another machine's ElectionHold message
	// for the same floating address.
	objected bool
	// probed is true once this host has sent an ElectionHold message, which detects other machines that have the
	// floating address. Gratuitous ARPs sent before this check could divert another machine's clients to this host.
	probed bool
	// conflicts counts the consecutive timer ticks in which another machine answered for the floating address. cutOffs
	// counts the consecutive ticks in which this host could reach no other cluster host, although a standby host could.
	conflicts, cutOffs int
	// announcements is the number of gratuitous ARPs or neighbour advertisements still to be sent.
	announcements int
	// ownMACs holds the MAC addresses of this host's other links on the segment.
	ownMACs map[netstate.MAC]bool
}

func (e *election) held() bool { return e.role == holding }

func recent(t time.Time) bool { return !t.IsZero() && time.Since(t) < memory }

func (e *election) message(kind netstate.ElectionKind, to netstate.MAC) netstate.ElectionMessage {
	return netstate.ElectionMessage{Kind: kind, MAC: to, Term: e.term, Watched: recent(e.watched), CutOff: e.cutOff}
}

func (e *elector) hear(ctx context.Context, m netstate.ElectionMessage) {
	switch {
	case m.MAC == e.segment.MAC || m.MAC.IsZero() || e.ownMACs[m.MAC]:
	case e.held():
		e.hearAsHolder(ctx, m)
	default:
		e.hearAsStandby(m)
	}
}

func (e *elector) tick(ctx context.Context) {
	if e.held() {
		e.tickAsHolder(ctx)
	} else {
		e.tickAsStandby(ctx)
	}
}

// hearAsStandby handles an election message while this host does not have the floating address.
//
// Two machines may both have the address, for example after a network partition heals. This host then keeps probing the
// same machine for as long as that machine answers. A stable choice matters, because the machine that the standby hosts
// probe wins the conflict.
func (e *elector) hearAsStandby(m netstate.ElectionMessage) {
	open := m.MAC == e.holder || e.holder.IsZero() || e.claimed > 0
	switch m.Kind {
	case netstate.ElectionAnswer:
		if open {
			e.follow(m.MAC)
		}
	case netstate.ElectionHold:
		if open || !recent(e.advertised) {
			e.follow(m.MAC)
			e.term, e.advertised, e.alertUntil = m.Term, time.Now(), time.Time{}
		}
	case netstate.ElectionLeave:
		if m.MAC == e.holder && !time.Now().Before(e.alertUntil) {
			e.advertised, e.alertUntil, e.next = time.Time{}, time.Now().Add(alertTime), time.Now().Add(alertPause)
			if !e.send(netstate.ElectionWatch, e.holder) {
				e.role = following // the next tick tries again
			} else if e.role == following {
				e.role = probing
			}
		}
	case netstate.ElectionClaim:
		if e.outranks(m) {
			e.claimed = min(e.claimed, 1)
		}
	case netstate.ElectionWatch:
	}
}

func (e *elector) follow(holder netstate.MAC) {
	if holder != e.holder {
		e.holder, e.followed, e.advertised, e.alertUntil = holder, time.Now(), time.Time{}, time.Time{}
	}
	e.role, e.claimed, e.problem = following, 0, ""
}

func (e *elector) tickAsStandby(ctx context.Context) {
	pause, needed := claimPause, claims
	if e.cutOff { // this host reaches no other host, so wait longer and let a better-connected host win
		needed += 2
	}
	switch {
	case e.role == following:
		e.send(netstate.ElectionWatch, e.holder)
		e.role, pause = probing, watchPause
	case e.claimed >= needed:
		e.take(ctx)
		return
	default:
		e.role = claiming
		if err := e.socket.Send(e.message(netstate.ElectionClaim, netstate.MAC{})); err != nil {
			e.problem = err.Error()
			break
		}
		e.claimed++
	}
	if time.Now().Before(e.alertUntil) && e.claimed <= claims { // a cut-off host's extra claims keep their full pause
		pause = alertPause
	}
	e.next = time.Now().Add(pause)
}

func (e *elector) hearAsHolder(ctx context.Context, m netstate.ElectionMessage) {
	switch m.Kind {
	case netstate.ElectionAnswer:
		e.rival = m.MAC
	case netstate.ElectionWatch:
		e.watched = time.Now()
		if !m.CutOff {
			e.watchedFit = e.watched
		}
		if m.MAC == e.double { // only a standby sends this, so that host's record is out of date
			e.rivalry = unrivalled
		}
	case netstate.ElectionHold:
		if e.outranks(m) {
			e.release(ctx, "another host holds it too")
			e.hearAsStandby(m)
		} else if !e.objected {
			e.objected = e.send(netstate.ElectionHold, netstate.MAC{})
		}
	case netstate.ElectionLeave: // another host gave the address up, and some neighbours still send to that host
		if e.announcements == 0 {
			e.announcements = announcements
			e.announce()
		}
	case netstate.ElectionClaim: // nothing to do: the kernel answers probes for an address that it has
	}
}

// outranks reports whether the sender of m wins the floating address against this host. It applies when both hosts
// claim the address, or when both already hold it. Between two holders, the one that the standby hosts are probing
// wins. On a tie, the holder that took the address later (the higher term) wins, so that the address does not move
// back.
func (e *elector) outranks(m netstate.ElectionMessage) bool {
	own := e.message(m.Kind, e.segment.MAC)
	switch {
	case m.Kind == netstate.ElectionClaim && m.CutOff != own.CutOff:
		return own.CutOff
	case m.Kind == netstate.ElectionHold && m.Watched != own.Watched:
		return m.Watched
	case m.Kind == netstate.ElectionHold && m.Term != own.Term:
		return int16(m.Term-own.Term) > 0 // terms wrap around
	}
	// Break the tie with a hash of the floating address and the MAC, so that different addresses go to different hosts.
	theirs, ours := sha256.Sum256(append(e.address.AsSlice(), m.MAC[:]...)), sha256.Sum256(append(e.address.AsSlice(), own.MAC[:]...))
	return bytes.Compare(theirs[:], ours[:]) > 0
}

func (e *elector) tickAsHolder(ctx context.Context) {
	rival := e.rival
	if !rival.IsZero() && e.socket.IsOwn(ctx, rival) {
		if e.ownMACs == nil {
			e.ownMACs = make(map[netstate.MAC]bool)
		}
		e.ownMACs[rival], rival = true, netstate.MAC{}
	}
	e.conflicts, e.cutOffs = countIf(!rival.IsZero(), e.conflicts), countIf(e.cutOff && recent(e.watchedFit), e.cutOffs)
	e.rival, e.objected = netstate.MAC{}, false
	switch {
	case e.conflicts >= maxConflicts:
		e.release(ctx, "another machine answers for it")
		e.follow(rival)
		if nodeAt(e.feature.Core.View(), e.address, rival) != nil { // the rival is a cluster host with a stopped daemon: announce on its behalf
			_ = e.socket.Announce(rival) // ignore the error: a neighbour that misses the announcement resolves the address again
		}
		return
	case e.cutOffs >= maxCutOff:
		e.release(ctx, "this host reaches no other host")
		return
	case e.conflicts > 0:
		e.announcements = announcements // announce the address again once the conflict is over
	case e.announcements > 0 && e.probed:
		e.announce()
	}
	e.probed = e.send(netstate.ElectionHold, netstate.MAC{})
	e.next = time.Now().Add(holdPause)
}

// countIf returns before+1 if condition is true, and 0 otherwise. It counts consecutive occurrences.
func countIf(condition bool, before int) int {
	if condition {
		return before + 1
	}
	return 0
}
