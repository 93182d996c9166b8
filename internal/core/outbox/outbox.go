// Package outbox delivers messages to other processes at least once. A recipient may be down, and this process may be
// killed before delivery, so each message is stored first and deleted once it is delivered. Messages must be
// idempotent.
package outbox

import (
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
	// trying holds the keys of the messages that Try is delivering now, and that have not been dropped meanwhile.
	trying map[string]bool
	// wake signals Run that there is a new message. Its capacity is 1.
	wake chan struct{}
}

// New returns an outbox that has nothing to send yet.
func New(store Store, deliver Deliver, log *slog.Logger) *Outbox {
	return &Outbox{store: store, deliver: deliver, log: log, open: make(map[string]*cnm.Message), kept: make(map[string]bool), trying: make(map[string]bool), wake: make(chan struct{}, 1)}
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
	delete(o.trying, m.Key())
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

// Try attempts to deliver each queued message once, and reports whether any remain queued. Once a recipient proves
// unreachable, Try skips its remaining messages, to avoid delaying the messages for other recipients.
func (o *Outbox) Try(ctx context.Context) (left bool) {
	o.mu.Lock()
	messages := make([]*cnm.Message, 0, len(o.open))
	for _, key := range slices.Sorted(maps.Keys(o.open)) { // key order puts messages about endpoints before those about their networks
		messages, o.trying[key] = append(messages, o.open[key]), true
	}
	clear(o.open)
	o.mu.Unlock()
	away := make(map[string]bool)
	for _, m := range messages {
		again := away[m.To()]
		if !again {
			err := o.result(ctx, m, o.deliver(ctx, m))
			again, away[m.To()] = err != nil, IsAway(err)
		}
		o.mu.Lock()
		if _, newer := o.open[m.Key()]; again && !newer && o.trying[m.Key()] {
			o.open[m.Key()] = m
		}
		delete(o.trying, m.Key())
		o.mu.Unlock()
		left = left || again
	}
	return left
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
