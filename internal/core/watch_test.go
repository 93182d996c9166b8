package core_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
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
}

func (h *watched) Watch(_ context.Context, notify func(owners []string)) error {
	h.notify = notify
	return nil
}

func (h *watched) Observe(ctx context.Context, namespaces ...string) ([]netstate.Part, error) {
	h.observations.Add(1)
	return h.Fake.Observe(ctx, namespaces...)
}

func TestLinkRepairBacksOffWhileItsNetworkIsLocked(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		m := newCore(t)
		host := &watched{Fake: m.host}
		m.Core = core.New(host, m.store, slog.New(slog.DiscardHandler))
		m.Use(m.first)
		for _, name := range []string{"web", "db"} {
			if err := m.create(t, name); err != nil {
				t.Fatal(err)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		m.Watch(ctx, func(func(context.Context)) {})
		running.Go(m.Queue.Start(ctx))

		const locked = 10 * time.Second
		err := m.RepairWith(ctx, "web", func(*cnm.View, *cnm.Change) bool {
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
