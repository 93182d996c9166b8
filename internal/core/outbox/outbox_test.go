package outbox_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core/outbox"
	"github.com/docker/libnetwork/internal/util/faketime"
	"github.com/docker/libnetwork/internal/util/undo"
)

var (
	away   = cnm.E("", cnm.Unavailable, errors.New("no answer"))
	refuse = cnm.E("", cnm.Invalid, errors.New("never heard of it"))
)

// records are what is recorded of messages, by their keys.
type records map[string]bool

func (r records) WriteMessages(_ context.Context, pairs ...cnm.Pair[cnm.Message]) error {
	for _, p := range pairs {
		if p.Is != nil {
			r[p.Is.Key()] = true
		} else {
			delete(r, p.Was.Key())
		}
	}
	return nil
}

// post is an outbox whose messages meet with answers, by the process that they are for.
type post struct {
	*outbox.Outbox
	records records
	answers map[string]error
	sent    []string
}

func newPost() *post {
	p := &post{records: records{}, answers: make(map[string]error)}
	p.Outbox = outbox.New(p.records, func(_ context.Context, m *cnm.Message) error {
		p.sent = append(p.sent, m.Key())
		return p.answers[m.Driver]
	}, slog.New(slog.DiscardHandler))
	return p
}

func message(driver, endpoint string) *cnm.Message {
	m := &cnm.Message{Driver: driver, Network: &cnm.Network{ID: "n"}, Ended: true}
	if endpoint != "" {
		m.Endpoint = &cnm.Endpoint{ID: endpoint}
	}
	return m
}

func (p *post) want(t *testing.T, sent, recorded []string) {
	t.Helper()
	if diff := cmp.Diff(sent, p.sent); diff != "" {
		t.Errorf("sent (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(recorded, slices.Sorted(maps.Keys(p.records))); diff != "" {
		t.Errorf("recorded (-want +got):\n%s", diff)
	}
	p.sent = nil
}

// TestAway: a process that is away is tried once each time, and when it is back gets the messages about
// endpoints before those about their networks; what another refuses is not sent again.
func TestAway(t *testing.T) {
	p := newPost()
	p.answers["a"], p.answers["b"] = away, refuse
	for _, m := range []*cnm.Message{message("a", ""), message("a", "one"), message("a", "two"), message("b", "three")} {
		if err := p.Record(t.Context(), m); err != nil {
			t.Fatal(err)
		}
		p.Load([]*cnm.Message{m})
	}
	if left := p.Try(t.Context()); !left {
		t.Error("nothing is left to be sent")
	}
	p.want(t, []string{"driver/a/endpoint/one", "driver/b/endpoint/three"}, []string{"driver/a/endpoint/one", "driver/a/endpoint/two", "driver/a/network/n"})
	p.answers["a"] = nil
	if left := p.Try(t.Context()); left {
		t.Error("something is left to be sent")
	}
	p.want(t, []string{"driver/a/endpoint/one", "driver/a/endpoint/two", "driver/a/network/n"}, nil)
}

// TestCalls: a call is recorded before it is made. Where it is open whether the process did its part, and
// where a later step fails, that is taken back.
func TestCalls(t *testing.T) {
	for _, test := range []struct {
		name           string
		call, undo     error
		fails          bool // a later step
		undone         bool
		sent, recorded []string
	}{
		{name: "made", recorded: []string{"driver/a/endpoint/one"}}, // deleted with the change's commit
		{name: "refused", call: refuse},
		{name: "no answer", call: away, sent: []string{"driver/a/endpoint/one"}},
		{name: "later step", fails: true, undone: true},
		{name: "later step, and away then", fails: true, undone: true, undo: away, sent: []string{"driver/a/endpoint/one"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			p, change, undone := newPost(), &cnm.Change{}, false
			func() (err error) {
				var u undo.Stack
				defer u.OnError(t.Context(), &err)
				err = p.Make(t.Context(), &u, change, outbox.Call{
					Do: func(context.Context) error {
						if !p.records["driver/a/endpoint/one"] {
							t.Error("the call is made before it is recorded")
						}
						return test.call
					},
					Undo: func(context.Context) error { undone = true; return test.undo },
					Open: outbox.IsAway, Back: message("a", "one"),
				})
				if err == nil && test.fails {
					err = errors.New("the disk is full")
				}
				return err
			}() //nolint:errcheck // what becomes of the call counts
			if undone != test.undone {
				t.Errorf("taken back: %v", undone)
			}
			p.Try(t.Context())
			p.want(t, test.sent, test.recorded)
			if made := len(change.Messages) > 0; made != (test.call == nil) {
				t.Errorf("the change deletes %d messages", len(change.Messages))
			}
		})
	}
}

// TestFlushWaitsForARunningAttempt: a caller that needs a message delivered first must not pass it while another sends it.
func TestFlushWaitsForARunningAttempt(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		stored, answers := records{}, make(chan error)
		o := outbox.New(stored, func(ctx context.Context, _ *cnm.Message) error {
			select {
			case err := <-answers:
				return err
			case <-ctx.Done():
				return ctx.Err()
			}
		}, slog.New(slog.DiscardHandler))

		m := message("a", "one")
		stored[m.Key()] = true
		o.Load([]*cnm.Message{m, message("b", "two")})

		results := make(chan error, 4)
		flush := func(ctx context.Context) {
			go func() { results <- o.Flush(ctx, func(m *cnm.Message) bool { return m.Driver == "a" }) }()
			faketime.Wait()
		}
		want := func(what string, count int, wanted error) {
			t.Helper()
			faketime.Wait()
			if len(results) != count {
				t.Fatalf("%s: %d calls have returned, want %d", what, len(results), count)
			}
			for range count {
				if err := <-results; !errors.Is(err, wanted) || stored[m.Key()] != (wanted != nil) {
					t.Errorf("%s: got %v, want %v; the message is stored: %t", what, err, wanted, stored[m.Key()])
				}
			}
		}

		ctx, cancel := context.WithCancel(t.Context())
		flush(ctx)
		flush(t.Context())
		flush(t.Context())
		want("during the first attempt", 0, nil)

		cancel()
		want("the first caller gives up", 1, context.Canceled)

		answers <- away
		want("the others share one attempt", 2, away)

		flush(t.Context())
		flush(t.Context())
		answers <- nil
		want("the recipient is back", 2, nil)
	})
}
