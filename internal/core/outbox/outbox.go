// Package outbox sends messages that other processes must get, sooner or later. A process may be
// away when there is something to say, and this one may be killed before the message has
// arrived. So a message is recorded first, and deleted when it has arrived. Sending it twice is
// harmless.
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

// Store records messages.
type Store interface {
	// WriteMessages commits changes of messages, at once.
	WriteMessages(ctx context.Context, pairs ...cnm.Pair[cnm.Message]) error
}

// Deliver sends a message to its process.
type Deliver func(context.Context, *cnm.Message) error

// ErrKeep is for a message whose subject has not ended yet.
var ErrKeep = errors.New("keep the message")

// How long to wait before a process that could not be reached is tried again: longer each time.
const (
	firstRetry = time.Second
	lastRetry  = time.Minute
)

// Outbox sends messages. It is safe for concurrent use; New makes one.
type Outbox struct {
	store   Store
	deliver Deliver
	log     *slog.Logger

	mu   sync.Mutex // guards the maps
	open map[string]*cnm.Message
	kept map[string]bool
	// trying has the keys of the messages that Try has taken out of open, and that were not dropped since.
	trying map[string]bool
	// wake has room for one.
	wake chan struct{}
}

// New returns an outbox that has nothing to send yet.
func New(store Store, deliver Deliver, log *slog.Logger) *Outbox {
	return &Outbox{store: store, deliver: deliver, log: log, open: make(map[string]*cnm.Message), kept: make(map[string]bool), trying: make(map[string]bool), wake: make(chan struct{}, 1)}
}

// Call is a call by which another process makes or allocates something for a change.
type Call struct {
	// Do makes the call, and Undo takes it back.
	Do, Undo func(context.Context) error
	// Open reports whether an error of Do leaves open what was done.
	Open func(error) bool
	// Back is the message that has the same effect as Undo: it is recorded before Do, and
	// deleted with the change.
	Back *cnm.Message
}

// Make makes a call. If the change fails, or the result of the call is unknown, the call is
// taken back, at once or as soon as the process can be reached.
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

// Made is the second half of Make, for a call that has been made, and whose message is recorded.
func (o *Outbox) Made(u *undo.Stack, change *cnm.Change, call Call) {
	change.Messages = append(change.Messages, cnm.Pair[cnm.Message]{Was: call.Back})
	u.Push("roll back at "+call.Back.To(), func(ctx context.Context) error {
		if err := o.result(ctx, call.Back, call.Undo(ctx)); err != nil {
			o.later(call.Back, err)
		}
		return nil
	})
}

// Record records a message that nothing sends before the process ends.
func (o *Outbox) Record(ctx context.Context, m *cnm.Message) error {
	return o.store.WriteMessages(ctx, cnm.Pair[cnm.Message]{Is: m})
}

// Keep remembers a recorded message whose subject has not ended yet.
func (o *Outbox) Keep(m *cnm.Message) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.kept[m.Key()] = true
}

// Recorded reports whether a message of that key was kept.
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

// Send tries to send a recorded message at once. If the process is away, Run goes on trying.
func (o *Outbox) Send(ctx context.Context, m *cnm.Message) {
	if err := o.result(ctx, m, o.deliver(ctx, m)); err != nil {
		o.later(m, err)
	}
}

func (o *Outbox) later(m *cnm.Message, err error) {
	o.log.Warn("cannot deliver a message; retrying", "to", m.To(), "about", m.Subject(), "error", err)
	o.add(m)
}

// Load takes over messages that earlier processes left.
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
	default: // it is running already
	}
}

// Run sends the open messages, until ctx is done.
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

// Try sends each open message once, and reports whether one is left. A process that cannot be
// reached is tried once: messages to others do not wait for each of its own.
func (o *Outbox) Try(ctx context.Context) (left bool) {
	o.mu.Lock()
	messages := make([]*cnm.Message, 0, len(o.open))
	for _, key := range slices.Sorted(maps.Keys(o.open)) { // endpoints before their networks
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

// result deletes a message unless it is to be sent again: then it returns an error.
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

// IsAway reports whether there was no answer.
func IsAway(err error) bool { return errors.Is(err, cnm.Unavailable) || errors.Is(err, cnm.Timeout) }
