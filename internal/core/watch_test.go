package core_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// watched is a host that counts its observations, and whose notifications the test sends.
type watched struct {
	*kerneltest.Fake
	observations atomic.Int64
	notify       func(owners []string)
	// isBroken makes all changes fail.
	isBroken atomic.Bool
}

func (h *watched) Apply(ctx context.Context, changes netstate.Changes) error {
	if h.isBroken.Load() {
		return errors.New("out of memory")
	}
	return h.Fake.Apply(ctx, changes)
}

func (h *watched) Watch(_ context.Context, notify func(owners []string)) error {
	h.notify = notify
	return nil
}

func (h *watched) Observe(ctx context.Context, namespaces ...string) ([]netstate.Part, error) {
	h.observations.Add(1)
	return h.Fake.Observe(ctx, namespaces...)
}

// newWatchedCore returns a core that watches its host, and has the networks "web" and "db".
func newWatchedCore(t *testing.T, log slog.Handler) (*made, *watched) {
	m := newCore(t)
	host := &watched{Fake: m.host}
	m.Core = core.New(host, m.store, slog.New(log))
	m.Use(m.first)
	for _, name := range []string{"web", "db"} {
		if err := m.create(t, name); err != nil {
			t.Fatal(err)
		}
	}

	m.Watch(t.Context(), func(func(context.Context)) {})
	t.Cleanup(m.Queue.Start(t.Context()))
	return m, host
}

func TestLinkRepairBacksOffWhileItsNetworkIsLocked(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		m, host := newWatchedCore(t, slog.DiscardHandler)

		const locked = 10 * time.Second
		err := m.RepairWith(t.Context(), []string{"web"}, func(*cnm.View, *cnm.Change, *cnm.Network) bool {
			m.host.Vanish("", "br-web")
			host.notify([]string{""})
			time.Sleep(locked)
			return false
		})
		if count := host.observations.Load(); err != nil || count > 250 {
			t.Errorf("the kernel was observed %d times in %s: %v", count, locked, err)
		}
		time.Sleep(200 * time.Millisecond)
		if !strings.Contains(m.links(t), "br-web") {
			t.Errorf("after the lock was released, the host has\n%s", m.links(t))
		}
	})
}

func TestFailedRepairIsRetriedQuietly(t *testing.T) {
	starts := map[string]func(*testing.T, *made, *watched){
		"after a notification": func(_ *testing.T, _ *made, host *watched) { host.notify([]string{""}) },
		"after a restart": func(t *testing.T, m *made, _ *watched) {
			var r core.Repair
			if m.Repair(t.Context(), &r) == nil {
				t.Error("the repair has not failed")
			}
			m.RetryRepair(&r)
		},
	}

	for name, start := range starts {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				var log kerneltest.Log
				m, host := newWatchedCore(t, slog.NewTextHandler(&log, nil))
				host.isBroken.Store(true)
				m.host.Vanish("", "br-web")
				start(t, m, host)

				time.Sleep(time.Hour)
				if count := host.observations.Load(); count > 150 || strings.Count(log.String(), "\n") != 1 {
					t.Errorf("in an hour, the kernel was observed %d times, and the log has\n%s", count, log.String())
				}

				host.isBroken.Store(false)
				time.Sleep(2 * time.Minute)
				if !strings.Contains(m.links(t), "br-web") {
					t.Errorf("after the fault has ended, the host has\n%s", m.links(t))
				}

				host.observations.Store(0)
				time.Sleep(time.Hour)
				if count := host.observations.Load(); count > 0 {
					t.Errorf("after the repair, the kernel was observed %d times", count)
				}
			})
		})
	}
}

// A parent link that returns must be used at once, however long it has been missing.
func TestNotificationSkipsTheBackoffOfAFailure(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		m, host := newWatchedCore(t, slog.DiscardHandler)
		host.isBroken.Store(true)
		m.host.Vanish("", "br-web")
		host.notify([]string{"network/web"})
		time.Sleep(time.Hour)

		host.isBroken.Store(false)
		host.notify([]string{"network/web"})
		time.Sleep(100 * time.Millisecond)
		if !strings.Contains(m.links(t), "br-web") {
			t.Errorf("the host has\n%s", m.links(t))
		}
	})
}

func TestSharedLinkConcernsOnlyItsNetworks(t *testing.T) {
	m, host := newWatchedCore(t, slog.DiscardHandler)

	if _, _, err := m.RestoreOwner(t.Context(), "parent/eth0.10"); err != nil || host.observations.Load() > 0 {
		t.Errorf("the loss of a link that no network uses has caused %d observations: %v", host.observations.Load(), err)
	}
}

// A feature may wait in Reserve for another commit, as for a policy's. That commit's work is not another program's.
func TestRepairObservesAfterTheFeaturesLocks(t *testing.T) {
	m := newCore(t)
	if err := m.create(t, "web"); err != nil {
		t.Fatal(err)
	}
	parts, err := m.Parts(m.View(), core.All(m.View()))
	if err != nil {
		t.Fatal(err)
	}

	m.host.Vanish("", "br-web")
	m.first.wait = func() { err = m.host.Apply(t.Context(), netstate.Diff(nil, parts)) }

	if restored, _, failure := m.RestoreOwner(t.Context(), "network/web"); restored || errors.Join(err, failure) != nil {
		t.Errorf("restored: %t, %v", restored, errors.Join(err, failure))
	}
}

// A commit of many networks during a repair must not make the repair read the host once for each.
func TestRepairSharesItsNewSnapshot(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		m, host := newWatchedCore(t, slog.DiscardHandler)
		names := []string{"a", "b", "c", "d", "e", "f"}
		for _, name := range names {
			if err := m.create(t, name); err != nil {
				t.Fatal(err)
			}
		}

		var before int64
		var commitErr error
		repair := &core.Repair{DryRun: true, Progress: func(done, _ int, _ string) {
			if done == 1 {
				commitErr = m.RepairWith(t.Context(), names, func(*cnm.View, *cnm.Change, *cnm.Network) bool { return true })
				before = host.observations.Load()
			}
		}}
		err := errors.Join(m.Repair(t.Context(), repair), commitErr)

		if count := host.observations.Load() - before; err != nil || count != 1 {
			t.Errorf("after the commit, the kernel was observed %d times, want once: %v", count, err)
		}
	})
}
