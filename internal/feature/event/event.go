// Package event is the feature that reports changes of networks, endpoints and sandboxes.
package event

import (
	"context"
	"iter"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/journal"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Event is a change that has been recorded and realised.
type Event struct {
	// Sequence grows by one with each event of a controller's life. It begins at the time, in
	// microseconds, so that a later controller's numbers are behind those of an earlier one.
	Sequence uint64
	Time     time.Time
	Type     Type
	Action   Action
	// ID and Name are those of the network or endpoint, or the id of the sandbox and of its
	// container.
	ID, Name string
	// Network and NetworkID are those of the endpoint's network, and SandboxID and Container
	// those of the sandbox that it joined or left.
	Network, NetworkID   string
	SandboxID, Container string
	// Detail says more in words; it may be empty.
	Detail string
}

// Type says what an event concerns.
type Type string

// Types of events.
const (
	Network    Type = "network"
	Endpoint   Type = "endpoint"
	Sandbox    Type = "sandbox"
	Controller Type = "controller"
)

// Action says what has happened.
type Action string

// Actions of events.
const (
	Create  Action = "create"
	Delete  Action = "delete"
	Join    Action = "join"
	Leave   Action = "leave"
	Rename  Action = "rename"
	Refresh Action = "refresh"
	// Ready: a sandbox has got the namespace that it awaited.
	Ready Action = "ready"
	// Repair: what differed from the records has been made true again.
	Repair Action = "repair"
	// Rotate: the host has a new key for encrypted networks, and the old one is gone.
	Rotate Action = "rotate"
	// Lease: the DHCP server of a LAN has refused to prolong an endpoint's lease, or the lease has ended, or the endpoint has
	// another address.
	Lease Action = "lease"
	// Missed: events before the next one may be missing, since they are not kept any more.
	Missed Action = "missed"
)

// remembered is how many events are kept for readers that come late: some minutes of a busy
// host, in about a megabyte.
const remembered = 4096

// Feature implements cnm.Feature.
type Feature struct{ events *journal.Log[Event] }

// New returns the feature.
func New() *Feature {
	return &Feature{journal.New[Event](remembered, uint64(time.Now().UnixMicro()))}
}

// Read returns events, from the one after the given number on, and goes on until ctx is done
// or Close is called.
func (f *Feature) Read(ctx context.Context, after uint64) iter.Seq[Event] {
	return f.events.Read(ctx, after, func(last uint64) Event {
		return Event{Sequence: last, Time: time.Now(), Type: Controller, Action: Missed}
	})
}

// Close ends all readers.
func (f *Feature) Close() { f.events.Close() }

// Add adds an event; its number and time are filled in.
func (f *Feature) Add(event Event) {
	f.events.Add(func(number uint64) Event {
		event.Sequence, event.Time = number, time.Now()
		return event
	})
}

// Reserve implements cnm.Feature.
func (*Feature) Reserve(context.Context, *undo.Stack, *cnm.View, *cnm.Change) error { return nil }

// Parts implements cnm.Feature.
func (*Feature) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow implements cnm.Feature.
func (f *Feature) Follow(_ context.Context, v *cnm.View, c *cnm.Change) {
	for _, p := range c.Networks {
		switch {
		case p.Was == nil:
			f.network(Create, p.Is)
		case p.Is == nil:
			f.network(Delete, p.Was)
		}
	}
	containers := make(map[string]string)
	for _, p := range c.Sandboxes {
		if p.Was == nil {
			f.sandbox(Create, p.Is)
		} else {
			containers[p.Was.ID] = p.Was.ContainerID
		}
	}
	for _, p := range c.Endpoints {
		f.endpoint(v, p, containers)
	}
	for _, p := range c.Sandboxes {
		switch {
		case p.Was == nil || p.Is == p.Was:
		case p.Is == nil:
			f.sandbox(Delete, p.Was)
		case p.Is.Namespace.Kind != p.Was.Namespace.Kind:
			f.sandbox(Ready, p.Is)
		case !c.Repair:
			f.sandbox(Refresh, p.Is)
		}
	}
}

func (f *Feature) network(action Action, n *cnm.Network) {
	f.Add(Event{Type: Network, Action: action, ID: n.ID, Name: n.Name, Network: n.Name, NetworkID: n.ID})
}

func (f *Feature) sandbox(action Action, sb *cnm.Sandbox) {
	f.Add(Event{Type: Sandbox, Action: action, ID: sb.ID, Name: sb.ContainerID, SandboxID: sb.ID, Container: sb.ContainerID})
}

// endpoint adds the events of one endpoint. Containers are those of sandboxes that the change
// deletes, by id.
func (f *Feature) endpoint(v *cnm.View, p cnm.Pair[cnm.Endpoint], containers map[string]string) {
	add := func(action Action, ep *cnm.Endpoint, in bool) {
		event := Event{Type: Endpoint, Action: action, ID: ep.ID, Name: ep.Name, NetworkID: ep.NetworkID}
		if n := v.Network(ep.NetworkID); n != nil {
			event.Network = n.Name
		}
		if in {
			event.SandboxID, event.Container = ep.SandboxID, containers[ep.SandboxID]
			if sb := v.Sandbox(ep.SandboxID); sb != nil {
				event.Container = sb.ContainerID
			}
		}
		f.Add(event)
	}
	if p.Was == nil {
		add(Create, p.Is, false)
	}
	if cnm.Leaves(p) {
		add(Leave, p.Was, true)
	}
	if p.Is == nil {
		add(Delete, p.Was, false)
		return
	}
	if p.Was != nil && p.Was.Name != p.Is.Name {
		add(Rename, p.Is, true)
	}
	if cnm.Joins(p) {
		add(Join, p.Is, true)
	}
}
