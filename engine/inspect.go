package engine

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/feature/address"
	"github.com/docker/libnetwork/internal/feature/dns"
	"github.com/docker/libnetwork/internal/feature/event"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/portmap/proxy"
	"github.com/docker/libnetwork/internal/util/opstats"
)

// What an engine has to tell.
type (
	// Event tells of a change that has been recorded and realised.
	Event = event.Event
	// Resolution is what answers for a name.
	Resolution = dns.Resolution
	// Difference is what the machine held otherwise than the records say.
	Difference = core.Difference
	// Part is what one owner has in one network namespace.
	Part = netstate.Part
)

// Types of events, and what has happened, for Event.Type and Event.Action.
const (
	NetworkEvent    = event.Network
	EndpointEvent   = event.Endpoint
	SandboxEvent    = event.Sandbox
	ControllerEvent = event.Controller

	EventCreate  = event.Create
	EventDelete  = event.Delete
	EventJoin    = event.Join
	EventLeave   = event.Leave
	EventRename  = event.Rename
	EventRefresh = event.Refresh
	// EventReady: a sandbox has the namespace that it awaited.
	EventReady = event.Ready
	// EventRepair: what the machine held otherwise than the records say is true again.
	EventRepair = event.Repair
	// EventMissed stands for events that are forgotten, or were those of an earlier engine.
	EventMissed = event.Missed
)

// Events returns what happens, from the event behind the one numbered after on, and goes on until ctx is
// done or the engine is closed. Zero begins with the oldest event that is remembered, and a number yet to
// come with the next one.
func (e *Engine) Events(ctx context.Context, after uint64) iter.Seq[Event] {
	return e.events.Read(ctx, after)
}

// Resolve tells what answers when a process in the sandbox asks for a name or, by its text form, an
// address.
func (e *Engine) Resolve(sandboxID, name string) (Resolution, error) {
	if e.View().Sandbox(sandboxID) == nil {
		return Resolution{}, cnm.E("", cnm.NotFound, fmt.Errorf("sandbox %q: not found", sandboxID))
	}
	return e.dns.Resolve(sandboxID, name), nil
}

// The state of addresses.
type (
	// SubnetUse is that of a subnet's.
	SubnetUse = address.SubnetUse
	// AddressHolder is what holds one.
	AddressHolder = address.Holder
)

// AddressUse returns the state of a network's addresses, one entry for each subnet, IPv4 first.
func (e *Engine) AddressUse(networkID string) ([]SubnetUse, error) {
	n := e.View().Network(networkID)
	if n == nil {
		return nil, cnm.ErrNoSuchNetwork(networkID)
	}
	use, err := e.addresses.Use(n)
	return use, named("addresses of "+subject(core.OfNetwork(n)), err)
}

// RepairOptions say how to repair.
type RepairOptions struct {
	// DryRun changes nothing.
	DryRun bool
	// Sandbox, if it is not empty, is the id of the one sandbox to repair, with its networks. What has
	// no record is then left alone.
	Sandbox string
	// Controller, if it is not empty, is another controller, whose records are lost: the first 12 digits of
	// its id. All that it has left on this host is deleted, and containers of it lose their networks.
	Controller string
	// Progress, if it is not nil, is called after each network and sandbox, once at a time.
	Progress func(done, total int, subject string)
}

// Repair compares what the machine holds with the records, makes true again what differs, forgets
// sandboxes whose namespace is gone, and deletes what bears our mark without a record. It returns what
// differed, sorted by subject, also if there was an error. Kernel settings are written anew without being
// compared, and not reported.
func (e *Engine) Repair(ctx context.Context, options RepairOptions) (_ []Difference, err error) {
	defer e.begin("repair")(&err)
	if options.Controller != "" {
		differences, err := lost{e}.removeLost(ctx, options)
		return differences, named("remove a controller's leftovers", err)
	}
	r := &core.Repair{DryRun: options.DryRun, Sandbox: options.Sandbox, Progress: options.Progress}
	if err = e.repair(ctx, r); e.core.Running() == nil {
		err = errors.Join(err, e.core.RepairKept(ctx, r))
	}
	slices.SortStableFunc(r.Differences, func(a, b Difference) int { return strings.Compare(a.Subject, b.Subject) })
	return r.Differences, named("repair", err)
}

func (e *Engine) repair(ctx context.Context, r *core.Repair) error {
	err := e.core.Repair(ctx, r)
	if r.Sandbox == "" && e.core.Running() == nil {
		before := pinned(e.View())
		// One that is being made has no record yet; it has one when no operation is under way any more. So the
		// records are looked at last.
		err = errors.Join(err,
			e.attach.Sweep(ctx, func(path string) bool {
				return before[path] || e.core.UnderWay(strings.TrimPrefix(path, e.paths.Namespace(""))) || pinned(e.View())[path]
			}, r),
			e.dns.Sweep(func(id string) bool { return e.core.UnderWay(id) || e.View().Sandbox(id) != nil }, r))
	}
	if len(r.Differences) > 0 && !r.DryRun {
		e.noteRepair(fmt.Sprintf("%d differences", len(r.Differences)))
	}
	return err
}

// noteRepair counts a repair, and makes an event of each detail. Grants of egress policies are lost with the firewall's rules.
func (e *Engine) noteRepair(details ...string) {
	e.egress.Restore()
	e.repaired.Add(1)
	for _, detail := range details {
		e.events.Add(Event{Type: event.Controller, Action: event.Repair, Detail: detail})
	}
}

// pinned returns the paths at which sandboxes have pinned their namespaces. One that awaits its namespace has
// its path, too; what is there was pinned by a process that was killed before it had recorded that.
func pinned(v *cnm.View) map[string]bool {
	paths := make(map[string]bool)
	for _, sb := range v.Sandboxes() {
		if sb.Namespace.Pinned() {
			paths[sb.Namespace.Path] = true
		}
	}
	return paths
}

// Statistics are what an engine has counted since it was opened.
type Statistics struct {
	// Operations are by the names of what was called, such as "join endpoint", sorted.
	Operations []OperationStatistics
	// Forwarder is what name servers outside were asked.
	Forwarder resolver.ForwarderStatistics
	// Proxies is what the userland proxies of published ports relay, and what they refused.
	Proxies proxy.BudgetStatistics
	// Firewall is the back end of the packet filter in use; empty if it cannot be told.
	Firewall string
	// Repaired counts the times that something was made true again, by Repair or because another program
	// had changed the packet filter.
	Repaired uint64
	// RepairError says why the packet filter, which another program has changed, is not yet again what the
	// records say; it is empty after the next try that succeeds.
	RepairError string
	// Deprecated: Use Repaired, which has the same value.
	Mended uint64
	// Deprecated: Use RepairError, which has the same value.
	MendError string
}

// OperationStatistics are those of one kind of operation.
type OperationStatistics struct {
	Name string
	// Failures counts those that ended with an error, by kind.
	Failures map[cnm.Kind]uint64
	// Duration is of all, failed ones too.
	Duration Histogram
}

// Histogram is a distribution of durations.
type Histogram struct {
	// Bounds are the upper bounds of the buckets, inclusive and ascending. Buckets has one entry more,
	// for what is above the last.
	Bounds  []time.Duration
	Buckets []uint64
	Count   uint64
	Sum     time.Duration
}

// Statistics returns what the engine has counted.
func (e *Engine) Statistics() Statistics {
	out := Statistics{Forwarder: e.dns.Statistics(), Proxies: e.ports.Proxies(), Repaired: e.repaired.Load()}
	for _, count := range e.statistics.Counts() {
		out.Operations = append(out.Operations, OperationStatistics{
			Name: count.Name, Failures: count.Failures,
			Duration: Histogram{Bounds: opstats.Bounds(), Buckets: count.Buckets, Count: count.Count, Sum: count.Sum},
		})
	}
	if err := e.core.Queue.Err(core.KindFirewall, ""); err != nil {
		out.RepairError = err.Error()
	}
	out.Mended, out.MendError = out.Repaired, out.RepairError
	// An unknown back end is worth no error: the caller wants numbers.
	out.Firewall, _ = e.host.Firewall().Backend(context.Background())
	return out
}
