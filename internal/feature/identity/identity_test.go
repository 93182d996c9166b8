package identity

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/registry/providers"
)

func newCore(t *testing.T) *core.Core {
	log := slog.New(slog.DiscardHandler)
	c := core.New(kerneltest.NewFake(), memory.New(), log)
	c.Use(New(NewClaims(), new(providers.Set)))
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
