// Package clusterapi serves a read-only Docker API with the containers of all hosts, for tools such as Traefik and
// Prometheus. It answers from this host's view, and never asks a runtime or the cluster store.
package clusterapi

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/immutable"
	"github.com/docker/libnetwork/internal/util/journal"
)

const (
	// remembered is how many events are kept for slow clients, and for clients that ask for past events.
	remembered = 4096
	// noEvent is the sequence number that precedes the first event. It is not zero, because a journal takes zero to mean "start at the
	// oldest entry".
	noEvent = 1
)

// Options configures a Catalog.
type Options struct {
	// Version is the version of the dnet daemon.
	Version string
	// Workers shows the containers of other hosts that are workers.
	Workers bool
	// DistrustImages hides the labels that containers have from their images, even for containers on hosts without that setting.
	DistrustImages bool
}

// Catalog holds the containers that the API shows. Clients read immutable snapshots and an event journal, so a slow client cannot block
// updates.
type Catalog struct {
	options Options
	changed chan struct{}
	current atomic.Pointer[snapshot]
	events  *journal.Log[event]

	// Only update uses the following fields.
	cluster *cnm.Cluster
	// hosts holds the names of the hosts whose containers are shown, by ID. This host's ID is empty.
	hosts    map[string]string
	replicas replicas
	// replaced holds the containers that are shown only because of a hold.
	replaced map[key]*container
	index
}

// snapshot is the state that one request sees.
type snapshot struct {
	containers immutable.Map[key, *container]
	networks   []*cnm.Network
	hosts      map[string]string
	// lastEvent is the number of the last event that it includes.
	lastEvent uint64
}

// key identifies a container by host ID and container ID. The host ID keeps one host's records from overwriting another host's
// containers.
type key struct{ host, id string }

// New returns an empty catalog.
func New(o Options) *Catalog {
	c := &Catalog{options: o, changed: make(chan struct{}, 1), events: journal.New[event](remembered, noEvent+1), index: newIndex(), replicas: newReplicas()}
	c.replaced = make(map[key]*container)
	c.current.Store(&snapshot{lastEvent: noEvent})
	return c
}

// Observer returns the value of engine.Config.Observer.
func (c *Catalog) Observer() chan<- struct{} { return c.changed }

// Follow keeps the catalog in sync with v until stop is called. After that, Follow may be called again with another engine's view.
func (c *Catalog) Follow(v *cnm.View, hostName string) (stop func()) {
	c.update(v, hostName)
	ctx, cancel := context.WithCancel(context.Background())
	var group sync.WaitGroup
	group.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-c.changed:
				c.update(v, hostName)
			}
		}
	})
	return func() {
		cancel()
		group.Wait()
	}
}

// update publishes a new snapshot, and then its events. Its cost is proportional to the size of the change.
func (c *Catalog) update(v *cnm.View, hostName string) {
	next := *c.current.Load()
	if cluster := v.Cluster(); cluster != c.cluster || c.hosts == nil {
		c.cluster, c.hosts = cluster, c.shownHosts(cluster, hostName)
		if !maps.Equal(next.hosts, c.hosts) {
			c.restart()
		}
	}
	next.hosts, next.networks = c.hosts, slices.DeleteFunc(v.Networks(), func(n *cnm.Network) bool { return n.Scope != cnm.Global })
	var events []event
	changed := make(map[key]*container)
	for k := range c.advance(v, next.networks, c.admits) {
		changed[k] = c.describe(k)
	}
	c.replicas.apply(changed)
	c.keepReplaced(v, &next, changed)
	for k, is := range changed {
		was := next.containers.Get(k)
		if was == is {
			continue
		}
		events = append(events, eventsBetween(was, is)...)
		next.containers = next.containers.Without(k)
		if is != nil {
			next.containers = next.containers.With(k, is)
		}
	}
	next.lastEvent += uint64(len(events))
	c.current.Store(&next)
	for _, e := range events {
		c.events.Add(func(number uint64) event {
			e.number, e.at = number, time.Now()
			return e
		})
	}
}

// shownHosts returns the hosts whose containers are shown. A host with an unknown role counts as a worker.
func (c *Catalog) shownHosts(cluster *cnm.Cluster, hostName string) map[string]string {
	out := map[string]string{"": hostName}
	if cluster == nil {
		return out
	}
	for _, node := range cluster.Nodes {
		if c.options.Workers || (cluster.RolesKnown && !node.Worker) {
			out[node.ID] = node.Name
		}
	}
	return out
}

// admits reports whether an endpoint may be shown at all. The state of its services may still hide it.
func (c *Catalog) admits(one *cnm.Named) bool {
	_, shown := c.hosts[one.Host]
	l := one.Listing
	return shown && !one.Down && l != nil && l.Health != stateStopped && c.flaw(l) == nil
}
