package gateway

import (
	"log/slog"
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestGatewayEndpointFollowsTheNeedForIt(t *testing.T) {
	ctx, log := t.Context(), slog.New(slog.DiscardHandler)
	c := core.New(kerneltest.NewFake(), memory.New(), log)
	c.Use(&Feature{Core: c, Log: log})
	sb := &cnm.Sandbox{ID: "s", ContainerID: "app"}
	c.Learn(&cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Is: &cnm.Network{ID: "n", Name: "shop"}}}, Sandboxes: []cnm.Pair[cnm.Sandbox]{{Is: sb}}})
	join := func(ep cnm.Endpoint) error {
		ep.Name, ep.NetworkID = ep.ID, "n"
		return c.Join(ctx, core.Attachment{Endpoint: &ep, NewEndpoint: true, Sandbox: sb})
	}
	want := func(when string, err error, networks ...string) {
		t.Helper()
		var got []string
		for _, ep := range c.View().Members(sb.ID) {
			if IsGateway(c.View(), ep) {
				got = append(got, c.View().Network(ep.NetworkID).Name)
			}
		}
		if err != nil || !slices.Equal(got, networks) {
			t.Fatalf("%s: the gateway networks are %q, want %q: %v", when, got, networks, err)
		}
	}
	want("with an internal network", join(cnm.Endpoint{ID: "internal"}))
	want("with an overlay network", join(cnm.Endpoint{ID: "overlay", SeeksGateway: true}), Network)
	want("with IPv6", join(cnm.Endpoint{ID: "six", SeeksGateway: true, IPv6: netip.MustParsePrefix("fd00::2/64")}), network6)
	want("with a default route of its own", join(cnm.Endpoint{ID: "bridge", Gateway4: netip.MustParseAddr("172.17.0.1")}))
	want("after losing that", c.DeleteEndpoint(ctx, c.View().Endpoint("bridge"), true), network6)
}
