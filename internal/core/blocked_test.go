package core_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"sync"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/undo"
)

// publishing gives each sandbox one published port.
type publishing map[string]uint16

func (publishing) Reserve(context.Context, *undo.Stack, *cnm.View, *cnm.Change) error { return nil }
func (publishing) Follow(context.Context, *cnm.View, *cnm.Change)                     {}

func (p publishing) Parts(v *cnm.View, c *cnm.Change) (out []netstate.Part, _ error) {
	for _, id := range c.SandboxIDs() {
		if sb := v.Sandbox(id); sb != nil {
			out = append(out, netstate.Part{Owner: sb.Owner(), Intents: []netstate.Intent{{
				Kind: netstate.Open, Protocol: netstate.TCP, Target: netip.MustParseAddr("10.0.0.1"), Port: p[id], PortEnd: p[id],
			}}})
		}
	}
	return out, nil
}

// exclusive refuses a batch that gives a port a second owner, as an nftables map does.
type exclusive struct {
	kernel.Host
	mu     sync.Mutex
	owners map[uint16]string
}

func (h *exclusive) Apply(ctx context.Context, changes netstate.Changes) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	owners := maps.Clone(h.owners)
	for _, c := range changes {
		port := c.Object.(netstate.Intent).Port
		switch {
		case c.Verb == netstate.Remove:
			delete(owners, port)
		case owners[port] != "":
			return cnm.E("", cnm.Exists, errors.New("file exists"))
		default:
			owners[port] = c.Owner
		}
	}
	h.owners = owners
	return h.Host.Apply(ctx, changes)
}

func TestRepairMovesPortsBetweenSandboxes(t *testing.T) {
	for name, after := range map[string]publishing{"move": {"a": 2, "b": 3}, "exchange": {"a": 2, "b": 1}} {
		t.Run(name, func(t *testing.T) {
			host := &exclusive{Host: kerneltest.NewFake(), owners: make(map[uint16]string)}
			c := core.New(host, memory.New(), slog.New(slog.DiscardHandler))
			c.Use(publishing{"a": 1, "b": 2})
			for id := range after {
				if err := c.CreateSandbox(t.Context(), &cnm.Sandbox{ID: id, ContainerID: id, Namespace: cnm.Namespace{Kind: cnm.HostNamespace}}); err != nil {
					t.Fatal(err)
				}
			}
			c.Use(after) // the records say this, and the process was killed before it changed the kernel
			if err := c.Repair(t.Context(), &core.Repair{}); err != nil {
				t.Error(err)
			}
			if want := (map[uint16]string{after["a"]: "sandbox/a", after["b"]: "sandbox/b"}); !maps.Equal(host.owners, want) {
				t.Errorf("the ports belong to %v, want %v", host.owners, want)
			}
		})
	}
}
