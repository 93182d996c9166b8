package engine_test

import (
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

type byDriver = map[string]map[string]string

func TestDefaultNetworkOptions(t *testing.T) {
	defaults := map[string]string{optMTU: "1400", optICC: "false"}
	config := engine.Config{DataDir: t.TempDir(), DefaultNetworkOptions: byDriver{"bridge": defaults}}
	e := openFake(t, config)

	_, own := e.EnsureNetwork(t.Context(), "own", engine.WithOption("Mtu", "1300"))
	_, lan := e.EnsureNetwork(t.Context(), "lan", engine.WithDriver("macvlan"))
	if err := errors.Join(own, lan, declareNetwork(t, e, "declared")); err != nil {
		t.Fatal(err)
	}

	e.Close()
	config.DefaultNetworkOptions = byDriver{"bridge": {optMTU: "9000"}}
	e = openFake(t, config)
	if err := declareNetwork(t, e, "declared"); err != nil {
		t.Errorf("the same declaration with other defaults: %v", err)
	}
	if err := declareNetwork(t, e, "declared", engine.WithOption(optICC, "true")); !errors.Is(err, engine.Forbidden) {
		t.Errorf("a declaration that contradicts the network: got %v", err)
	}

	for name, want := range (byDriver{"own": {"Mtu": "1300", optICC: "false"}, "lan": nil, "declared": defaults}) {
		if got := e.View().NetworkByName(name).Options; !maps.Equal(got, want) {
			t.Errorf("network %s has the options %v, want %v", name, got, want)
		}
	}
}

func TestBadDefaultNetworkOptions(t *testing.T) {
	for says, options := range map[string]byDriver{
		"unknown":             {"macvlan": {optICC: "false"}},
		"want a number":       {"bridge": {optMTU: "big"}},
		"not a driver option": {"bridge": {"com.docker.network.internal": "true"}},
		"encryption off":      {"overlay": {"encrypted": "false"}},
		"has no options":      {"host": {optMTU: "1400"}},
		"not the name":        {"a/b": {optMTU: "1400"}},
	} {
		_, err := engine.Open(t.Context(), engine.Config{
			Machine: kerneltest.NewFake(), DataDir: t.TempDir(), ExecRoot: t.TempDir(), DefaultNetworkOptions: options,
		})
		if !errors.Is(err, engine.Invalid) || !strings.Contains(err.Error(), says) {
			t.Errorf("%v: got %v, want %q", options, err, says)
		}
	}
}
