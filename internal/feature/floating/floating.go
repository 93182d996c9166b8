// Package floating is the feature that keeps an address of published services on exactly one live host.
//
// The hosts on the address's segment elect the holder with ARP or neighbour discovery, so that needs no quorum, and a holder's kernel
// defends the address while its daemon is stopped. Package nodeport serves the ports, on whichever host has the address.
package floating

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

// Kinds of scope in the core's queue. Each has one scope.
const (
	kindElections = "floating addresses"
	kindPublish   = "this host's floating addresses in its record"
)

// Options are the feature's dependencies and settings.
type Options struct {
	Core     *core.Core
	Segments sys.Segments
	// Mask has the bits of the connection mark that published services use.
	Mask uint32
	// Transient is true for an engine that ends with one operation.
	Transient bool
	Log       *slog.Logger
}

// Feature implements cnm.Feature.
type Feature struct {
	Options

	// inUse is true while any address is declared, and retired after Retire.
	inUse, retired atomic.Bool

	// running is the context of Start. Only refresh uses it and loaded afterwards.
	running context.Context
	// loaded is true once held has the addresses that an earlier process left in the kernel.
	loaded bool

	mu       sync.Mutex // guards what follows
	electors map[netip.Addr]*elector
	// held has the link of each address that this host holds.
	held map[netip.Addr]string
	// unwritten is true while the kernel may differ from held.
	unwritten bool
}

// New returns the feature, which holds no address before Start.
func New(o Options) *Feature {
	return &Feature{Options: o, electors: make(map[netip.Addr]*elector), held: make(map[netip.Addr]string)}
}

// Start has this host take part in elections until ctx is done. It returns once the addresses of an earlier process are guarded
// again. The queue must be running.
func (f *Feature) Start(ctx context.Context) {
	f.running = ctx
	f.Core.Queue.Handle(kindPublish, f.publish)
	f.Core.Queue.Handle(kindElections, f.refresh)
	f.Core.Queue.Wait(ctx, kindElections, "")
}

// Wait waits for the elections to end, once the context of Start is done and the queue has ended. Held addresses stay.
func (f *Feature) Wait() {
	for _, e := range f.allElectors() {
		<-e.done
	}
}

// Retire hands this host's addresses to other hosts, and takes none from then on.
func (f *Feature) Retire(ctx context.Context) error {
	f.retired.Store(true)
	f.Core.Queue.Wait(ctx, kindElections, "")
	return errors.Join(ctx.Err(), f.Core.Queue.Err(kindElections, ""))
}

// Parts implements cnm.Feature. The addresses follow from elections, and are in no commit.
func (*Feature) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow implements cnm.Feature.
func (f *Feature) Follow(_ context.Context, v *cnm.View, c *cnm.Change) {
	// While addresses are in use, a service that merely names hosts matters too.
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
	f.inUse.Store(true) // so that Follow misses no change while the view is read
	name, err := os.Hostname()
	if err = errors.Join(err, f.load(ctx)); err != nil {
		return err
	}
	all, complete := declared(f.Core.View())
	wanted := func(address netip.Addr) bool {
		if d := all[address]; d != nil || complete {
			return d != nil && d.admits(name) && !f.retired.Load()
		}
		return !f.retired.Load() // its service may be among those that are not known yet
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

// load adopts the addresses that an earlier process left in the kernel.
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

// hold puts an address on a link, or with an empty link removes it. The queue retries a failure.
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

// write makes the kernel hold the addresses in held.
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

// publish commits this host's candidacies to Self, from where other hosts learn them.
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
