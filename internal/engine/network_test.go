package engine_test

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

const (
	optMTU = "com.docker.network.driver.mtu"
	optICC = "com.docker.network.bridge.enable_icc"
)

func openFake(t *testing.T, config engine.Config) *engine.Engine {
	t.Helper()
	config.Machine = kerneltest.NewFake()
	config.ExecRoot = t.TempDir()
	if config.Store == nil && config.DataDir == "" {
		config.Store = memory.New()
	}

	e, err := engine.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	return e
}

// declareNetwork applies a declaration of one network.
func declareNetwork(t *testing.T, e *engine.Engine, name string, options ...engine.NetworkOption) error {
	t.Helper()
	n := engine.Network{Name: name, Driver: "bridge", EnableIPv4: true}
	for _, option := range options {
		if err := option(&n); err != nil {
			return err
		}
	}
	_, err := e.Declare(t.Context(), engine.Declared{Owner: name, Networks: []engine.DeclaredNetwork{{Network: n}}}, false)
	return err
}

func TestEnsureAndApplyAgree(t *testing.T) {
	type options = []engine.NetworkOption
	subnet := engine.WithSubnet
	option := engine.WithOption
	within := func(part string) engine.NetworkOption {
		return engine.WithPool(engine.PoolConfig{Pool: netip.MustParsePrefix("10.9.0.0/16"), SubPool: netip.MustParsePrefix(part)})
	}

	for _, c := range []struct {
		name          string
		first, second options
		conflict      bool
	}{
		{"any /26", options{subnet("0.0.0.0/26")}, options{subnet("0.0.0.0/26")}, false},
		{"another size", options{subnet("0.0.0.0/26")}, options{subnet("0.0.0.0/25")}, true},
		{"another order", options{subnet("10.1.0.0/24"), subnet("10.2.0.0/24")}, options{subnet("0.0.0.0/24"), subnet("10.1.0.0/24")}, false},
		{"another range", options{within("10.9.1.0/24")}, options{within("10.9.2.0/24")}, true},
		{"bridge for macvlan", options{engine.WithDriver("macvlan")}, options{engine.WithDriver("bridge")}, true},
		{"not internal", options{engine.WithInternal()}, options{option("com.docker.network.internal", "false")}, true},
		{
			"routes in another order",
			options{subnet("10.1.0.0/24"), engine.WithRoute("10.8.0.0/16,10.1.0.9", "10.9.0.0/16,10.1.0.9")},
			options{engine.WithRoute("10.9.0.0/16,10.1.0.9,0"), engine.WithRoute("10.8.0.0/16,10.1.0.9")}, false,
		},
		{"a new route", options{subnet("10.1.0.0/24")}, options{engine.WithRoute("10.8.0.0/16,10.1.0.9")}, true},
		{"stated defaults", nil, options{option(optICC, "true"), option(optMTU, "1500")}, false},
		{"another spelling", options{option("enableicc", "0")}, options{option(optICC, "false")}, false},
		{"default for other", options{option("EnableICC", "false")}, options{option(optICC, "true")}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := openFake(t, engine.Config{})
			if _, err := e.EnsureNetwork(t.Context(), "web", c.first...); err != nil {
				t.Fatal(err)
			}
			if _, err := e.EnsureNetwork(t.Context(), "web"); err != nil {
				t.Errorf("without options: %v", err)
			}

			var want error
			if c.conflict {
				want = engine.Exists
			}
			if _, err := e.EnsureNetwork(t.Context(), "web", c.second...); !errors.Is(err, want) {
				t.Errorf("EnsureNetwork: got %v, want %v", err, want)
			}
			if err := declareNetwork(t, e, "web", c.second...); !errors.Is(err, want) {
				t.Errorf("Declare: got %v, want %v", err, want)
			}
		})
	}
}
