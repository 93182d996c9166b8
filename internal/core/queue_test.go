package core_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/util/faketime"
)

func startQueue(t *testing.T, q *core.Queue) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	wait := q.Start(ctx)
	return func() { cancel(); wait() }
}

func TestQueueRetriesWithBackoff(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		q, start := core.NewQueue(slog.New(slog.DiscardHandler)), time.Now()
		attempts := make(chan time.Duration, 100)
		q.Handle("kind", func(_ context.Context, id string) error {
			if id == "unknown" {
				return core.ErrPending
			}
			attempts <- time.Since(start)
			if len(attempts) < 8 {
				return errors.New("refused")
			}
			return nil
		})
		q.Add("kind", "broken")
		q.Add("kind", "unknown")
		defer startQueue(t, q)()
		faketime.Wait()
		if got := q.Failures(); len(got) != 1 || got[0].ID != "broken" {
			t.Errorf("failures: %v", got)
		}
		time.Sleep(time.Minute)
		faketime.Wait()
		var got []int64
		for range len(attempts) {
			got = append(got, (<-attempts).Milliseconds())
		}
		if want := []int64{0, 250, 750, 1750, 3750, 7750, 12750, 17750}; !slices.Equal(got, want) || q.Failures() != nil {
			t.Errorf("attempts at %v ms, want %v; failures: %v", got, want, q.Failures())
		}
	})
}

func TestQueueWaitIdle(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		q, start := core.NewQueue(slog.New(slog.DiscardHandler)), time.Now()
		q.Handle("first", func(context.Context, string) error { time.Sleep(time.Second); q.Add("second", ""); return nil })
		q.Handle("second", func(context.Context, string) error { time.Sleep(time.Second); return errors.New("refused") })
		q.Add("first", "")
		if err := q.WaitIdle(t.Context()); err != nil {
			t.Errorf("before Start: %v", err)
		}
		defer startQueue(t, q)()
		short, cancel := context.WithTimeout(t.Context(), time.Second/2)
		defer cancel()
		if err := q.WaitIdle(short); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "first") {
			t.Errorf("while a scope is applied: %v", err)
		}
		if err := q.WaitIdle(t.Context()); err != nil || time.Since(start) != 2*time.Second {
			t.Errorf("idle after %s, want after both scopes and before the retry: %v", time.Since(start), err)
		}
	})
}

func TestQueueIsolatesStalledScopes(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		q, runs := core.NewQueue(slog.New(slog.DiscardHandler)), make(chan string, 100)
		release := make(chan struct{})
		q.Handle("kind", func(_ context.Context, id string) error {
			runs <- id
			if id == "stalled" {
				<-release
			}
			return nil
		})
		defer startQueue(t, q)()
		q.Add("kind", "stalled")
		faketime.Wait()
		for range 5 {
			q.Add("kind", "stalled")
		}
		q.Wait(t.Context(), "kind", "other")
		faketime.Wait()
		if !q.Busy("kind", "stalled") || q.Busy("kind", "other") || len(runs) != 2 {
			t.Errorf("%d runs while one scope stalls, want 2", len(runs))
		}
		close(release)
		faketime.Wait()
		if len(runs) != 3 {
			t.Errorf("%d runs, want one more for the five additions", len(runs))
		}
	})
}
