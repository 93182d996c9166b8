// Package floating is the feature that manages floating addresses. A floating address is an IP address at which
// services are published, and which is kept on exactly one live host.
//
// The hosts on the address's LAN segment elect the host that holds it. The election uses ARP or neighbour discovery, so
// it needs no quorum. The holder's kernel defends the address even while the holder's daemon is stopped. Package
// nodeport forwards the service ports on the host that holds the address.
package floating

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

// Kinds of background work (core.Scope.Kind). Both are queued with an empty ID.
const (
	kindElections = "floating addresses"
	kindPublish   = "this host's floating addresses in its record"
)

// Options are the feature's dependencies and settings.
type Options struct {
	Core     *core.Core
	Segments sys.Segments
	// Table is the local copy of the cluster store, or nil outside a cluster. The feature uses it to detect that the
	// store has started to deny this host's requests, as happens when the host is removed from the cluster.
	Table *store.Table
	// Mask selects the connection mark bits that published services use.
	Mask uint32
	// Transient is true for an engine that exits after one operation.
	Transient bool
	Log       *slog.Logger
}

// Feature runs the elections for floating addresses. It implements [cnm.Feature].
type Feature struct {
	Options

	// inUse is true while any service has a floating address. retired is true once Retire has been called.
	inUse, retired atomic.Bool

	// running is the context passed to Start. After Start, only the refresh method accesses the "running" and "loaded"
	// fields.
	running context.Context
	// loaded is true once the addresses that an earlier process left in the kernel have been added to the held map.
	loaded bool

	mu       sync.Mutex // guards what follows
	electors map[netip.Addr]*elector
	// held maps each floating address that this host currently has to the name of its link.
	held map[netip.Addr]string
	// unwritten is true while the floating addresses configured in the kernel may differ from those in f.held.
	unwritten bool
}

// New returns the feature. It takes no floating address until Start is called.
func New(o Options) *Feature {
	return &Feature{Options: o, electors: make(map[netip.Addr]*elector), held: make(map[netip.Addr]string)}
}

// Start makes this host take part in elections until ctx is done. It returns once the addresses that an earlier process
// left in the kernel are managed again. The core's queue must be running.
func (f *Feature) Start(ctx context.Context) {
	f.running = ctx
	f.Core.Queue.Handle(kindPublish, f.publish)
	f.Core.Queue.Handle(kindElections, f.refresh)
	f.Core.Queue.Wait(ctx, kindElections, "")
}

// Wait waits for the election goroutines to exit. Call it after the context passed to Start is done and the core's
// queue has stopped. The host keeps the floating addresses that it has.
func (f *Feature) Wait() {
	for _, e := range f.allElectors() {
		<-e.done
	}
}

// Retire hands this host's floating addresses over to other hosts, and stops it from taking any again.
func (f *Feature) Retire(ctx context.Context) error {
	f.retired.Store(true)
	f.Core.Queue.Wait(ctx, kindElections, "")
	return errors.Join(ctx.Err(), f.Core.Queue.Err(kindElections, ""))
}

// Parts returns no kernel state, because floating addresses are configured by elections, outside commits.
func (*Feature) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow queues a refresh of the elections if the change may affect a floating address or its candidate hosts.
func (f *Feature) Follow(_ context.Context, v *cnm.View, c *cnm.Change) {
	// While any floating address exists, every change of a service matters, because a service's list of hosts limits
	// which hosts may take the address.
	inUse := f.inUse.Load()
	concerns := func(service bool, ports []cnm.PortBinding) bool {
		return service && inUse || slices.ContainsFunc(ports, func(b cnm.PortBinding) bool { return b.Floating })
	}
	due := inUse && len(c.Networks)+len(c.Elsewhere) > 0
	for _, p := range c.Endpoints {
		for _, ep := range []*cnm.Endpoint{p.Was, p.Is} {
			due = due || ep != nil && concerns(ep.Balanced, ep.IngressPorts)
		}
	}
	for _, id := range c.Learned() {
		for _, r := range v.Remotes(id) {
			due = due || concerns(r.Service, r.IngressPorts)
		}
	}
	if due {
		f.Core.Queue.Add(kindElections, "")
	}
}

func (f *Feature) allElectors() map[netip.Addr]*elector {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.electors)
}

// refresh starts and ends elections, so that there is one for each address that this host may hold.
func (f *Feature) refresh(ctx context.Context, _ string) error {
	f.inUse.Store(true) // set this first, so that Follow misses no change made while the records are read below
	name, err := f.Core.Hostname()
	if err = errors.Join(err, f.load(ctx)); err != nil {
		return err
	}
	all, complete := declared(f.Core.View())
	wanted := func(address netip.Addr) bool {
		if d := all[address]; d != nil || complete {
			return d != nil && d.admits(name) && !f.retired.Load()
		}
		return !f.retired.Load() // keep the election: the address may belong to a remote service that is not known yet
	}
	for address, e := range f.allElectors() {
		if !wanted(address) {
			e.stop(errWithdrawn)
			<-e.done
		}
	}
	f.mu.Lock()
	maps.DeleteFunc(f.electors, func(_ netip.Addr, e *elector) bool { return e.ended() })
	for _, address := range slices.AppendSeq(slices.Collect(maps.Keys(all)), maps.Keys(f.held)) {
		switch {
		case f.electors[address] != nil:
		case wanted(address):
			f.electors[address] = startElector(f.running, f, address, f.held[address])
		case f.held[address] != "":
			delete(f.held, address)
			f.unwritten = true
		}
	}
	unwritten := f.unwritten
	f.inUse.Store(len(all)+len(f.electors) > 0)
	f.mu.Unlock()
	if len(f.Core.View().Self().Candidacies) > 0 {
		f.Core.Queue.Add(kindPublish, "")
	}
	if unwritten {
		return f.write(ctx)
	}
	return nil
}

// load finds the floating addresses that an earlier daemon process left on this host's links, and adds them to f.held.
func (f *Feature) load(ctx context.Context) error {
	if f.loaded {
		return nil
	}
	segments, err := f.Segments.Segments(ctx, netip.Addr{})
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range segments {
		if s.Floating {
			f.held[s.Prefix.Addr()], f.unwritten = s.Link, true
		}
	}
	f.loaded = err == nil
	return err
}

// hold adds a floating address to the named link. If the link name is empty, it removes the address instead. On
// failure, hold returns the error and queues a retry.
func (f *Feature) hold(ctx context.Context, address netip.Addr, link string) error {
	f.mu.Lock()
	if f.held[address] = link; link == "" {
		delete(f.held, address)
	}
	f.mu.Unlock()
	err := f.write(ctx)
	if err != nil {
		f.Core.Queue.Add(kindElections, "")
	}
	return err
}

// write configures the kernel with exactly the floating addresses in f.held.
func (f *Feature) write(ctx context.Context) error {
	err := f.Core.Keep(ctx, core.Scope{Kind: kindElections}, func(*cnm.View) (core.Kept, error) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.unwritten = false
		table := netstate.Floating{Mask: f.Mask}
		for _, address := range slices.SortedFunc(maps.Keys(f.held), netip.Addr.Compare) {
			table.Addresses = append(table.Addresses, netstate.FloatingAddr{Link: f.held[address], Address: address})
		}
		return core.OnHost(table), nil
	})
	if err != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.unwritten = true
	}
	return err
}

// publish commits this host's election status for each floating address to its own record (cnm.Self), from where it is
// written to the cluster store for the other hosts.
func (f *Feature) publish(ctx context.Context, _ string) error {
	var all []cnm.Candidacy
	for _, e := range f.allElectors() {
		if s := e.status.Load(); s.onSegment {
			all = append(all, s.Candidacy)
		}
	}
	slices.SortFunc(all, func(a, b cnm.Candidacy) int { return a.Address.Compare(b.Address) })
	return f.Core.SetSelf(ctx, func(self *cnm.Self) { self.Candidacies = all })
}
