package floating

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/backoff"
)

const (
	// confirmTime is the longest time from asking the store whether this host is the holder to starting the command. A
	// successor waits that much longer than the command's time limit.
	confirmTime = 5 * time.Second
	// resignTime is the timeout for telling the store that this host is no longer the holder.
	resignTime = 2 * time.Second
	// firstRetry and lastRetry bound the pause after a failed command. Providers limit the rate of API calls.
	firstRetry, lastRetry = time.Second, 30 * time.Second
	// firstReread and lastReread bound the pause after a failed request to the store.
	firstReread, lastReread = 250 * time.Millisecond, 2 * time.Second
)

// router runs this host's side of one routed floating address. It keeps the address on the loopback link, takes the
// place of a holder that has failed, and runs the host's command while it is the holder. Except for stale, its fields may
// be used only by its own goroutine.
type router struct {
	*candidate
	route cnm.RoutedAddress
	// stale is true if the store's record may differ from holder.
	stale atomic.Bool
	succession
	relief

	// problem says why the host cannot answer at the address, and unconfirmed why the store's record could not be read.
	problem, unconfirmed string
	// uplinkFault says why the host cannot answer outside clients. formerError is the command's error at the end of this
	// host's last term as holder. It is empty if an uplink fault caused that error.
	uplinkFault, formerError string
	reread                   backoff.Backoff
	duty
}

// stage is this host's progress in routing the address to itself.
type stage int

const (
	// standby means that the host is not the holder.
	standby stage = iota
	// pending means that the host is the holder, but its command has not succeeded yet in this term.
	pending
	// repeating means that the holder's command has succeeded, but must run again, because an earlier holder's command could
	// still undo it.
	repeating
	// settled means that the host is the holder, and has nothing left to do.
	settled
)

// duty is what is left to do for the holder of one term.
type duty struct {
	stage stage
	// attemptAt is when the command must next run, in the stages pending and repeating. repeatAt is the time after which no
	// earlier holder's command can still be running.
	attemptAt, repeatAt time.Time
	retry               backoff.Backoff
	commandError        string
}

func (d *duty) hasAttempt() bool { return d.stage == pending || d.stage == repeating }
func (d *duty) due() bool        { return d.hasAttempt() && !time.Now().Before(d.attemptAt) }

func startRouter(ctx context.Context, f *Feature, route cnm.RoutedAddress) *candidate {
	r := &router{route: route, reread: backoff.Backoff{First: firstReread, Max: lastReread}}
	r.candidate = newCandidate(f, cnm.Candidacy{Address: route.Address, Routed: true})
	r.stale.Store(true)
	f.Core.Queue.Add(kindPublish, "")
	return r.start(ctx, r.run)
}

func (r *router) run(ctx context.Context) {
	var watch sync.WaitGroup
	defer watch.Wait()
	watch.Go(func() {
		r.feature.Store.WatchHolders(ctx, func() {
			r.stale.Store(true)
			r.wake()
		})
	})
	for ctx.Err() == nil {
		woken := r.listen(ctx)
		next := r.step(ctx)
		r.report()
		if next.IsZero() {
			<-woken.Done()
		} else {
			_ = backoff.Sleep(woken, time.Until(next)) // the loop checks ctx
		}
	}
	if errors.Is(context.Cause(ctx), errWithdrawn) {
		r.withdraw(context.WithoutCancel(ctx))
	}
}

// step does what is due, and returns when to do so again. The zero time means only after a change.
func (r *router) step(ctx context.Context) (next time.Time) {
	if err := errors.Join(r.answer(ctx), r.checkUplink(ctx)); err != nil {
		next = time.Now().Add(failurePause)
	}
	if isolated(r.feature.Core.View()) { // the holder's silence then says nothing about the holder
		r.since = time.Now()
	}
	r.observeHolder()
	if r.stale.Swap(false) || r.due() || r.resigns() || r.suspects(r.holder) || r.relieves() {
		asked := time.Now()
		if !r.consult(ctx) {
			return time.Now().Add(r.reread.Next())
		}
		if r.due() && time.Since(asked) < confirmTime { // or this process has stalled, and must ask again
			r.attempt(ctx)
		}
	} else {
		r.suspected = time.Time{}
	}
	switch {
	case r.hasAttempt():
		return r.attemptAt
	case !r.suspected.IsZero():
		return time.Now().Add(suspectPause)
	case r.ailment != sound && next.IsZero():
		return r.reliefAt()
	}
	return next
}

func (r *router) self() string  { return r.feature.Core.View().Self().ID }
func (r *router) holds() bool   { return r.stage != standby }
func (r *router) resigns() bool { return r.holds() && r.problem != "" }

// suspects reports whether this host is a standby that could take over, and its verdict on the holder in h is not "present".
func (r *router) suspects(h cnm.RouteHolder) bool {
	return h.Host != r.self() && r.problem == "" && !r.feature.isFit(r.address, h.Host)
}

// answer keeps the address on the loopback link, or sets r.problem. After an error, it is worth trying again.
func (r *router) answer(ctx context.Context) error {
	f := r.feature
	segments, err := f.Segments.Segments(ctx, r.address)
	if err != nil { // a failed lookup does not mean that the address is gone
		return err
	}
	at := locate(segments, r.address)
	if r.problem = at.obstacle(f.Core.View(), r.address); r.problem == "" && at.heldOn == netstate.LoopbackLink {
		return nil
	}
	r.stopAnswering(ctx) // also if another program has removed the address, or the next write would see no difference
	if r.problem != "" {
		return nil
	}
	if err = f.hold(ctx, r.address, netstate.LoopbackLink); err != nil && ctx.Err() == nil {
		r.problem = err.Error()
		r.stopAnswering(ctx)
	}
	return err
}

// checkUplink updates r.uplinkFault. If the check itself fails, the field keeps its value.
func (r *router) checkUplink(ctx context.Context) error {
	if r.feature.linkOf(r.address) == "" { // the kernel routes only from its own addresses
		r.uplinkFault = ""
		return nil
	}
	uplink, err := r.feature.Segments.Uplink(ctx, r.address)
	if err == nil {
		r.uplinkFault = uplinkFault(uplink)
	}
	return err
}

func (r *router) stopAnswering(ctx context.Context) {
	if r.feature.linkOf(r.address) != "" {
		_ = r.feature.hold(ctx, r.address, "") // on error, hold queues a retry, and the queue logs failures
	}
}

// consult reads the store's record with quorum, and changes it if this host is to become the holder or to resign. It
// reports whether it has succeeded.
func (r *router) consult(ctx context.Context) bool {
	limited, cancel := context.WithTimeout(ctx, confirmTime)
	defer cancel()
	holder, err := r.feature.Store.EditHolder(limited, r.address, r.edit)
	if err != nil {
		r.stale.Store(true)
		r.unconfirmed, r.suspected, r.relief = err.Error(), time.Time{}, relief{}
		return false
	}
	r.reread.Reset()
	changed := !sameTerm(holder, r.holder)
	r.unconfirmed = ""
	r.note(holder, r.suspects(holder))
	if changed {
		r.relief = relief{}
	}
	r.observeHolder()
	switch {
	case changed && holder.Host == r.self():
		r.duty = duty{stage: pending, attemptAt: time.Now(), retry: backoff.Backoff{First: firstRetry, Max: lastRetry}}
		if holder.Earlier > 0 {
			r.repeatAt = time.Now().Add(confirmTime + holder.Earlier)
		}
		r.feature.Log.Info("this host now holds a floating address", "address", r.address, "term", holder.Term)
	case changed && r.holds():
		r.formerError = ""
		if r.uplinkFault == "" {
			r.formerError = r.commandError
		}
		r.duty = duty{}
		r.feature.Log.Info("this host no longer holds a floating address", "address", r.address)
	}
	return true
}

// edit is the callback for [Store.EditHolder].
func (r *router) edit(h *cnm.RouteHolder) {
	switch {
	case r.problem != "":
		r.resign(h)
	case h.Host == r.self():
		h.Timeout = r.route.Timeout
		if sameTerm(*h, r.holder) && !time.Now().Before(r.repeatAt) {
			h.Earlier = 0
		}
	case r.mayReplace(r.feature, r.address, *h, r.deferral()), sameTerm(*h, r.holder) && r.relieves():
		h.Host, h.Term, h.Timeout, h.Earlier = r.self(), h.Term+1, r.route.Timeout, max(h.Timeout, h.Earlier)
	}
}

func (r *router) resign(h *cnm.RouteHolder) {
	if h.Host == r.self() {
		h.Host, h.Term = "", h.Term+1
	}
}

// attempt runs the command once, and schedules the next run.
func (r *router) attempt(ctx context.Context) {
	r.report()
	start := time.Now()
	limited, cancel := context.WithTimeoutCause(ctx, r.route.Timeout, fmt.Errorf("timed out after %s", r.route.Timeout))
	defer cancel()
	name, err := r.feature.Core.Hostname()
	if err == nil {
		err = r.feature.Commands.RunCommand(limited, r.route.Command, []string{"DNET_FLOATING_ADDRESS=" + r.address.String(), "DNET_FLOATING_HOST=" + name})
	}
	switch {
	case ctx.Err() != nil:
	case err != nil:
		r.commandError, r.attemptAt = err.Error(), time.Now().Add(r.retry.Next())
	default:
		r.feature.Log.Info("the command has routed a floating address to this host", "address", r.address)
		r.stage, r.commandError = settled, ""
		r.retry.Reset()
		if start.Before(r.repeatAt) {
			r.stage, r.attemptAt = repeating, r.repeatAt
		}
	}
}

// withdraw lets another host take over at once, and removes the address.
func (r *router) withdraw(ctx context.Context) {
	if !withoutQuorum(r.feature.Core.View()) {
		limited, cancel := context.WithTimeout(ctx, resignTime)
		defer cancel()
		_, _ = r.feature.Store.EditHolder(limited, r.address, r.resign) // or the others take over once they miss this candidate
	}
	ctx, cancel := context.WithTimeout(ctx, releaseTime)
	defer cancel()
	r.stopAnswering(ctx)
}

func (r *router) candidacy() cnm.Candidacy {
	is := cnm.Candidacy{Address: r.address, Routed: true, Problem: r.problem, Fault: r.uplinkFault, CommandError: r.formerError}
	if r.holds() {
		is.Held, is.Term, is.Pending, is.CommandError = true, r.holder.Term, r.stage == pending, r.commandError
	}
	return is
}

func (r *router) report() {
	r.setStatus(status{Candidacy: r.candidacy(), route: r.holder, unconfirmed: r.unconfirmed})
}
