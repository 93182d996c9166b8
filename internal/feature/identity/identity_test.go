package identity

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/util/faketime"
	"github.com/docker/libnetwork/internal/util/undo"
)

func newCore(t *testing.T, later ...cnm.Feature) *core.Core {
	log := slog.New(slog.DiscardHandler)
	c := core.New(kerneltest.NewFake(), memory.New(), log)
	c.Use(append([]cnm.Feature{New(NewClaims(), new(providers.Set))}, later...)...)
	if err := c.CreateNetwork(t.Context(), &cnm.Network{ID: "n1", Name: "shop"}, false); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestNamesAreUniqueUntilDeleted(t *testing.T) {
	c, ctx := newCore(t), t.Context()
	web := &cnm.Endpoint{ID: "e1", Name: "web", NetworkID: "n1"}
	for i, step := range []struct {
		err     error
		refused bool
	}{
		{c.CreateNetwork(ctx, &cnm.Network{ID: "n2", Name: "shop"}, false), true},
		{c.CreateNetwork(ctx, &cnm.Network{ID: "n2", Name: "other"}, false), false},
		{c.CreateEndpoint(ctx, web), false},
		{c.CreateEndpoint(ctx, &cnm.Endpoint{ID: "e2", Name: "web", NetworkID: "n1"}), true},
		{c.CreateEndpoint(ctx, &cnm.Endpoint{ID: "e2", Name: "web", NetworkID: "n2"}), false},
		{c.DeleteNetwork(ctx, "n1", false), true},
		{c.DeleteEndpoint(ctx, web, false), false},
		{c.DeleteNetwork(ctx, "n1", false), false},
		{c.CreateNetwork(ctx, &cnm.Network{ID: "n3", Name: "shop"}, false), false},
	} {
		if (step.err != nil) != step.refused {
			t.Errorf("step %d: want refused %v, got %v", i, step.refused, step.err)
		}
	}
}

func TestRefusedEndpointClaimsNothing(t *testing.T) {
	c, mac := newCore(t), netstate.MAC{2, 0, 0, 0, 0, 1}
	if err := c.CreateEndpoint(t.Context(), &cnm.Endpoint{ID: "e1", Name: "web", NetworkID: "n1", MAC: mac}); err != nil {
		t.Fatal(err)
	}
	if err := c.CreateEndpoint(t.Context(), &cnm.Endpoint{ID: "e2", Name: "db", NetworkID: "n1", MAC: mac}); !errors.Is(err, cnm.Exists) {
		t.Errorf("a second endpoint with the MAC address: %v", err)
	}
	if err := c.CreateEndpoint(t.Context(), &cnm.Endpoint{ID: "e2", Name: "db", NetworkID: "n1"}); err != nil {
		t.Errorf("the name of the refused endpoint is not free: %v", err)
	}
}

// slowPlugin takes a minute to allocate the addresses of the endpoint "slow", and to release them.
type slowPlugin struct{}

func (slowPlugin) Reserve(_ context.Context, _ *undo.Stack, _ *cnm.View, c *cnm.Change) error {
	if len(c.Endpoints) > 0 && c.Endpoints[0].Is != nil && c.Endpoints[0].Is.ID == "slow" {
		<-time.After(time.Minute)
	}
	return nil
}

func (slowPlugin) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

func (slowPlugin) Follow(_ context.Context, _ *cnm.View, c *cnm.Change) {
	if len(c.Endpoints) > 0 && c.Endpoints[0].Is == nil && c.Endpoints[0].Was.ID == "slow" {
		<-time.After(time.Minute)
	}
}

func TestClaimsOfADeletedEndpointAreAwaited(t *testing.T) {
	for name, next := range map[string]func(context.Context, *core.Core) error{
		"network": func(ctx context.Context, c *core.Core) error { return c.DeleteNetwork(ctx, "n1", false) },
		"name": func(ctx context.Context, c *core.Core) error {
			return c.CreateEndpoint(ctx, &cnm.Endpoint{ID: "e2", Name: "web", NetworkID: "n1"})
		},
	} {
		faketime.Test(t, func(t *testing.T) {
			c, web, done := newCore(t, slowPlugin{}), &cnm.Endpoint{ID: "slow", Name: "web", NetworkID: "n1"}, make(chan error)
			go func() { done <- c.CreateEndpoint(t.Context(), web) }()
			faketime.Wait()
			if active, _ := errors.AsType[*cnm.ActiveEndpointsError](c.DeleteNetwork(t.Context(), "n1", false)); active == nil || !slices.Equal(active.Endpoints, []string{"web"}) {
				t.Errorf("beside an endpoint that is being created: %v", active)
			}
			created := <-done
			go func() { done <- c.DeleteEndpoint(t.Context(), web, false) }()
			faketime.Wait()
			brief, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if err := next(brief, c); !errors.Is(err, cnm.Timeout) {
				t.Errorf("%s, with a deadline: %v", name, err)
			}
			if err := errors.Join(created, next(t.Context(), c), <-done); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}
