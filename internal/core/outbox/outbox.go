// Package outbox delivers messages to other processes at least once. A recipient may be down, and this process may be
// killed before delivery, so each message is stored first and deleted once it is delivered. Messages must be
// idempotent.
package outbox

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Store persists outbox messages.
type Store interface {
	// WriteMessages adds and deletes messages in one transaction.
	WriteMessages(ctx context.Context, pairs ...cnm.Pair[cnm.Message]) error
}

// Deliver sends a message to its recipient.
type Deliver func(context.Context, *cnm.Message) error

// ErrKeep is returned by a Deliver function if the resource that the message would release is still in use. The message
// stays stored, and is not retried.
var ErrKeep = errors.New("keep the message")

// Initial and maximum backoff before an unreachable recipient is retried.
const (
	firstRetry = time.Second
	lastRetry  = time.Minute
)

// Outbox delivers stored messages and retries failed ones. It is safe for concurrent use. Create one with New.
type Outbox struct {
	store   Store
	deliver Deliver
	log     *slog.Logger

	mu   sync.Mutex // guards the maps
	open map[string]*cnm.Message
	kept map[string]bool
	// attempts has the queued messages that are being delivered now.
	attempts map[string]*attempt
	// wake signals Run that there is a new message. Its capacity is 1.
	wake chan struct{}
}

// attempt is one delivery of a queued message.
type attempt struct {
	message *cnm.Message
	// isDropped is true if the message has been dropped meanwhile. The outbox's mutex guards it.
	isDropped bool

	// done is closed when err is set. err is nil unless the message must be retried.
	done chan struct{}
	err  error
}

// New returns an outbox that has nothing to send yet.
func New(store Store, deliver Deliver, log *slog.Logger) *Outbox {
	return &Outbox{store: store, deliver: deliver, log: log, open: make(map[string]*cnm.Message), kept: make(map[string]bool), attempts: make(map[string]*attempt), wake: make(chan struct{}, 1)}
}

// Call is a request that makes another process, such as a plugin, create or allocate a resource for a change.
type Call struct {
	// Do makes the call, and Undo reverses it.
	Do, Undo func(context.Context) error
	// Open takes an error from Do, and reports whether the call may have taken effect despite that error. A timeout is one
	// example.
	Open func(error) bool
	// Back is an outbox message whose delivery has the same effect as Call.Undo. The message is stored before Call.Do
	// runs, and deleted when the change commits.
	Back *cnm.Message
}

// Make runs call.Do, after storing the message that reverses it (call.Back). The call is reversed if the change later
// fails, or if call.Do fails with an unknown outcome. If the recipient is unreachable, the reversal waits until it is
// reachable again.
func (o *Outbox) Make(ctx context.Context, u *undo.Stack, change *cnm.Change, call Call) error {
	if err := o.store.WriteMessages(ctx, cnm.Pair[cnm.Message]{Is: call.Back}); err != nil {
		return err
	}
	if err := call.Do(ctx); err != nil {
		if call.Open(err) {
			o.add(call.Back)
		} else {
			o.drop(ctx, call.Back)
		}
		return err
	}
	o.Made(u, change, call)
	return nil
}

// Made registers the rollback of a call that has already succeeded and whose rollback message is stored. If the change
// commits, the message is deleted. If the change fails, the call is reversed.
func (o *Outbox) Made(u *undo.Stack, change *cnm.Change, call Call) {
	change.Messages = append(change.Messages, cnm.Pair[cnm.Message]{Was: call.Back})
	u.Push("roll back at "+call.Back.To(), func(ctx context.Context) error {
		if err := o.result(ctx, call.Back, call.Undo(ctx)); err != nil {
			o.later(call.Back, err)
		}
		return nil
	})
}

// Record stores a message without queueing it for delivery. A message that is still stored when the daemon restarts is
// delivered then.
func (o *Outbox) Record(ctx context.Context, m *cnm.Message) error {
	return o.store.WriteMessages(ctx, cnm.Pair[cnm.Message]{Is: m})
}

// Keep notes that m is stored but must not be sent yet, because the resource that it would release is still in use.
func (o *Outbox) Keep(m *cnm.Message) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.kept[m.Key()] = true
}

// Recorded reports whether a message with m's key is stored but held back by [Outbox.Keep].
func (o *Outbox) Recorded(m *cnm.Message) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.kept[m.Key()]
}

// Drop deletes a message that need not be sent any more.
func (o *Outbox) Drop(ctx context.Context, m *cnm.Message) {
	o.mu.Lock()
	delete(o.open, m.Key())
	delete(o.kept, m.Key())
	if running := o.attempts[m.Key()]; running != nil {
		running.isDropped = true
	}
	o.mu.Unlock()
	o.drop(ctx, m)
}

func (o *Outbox) drop(ctx context.Context, m *cnm.Message) {
	if err := o.store.WriteMessages(context.WithoutCancel(ctx), cnm.Pair[cnm.Message]{Was: m}); err != nil {
		o.log.Error("delete a delivered message", "to", m.To(), "about", m.Subject(), "error", err)
	}
}

// Send tries to deliver a stored message immediately. If the recipient is unreachable, Run retries it.
func (o *Outbox) Send(ctx context.Context, m *cnm.Message) {
	if err := o.result(ctx, m, o.deliver(ctx, m)); err != nil {
		o.later(m, err)
	}
}

func (o *Outbox) later(m *cnm.Message, err error) {
	o.log.Warn("cannot deliver a message; retrying", "to", m.To(), "about", m.Subject(), "error", err)
	o.add(m)
}

// Load queues the messages that earlier processes left undelivered.
func (o *Outbox) Load(messages []*cnm.Message) {
	for _, m := range messages {
		o.add(m)
	}
}

func (o *Outbox) add(m *cnm.Message) {
	o.mu.Lock()
	if _, newer := o.open[m.Key()]; !newer {
		o.open[m.Key()] = m
	}
	o.mu.Unlock()
	select {
	case o.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// Run delivers queued messages, retrying with backoff, until ctx is done.
func (o *Outbox) Run(ctx context.Context) {
	retry := backoff.Backoff{First: firstRetry, Max: lastRetry}
	for {
		left := o.Try(ctx)
		var again <-chan time.Time
		if left {
			again = time.After(retry.Next())
		} else {
			retry.Reset()
		}
		select {
		case <-ctx.Done():
			return
		case <-again:
		case <-o.wake:
		}
	}
}

// Try attempts to deliver each queued message once, and reports whether any remain queued.
func (o *Outbox) Try(ctx context.Context) (left bool) {
	return o.Flush(ctx, func(*cnm.Message) bool { return true }) != nil
}

// Flush attempts to deliver the queued messages that match, and returns the errors of those that remain queued. Once a
// recipient proves unreachable, Flush skips its remaining messages, to avoid delaying the messages for other recipients.
func (o *Outbox) Flush(ctx context.Context, matches func(*cnm.Message) bool) error {
	o.mu.Lock()
	queued := maps.Clone(o.open)
	for key, running := range o.attempts {
		queued[key] = cmp.Or(queued[key], running.message)
	}
	o.mu.Unlock()

	var errs []error
	away := make(map[string]bool)

	for _, key := range slices.Sorted(maps.Keys(queued)) { // key order puts messages about endpoints before those about their networks
		if m := queued[key]; matches(m) && !away[m.To()] {
			err := o.deliverQueued(ctx, key)
			errs, away[m.To()] = append(errs, err), IsAway(err)
		}
	}

	return errors.Join(errs...)
}

// deliverQueued attempts to deliver the message with a key, if one is queued. A message has one attempt at a time.
// Callers that wait for an attempt share the next one, so that they do not each wait out an unreachable recipient in turn.
func (o *Outbox) deliverQueued(ctx context.Context, key string) error {
	for hasWaited := false; ; hasWaited = true {
		a, isOwn := o.beginAttempt(key)

		switch {
		case a == nil:
			return nil
		case isOwn:
			o.runAttempt(ctx, a)
			return a.err
		}

		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-a.done:
		}

		if hasWaited {
			return a.err
		}
	}
}

// beginAttempt returns the running attempt for a key, or else a new one that the caller must run. It returns nil if no
// such message is queued.
func (o *Outbox) beginAttempt(key string) (a *attempt, isOwn bool) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.attempts[key] != nil || o.open[key] == nil {
		return o.attempts[key], false
	}

	o.attempts[key] = &attempt{message: o.open[key], done: make(chan struct{})}
	delete(o.open, key)

	return o.attempts[key], true
}

// runAttempt delivers an attempt's message, and queues it again if it must be retried.
func (o *Outbox) runAttempt(ctx context.Context, a *attempt) {
	defer close(a.done)

	if a.err = o.deliver(ctx, a.message); a.err == nil || ctx.Err() == nil { // a caller that gives up is no refusal
		a.err = o.result(ctx, a.message, a.err)
	}

	o.mu.Lock()
	defer o.mu.Unlock()

	key := a.message.Key()
	if _, newer := o.open[key]; a.err != nil && !newer && !a.isDropped {
		o.open[key] = a.message
	}
	delete(o.attempts, key)
}

// result handles err, the outcome of delivering m. If the delivery must be retried, result returns err. If err is
// ErrKeep, m stays stored but is not retried. In all other cases m is deleted.
func (o *Outbox) result(ctx context.Context, m *cnm.Message, err error) error {
	switch {
	case errors.Is(err, ErrKeep):
		o.Keep(m)
		return nil
	case IsAway(err) || errors.Is(err, cnm.Conflict):
		return err
	case err != nil:
		o.log.Error("a message was refused; not retrying", "to", m.To(), "about", m.Subject(), "error", err)
	}
	o.drop(ctx, m)
	return nil
}

// IsAway reports whether err means that the recipient did not answer.
func IsAway(err error) bool { return errors.Is(err, cnm.Unavailable) || errors.Is(err, cnm.Timeout) }
