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

// Event reports something that has happened to a network, endpoint or sandbox, or to the engine.
type Event = event.Event

// Types returned by the engine's inspection methods.
type (
	// Resolution describes how a DNS name resolves in a sandbox.
	Resolution = dns.Resolution
	// Difference is a mismatch between the kernel state and the records.
	Difference = core.Difference
	// Part is the kernel state that one network, endpoint or sandbox owns in one network namespace.
	Part = netstate.Part
)

// Values of Event.Type and Event.Action.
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
	// EventReady reports that a sandbox has received the namespace it was waiting for.
	EventReady = event.Ready
	// EventRepair reports that kernel state was repaired to match the records.
	EventRepair = event.Repair
	// EventMissed reports a gap in the event stream. The missing events are no longer buffered, or belonged to an
	// earlier engine.
	EventMissed = event.Missed
)

// Events streams the events that follow the given sequence number, until ctx is done or the engine is closed. If the
// number is zero, the stream starts with the oldest buffered event. If the number is higher than that of the latest
// event, the stream starts with the next new event.
func (e *Engine) Events(ctx context.Context, after uint64) iter.Seq[Event] {
	return e.events.Read(ctx, after)
}

// Resolve reports how a DNS query from the sandbox would be answered. If name is an IP address, it describes the
// reverse lookup.
func (e *Engine) Resolve(sandboxID, name string) (Resolution, error) {
	if e.View().Sandbox(sandboxID) == nil {
		return Resolution{}, cnm.E("", cnm.NotFound, fmt.Errorf("sandbox %q: not found", sandboxID))
	}
	return e.Naming.Resolve(sandboxID, name), nil
}

// Types returned by AddressUse.
type (
	// SubnetUse describes the address usage of one subnet.
	SubnetUse = address.SubnetUse
	// AddressHolder identifies the gateway, auxiliary address or endpoint that uses an allocated IP address.
	AddressHolder = address.Holder
)

// AddressUse returns the address usage of each of a network's subnets, IPv4 first.
func (e *Engine) AddressUse(networkID string) ([]SubnetUse, error) {
	n := e.View().Network(networkID)
	if n == nil {
		return nil, cnm.ErrNoSuchNetwork(networkID)
	}
	use, err := e.addresses.Use(n, e.Agent.RemoteEndpoints(n.ID))
	return use, named("addresses of "+subject(core.OfNetwork(n)), err)
}

// RepairOptions configures Engine.Repair.
type RepairOptions struct {
	// DryRun reports the differences without changing anything.
	DryRun bool
	// Sandbox, if set, limits the repair to the sandbox with this ID and its networks. Such a repair does not delete
	// kernel objects that have no record.
	Sandbox string
	// Controller, if set, is the first 12 characters of the ID of another controller whose records are lost. Repair
	// then deletes everything that the other controller left on the host, which disconnects its containers.
	Controller string
	// Progress, if not nil, is called each time the repair finishes a network or a sandbox. Calls are never concurrent.
	Progress func(done, total int, subject string)
}

// Repair reconciles the kernel state with the records. It restores whatever differs, deletes sandboxes whose namespace
// is gone, and removes kernel objects that are marked as this engine's but have no record. It returns the differences
// sorted by subject, even on error. Sysctls are rewritten without comparison and are not reported. It also
// acknowledges the loss of records and of restored networks, which doctor then stops reporting.
func (e *Engine) Repair(ctx context.Context, options RepairOptions) (_ []Difference, err error) {
	defer e.begin("repair")(&err)
	if options.Controller != "" {
		differences, err := lost{e}.removeLost(ctx, options)
		return differences, named("remove a controller's leftovers", err)
	}
	r := &core.Repair{DryRun: options.DryRun, Sandbox: options.Sandbox, Progress: options.Progress}
	err = e.repair(ctx, r)
	if e.core.Running() == nil {
		err = errors.Join(err, e.core.RepairKept(ctx, r))
	}
	// Until the cluster store has answered, a restart needs the losses to save this host's services.
	fullRepair := !options.DryRun && options.Sandbox == "" && !e.Config.Transient
	if fullRepair && e.core.Running() == nil && (e.Shared == nil || e.Shared.Synced()) {
		err = errors.Join(err, e.core.ForgetLosses(ctx))
		if e.Shared != nil && !e.Shared.Failing() {
			_ = e.Shared.ForgetReplacements(ctx) // a repair needs no quorum; after an error, doctor keeps reporting them
		}
	}
	slices.SortStableFunc(r.Differences, func(a, b Difference) int { return strings.Compare(a.Subject, b.Subject) })
	return r.Differences, named("repair", err)
}

func (e *Engine) repair(ctx context.Context, r *core.Repair) error {
	err := e.core.Repair(ctx, r)
	if r.Sandbox == "" && e.core.Running() == nil {
		before := pinned(e.View())
		// Remove the namespaces and container files that belong to no sandbox. A sandbox has no record until the
		// operation that creates it ends. So check for a running operation before checking for a record: in the other
		// order, an operation that ended between the two checks would be missed by both.
		err = errors.Join(err,
			e.attach.Sweep(ctx, func(path string) bool {
				return before[path] || e.core.UnderWay(strings.TrimPrefix(path, e.paths.Namespace(""))) || pinned(e.View())[path]
			}, r),
			e.Naming.Sweep(func(id string) bool { return e.core.UnderWay(id) || e.View().Sandbox(id) != nil }, r))
	}
	if len(r.Differences) > 0 && !r.DryRun {
		e.noteRepair(fmt.Sprintf("%d differences", len(r.Differences)))
	}
	return err
}

// noteRepair increments the repair counter, and emits one repair event per message. It also restores the firewall
// entries that egress policies add for the addresses in DNS answers. Those entries disappear whenever the firewall
// rules are lost.
func (e *Engine) noteRepair(details ...string) {
	e.Egress.Restore()
	e.repaired.Add(1)
	for _, detail := range details {
		e.events.Add(Event{Type: event.Controller, Action: event.Repair, Detail: detail})
	}
}

// pinned returns the set of paths at which sandboxes' network namespaces are bind-mounted. It omits sandboxes that are
// still waiting for a namespace. If such a sandbox's path does have a mount, the mount is stale: a process created it
// and was killed before updating the record.
func pinned(v *cnm.View) map[string]bool {
	paths := make(map[string]bool)
	for _, sb := range v.Sandboxes() {
		if sb.Namespace.Pinned() {
			paths[sb.Namespace.Path] = true
		}
	}
	return paths
}

// Statistics holds an engine's counters since it was opened.
type Statistics struct {
	// Operations has one entry per operation name, such as "join endpoint", sorted by name.
	Operations []OperationStatistics
	// Forwarder counts the queries forwarded to upstream DNS servers.
	Forwarder resolver.ForwarderStatistics
	// Proxies counts the connections that userland proxies relay and refuse.
	Proxies proxy.BudgetStatistics
	// Firewall is the firewall backend in use; empty if unknown.
	Firewall string
	// Repaired counts repairs of kernel state, whether by Repair or after another program changed the firewall.
	Repaired uint64
	// RepairError says why the firewall rules could not be restored after another program changed them. It is cleared
	// by the next successful attempt.
	RepairError string
}

// OperationStatistics holds the counters of one kind of operation.
type OperationStatistics struct {
	Name string
	// Failures counts the failed calls by error kind.
	Failures map[cnm.Kind]uint64
	// Duration is the latency distribution of all calls, including failed ones.
	Duration Histogram
}

// Histogram is a distribution of durations.
type Histogram struct {
	// Bounds are the inclusive upper bounds of the buckets, in ascending order. Buckets has one extra entry for values
	// above the last bound.
	Bounds  []time.Duration
	Buckets []uint64
	Count   uint64
	Sum     time.Duration
}

// Statistics returns the engine's current counters.
func (e *Engine) Statistics() Statistics {
	out := Statistics{Forwarder: e.Naming.Statistics(), Proxies: e.ports.Proxies(), Repaired: e.repaired.Load()}
	for _, count := range e.statistics.Counts() {
		out.Operations = append(out.Operations, OperationStatistics{
			Name: count.Name, Failures: count.Failures,
			Duration: Histogram{Bounds: opstats.Bounds(), Buckets: count.Buckets, Count: count.Count, Sum: count.Sum},
		})
	}
	if err := e.core.Queue.Err(core.KindFirewall, ""); err != nil {
		out.RepairError = err.Error()
	}
	// Ignore the error: the counters are useful even if the backend is unknown.
	out.Firewall, _ = e.host.Firewall().Backend(context.Background())
	return out
}
