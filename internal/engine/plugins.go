package engine

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin"
)

// Drivers returns the sorted names of the built-in network drivers that can run on this system.
func (e *Engine) Drivers() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(e.providers.Drivers)), e.linuxDriver)
}

// IPAMs returns the sorted names of the built-in IPAM drivers.
func (e *Engine) IPAMs() []string { return slices.Sorted(maps.Keys(e.providers.IPAMs)) }

// deliver sends a message from the outbox (the persistent retry queue) to its recipient. The recipient is the cluster
// store, an IPAM driver or a network plugin.
func (e opening) deliver(ctx context.Context, m *cnm.Message) error {
	switch {
	case m.Claim != "":
		return e.Agent.Deliver(ctx, m)
	case m.IPAM != "":
		return e.addresses.Deliver(ctx, m)
	}
	return e.calls.Deliver(ctx, m)
}

// kindReplay names the background task that re-sends the recorded pools and addresses to an IPAM plugin.
const kindReplay = "the addresses of an IPAM plugin"

// replayPlugins queues a background task for each IPAM plugin in use. If the plugin keeps no state across restarts
// (RequiresRequestReplay), the task repeats the requests for the pools and addresses that are already allocated.
func (e opening) replayPlugins() {
	networksByPlugin := make(map[string][]*cnm.Network) // filled by the loop below
	e.core.Queue.Handle(kindReplay, func(ctx context.Context, name string) error {
		_, manager, _ := e.providers.Manager(name) // ignore the error: the same lookup succeeded when the task was queued
		if required, err := manager.RequiresReplay(ctx); err != nil || !required {
			return err
		}

		err := e.addresses.Replay(ctx, manager, networksByPlugin[name])
		if isPluginRefusal(err) { // usually because it has kept running, and still holds the addresses
			e.log.Warn("the IPAM plugin refuses the replay of its allocations", "plugin", name, "error", err)
			return nil
		}
		return err
	})

	for _, n := range e.View().Networks() {
		_, manager, _ := e.providers.Manager(n.IPAM.Driver) // nil for a built-in IPAM driver
		hasSubnets := len(n.Subnets4)+len(n.Subnets6) > 0
		if manager != nil && hasSubnets {
			networksByPlugin[n.IPAM.Driver] = append(networksByPlugin[n.IPAM.Driver], n)
			e.core.Queue.Add(kindReplay, n.IPAM.Driver)
		}
	}
}

// isPluginRefusal reports whether a plugin has answered with an error that a retry would only repeat.
func isPluginRefusal(err error) bool {
	var answer *plugin.Error
	return errors.As(err, &answer) && !errors.Is(err, Unavailable) && !errors.Is(err, Timeout)
}
