// Package dns is the feature that provides name resolution for containers: an embedded DNS server for each one, its
// hosts file and its resolv.conf.
package dns

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/feature/attach"
	"github.com/docker/libnetwork/internal/feature/policy/flows"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/atomicfile"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Options holds the feature's dependencies and settings.
type Options struct {
	Core *core.Core
	Host sys.Host
	// Attach is used to check whether a network has a parent link, as with macvlan. Such a network's gateway is another
	// machine, not this host.
	Attach *attach.Feature
	// Flows supplies the hooks (resolver.Gate) that check DNS queries against egress policies and record them.
	Flows *flows.Feature
	// Outside is the host address on which [Feature.ServeOutside] serves container names to the host; zero for none.
	Outside netip.Addr
	// Files is the directory that holds one subdirectory for each sandbox's files.
	Files string
	// Silent disables the DNS servers, for processes that exit after one operation.
	Silent bool
	// Sockets, if not nil, keeps the DNS servers' sockets open for the next process.
	Sockets cnm.SocketStore
	Log     *slog.Logger
}

// Feature runs the containers' DNS servers and writes their hosts and resolv.conf files. It implements [cnm.Feature].
type Feature struct {
	Options
	// forwarder queries upstream servers on behalf of all sandboxes' DNS servers.
	forwarder *resolver.Forwarder
	upstreams atomic.Pointer[readUpstreams]
	// hostServers holds the DNS servers of the host's resolv.conf, once the sandboxes' upstreams are up to date with them.
	hostServers atomic.Pointer[[]netip.Addr]
	// hostDomains holds the lower-case names of the networks that the host itself can reach (cnm.Network.HostAccess).
	// Writers hold mu.
	hostDomains atomic.Pointer[[]string]
	// commits counts the commits that changed this host's records.
	commits atomic.Uint64
	// followed holds a channel that is closed after the next change, also of another host's records.
	followed atomic.Pointer[chan struct{}]
	// docker holds what Docker has last reported about its networks. It is never nil.
	docker atomic.Pointer[dockerReport]
	// reports counts the updates received about Docker's containers and their networks.
	reports atomic.Uint64
	// keptPackets and keptStreams are the UDP and TCP sockets of the DNS server for the host (Options.Outside),
	// inherited from the previous daemon process. The Resume method sets them.
	keptPackets  net.PacketConn
	keptStreams  net.Listener
	outsideError atomic.Pointer[error]

	mu       sync.Mutex // guards the maps
	networks map[string]*networkNames
	boxes    map[string]*sandboxDNS
	// children holds the IDs of the sandboxes that add entries to other containers' hosts files.
	children map[string]bool

	asking sync.Mutex // guards what follows
	// own caches, for each IP address looked up, whether the address is assigned to this host. askedAt is the time at
	// which the cache was last cleared.
	own     map[netip.Addr]bool
	askedAt time.Time
}

// New returns the DNS feature, with one forwarder that all sandboxes share.
func New(options Options) *Feature {
	f := &Feature{
		Options: options, forwarder: resolver.NewForwarder(resolver.ForwarderOptions{Log: options.Log}),
		networks: make(map[string]*networkNames), boxes: make(map[string]*sandboxDNS), children: make(map[string]bool),
	}
	f.docker.Store(newDockerReport(cnm.DockerNetworks{}))
	f.followed.Store(new(make(chan struct{})))
	return f
}

// network returns the names of a network, creating them if necessary.
func (f *Feature) network(id string) *networkNames {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := f.networks[id]
	if n == nil {
		n = &networkNames{id: id}
		f.networks[id] = n
	}
	return n
}

// box returns the DNS state of a sandbox, creating it if necessary.
func (f *Feature) box(id string) *sandboxDNS {
	f.mu.Lock()
	defer f.mu.Unlock()
	b := f.boxes[id]
	if b == nil {
		b = &sandboxDNS{f: f, id: id}
		f.boxes[id] = b
	}
	return b
}

// known returns the DNS state of a sandbox, or nil if there is none.
func (f *Feature) known(id string) *sandboxDNS {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.boxes[id]
}

// Reserve starts DNS servers and writes new containers' files, concurrently with the rest of the change.
func (f *Feature) Reserve(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change) error {
	if c.Repair && c.Found == nil {
		return nil // the records are only being loaded
	}
	after, listening := v.With(c), make(map[string]<-chan struct{})
	for _, id := range c.SandboxIDs() {
		if sb := after.Sandbox(id); sb != nil && f.wantsServer(ctx, after, sb) {
			listening[id] = f.box(id).listen(ctx, u, c, sb)
		}
	}
	f.reserveRedirects(u, v, after, c)
	for _, p := range c.Sandboxes {
		if p.Is == nil || p.Is == p.Was || c.Repair {
			continue
		}
		b := f.box(p.Is.ID)
		switch {
		case p.Was == nil:
			u.Push("remove the files", func(context.Context) error { f.forget(p.Is.ID); return nil })
			c.During(func(ctx context.Context) error {
				if server := listening[p.Is.ID]; server != nil {
					<-server // resolv.conf depends on whether the server started
				}
				err := b.write(ctx, v.With(c), p.Is)
				if err == nil && p.Is.Namespace.Pinned() && len(p.Is.ParentUpdates) == 0 {
					b.written.Store(c)
				}
				return err
			})
		case p.Was.Namespace.Kind == p.Is.Namespace.Kind:
			u.Push("roll back the files", func(ctx context.Context) error { return b.write(ctx, v, p.Was) })
			c.BeforePublish(func(ctx context.Context) error {
				// Do not fail the change if the container's hosts or resolv.conf file exceeds the size limit. Only the
				// container itself can have made the file so large. The next write logs the error.
				err := b.write(ctx, v.With(c), p.Is)
				if errors.Is(err, atomicfile.ErrTooLarge) {
					return nil
				}
				return err
			})
		}
	}
	return nil
}

// wantsServer reports whether a sandbox should have an embedded DNS server.
func (f *Feature) wantsServer(ctx context.Context, v *cnm.View, sb *cnm.Sandbox) bool {
	return !f.Silent && ((sb.Namespace.Entered() && asksForServer(v, sb)) || f.runsAhead(ctx, v, sb))
}

// asksForServer reports whether an endpoint of the sandbox asks for the embedded DNS server. A closed Docker container
// keeps it without an endpoint, because Docker's server would forward its queries.
func asksForServer(v *cnm.View, sb *cnm.Sandbox) bool {
	return (sb.Closed.Egress && isDockerSandbox(sb)) || slices.ContainsFunc(v.Members(sb.ID), func(ep *cnm.Endpoint) bool {
		return !ep.DisableResolution && (ep.IPv4.IsValid() || ep.IPv6.IsValid())
	})
}

// Parts returns no kernel state, because DNS needs only sockets.
func (f *Feature) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow updates the names of the affected networks, schedules updates of containers' hosts and resolv.conf
// files, and stops the DNS servers of deleted sandboxes.
func (f *Feature) Follow(_ context.Context, v *cnm.View, c *cnm.Change) {
	if len(c.Networks)+len(c.Endpoints)+len(c.Sandboxes) > 0 {
		f.commits.Add(1) // invalidates what the host-facing DNS server has cached
	}
	for _, id := range renamed(c) {
		f.refreshNames(id)
	}

	for _, p := range c.Sandboxes {
		if p.Is == nil {
			f.forget(p.Was.ID)
			continue
		}

		f.mu.Lock()
		if len(p.Is.ParentUpdates) > 0 { // the sandbox adds entries to other containers' hosts files
			f.children[p.Is.ID] = true
		} else {
			delete(f.children, p.Is.ID)
		}
		f.mu.Unlock()
	}

	for _, id := range c.SandboxIDs() {
		if v.Sandbox(id) == nil {
			continue
		}
		b := f.box(id)
		b.updateScope(v)

		filesWrittenBy := b.written.Swap(nil)
		if filesWrittenBy == c { // the sandbox's files already reflect this change
			continue
		}
		b.due.Store(true) // its hosts file and resolv.conf must be rewritten
		c.AfterUnlock(b.writeDue)
	}

	f.followRedirects(v, c)
	if slices.ContainsFunc(c.Networks, hasHostAccess) {
		f.readHostDomains() // caches the names of the networks that have host access
	}
	for _, p := range c.Networks {
		if p.Is == nil {
			f.mu.Lock()
			delete(f.networks, p.Was.ID)
			f.mu.Unlock()
		}
	}

	// Wake the queries that wait for a change, and give later ones a new channel.
	close(*f.followed.Swap(new(make(chan struct{}))))
}

// renamed returns the IDs of the networks whose names a change may affect.
func renamed(c *cnm.Change) []string {
	ids := append(c.Learned(), c.NetworkIDs()...)
	for _, ep := range c.Backends() {
		ids = append(ids, ep.NetworkID)
	}
	for _, p := range c.Endpoints {
		for _, ep := range []*cnm.Endpoint{p.Was, p.Is} {
			if ep != nil && p.Is != p.Was && (ep.SandboxID != "" || ep.Balanced) {
				ids = append(ids, ep.NetworkID)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// forget stops a deleted sandbox's DNS server and removes its files.
func (f *Feature) forget(id string) {
	f.mu.Lock()
	b := f.boxes[id]
	delete(f.boxes, id)
	delete(f.children, id)
	f.mu.Unlock()
	if b != nil {
		b.gone.Store(true)
		b.end()
		b.removeFiles()
	}
}

// Stop stops all DNS servers. Sockets in the socket store stay open.
func (f *Feature) Stop() {
	f.mu.Lock()
	boxes := make([]*sandboxDNS, 0, len(f.boxes))
	for _, b := range f.boxes {
		boxes = append(boxes, b)
	}
	f.mu.Unlock()
	for _, b := range boxes {
		b.stop()
	}
	_ = f.forwarder.Close() // never fails
}

// Statistics returns the counters of queries forwarded to upstream servers.
func (f *Feature) Statistics() resolver.ForwarderStatistics { return f.forwarder.Statistics() }

// Served returns the counters of a sandbox's DNS server; all zero if it has none.
func (f *Feature) Served(sandboxID string) resolver.Statistics {
	if b := f.known(sandboxID); b != nil {
		if server := b.server.Load(); server != nil {
			return server.Statistics()
		}
	}
	return resolver.Statistics{}
}
