// Package floating is the feature that manages floating addresses. A floating address is an IP address at which
// services are published, and which is kept on exactly one live host.
//
// The hosts on the address's LAN segment elect the host that holds it. The election uses ARP or neighbour discovery, so
// it needs no quorum. The holder's kernel defends the address even while the holder's daemon is stopped. Package
// nodeport forwards the service ports on the host that holds the address.
//
// A routed floating address is one that hosts name in their configuration, each with a command. All of them answer at
// it. The cluster store decides which is the holder, and the holder's command makes a router send the address there.
//
// The states and transitions of both kinds are in README.md.
package floating

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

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

// awaitTime is the longest that an operation waits for a change of the floating addresses to take effect on this host.
const awaitTime = 10 * time.Second

// Options are the feature's dependencies and settings.
type Options struct {
	Core     *core.Core
	Segments sys.Segments
	// Routed lists the routed floating addresses that this host names, and Commands runs their commands.
	Routed   []cnm.RoutedAddress
	Commands sys.Commands
	// Store decides which host holds a routed address. It is nil outside a cluster.
	Store Store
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

	// running is the context passed to Start. After Start, only the refresh method accesses it and the next two fields.
	running context.Context
	// loaded is true once the addresses that an earlier process left in the kernel have been added to the held map.
	loaded bool
	// stopWatch ends the watch of the host's links and addresses. It is nil while there is no candidate.
	stopWatch func()

	mu         sync.Mutex // guards what follows
	candidates map[netip.Addr]*candidate
	// declared is the last refresh's result of the function of that name. The map is replaced, never modified.
	declared map[netip.Addr]*declaration
	// held maps each floating address that this host currently has to the name of its link.
	held map[netip.Addr]string
	// unwritten is true while the floating addresses configured in the kernel may differ from those in f.held.
	unwritten bool
}

// New returns the feature. It takes no floating address until Start is called.
func New(o Options) *Feature {
	if o.Store == nil {
		o.Store = alone{}
	}
	var named []netip.Addr
	for _, r := range o.Routed {
		named = append(named, r.Address)
	}
	o.Core.LoadSelf(func(self *cnm.Self) { self.Routed = named })
	return &Feature{Options: o, candidates: make(map[netip.Addr]*candidate), held: make(map[netip.Addr]string)}
}

// Start makes this host take part in elections until ctx is done. It returns once the addresses that an earlier process
// left in the kernel are managed again. The core's queue must be running.
func (f *Feature) Start(ctx context.Context) {
	f.running = ctx
	f.Core.Queue.Handle(kindPublish, f.publish)
	f.Core.Queue.Handle(kindElections, f.refresh)
	f.Core.Queue.Wait(ctx, kindElections, "")
	if f.inUse.Load() {
		f.Core.Queue.Wait(ctx, kindPublish, "")
	}
}

// await waits until this host's own record lists the current floating addresses.
func (f *Feature) await(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, awaitTime)
	defer cancel()
	f.Core.Queue.Wait(ctx, kindElections, "")
	f.Core.Queue.Wait(ctx, kindPublish, "")
}

// Wait waits for the election goroutines to exit. Call it after the context passed to Start is done and the core's
// queue has stopped. The host keeps the floating addresses that it has.
func (f *Feature) Wait() {
	for _, c := range f.allCandidates() {
		<-c.done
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
		return (service && inUse) || slices.ContainsFunc(ports, func(b cnm.PortBinding) bool { return b.Floating })
	}
	due, listed := inUse && (len(c.Networks) > 0 || c.Cluster != nil), v.Self().Floating
	for _, p := range c.Endpoints {
		for _, ep := range []*cnm.Endpoint{p.Was, p.Is} {
			due = due || (ep != nil && (concerns(ep.Balanced, ep.IngressPorts) || slices.ContainsFunc(listed, hasAddress(ep))))
		}
	}
	// The next operation may start a container, which must not get a floating address.
	if !c.Repair && !c.LocalOnly && slices.ContainsFunc(c.Endpoints, func(p cnm.Pair[cnm.Endpoint]) bool { return changesList(p, listed) }) {
		c.AfterUnlock(f.await)
	}
	for _, p := range c.Elsewhere {
		due = due || (inUse && cnm.HostsChanged(p)) || anyRemote(p, concerns)
	}
	if due {
		f.Core.Queue.Add(kindElections, "")
	}
}

// anyRemote reports whether another host's endpoint that has changed passes a test, before or after the change.
func anyRemote(p cnm.Pair[cnm.RemoteEndpoints], test func(service bool, ports []cnm.PortBinding) bool) bool {
	for _, d := range cnm.ChangedRemotes(p) {
		for _, r := range []*cnm.RemoteEndpoint{d.Was, d.Is} {
			if r != nil && test(r.Service, r.IngressPorts) {
				return true
			}
		}
	}
	return false
}

// changesList reports whether a change of an endpoint adds to the listed floating addresses, or takes one from a service.
func changesList(p cnm.Pair[cnm.Endpoint], listed []netip.Addr) bool {
	var is []netip.Addr
	if p.Is != nil {
		is = cnm.FloatingAddresses(p.Is.IngressPorts)
	}
	return slices.ContainsFunc(is, func(a netip.Addr) bool { return !slices.Contains(listed, a) }) ||
		(p.Was != nil && p.Was.Balanced && !slices.Equal(cnm.FloatingAddresses(p.Was.IngressPorts), is))
}

func (f *Feature) allCandidates() map[netip.Addr]*candidate {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.candidates)
}

func (f *Feature) wakeAll() {
	for _, c := range f.allCandidates() {
		c.wake()
	}
}

// refresh starts and ends candidates, so that there is one for each address that this host may hold.
func (f *Feature) refresh(ctx context.Context, _ string) error {
	f.inUse.Store(true) // set this first, so that Follow misses no change made while the records are read below
	name, err := f.Core.Hostname()
	if err = errors.Join(err, f.load(ctx)); err != nil {
		return err
	}
	v := f.Core.View()
	all, complete := declared(v)
	wanted := func(address netip.Addr) bool {
		// A worker's word must not end an election among other hosts.
		if _, routed := cnm.NamesRouted(v, address); f.retired.Load() || (routed && !slices.Contains(v.Self().Routed, address)) {
			return false
		}
		if d := all[address]; d != nil || complete {
			return d != nil && d.admits(cnm.Node{ID: v.Self().ID, Name: name})
		}
		return true // keep the candidate: the address may belong to a remote service that is not known yet
	}
	ending := f.allCandidates()
	maps.DeleteFunc(ending, func(address netip.Addr, _ *candidate) bool { return wanted(address) })
	for _, c := range ending {
		c.stop(errWithdrawn)
	}
	for _, c := range ending {
		<-c.done
	}
	candidates, unwritten := f.startCandidates(all, wanted)
	err = f.watch(candidates > 0)
	f.wakeAll()
	if self := v.Self(); len(all)+len(ending)+len(self.Floating)+len(self.Candidacies) > 0 {
		f.Core.Queue.Add(kindPublish, "")
	}
	if unwritten {
		return errors.Join(err, f.write(ctx))
	}
	return err
}

// startCandidates starts the missing candidates, and drops the addresses that none looks after. It returns the number of
// candidates, and f.unwritten.
func (f *Feature) startCandidates(all map[netip.Addr]*declaration, wanted func(netip.Addr) bool) (count int, unwritten bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.declared = all
	maps.DeleteFunc(f.candidates, func(_ netip.Addr, c *candidate) bool { return c.ended() })
	for _, address := range slices.AppendSeq(slices.Collect(maps.Keys(all)), maps.Keys(f.held)) {
		switch i := slices.IndexFunc(f.Routed, func(r cnm.RoutedAddress) bool { return r.Address == address }); {
		case f.candidates[address] != nil:
		case wanted(address) && i >= 0:
			route := f.Routed[i]
			route.Timeout = cmp.Or(route.Timeout, cnm.DefaultRouteTimeout)
			f.candidates[address] = startRouter(f.running, f, route)
		case wanted(address):
			f.candidates[address] = startElector(f.running, f, address, f.held[address])
		case f.held[address] != "":
			delete(f.held, address)
			f.unwritten = true
		}
	}
	f.inUse.Store(len(all)+len(f.candidates) > 0)
	return len(f.candidates), f.unwritten
}

// watch starts or ends the watch that wakes the candidates when the host's links or addresses change.
func (f *Feature) watch(needed bool) (err error) {
	if needed && f.stopWatch == nil {
		f.stopWatch, err = f.Segments.WatchSegments(f.wakeAll)
	} else if !needed && f.stopWatch != nil {
		f.stopWatch()
		f.stopWatch = nil
	}
	return err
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

// linkOf returns the link on which this host is to have a floating address, or "".
func (f *Feature) linkOf(address netip.Addr) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.held[address]
}

// hold adds a floating address to the named link. If the link name is empty, it removes the address instead. On
// failure, hold returns the error and queues a retry.
func (f *Feature) hold(ctx context.Context, address netip.Addr, link string) error {
	f.mu.Lock()
	f.held[address] = link
	if link == "" {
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

// publish commits the list of floating addresses, and this host's status for each, to its own record (cnm.Self). From there
// the status is written to the cluster store for the other hosts.
func (f *Feature) publish(ctx context.Context, _ string) error {
	var all []cnm.Candidacy
	for _, c := range f.allCandidates() {
		if s := c.status.Load(); s.onSegment || s.Routed {
			all = append(all, s.Candidacy)
		}
	}
	slices.SortFunc(all, func(a, b cnm.Candidacy) int { return a.Address.Compare(b.Address) })
	f.mu.Lock()
	listed := slices.SortedFunc(maps.Keys(f.declared), netip.Addr.Compare)
	f.mu.Unlock()
	return f.Core.SetSelf(ctx, func(self *cnm.Self) { self.Candidacies, self.Floating = all, listed })
}
