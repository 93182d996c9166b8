package engine_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// openWithParent opens an engine on a fake host that has the link eth0.
func openWithParent(t *testing.T) *engine.Engine {
	t.Helper()
	e := openFake(t, engine.Config{})
	e.Config.Machine.(*kerneltest.Fake).Plant("", netstate.Link{Name: "eth0"})
	return e
}

func TestFirstAddressIsLeftToTheRouter(t *testing.T) {
	for name, options := range map[string][]engine.NetworkOption{
		"macvlan":         {engine.WithDriver("macvlan")},
		"ipvlan":          {engine.WithDriver("ipvlan")},
		"ipvlan, mode l3": {engine.WithDriver("ipvlan"), engine.WithOption("ipvlan_mode", "l3")},
	} {
		t.Run(name, func(t *testing.T) {
			e := openWithParent(t)
			lan, err := e.EnsureNetwork(t.Context(), "lan", append(options, engine.WithOption("parent", "eth0"),
				engine.WithSubnet("192.0.2.0/30"), engine.WithIPv6(), engine.WithSubnet("2001:db8::/64"))...)
			if err != nil {
				t.Fatal(err)
			}
			add := func(id string, options ...engine.EndpointOption) (string, error) {
				c, err := e.AddContainer(t.Context(), id, engine.WithNetwork(lan, options...))
				if err != nil {
					return "", err
				}
				return fmt.Sprint(c.Addresses()), nil
			}

			if got, err := add("first"); got != "[192.0.2.2 2001:db8::2]" {
				t.Errorf("the first container has %s: %v", got, err)
			}
			if got, err := add("second"); !errors.Is(err, engine.Exhausted) || !strings.Contains(err.Error(), "left to the router") {
				t.Errorf("in a full subnet, a container gets %s: %v", got, err)
			}
			if use, err := e.AddressUse(lan.ID); err != nil || use[0].Available != 0 {
				t.Errorf("the full subnet has %+v: %v", use, err)
			}
			if got, err := add("router", engine.WithAddress("192.0.2.1")); got != "[192.0.2.1 2001:db8::3]" {
				t.Errorf("a container that asks for the first address has %s: %v", got, err)
			}
		})
	}
}

func TestGatewayAndHostOnAParent(t *testing.T) {
	subnet, router := netip.MustParsePrefix("192.0.2.0/24"), netip.MustParseAddr("192.0.2.1")
	shim := engine.WithOption("com.docker.network.macvlan.host_shim", "true")
	for name, test := range map[string]struct {
		ctx  context.Context
		pool engine.PoolConfig
		want string // the gateway and the host's address
	}{
		"not inferred":       {t.Context(), engine.PoolConfig{}, "invalid IP 192.0.2.2"},
		"inferred":           {cnm.InferringGateways(t.Context()), engine.PoolConfig{}, "192.0.2.1 192.0.2.2"},
		"named":              {cnm.InferringGateways(t.Context()), engine.PoolConfig{Gateway: netip.MustParseAddr("192.0.2.254")}, "192.0.2.254 192.0.2.2"},
		"with a range":       {cnm.InferringGateways(t.Context()), engine.PoolConfig{SubPool: netip.MustParsePrefix("192.0.2.64/26")}, "192.0.2.64 192.0.2.65"},
		"reserved otherwise": {cnm.InferringGateways(t.Context()), engine.PoolConfig{Aux: map[string]netip.Addr{"router": router}}, "invalid IP 192.0.2.2"},
	} {
		test.pool.Pool = subnet
		lan, err := openWithParent(t).EnsureNetwork(test.ctx, "lan", engine.WithDriver("macvlan"), engine.WithOption("parent", "eth0"), shim, engine.WithPool(test.pool))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := fmt.Sprint(lan.Subnets4[0].Gateway.Addr(), lan.Subnets4[0].Host.Addr()); got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}
