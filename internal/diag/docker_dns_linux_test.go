package diag_test

import (
	"fmt"
	"testing"

	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestStaleServers(t *testing.T) {
	h := diagtest.NewHost(t)
	const dead, alive, current = "127.0.0.91", "127.0.0.92", kerneltest.NeighborIPv4
	diagtest.ServeNames(t, h.Sandbox.NamespacePath(), alive)

	for _, test := range []struct {
		name, resolver, servers, overrides string
		stale                              bool
	}{
		{name: "replaced", resolver: dead, servers: dead, stale: true},
		{name: "replaced, and asked from the host", resolver: dead, servers: "host(" + dead + ")", stale: true},
		{name: "one server is current", resolver: dead, servers: dead + " host(" + current + ")"},
		{name: "the old server answers", resolver: dead, servers: alive},
		{name: "the resolver works", resolver: alive, servers: dead},
		{name: "chosen by the user", resolver: dead, servers: dead, overrides: "nameservers search"},
		{name: "no address", resolver: dead, servers: "host() ]["},
	} {
		text := fmt.Sprintf("nameserver %s\n# ExtServers: [%s]\n# Overrides: [%s]\n", test.resolver, test.servers, test.overrides)
		found := h.Options().StaleServers(t.Context(), h.Sandbox, []byte(text))
		if (found.What != "") != test.stale {
			t.Errorf("%s: got %+v, want an obstacle: %t", test.name, found, test.stale)
		}
	}

	for resolver, stale := range map[string]bool{dead: true, alive: false} {
		text := "nameserver " + resolver + "\n# NO EXTERNAL NAMESERVERS DEFINED\n"
		if found := h.Options().StaleServers(t.Context(), h.Sandbox, []byte(text)); (found.What != "") != stale {
			t.Errorf("no servers behind %s: got %+v, want an obstacle: %t", resolver, found, stale)
		}
	}
}
