package core_test

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/faketime"
	"github.com/docker/libnetwork/internal/util/undo"
)

// rekeying is a host whose overlay networks share a link that is named after its key. It is also the core's only feature.
type rekeying struct {
	kernel.Host
	t     *testing.T
	core  *core.Core
	store cnm.Store
	// observed, if it is not nil, is called once after the next observation.
	observed func()
	// applied, if it is not nil, is called in a commit of Self, after the kernel has changed and before the record is published.
	applied func() error
}

func (h *rekeying) Reserve(_ context.Context, _ *undo.Stack, _ *cnm.View, c *cnm.Change) error {
	if c.Self.Is != nil && h.applied != nil {
		c.BeforePublish(func(context.Context) error { return h.applied() })
	}
	return nil
}

func (*rekeying) Follow(context.Context, *cnm.View, *cnm.Change) {}

func (*rekeying) Parts(v *cnm.View, c *cnm.Change) ([]netstate.Part, error) {
	if (len(c.Networks) == 0 && c.Self.Is == nil) || len(v.Networks()) == 0 {
		return nil, nil
	}
	return keyLink(v.Self().WireGuard[0].Name, v.Self().MTU), nil
}

func (h *rekeying) Observe(ctx context.Context, namespaces ...string) ([]netstate.Part, error) {
	parts, err := h.Host.Observe(ctx, namespaces...)
	if then := h.observed; then != nil {
		h.observed = nil
		then()
	}
	return parts, err
}

func keyLink(key string, mtu int) []netstate.Part {
	return []netstate.Part{{Owner: cnm.ParentOwner(key), Links: []netstate.Link{{Name: key, Kind: netstate.Bridge, MTU: mtu}}}}
}

func newRekeying(t *testing.T) *rekeying {
	h := &rekeying{Host: kerneltest.NewFake(), t: t, store: memory.New()}
	h.core = core.New(h, h.store, slog.New(slog.DiscardHandler))
	h.core.Use(h)
	h.ok(h.rekey("old"))
	h.ok(h.core.CreateNetwork(t.Context(), &cnm.Network{Schema: cnm.SchemaVersion, ID: "web", Name: "web", TunnelID: 5000}, false))
	return h
}

func (h *rekeying) ok(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Error(err)
	}
}

func (h *rekeying) rekey(key string) error {
	return h.core.SetSelf(h.t.Context(), func(self *cnm.Self) { self.WireGuard = []cnm.WireGuardLink{{Name: key}} }, cnm.KeyValue{Key: "key", Value: []byte(key)})
}

func (h *rekeying) differences() []core.Difference {
	r := &core.Repair{DryRun: true}
	h.ok(h.core.Repair(h.t.Context(), r))
	h.ok(h.core.RepairKept(h.t.Context(), r))
	return r.Differences
}

func TestRepairDuringChangeOfSelf(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		h, found := newRekeying(t), make(chan []core.Difference, 1)
		h.applied = func() error {
			go func() { found <- h.differences() }()
			faketime.Wait()
			return nil
		}
		h.ok(h.rekey("new"))
		if got := <-found; len(got) > 0 {
			t.Errorf("the state between two steps is reported as drift: %v", got)
		}
	})
}

func TestChangeOfSelfDuringRepair(t *testing.T) {
	h := newRekeying(t)
	h.observed = func() { h.ok(h.rekey("new")) }
	if got := h.differences(); len(got) > 0 {
		t.Errorf("the state before the change is reported as drift: %v", got)
	}
	h.ok(h.Apply(t.Context(), netstate.Diff(keyLink("new", 0), keyLink("old", 0))))
	if got := h.differences(); len(got) != 2 {
		t.Errorf("differences are %v, want the missing link and the stale one", got)
	}
}

func TestRepairKeptDuringChangeOfSelf(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		h, scope, r := newRekeying(t), core.Scope{Kind: "peers"}, &core.Repair{DryRun: true}
		repaired := make(chan error, 1)
		h.applied = func() error {
			h.core.Hold(scope, core.OnHost(netstate.Encryption{Link: "gone"}))
			go func() { repaired <- h.core.RepairKept(t.Context(), r) }()
			faketime.Wait()
			h.core.Hold(scope, core.Kept{})
			return nil
		}
		h.ok(h.rekey("new"))
		if err := <-repaired; err != nil || len(r.Differences) > 0 {
			t.Errorf("the peers of a replaced link are reported as drift: %v, %v", r.Differences, err)
		}
	})
}

func TestFailedChangeOfSelfIsRolledBack(t *testing.T) {
	h, inUse := newRekeying(t), errors.New("the port is in use")
	h.applied = func() error { return inUse }
	if err := h.rekey("new"); !errors.Is(err, inUse) {
		t.Fatalf("got %v, want %v", err, inUse)
	}
	var stored []byte
	h.ok(h.store.View(t.Context(), func(tx cnm.Tx) (err error) { stored, err = tx.Get("key"); return err }))
	if key, drift := h.core.View().Self().WireGuard[0].Name, h.differences(); key != "old" || string(stored) != "old" || len(drift) > 0 {
		t.Errorf("the key is %q in the view and %q in the store, and the kernel differs by %v", key, stored, drift)
	}
}

func TestUnderlayChangesEvenIfTheCommitFails(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		h, underlay := newRekeying(t), cnm.Underlay{Address: netip.MustParseAddr("192.0.2.7"), MTU: 1400}
		ctx, cancel := context.WithCancel(t.Context())
		defer h.core.Queue.Start(ctx)()
		defer cancel()
		h.applied = func() error {
			return errors.Join(errors.New("no room"), h.Apply(ctx, netstate.Diff(keyLink("old", 0), nil)))
		}
		if h.core.SetUnderlay(ctx, func(self *cnm.Self) { self.Underlay = underlay }) == nil {
			t.Error("the failure is not reported")
		}
		faketime.Wait()
		if got, drift := h.core.View().Self().Underlay, h.differences(); got != underlay || len(drift) > 0 {
			t.Errorf("the underlay is %+v, and the kernel differs by %v", got, drift)
		}
	})
}
