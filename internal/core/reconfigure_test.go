package core_test

import (
	"context"
	"log/slog"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/faketime"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/undo"
)

// rekeying is a host whose overlay networks share a link that is named after its key. It is also the core's only feature.
type rekeying struct {
	kernel.Host
	t    *testing.T
	core *core.Core
	key  string
	// observed, if it is not nil, is called once after the next observation.
	observed func()
}

func (*rekeying) Reserve(context.Context, *undo.Stack, *cnm.View, *cnm.Change) error { return nil }
func (*rekeying) Follow(context.Context, *cnm.View, *cnm.Change)                     {}

func (h *rekeying) Parts(v *cnm.View, c *cnm.Change) ([]netstate.Part, error) {
	if len(c.Networks) == 0 || len(v.Networks()) == 0 {
		return nil, nil
	}
	return keyLink(h.key), nil
}

func (h *rekeying) Observe(ctx context.Context, namespaces ...string) ([]netstate.Part, error) {
	parts, err := h.Host.Observe(ctx, namespaces...)
	if then := h.observed; then != nil {
		h.observed = nil
		then()
	}
	return parts, err
}

func keyLink(key string) []netstate.Part {
	return []netstate.Part{{Owner: cnm.ParentOwner(key), Links: []netstate.Link{{Name: key, Kind: netstate.Bridge}}}}
}

func newRekeying(t *testing.T) *rekeying {
	h := &rekeying{Host: kerneltest.NewFake(), t: t, key: "old"}
	h.core = core.New(h, memory.New(), slog.New(slog.DiscardHandler))
	h.core.Use(h)
	h.ok(h.core.CreateNetwork(t.Context(), &cnm.Network{Schema: cnm.SchemaVersion, ID: "web", Name: "web", TunnelID: 5000}, false))
	return h
}

func (h *rekeying) ok(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Error(err)
	}
}

// rekey changes the desired state, calls between, and then changes the kernel.
func (h *rekeying) rekey(between func()) {
	done, err := h.core.Reconfigure(h.t.Context())
	if err != nil {
		h.t.Fatal(err)
	}
	defer done()
	h.key = "new"
	between()
	h.ok(h.Apply(h.t.Context(), netstate.Diff(keyLink("old"), keyLink("new"))))
}

func (h *rekeying) differences() []core.Difference {
	r := &core.Repair{DryRun: true}
	h.ok(h.core.Repair(h.t.Context(), r))
	h.ok(h.core.RepairKept(h.t.Context(), r))
	return r.Differences
}

func TestRepairDuringReconfiguration(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		h, found := newRekeying(t), make(chan []core.Difference, 1)
		h.rekey(func() {
			go func() { found <- h.differences() }()
			faketime.Wait()
		})
		if got := <-found; len(got) > 0 {
			t.Errorf("the state between two steps is reported as drift: %v", got)
		}
	})
}

func TestReconfigurationDuringRepair(t *testing.T) {
	h := newRekeying(t)
	h.observed = func() { h.rekey(func() {}) }
	if got := h.differences(); len(got) > 0 {
		t.Errorf("the state before the change is reported as drift: %v", got)
	}
	h.ok(h.Apply(t.Context(), netstate.Diff(keyLink("new"), keyLink("old"))))
	if got := h.differences(); len(got) != 2 {
		t.Errorf("differences are %v, want the missing link and the stale one", got)
	}
}

func TestRepairKeptDuringReconfiguration(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		h, scope, r := newRekeying(t), core.Scope{Kind: "peers"}, &core.Repair{DryRun: true}
		repaired := make(chan error, 1)
		h.rekey(func() {
			h.core.Hold(scope, core.OnHost(netstate.Encryption{Link: "gone"}))
			go func() { repaired <- h.core.RepairKept(t.Context(), r) }()
			faketime.Wait()
			h.core.Hold(scope, core.Kept{})
		})
		if err := <-repaired; err != nil || len(r.Differences) > 0 {
			t.Errorf("the peers of a replaced link are reported as drift: %v, %v", r.Differences, err)
		}
	})
}
