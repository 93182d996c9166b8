package engine_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func newConfig(t testing.TB) engine.Config {
	kerneltest.RequireRoot(t)
	return engine.Config{DataDir: t.TempDir(), ExecRoot: t.TempDir(), HostNamespace: kerneltest.NewNamespace(t)}
}

func open(t testing.TB, config engine.Config) *engine.Engine {
	e := fixture.Must[*engine.Engine](t)(engine.Open(t.Context(), config))
	t.Cleanup(e.Close)
	return e
}

func addContainer(t testing.TB, e *engine.Engine, id string, options ...engine.ContainerOption) *engine.Container {
	c := fixture.Must[*engine.Container](t)(e.AddContainer(t.Context(), id, options...))
	t.Cleanup(func() { _ = c.Delete(context.Background()) }) // the test may have deleted it
	return c
}

func TestOpenWithoutPrivileges(t *testing.T) {
	config := newConfig(t)

	var err error
	fixture.OK(t, kerneltest.WithoutCapabilities(func() { _, err = engine.Open(t.Context(), config) }))

	if !errors.Is(err, engine.Forbidden) || !strings.Contains(err.Error(), "call engine.Rootless") {
		t.Errorf("got %v, want Forbidden with advice", err)
	}
	if left, _ := os.ReadDir(config.DataDir); len(left) > 0 {
		t.Errorf("the refused engine has written %v", left)
	}
}

func TestSecondOpen(t *testing.T) {
	config := newConfig(t)
	open(t, config)

	config.LockTimeout = 1
	if _, err := engine.Open(t.Context(), config); !errors.Is(err, engine.Exists) {
		t.Errorf("got %v, want Exists", err)
	}
}

func TestEmbeddedCommandDoesNotRun(t *testing.T) {
	e := open(t, newConfig(t))
	job := addContainer(t, e, "job").Command(t.Context(), "ip", "-oneline", "link", "show", "up")

	if err := job.Cmd.Start(); !errors.Is(err, engine.Invalid) { //nolint:staticcheck // the embedded command is the point
		t.Errorf("starting the embedded command: got %v, want Invalid", err)
	}
}

func TestLookups(t *testing.T) {
	ctx, e := t.Context(), open(t, newConfig(t))
	shop := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "shop"))
	for _, id := range []string{"b", "ab", "c", "a"} {
		addContainer(t, e, id, engine.WithNetwork(shop, engine.WithService("web")))
	}

	for id, exists := range map[string]bool{"a": true, "ab": true, "c": true, "": false, "aa": false, "d": false} {
		if c, err := e.Container(id); exists != (err == nil) || (exists && c.ID() != id) || (!exists && c != nil) {
			t.Errorf("Container(%q) = %v, %v", id, c, err)
		}
	}

	web, found := e.Service(ctx, shop, "web")
	if !found || len(web.Members) != 4 {
		t.Errorf("the service is %+v, found: %t", web, found)
	}
	if _, found := e.Service(ctx, shop, "a"); found {
		t.Error("a container was found as a service")
	}

	subnets := fixture.Must[[]engine.SubnetUse](t)(e.AddressUse(shop))
	if len(subnets) != 1 || len(subnets[0].Holders) != 6 {
		t.Errorf("want a gateway, a VIP and four containers, got %+v", subnets)
	}
}

func TestDeletedNetwork(t *testing.T) {
	ctx, e := t.Context(), open(t, newConfig(t))
	gone := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "gone"))
	fixture.OK(t, e.DeleteNetwork(ctx, gone))

	_, addErr := e.AddContainer(ctx, "late", engine.WithNetwork(gone))
	_, useErr := e.AddressUse(gone)
	for i, err := range []error{addErr, useErr, e.DeleteNetwork(ctx, gone), e.CreatePolicy(ctx, gone, engine.Policy{Name: "p"})} {
		if !errors.Is(err, engine.NotFound) {
			t.Errorf("call %d: got %v, want NotFound", i, err)
		}
	}
}
