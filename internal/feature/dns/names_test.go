package dns

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/util/immutable"
)

// TestNamesOfServices: containers find a service by its name, and those who cannot reach it find its members.
func TestNamesOfServices(t *testing.T) {
	address := func(text string) []netip.Addr { return []netip.Addr{netip.MustParseAddr(text)} }
	log := slog.New(slog.DiscardHandler)
	c := core.New(nil, nil, log)
	c.Learn(&cnm.Change{Elsewhere: []cnm.Pair[cnm.RemoteEndpoints]{{Is: &cnm.RemoteEndpoints{NetworkID: "app", Endpoints: immutable.Of(map[string]*cnm.RemoteEndpoint{
		"web": {Names: []string{"web"}, Addresses: address("10.0.0.9"), Service: true},
		"one": {Names: []string{"one", "web"}, Addresses: address("10.0.0.1")},
		"two": {Names: []string{"two", "web"}, Addresses: address("10.0.0.2")},
		"odd": {Names: []string{"odd", "Web", "web.app"}, Addresses: address("10.0.0.3")},
	})}}}})
	f := New(Options{Core: c, Log: log})
	for _, c := range []struct {
		outside    bool
		name, want string
	}{
		{false, "web", "[10.0.0.9] true"}, {false, "tasks.web", "[10.0.0.1 10.0.0.2] true"}, {false, "one", "[10.0.0.1] true"},
		{false, "web.app", "[10.0.0.9] true"},
		{true, "web", "[10.0.0.1 10.0.0.2 10.0.0.3] true"}, {true, "tasks.web", "[10.0.0.1 10.0.0.2] true"}, {true, "one", "[10.0.0.1] true"},
	} {
		found, known := resolver.NewView(nil, f.current(f.network("app"), c.outside)).Lookup(c.name)
		slices.SortFunc(found, netip.Addr.Compare) // each time another one comes first
		if got := fmt.Sprint(found, known); got != c.want {
			t.Errorf("outside %t, %s: %s, want %s", c.outside, c.name, got, c.want)
		}
	}
}
