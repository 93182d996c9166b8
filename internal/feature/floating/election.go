package floating

import (
	"bytes"
	"context"
	"crypto/sha256"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// A standby takes the address of a holder that has failed after 2*watchPause + claims*claimPause at most: 1.75 s.
const (
	// watchPause is the pause between a standby's probes of the holder.
	watchPause = 500 * time.Millisecond
	// claims is how many claims must stay unanswered (PROBE_NUM, RFC 5227 section 1.1), and claimPause the wait after each.
	claims, claimPause = 3, 250 * time.Millisecond
	// alertPause replaces both pauses for alertTime after the holder's daemon has stopped. That outlasts systemd's default stop timeout.
	alertPause, alertTime = 20 * time.Millisecond, 2 * time.Minute
	// holdPause is the pause between the holder's messages.
	holdPause = time.Second
	// memory is how long a message from the holder or a standby counts as recent.
	memory = 3 * holdPause
	// announcements is how often a new holder tells the neighbours.
	announcements = 4
	// mostConflicts is how many of its messages in a row the holder lets another machine answer. A host whose daemon runs settles
	// the conflict sooner.
	mostConflicts = 3
	// mostCutOff is for how many of its messages the holder may reach no other host while a standby does.
	mostCutOff = 5
)

// election is this host's state in the election for one address.
type election struct {
	held bool
	// term is the holder's.
	term   uint16
	cutOff bool
	// next is when tick is due.
	next time.Time

	// A standby follows holder since followed, and has last had its ElectionHold at advertised. Holder is zero if nobody has answered.
	holder               netstate.MAC
	followed, advertised time.Time
	// asked is true while an ElectionWatch is unanswered, and claimed counts the unanswered claims after it.
	asked   bool
	claimed int
	// alertUntil ends the use of alertPause.
	alertUntil time.Time

	// watched is when the holder was last probed by a standby, and watchedFit by one that is not cut off.
	watched, watchedFit time.Time
	// rival has answered for the address since the last tick. Objected is true if an ElectionHold has been sent in reply.
	rival    netstate.MAC
	objected bool
	// probed is true once an ElectionHold has asked for rivals. An announcement before that could take a rival's clients.
	probed bool
	// conflicts and cutOffs count the ticks in a row with these conditions.
	conflicts, cutOffs int
	// announcements are still to be sent.
	announcements int
	// ownMACs are those of this host's other links on the segment.
	ownMACs map[netstate.MAC]bool
}

func recent(t time.Time) bool { return !t.IsZero() && time.Since(t) < memory }

func (e *election) message(kind netstate.ElectionKind, to netstate.MAC) netstate.ElectionMessage {
	return netstate.ElectionMessage{Kind: kind, MAC: to, Term: e.term, Watched: recent(e.watched), CutOff: e.cutOff}
}

func (e *elector) hear(ctx context.Context, m netstate.ElectionMessage) {
	switch {
	case m.MAC == e.segment.MAC || m.MAC.IsZero() || e.ownMACs[m.MAC]:
	case e.held:
		e.hearAsHolder(ctx, m)
	default:
		e.hearAsStandby(m)
	}
}

func (e *elector) tick(ctx context.Context) {
	if e.held {
		e.tickAsHolder(ctx)
	} else {
		e.tickAsStandby(ctx)
	}
}

// hearAsStandby stays with a holder for as long as that answers, so that the one with standbys wins when a partition heals.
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
			e.asked = e.send(netstate.ElectionWatch, e.holder)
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
	e.asked, e.claimed, e.problem = false, 0, ""
}

func (e *elector) tickAsStandby(ctx context.Context) {
	pause, needed := claimPause, claims
	if e.cutOff { // leave it to a host that reaches backends elsewhere
		needed += 2
	}
	switch {
	case !e.holder.IsZero() && !e.asked:
		e.send(netstate.ElectionWatch, e.holder)
		e.asked, pause = true, watchPause
	case e.claimed >= needed:
		e.take(ctx)
		return
	default:
		if err := e.socket.Send(e.message(netstate.ElectionClaim, netstate.MAC{})); err != nil {
			e.problem = err.Error()
			break
		}
		e.claimed++
	}
	if time.Now().Before(e.alertUntil) {
		pause = alertPause
	}
	e.next = time.Now().Add(pause)
}

func (e *elector) hearAsHolder(ctx context.Context, m netstate.ElectionMessage) {
	switch m.Kind {
	case netstate.ElectionAnswer:
		e.rival = m.MAC
	case netstate.ElectionWatch:
		if e.watched = time.Now(); !m.CutOff {
			e.watchedFit = e.watched
		}
	case netstate.ElectionHold:
		if e.outranks(m) {
			e.release(ctx, "another host holds it too")
			e.hearAsStandby(m)
		} else if !e.objected {
			e.objected = e.send(netstate.ElectionHold, netstate.MAC{})
		}
	case netstate.ElectionLeave: // another holder has yielded, and some neighbours still send to it
		if e.announcements == 0 {
			e.announcements = announcements
			e.announce()
		}
	case netstate.ElectionClaim: // the kernel answers it
	}
}

// outranks reports whether the sender of a claim, or another holder, has the better right to the address. Of two holders, the one
// with standbys wins, and then the later one, so that the address does not move back.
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
	// The hash spreads addresses over the hosts.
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
	case e.conflicts >= mostConflicts:
		e.release(ctx, "another machine answers for it")
		e.follow(rival)
		if nodeAt(e.feature.Core.View(), e.address, rival) != nil { // its daemon is stopped, and cannot announce it
			_ = e.socket.Announce(rival) // a neighbour that misses it asks again
		}
		return
	case e.cutOffs >= mostCutOff:
		e.release(ctx, "this host reaches no other host")
		return
	case e.conflicts > 0:
		e.announcements = announcements // once the rival is gone
	case e.announcements > 0 && e.probed:
		e.announce()
	}
	e.probed = e.send(netstate.ElectionHold, netstate.MAC{})
	e.next = time.Now().Add(holdPause)
}

// countIf returns the length of a run of true conditions.
func countIf(condition bool, before int) int {
	if condition {
		return before + 1
	}
	return 0
}
