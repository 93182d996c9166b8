package libnetwork

import (
	"context"
	"iter"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/event"
)

// Inspector has what the interfaces of 2017 lack. The controller that New returns is one:
//
//	inspector := controller.(libnetwork.Inspector)
type Inspector interface {
	// Records returns what is recorded at the moment. An operation under way is in them completely or
	// not at all.
	Records() Records
	// Events returns events, from the one after the given number on, and goes on until ctx is done or
	// the controller stops. Zero begins with the oldest event that is kept; a number that is not
	// reached yet begins with the next event. Where events are missing, because they are not kept any
	// more or were an earlier controller's, there is an event with the action EventMissed.
	Events(ctx context.Context, after uint64) iter.Seq[Event]
	// RepairWith compares what the kernel holds with the records, repairs what differs, forgets sandboxes whose namespace
	// is gone, and deletes what bears the controller's mark without a record. It is what New does on an old data dir. It
	// returns what differed, sorted by subject, also if there was an error. Kernel settings are written anew without being
	// compared, and not reported.
	RepairWith(ctx context.Context, options RepairOptions) ([]Difference, error)
	// Resolve returns what a process in the sandbox gets when it asks for a name or, by its text form,
	// an address. It asks no server outside.
	Resolve(sandboxID, name string) (Resolution, error)
	// AddressUse returns the state of a network's addresses, one entry for each subnet, IPv4 first.
	AddressUse(networkID string) ([]SubnetUse, error)
	// Statistics returns what the controller has counted since it was made.
	Statistics() Statistics
}

// What an Inspector tells is what an engine tells.
type (
	// Records are all that a controller has at one moment.
	Records = engine.Records
	// Event tells of a change that has been recorded and realised.
	Event = engine.Event
	// EventType says what an event concerns.
	EventType = event.Type
	// EventAction says what has happened.
	EventAction = event.Action
	// RepairOptions say how to repair.
	RepairOptions = engine.RepairOptions
	// MendOptions is the former name of RepairOptions.
	//
	// Deprecated: Use RepairOptions.
	MendOptions = RepairOptions
	// Difference is a difference between the kernel's state and the records.
	Difference = engine.Difference
	// Resolution is what answers for a name.
	Resolution = engine.Resolution
	// SubnetUse is the state of a subnet's addresses.
	SubnetUse = engine.SubnetUse
	// AddressHolder is what holds an address.
	AddressHolder = engine.AddressHolder
	// Statistics are what a controller has counted.
	Statistics = engine.Statistics
	// OperationStatistics are those of one kind of operation.
	OperationStatistics = engine.OperationStatistics
	// Histogram is a distribution of durations.
	Histogram = engine.Histogram
)

// Types and actions of events.
const (
	NetworkEvent    = engine.NetworkEvent
	EndpointEvent   = engine.EndpointEvent
	SandboxEvent    = engine.SandboxEvent
	ControllerEvent = engine.ControllerEvent

	EventCreate  = engine.EventCreate
	EventDelete  = engine.EventDelete
	EventJoin    = engine.EventJoin
	EventLeave   = engine.EventLeave
	EventRename  = engine.EventRename
	EventRefresh = engine.EventRefresh
	EventReady   = engine.EventReady
	EventRepair  = engine.EventRepair
	EventMissed  = engine.EventMissed
)

// Transient has the additional methods of a controller made with config.OptionTransient.
type Transient interface {
	// CloseStore closes the records for other processes to use, since Stop may have to wait until the
	// kernel has freed what was deleted. After it, only Stop may be called.
	CloseStore() error
}

func (c *controller) Records() Records {
	records := c.Inside().Records()
	for i, shared := range records.Sandboxes {
		sb := *shared
		sb.FlatNamespace = cnm.Flatten(sb.Namespace)
		records.Sandboxes[i] = &sb
	}
	return records
}

func (c *controller) RepairWith(ctx context.Context, options RepairOptions) ([]Difference, error) {
	differences, err := c.Repair(ctx, options)
	return differences, published(err)
}

// Mend is the former name of RepairWith. Adding it to Inspector would break other implementations of that interface.
func (c *controller) Mend(ctx context.Context, options RepairOptions) ([]Difference, error) {
	return c.RepairWith(ctx, options)
}

func (c *controller) Resolve(sandboxID, name string) (Resolution, error) {
	resolution, err := c.Engine.Resolve(sandboxID, name)
	return resolution, published(err)
}

func (c *controller) AddressUse(networkID string) ([]SubnetUse, error) {
	use, err := c.Engine.AddressUse(networkID)
	return use, published(err)
}

func (c *controller) CloseStore() error { return published(c.Engine.CloseStore()) }
