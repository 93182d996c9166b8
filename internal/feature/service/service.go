// Package service is the feature that gives several containers of a network one name and one address. A service is an
// endpoint that is in no sandbox: so its name and its addresses are its own like those of any other. What a
// container sends there goes to one of the service's members, by the packet filter of the container's own namespace.
//
// A service that was not made by itself comes with its first member, and goes with its last.
package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/naming"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/keylock"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/undo"
)

// Options are what the feature works with.
type Options struct {
	Core *core.Core
	// Settled reports whether services can be created and deleted in a network now. Without quorum they stay as they are, so that
	// one whose last backend restarts keeps its VIP.
	Settled func(*cnm.Network) bool
	// Create makes an endpoint of a draft.
	Create func(context.Context, cnm.Endpoint) error
	// Known returns what has names in a network, on all hosts, and Named the same for one of this host's endpoints.
	Known     func(v *cnm.View, networkID string) []naming.Named
	Named     func(v *cnm.View, ep *cnm.Endpoint) (naming.Named, bool)
	Container sys.Container
	Log       *slog.Logger
}

// Feature implements cnm.Feature.
type Feature struct {
	Options
	settling keylock.Mutex // held while services come or go
	places   chan struct{} // of those who tell containers
	group    sync.WaitGroup

	looking  sync.Mutex // guards catalogs, and what is in them
	catalogs map[string]*catalog

	mu sync.Mutex // guards what follows; it may be taken while looking is held
	// due are the networks to look at, by their ids.
	due map[string]*pending
	// networks are the ids of those that have services, on whatever host: in others nothing is to be done when containers come
	// and go. Served are the names of services, with what members must pass.
	networks map[string]bool
	served   map[key]string
	// members is what is known of this host's that are checked.
	members map[member]*health
	clients map[string]*client // by the ids of sandboxes
	// ended has the ends of drains whose connections have been reset, by the ids of endpoints.
	ended map[string]time.Time
	// running is the context of Run; nil before it.
	running context.Context
}

type key struct{ networkID, name string }

// Kinds of scope in the core's queue: two for a network, and one for a sandbox.
const (
	kindCatalog = "the services of a network"
	kindImplied = "the services that backends name"
	kindClient  = "the VIPs of a container"
)

// New returns the feature, and registers it with the core's queue. Run checks and drains backends.
func New(options Options) *Feature {
	f := &Feature{
		Options: options, places: make(chan struct{}, tellers), catalogs: make(map[string]*catalog),
		due: make(map[string]*pending), networks: make(map[string]bool), served: make(map[key]string),
		members: make(map[member]*health), clients: make(map[string]*client), ended: make(map[string]time.Time),
	}
	f.Core.Queue.Handle(kindCatalog, func(_ context.Context, id string) error { f.with(id, func(*catalog) {}); return nil })
	f.Core.Queue.Handle(kindImplied, f.settleAll)
	f.Core.Queue.Handle(kindClient, f.tellInTurn)
	return f
}

// Reserve implements cnm.Feature: the names of services must not be those of containers.
func (f *Feature) Reserve(_ context.Context, _ *undo.Stack, v *cnm.View, c *cnm.Change) error {
	if c.Repair {
		return nil
	}
	after := v.With(c)
	for _, p := range c.Endpoints {
		var err error
		switch {
		case p.Is == nil:
		case p.Is.Balanced:
			if !c.Here && p.Is != p.Was {
				err = f.check(after, p)
			}
		case p.Was == nil && f.isService(p.Is.NetworkID, p.Is.Name):
			err = cnm.E("", cnm.Exists, errors.New("a service of the network has the name; choose another, or connect with it as --service"))
		case p.Is.Service != "" && (p.Was == nil || p.Was.Service != p.Is.Service) && !f.isService(p.Is.NetworkID, p.Is.Service):
			err = notContainers(after, p.Is.NetworkID, p.Is.Service)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// check refuses a service that is created or changed, if it cannot be.
func (f *Feature) check(after *cnm.View, p cnm.Pair[cnm.Endpoint]) error {
	service, was := p.Is, cmp.Or(p.Was, &cnm.Endpoint{})
	if service.HealthCheck != was.HealthCheck && strings.HasPrefix(service.HealthCheck, cnm.CheckByProgram) && after.Network(service.NetworkID).Scope == cnm.Global {
		return cnm.E("", cnm.Unsupported, fmt.Errorf("health check %q: %w", service.HealthCheck, errClusterExec))
	}
	added := slices.DeleteFunc(slices.Clone(service.MyAliases), func(alias string) bool { return slices.Contains(was.MyAliases, alias) })
	for _, alias := range added {
		if f.isService(service.NetworkID, alias) {
			return cnm.E("", cnm.Exists, fmt.Errorf("alias %q: another service of the network has the name; choose another", alias))
		}
	}
	return notContainers(after, service.NetworkID, added...)
}

// notContainers returns an error if one of the names of a service is that of a container.
func notContainers(v *cnm.View, networkID string, names ...string) error {
	if len(names) == 0 {
		return nil
	}
	for _, ep := range v.EndpointsOf(networkID) {
		if !ep.Balanced && slices.Contains(names, ep.Name) {
			return cnm.E("", cnm.Exists, fmt.Errorf("service %q: the network has an endpoint of that name, which is not a service; choose another", ep.Name))
		}
	}
	return nil
}

func (f *Feature) isService(networkID, name string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, is := f.served[key{networkID, name}]
	return is
}

// Parts implements cnm.Feature. A container can stall its own nftables, so its VIPs are in no commit: see tell.
func (f *Feature) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow implements cnm.Feature.
func (f *Feature) Follow(_ context.Context, _ *cnm.View, c *cnm.Change) {
	for _, id := range c.Learned() {
		f.changed(id)
	}
	told := f.followSandboxes(c) // those that are in other networks than before, or in another namespace
	for _, p := range c.Endpoints {
		if cnm.Leaves(p) {
			f.forget(p.Was)
			told[p.Was.SandboxID] = true
		}
		if p.Is != nil && p.Is.SandboxID != "" {
			f.awaitReady(p.Is, c.Repair) // it may have come, or have got another name
		}
		if cnm.Joins(p) {
			told[p.Is.SandboxID] = true
		}
		for _, ep := range []*cnm.Endpoint{p.Was, p.Is} {
			if ep == nil || p.Was == p.Is {
				continue
			}
			if ep.Service != "" {
				c.Later(func(ctx context.Context) {
					if f.settle(ctx, ep.NetworkID, ep.Service) != nil {
						f.Core.Queue.Add(kindImplied, ep.NetworkID)
					}
				})
			}
			f.note(ep)
		}
		if c.Here && p.Is == nil && p.Was.Balanced { // another host has it now, under the same id
			f.changed(p.Was.NetworkID)
		}
		f.followDrain(p.Was, p.Is)
	}
	for id := range told {
		c.Later(func(ctx context.Context) {
			if f.tell(ctx, id) != nil {
				f.Core.Queue.Add(kindClient, id)
			}
		})
	}
}

// followSandboxes forgets the deleted ones, and returns those that have another namespace.
func (f *Feature) followSandboxes(c *cnm.Change) map[string]bool {
	told := make(map[string]bool)
	for _, p := range c.Sandboxes {
		switch {
		case p.Is == nil:
			f.mu.Lock()
			delete(f.clients, p.Was.ID)
			f.mu.Unlock()
		case p.Was != nil && p.Was.NamespacePath() != p.Is.NamespacePath(): // a runtime has handed it in
			told[p.Is.ID] = true
		}
	}
	return told
}

// note has an endpoint looked at that has changed, if that may matter to services.
func (f *Feature) note(ep *cnm.Endpoint) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !ep.Balanced && !f.networks[ep.NetworkID] {
		return
	}
	if f.due[ep.NetworkID] == nil {
		f.due[ep.NetworkID] = &pending{endpoints: make(map[string]bool)}
	}
	f.due[ep.NetworkID].endpoints[ep.ID] = true
	f.Core.Queue.Add(kindCatalog, ep.NetworkID)
}

// learnHealth has the core, and by it all hosts, learn that Withheld or Ended says something else of a network's endpoints.
func (f *Feature) learnHealth(networkID string) {
	f.Core.Learn(&cnm.Change{Health: []string{networkID}})
}

// changed has all endpoints of a network looked at again, those of other hosts too. It does not wait.
func (f *Feature) changed(networkID string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.due[networkID] == nil {
		f.due[networkID] = &pending{endpoints: make(map[string]bool)}
	}
	f.due[networkID].all = true
	f.Core.Queue.Add(kindCatalog, networkID)
	f.Core.Queue.Add(kindImplied, networkID)
}

// settle makes the service that has members, or deletes the one that has none and came with its first.
func (f *Feature) settle(ctx context.Context, networkID, name string) error {
	if n := f.Core.View().Network(networkID); n != nil && !f.Settled(n) {
		return core.ErrPending
	}
	f.settling.Lock()
	defer f.settling.Unlock()
	v, there, members := f.Core.View(), false, false
	var own *cnm.Endpoint
	note := func(one naming.Named) {
		if there, members = there || one.Service, members || !one.Service; one.Service && one.Host == "" {
			own = v.Endpoint(one.ID)
		}
	}
	known := false
	f.with(networkID, func(c *catalog) {
		if known = c != nil; known {
			members = len(c.called[name]) > 0
			for id := range c.services[name] {
				note(c.named[id])
			}
		}
	})
	if !known {
		for _, one := range f.Known(v, networkID) {
			if slices.Contains(allNames(one), name) {
				note(one)
			}
		}
	}
	var err error
	switch {
	case members && !there:
		err = f.Create(ctx, cnm.Endpoint{Name: name, NetworkID: networkID, Balanced: true, Implied: true})
	case !members && own != nil && own.Implied:
		err = f.Core.DeleteEndpoint(ctx, own, false)
	}
	if errors.Is(err, cnm.Exists) {
		f.Log.Debug("another host is creating the service", "service", name, "network", networkID, "error", err)
		return nil
	}
	if errors.Is(err, cnm.NotFound) {
		return nil
	}
	return cnm.Wrap(fmt.Sprintf("service %q", name), err)
}

// settleAll settles the services of a network that came with members and have none, and those that this host has members of but are
// missing.
func (f *Feature) settleAll(ctx context.Context, networkID string) (err error) {
	there, wanted := make(map[string]bool), make(map[string]bool)
	all := f.Core.View().EndpointsOf(networkID)
	f.with(networkID, func(c *catalog) {
		for _, ep := range all {
			switch {
			case ep.Implied:
				wanted[ep.Name] = true
			case ep.Service != "" && ep.SandboxID != "":
				wanted[ep.Service] = true
			}
		}
		for name := range wanted {
			there[name] = c != nil && len(c.services[name]) > 0 && len(c.called[name]) > 0
		}
	})
	for name := range wanted {
		if !there[name] {
			err = errors.Join(err, f.settle(ctx, networkID, name))
		}
	}
	return err
}

// Run checks and drains backends until ctx is done.
func (f *Feature) Run(ctx context.Context) {
	f.mu.Lock()
	f.running = ctx
	f.mu.Unlock()
	for _, ep := range f.Core.View().Endpoints() {
		f.followDrain(nil, ep)
	}
	f.checkMembers(ctx)
	f.mu.Lock()
	f.running = nil
	f.mu.Unlock()
	f.group.Wait()
}
