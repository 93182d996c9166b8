package engine

import (
	"context"
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// Drivers returns the network types of this build that this system can run, sorted.
func (e *Engine) Drivers() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(e.providers.Drivers)), e.linuxDriver)
}

// IPAMs returns the address managers of this build, sorted.
func (e *Engine) IPAMs() []string { return slices.Sorted(maps.Keys(e.providers.IPAMs)) }

// deliver sends a message of the outbox.
func (e opening) deliver(ctx context.Context, m *cnm.Message) error {
	switch {
	case m.Claim != "":
		return e.agent.Deliver(ctx, m)
	case m.IPAM != "":
		return e.addresses.Deliver(ctx, m)
	}
	return e.calls.Deliver(ctx, m)
}

// kindReplay is that of an IPAM plugin's scope in the core's queue.
const kindReplay = "the addresses of an IPAM plugin"

// replayPlugins has the queue tell plugins' address managers again of what they have granted, if they want to hear that.
func (e opening) replayPlugins() {
	byName := make(map[string][]*cnm.Network)
	e.core.Queue.Handle(kindReplay, func(ctx context.Context, name string) error {
		_, manager, _ := e.providers.Manager(name) // it has been found before
		if required, err := manager.RequiresReplay(ctx); err != nil || !required {
			return err
		}
		return e.addresses.Replay(ctx, manager, byName[name])
	})
	for _, n := range e.View().Networks() {
		if _, manager, _ := e.providers.Manager(n.IPAM.Driver); manager != nil && len(n.Subnets4)+len(n.Subnets6) > 0 {
			byName[n.IPAM.Driver] = append(byName[n.IPAM.Driver], n)
			e.core.Queue.Add(kindReplay, n.IPAM.Driver)
		}
	}
}
