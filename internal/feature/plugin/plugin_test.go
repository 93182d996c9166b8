package plugin

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/core/outbox"
	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/registry/providers"
)

// A stored message may be delivered long after the records have changed again. No plugin runs here, so each call fails.
func TestStaleMessagesCallNoPlugin(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	records := core.New(nil, nil, log)
	f := New(Options{Core: records, Drivers: providers.New(plugin.Options{SocketFolders: []string{t.TempDir()}, SpecFolders: []string{t.TempDir()}, RetryFor: -1}, log, nil), Log: log})
	n := &cnm.Network{ID: "n", Name: "mesh", Driver: "absent"}
	joined := &cnm.Endpoint{ID: "e", NetworkID: "n", SandboxID: "s"}
	records.Learn(&cnm.Change{
		Networks: []cnm.Pair[cnm.Network]{{Is: n}}, Sandboxes: []cnm.Pair[cnm.Sandbox]{{Is: &cnm.Sandbox{ID: "s"}}}, Endpoints: []cnm.Pair[cnm.Endpoint]{{Is: joined}},
	})
	if err := f.Deliver(t.Context(), &cnm.Message{Driver: n.Driver, Network: n, Ended: true}); !errors.Is(err, outbox.ErrKeep) {
		t.Errorf("the deletion of a network that still exists: %v", err)
	}
	if err := f.Deliver(t.Context(), &cnm.Message{Driver: n.Driver, Network: n, Endpoint: joined, Left: true}); err != nil {
		t.Errorf("the leave of an endpoint that has joined again: %v", err)
	}
	if err := f.Deliver(t.Context(), ended(n, &cnm.Endpoint{ID: "deleted", NetworkID: "n"}, false)); err == nil {
		t.Error("the deletion of an endpoint counts as delivered without a plugin")
	}
}
