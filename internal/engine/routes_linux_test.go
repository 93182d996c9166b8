package engine_test

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func TestStaticRoutes(t *testing.T) {
	ctx := t.Context()
	e := fixture.Must[*engine.Engine](t)(openWith(t, engine.Config{
		DefaultNetworkOptions: byDriver{"bridge": {"com.docker.network.bridge.source_check": "false"}},
	}))
	web := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "web", engine.WithSubnet("10.88.0.0/24"), engine.WithSubnet("fd88::/64"),
		engine.WithRoute("10.9.0.0/16,10.88.0.8,20", "10.9.0.0/16,10.88.0.9,10", "fd09::/64,fd88::9,1024", "10.89.0.0/24,10.88.0.9")))
	router := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "router",
		engine.WithNetwork(web, engine.WithAddress("10.88.0.9"), engine.WithAddress("fd88::9"))))
	runIn(t, router.Namespace(), "ip address add 10.9.0.1/32 dev lo; ip address add fd09::1/128 dev lo")

	app := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "app", engine.WithNetwork(web)))
	fixture.OK(t, kerneltest.Ping(app.Namespace(), netip.MustParseAddr("10.9.0.1")))
	fixture.OK(t, kerneltest.Ping(app.Namespace(), netip.MustParseAddr("fd09::1")))

	wantRoute := func(to, want string) {
		t.Helper()
		if got := runIn(t, app.Namespace(), "ip route get "+to); !strings.HasPrefix(got, to+" "+want) {
			t.Errorf("got the route %q, want %q", got, want)
		}
	}

	// The second network ranks first, has a route to the same destination, and is itself the destination of a route.
	back := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "back", engine.WithSubnet("10.89.0.0/24"), engine.WithRoute("10.9.0.0/16,10.89.0.9,10")))
	fixture.OK(t, app.Connect(ctx, back))
	wantRoute("10.9.0.1", "via 10.89.0.9")
	wantRoute("10.89.0.7", "dev eth1")
	fixture.OK(t, app.Disconnect(ctx, back))
	wantRoute("10.9.0.1", "via 10.88.0.9")
	wantRoute("10.89.0.7", "via 10.88.0.9")

	if found, err := e.Repair(ctx, engine.RepairOptions{DryRun: true}); err != nil || len(found) > 0 {
		t.Errorf("a repair would change %v: %v", found, err)
	}
	runIn(t, app.Namespace(), "ip route flush 10.9.0.0/16")
	_, err := e.Repair(ctx, engine.RepairOptions{})
	fixture.OK(t, err)
	wantRoute("10.9.0.1", "via 10.88.0.9")
}

func TestDockerGetsOneRouteForEachDestination(t *testing.T) {
	e := openFake(t, engine.Config{})
	for i, want := range []string{"[{10.9.0.0/16 10.0.0.9 0}]", "[]"} {
		name := fmt.Sprint("n", i)
		n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(t.Context(), name, engine.WithSubnet(fmt.Sprintf("10.%d.0.0/24", i)),
			engine.WithRoute(fmt.Sprintf("10.9.0.0/16,10.%d.0.8,20", i), fmt.Sprintf("10.9.0.0/16,10.%d.0.9,10", i))))

		_, ep, err := e.Attach(t.Context(), engine.Sandbox{
			ContainerID: name, Namespace: engine.Namespace{Kind: cnm.Handover}, Labels: map[string]any{cnm.LabelEngineNamespace: "/same"},
		}, engine.Endpoint{NetworkID: n.ID})
		fixture.OK(t, err)
		if got := fmt.Sprint(ep.Routes); got != want {
			t.Errorf("network %s: got the routes %s, want %s", name, got, want)
		}
	}
}

func TestBadRoutesAreRefused(t *testing.T) {
	e := openFake(t, engine.Config{})
	wantRefusal := func(says string, options ...engine.NetworkOption) {
		t.Helper()
		_, err := e.EnsureNetwork(t.Context(), "web", options...)
		for _, err := range []error{err, declareNetwork(t, e, "web", options...)} {
			if !errors.Is(err, engine.Invalid) || !strings.Contains(err.Error(), says) || len(e.View().Networks()) > 0 {
				t.Fatalf("got %v, want %q and no network", err, says)
			}
		}
	}

	for routes, says := range map[string]string{
		"10.9.0.0/16":              "want DESTINATION",
		"10.9.0.0,10.88.0.9":       "CIDR",
		"10.9.0.1/16,10.88.0.9":    "did you mean 10.9.0.0/16",
		"0.0.0.0/0,10.88.0.9":      "default route",
		"127.0.0.0/8,10.88.0.9":    "loopback",
		"10.9.0.0/16,fd88::9":      "destination's family",
		"fd09::/64,fe80::1":        "family enabled",
		"10.9.0.0/16,10.88.0.9,-1": "metric",
		"10.9.0.0/16,10.87.0.9":    "not a host address",
		"10.9.0.0/16,10.88.0.255":  "not a host address",
		"10.88.0.0/25,10.88.0.9":   "own subnet",

		"10.9.0.0/16,10.88.0.9 10.9.0.0/16,10.88.0.8,0": "same destination",
	} {
		wantRefusal(says, engine.WithSubnet("10.88.0.0/24"), engine.WithOption(cnm.OptRoutes, routes))
	}

	route := engine.WithRoute("10.9.0.0/16,10.88.0.9")
	wantRefusal("not a host address", route) // the subnet is automatic
	wantRefusal("no interface", route, engine.WithDriver("null"))
	wantRefusal("mode l2", route, engine.WithDriver("ipvlan"), engine.WithOption("ipvlan_mode", "l3"))
	wantRefusal("want DESTINATION", engine.WithRoute(""))
}
