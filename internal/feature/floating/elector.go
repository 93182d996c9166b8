package floating

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// locatePause is the pause after a failure to read the host's addresses or to open the election socket.
	locatePause = time.Second
	// failurePause is how long this host waits after failing to configure the floating address. The pause gives another
	// host the chance to take the address.
	failurePause = 5 * time.Second
	// releaseTime is the timeout for removing an address from the kernel.
	releaseTime = 10 * time.Second
)

// elector runs this host's side of the election for one floating address on a LAN segment, and applies the result to the
// kernel. Its fields may be used only by its own goroutine.
type elector struct {
	*candidate
	election
	faults
	segment netstate.Segment
	// socket sends and receives election messages. It is nil while the host cannot take part.
	socket sys.ElectionSocket
	// problem says why the host cannot take the address; empty if it can.
	problem string
}

// startElector starts the election goroutine for an address. heldOn is the link on which an earlier process left the
// address, or empty.
func startElector(ctx context.Context, f *Feature, address netip.Addr, heldOn string) *candidate {
	e := &elector{candidate: newCandidate(f, cnm.Candidacy{Address: address, Held: heldOn != ""})}
	if heldOn != "" {
		e.role, e.segment.Link = holding, heldOn
	}
	return e.start(ctx, func(ctx context.Context) {
		for ctx.Err() == nil {
			woken := e.listen(ctx)
			for e.locate(ctx); ctx.Err() == nil; {
				e.step(ctx, woken)
				if woken.Err() != nil {
					break
				}
			}
		}
		e.finish(ctx)
	})
}

// step waits for the next messages or timer, and acts on them. It stops waiting when woken is done.
func (e *elector) step(ctx, woken context.Context) {
	e.report()
	if e.socket == nil {
		<-woken.Done()
		return
	}
	// Act on the timer only if it had already expired before the read below began. Otherwise a stall of this process
	// would look like silence from the host that has the address.
	due := !time.Now().Before(e.next)
	messages, err := e.socket.Receive(woken, e.next)
	if ctx.Err() != nil {
		return
	} else if err != nil { // for example, the link was set down
		e.closeSocket()
		time.AfterFunc(claimPause, e.wake)
		return
	}
	e.cutOff = cutOff(e.feature.Core.View()) || e.feature.refused()
	for _, m := range messages {
		e.hear(ctx, m)
	}
	if due && !time.Now().Before(e.next) {
		e.tick(ctx)
	}
}

// cutOff reports whether there are other hosts, and all of them are down.
func cutOff(v *cnm.View) bool {
	others := nodes(v)
	return len(others) > 0 && !slices.ContainsFunc(others, func(n cnm.Node) bool { return !n.Down })
}

// refused reports whether the cluster store denies access to this host, as it does after the host is removed from the
// cluster. Liveness probes cannot detect a removal, because removed hosts may still reach each other.
func (f *Feature) refused() bool {
	c := f.Core.View().Cluster()
	return c != nil && c.Outage == cnm.Forbidden
}

// locate finds the link that connects this host to the floating address's LAN segment. If the link is unusable, locate
// releases the address. It also opens or closes the election socket as needed.
func (e *elector) locate(ctx context.Context) {
	segments, err := e.feature.Segments.Segments(ctx, e.address)
	if err != nil { // a failed lookup does not mean that the link is gone
		time.AfterFunc(locatePause, e.wake)
		return
	}
	at := locate(segments, e.address)
	problem := at.obstacle(e.feature.Core.View(), e.address)
	if problem == "" && at.Link != "" && !at.Carrier {
		problem = fmt.Sprintf("link %q is down", at.Link)
	}
	usable := at.Link != "" && problem == ""
	if e.held() && (!usable || at.heldOn != at.Link) {
		e.release(ctx, cmp.Or(problem, "this host has lost its link or the address"))
	}
	if !usable || at.Segment != e.segment {
		e.closeSocket()
	}
	e.segment = at.Segment
	if !usable {
		e.problem = problem
	} else if e.socket == nil {
		e.open(ctx)
	}
}

// open opens the election socket. A host that already holds the floating address keeps the address.
func (e *elector) open(ctx context.Context) {
	socket, err := e.feature.Segments.Election(ctx, e.segment, e.address)
	if err != nil {
		e.problem = err.Error()
		time.AfterFunc(locatePause, e.wake)
		return
	}
	e.socket, e.problem = socket, ""
	if !e.held() {
		e.election = election{}
	}
	e.announcements = 1 // announce once, because the link's MAC address may have changed
}

func (e *elector) closeSocket() {
	if e.socket != nil {
		_ = e.socket.Close() // ignore the error: the socket has no unsent data
		e.socket = nil
	}
}

// take adds the floating address to the link. It first broadcasts an ElectionHold to stop other hosts' claims, because
// configuring the kernel may be slow.
func (e *elector) take(ctx context.Context) {
	e.election = election{term: e.term + 1, cutOff: e.cutOff, probed: true, announcements: announcements}
	e.send(netstate.ElectionHold, netstate.MAC{})
	e.role, e.problem = holding, ""
	if err := e.feature.hold(ctx, e.address, e.segment.Link); err != nil {
		e.release(ctx, err.Error())
		e.problem, e.next = err.Error(), time.Now().Add(failurePause)
		return
	}
	e.feature.Log.Info("this host now holds a floating address", "address", e.address, "link", e.segment.Link)
	e.announce()
	e.next, e.moves = time.Now().Add(claimPause), append(e.moves, time.Now())
}

// release removes the floating address from the link, and tells the standby hosts.
func (e *elector) release(ctx context.Context, reason string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTime)
	defer cancel()
	_ = e.feature.hold(ctx, e.address, "") // on error, hold queues a retry, and the queue logs failures
	e.feature.Log.Info("this host has released a floating address", "address", e.address, "reason", reason)
	e.send(netstate.ElectionLeave, netstate.MAC{})
	e.election = election{term: e.term, cutOff: e.cutOff, next: time.Now().Add(watchPause)}
	e.moves = append(e.moves, time.Now())
}

// finish cleans up when this host stops taking part in the election for a floating address. If the host holds the
// address but is no longer a candidate, finish releases the address. If the daemon is merely stopping, the address stays
// configured. finish then tells the standby hosts to probe faster, in case the whole host is shutting down.
func (e *elector) finish(ctx context.Context) {
	if e.held() && errors.Is(context.Cause(ctx), errWithdrawn) {
		e.release(ctx, errWithdrawn.Error())
	} else if e.held() {
		e.send(netstate.ElectionLeave, netstate.MAC{})
	}
	e.closeSocket()
}

// send sends an election message, and reports whether it succeeded.
func (e *elector) send(kind netstate.ElectionKind, to netstate.MAC) bool {
	return e.socket != nil && e.socket.Send(e.message(kind, to)) == nil
}

func (e *elector) announce() {
	e.announcements--
	_ = e.socket.Announce(e.segment.MAC) // ignore the error: announcements repeat, and a neighbour that misses them all resolves the address again
}

// report updates the snapshot in e.status.
func (e *elector) report() {
	is := status{Candidacy: cnm.Candidacy{Address: e.address, MAC: e.segment.MAC, Held: e.held(), Problem: e.problem}, onSegment: e.segment.Link != ""}
	if e.socket != nil { // only then is this method called again when a fault has passed
		e.observeFaults()
		is.Fault = e.fault()
	}
	if e.socket != nil && !e.held() {
		is.holder, is.advertised = e.holder, recent(e.advertised)
	}
	// Wait a moment before reporting that a machine outside the cluster has the floating address. The machine may be a
	// cluster host whose election messages or store record have not arrived yet. It may also be a cluster host that has
	// just sent ElectionLeave and has already withdrawn its record.
	unidentified := !is.advertised && !recent(e.followed) && time.Now().After(e.alertUntil)
	if !is.holder.IsZero() && unidentified && nodeAt(e.feature.Core.View(), e.address, is.holder) == nil {
		is.Problem = fmt.Sprintf("another machine (%s) answers for it", is.holder)
	}
	e.setStatus(is)
}
