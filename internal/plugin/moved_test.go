package plugin_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// Docker Engine keeps trying the old address of a plugin for as long as lookups overlap. Callers
// that arrive after the plugin has moved must not share that failure.
func TestForeignPluginMoves(t *testing.T) {
	for name, moves := range map[string]bool{"moved": true, "still down": false} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				var started, running atomic.Int32
				giveUp := make(chan struct{})
				r := plugin.New(plugin.Options{Find: func(string, string) (plugin.Client, error) {
					defer running.Add(-1)
					if overlaps, first := running.Add(1) > 1, started.Add(1) == 1; moves && !first && !overlaps {
						return &engine{}, nil
					}
					<-giveUp
					return nil, errors.New("connection refused")
				}})
				if _, err := r.Wait(plugin.NoRetry(t.Context()), "mesh", "NetworkDriver"); !errors.Is(err, cnm.Unavailable) {
					t.Fatalf("at the start: %v", err)
				}
				const callers = 3
				results := make(chan error, callers)
				for range callers {
					go func() {
						_, err := r.Get(context.Background(), "mesh", "NetworkDriver")
						results <- err
					}()
				}
				faketime.Wait()
				giveUp <- struct{}{}
				faketime.Wait()
				close(giveUp)
				for range callers {
					if err := <-results; (moves && err != nil) || (!moves && !errors.Is(err, cnm.NotFound)) {
						t.Errorf("got %v", err)
					}
				}
				if got := started.Load(); !moves && got != 2 {
					t.Errorf("%d lookups, want the callers to share a second one", got)
				}
				if err := r.Close(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
