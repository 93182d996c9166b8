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

// Event describes a change that has been stored and applied.
type Event struct {
	// Sequence increases by one with each event. It starts at the current time in microseconds, so that the numbers keep
	// increasing across a restart.
	Sequence uint64
	Time     time.Time
	Type     Type
	Action   Action
	// ID and Name identify the network or endpoint that the event is about. In a sandbox event, ID is the sandbox ID
	// and Name is the container ID.
	ID, Name string
	// Network and NetworkID identify an endpoint's network. SandboxID and Container identify the sandbox that it joined
	// or left.
	Network, NetworkID   string
	SandboxID, Container string
	// Detail is an optional human-readable description.
	Detail string
}

// Type is the type of object that an event is about.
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
	// Ready means that a sandbox that was waiting for its network namespace now has the namespace.
	Ready Action = "ready"
	// Repair means that kernel state was repaired to match the records.
	Repair Action = "repair"
	// Rotate means that the host has replaced its key for encrypted networks.
	Rotate Action = "rotate"
	// Lease means that an endpoint's DHCP lease was refused or has expired, or that its address has changed.
	Lease Action = "lease"
	// Missed means that the reader has missed events at this point in the stream, because they are no longer buffered.
	Missed Action = "missed"
)

// remembered is the number of events buffered for late readers: a few minutes on a busy host, in about a megabyte.
const remembered = 4096

// Feature emits an event for each committed change, and buffers events for readers. It implements [cnm.Feature].
type Feature struct {
	events   *journal.Log[Event]
	departed departures
}

// New returns a Feature with an empty event buffer.
func New() *Feature {
	return &Feature{events: journal.New[Event](remembered, uint64(time.Now().UnixMicro()))}
}

// Read streams the events that follow the given sequence number. The stream ends when ctx is done or Close is called.
func (f *Feature) Read(ctx context.Context, after uint64) iter.Seq[Event] {
	return f.events.Read(ctx, after, func(last uint64) Event {
		return Event{Sequence: last, Time: time.Now(), Type: Controller, Action: Missed}
	})
}

// Close ends the event stream of every reader.
func (f *Feature) Close() { f.events.Close() }

// Add emits an event to all readers, after filling in its sequence number and time.
func (f *Feature) Add(event Event) {
	f.events.Add(func(number uint64) Event {
		event.Sequence, event.Time = number, time.Now()
		return event
	})
}

// Reserve does nothing: events need no resources.
func (*Feature) Reserve(context.Context, *undo.Stack, *cnm.View, *cnm.Change) error { return nil }

// Parts returns nothing: events need no kernel state.
func (*Feature) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow emits events for the networks, endpoints, sandboxes and keys in a committed change, and notes the departures.
func (f *Feature) Follow(_ context.Context, v *cnm.View, c *cnm.Change) {
	f.departed.follow(v, c)
	if was, is := c.Self.Was, c.Self.Is; was != nil && is != nil && len(was.WireGuard) == 2 && len(is.WireGuard) == 1 { // the old key is gone
		f.Add(Event{Type: Controller, Action: Rotate, Detail: "a new key for encrypted networks"})
	}
	for _, p := range c.Networks {
		switch {
		case p.Was == nil:
			f.network(Create, p.Is)
		case p.Is == nil:
			f.network(Delete, p.Was)
		case cnm.ChangesSharedNames(p), cnm.ChangesSupersessions(p):
			f.network(Refresh, p.Is)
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

// endpoint emits the events for a change to one endpoint. The "containers" parameter maps sandbox IDs to container IDs,
// as they were before the change. It is needed because the change may have deleted the endpoint's sandbox.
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
