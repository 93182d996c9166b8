// Package engine connects containers: it is the library's face for new programs.
//
//	e, err := engine.Open(ctx, engine.Config{})
//	web, err := e.EnsureNetwork(ctx, "web", engine.WithSubnet("10.88.0.0/24"))
//	www, err := e.AddContainer(ctx, "www", engine.WithNetwork(web), engine.Publish("8080:80"))
//	err = www.Command(ctx, "python3", "-m", "http.server", "80").Run()
//
// What an [Engine] makes stays when the program ends, and the next engine on the same data dir finds it again.
// A [Network], an [Endpoint] and a [Sandbox] are records, with all that was asked for and granted.
//
// Methods may be called from any goroutine. Their context bounds the waiting for other operations and
// for plugins, not the undoing of what has been done. Errors answer to errors.Is with the kinds
// below, such as [NotFound].
package engine

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/core/outbox"
	"github.com/docker/libnetwork/internal/feature/access"
	"github.com/docker/libnetwork/internal/feature/address"
	"github.com/docker/libnetwork/internal/feature/attach"
	"github.com/docker/libnetwork/internal/feature/dns"
	"github.com/docker/libnetwork/internal/feature/event"
	"github.com/docker/libnetwork/internal/feature/floating"
	"github.com/docker/libnetwork/internal/feature/identity"
	"github.com/docker/libnetwork/internal/feature/overlay"
	"github.com/docker/libnetwork/internal/feature/plugin"
	"github.com/docker/libnetwork/internal/feature/policy/egress"
	"github.com/docker/libnetwork/internal/feature/policy/flows"
	"github.com/docker/libnetwork/internal/feature/publish"
	"github.com/docker/libnetwork/internal/feature/service"
	"github.com/docker/libnetwork/internal/feature/service/nodeport"
	"github.com/docker/libnetwork/internal/feature/swarm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/portmap"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/swarm/managed"
	"github.com/docker/libnetwork/internal/util/opstats"
)

// Records and what is in them.
type (
	// Network is the record of a network.
	Network = cnm.Network
	// Endpoint is the record of an endpoint.
	Endpoint = cnm.Endpoint
	// Sandbox is the record of a sandbox.
	Sandbox = cnm.Sandbox
	// Namespace is the network namespace of a sandbox; the zero Namespace is one that the engine makes.
	Namespace = cnm.Namespace
	// IPAMConfig is what a network asks of its address manager.
	IPAMConfig = cnm.IPAMConfig
	// PoolConfig asks for one subnet of a network.
	PoolConfig = cnm.PoolConfig
	// PortBinding publishes a port.
	PortBinding = cnm.PortBinding
	// HostEntry is a line of a container's hosts file.
	HostEntry = cnm.HostEntry
	// View shows the records.
	View = cnm.View
)

// Kinds of namespace, for Namespace.Kind.
const (
	// Awaited namespaces are made by a container runtime; SetNamespace names them later.
	Awaited = cnm.Awaited
	// Given namespaces exist already, at Namespace.Path. The engine does not remove them.
	Given = cnm.Given
	// HostNamespace is the host's own.
	HostNamespace = cnm.HostNamespace
	// NoNamespace is what sandboxes get on other systems than Linux, where they are only records.
	NoNamespace = cnm.NoNamespace
)

// Kinds of error.
const (
	Invalid     = cnm.Invalid
	NotFound    = cnm.NotFound
	Exists      = cnm.Exists
	Forbidden   = cnm.Forbidden
	Exhausted   = cnm.Exhausted
	Unavailable = cnm.Unavailable
	Timeout     = cnm.Timeout
	Conflict    = cnm.Conflict
	Unsupported = cnm.Unsupported
	Internal    = cnm.Internal
)

// Engine connects the containers of one host.
type Engine struct {
	id     string
	config Config
	log    *slog.Logger
	host   kernel.Host
	store  cnm.Store
	core   *core.Core
	outbox *outbox.Outbox
	paths  attach.Paths

	providers *providers.Set
	agent     *agent.Agent
	// shared and member are the agent's tables: the first is nil without a cluster store, the second without gossip.
	shared   *store.Table
	member   cluster.Member
	managed  managed.Cluster
	nodeport *nodeport.Feature
	floating *floating.Feature
	swarm    *swarm.Feature

	// What the features have to tell besides.
	claims    *identity.Claims
	identity  *identity.Feature
	addresses *address.Feature
	attach    *attach.Feature
	calls     *plugin.Feature
	ports     *portmap.Mapper
	publish   *publish.Feature
	dns       *dns.Feature
	service   *service.Feature
	overlay   *overlay.Feature
	access    *access.Feature
	egress    *egress.Feature
	events    *event.Feature
	flows     *flows.Feature

	statistics opstats.Recorder[cnm.Kind]
	// repaired counts the times that something was made true again.
	repaired   atomic.Uint64
	background background
}

// background owns the goroutines that outlive an operation.
type background struct {
	ctx    context.Context
	cancel context.CancelFunc
	group  sync.WaitGroup
}

// run starts what goes on until the engine is closed.
func (b *background) run(do func(context.Context)) { b.group.Go(func() { do(b.ctx) }) }

// await has Close call wait, which returns when work that has started elsewhere has ended.
func (b *background) await(wait func()) { b.group.Go(wait) }

func newPaths(execRoot, id string) attach.Paths {
	return attach.Paths{Namespaces: filepath.Join(execRoot, "netns"), Prefix: ShortID(id)[:6] + "-", Files: filepath.Join(execRoot, "sandboxes", ShortID(id))}
}

// ShortID is the part of an id that is shown, and used in file names.
func ShortID(id string) string { return id[:min(12, len(id))] }

// ID returns the engine's identity, which stays the same for its records.
func (e *Engine) ID() string { return e.id }

// HostNamespace returns a path that stands for the host's own network namespace.
func (e *Engine) HostNamespace() string { return e.host.Namespaces().HostPath() }

// View returns the records: each look shows them as they are then. They are shared, and must not be
// changed.
func (e *Engine) View() *View { return e.core.View() }

// Context is done when the engine is closed.
func (e *Engine) Context() context.Context { return e.background.ctx }

// Close releases what the engine holds in the process, and waits for what goes on in the background.
// Networks and sandboxes stay.
func (e *Engine) Close() {
	if e.core.Running() != nil {
		return
	}
	e.core.Stop()
	e.background.cancel()
	e.background.group.Wait()
	closing := func(what string, closed func() error) {
		if err := closed(); err != nil {
			e.log.Error("stop: close "+what, "error", err)
		}
	}
	closing("the plugin connections", e.providers.Registry.Close)
	e.events.Close()
	if e.nodeport != nil { // or Open has failed before it had all features
		e.floating.Wait()
		e.publish.Stop()
		e.nodeport.Stop()
		e.dns.Stop()
	}
	closing("the kernel's sockets", e.host.Close)
	closing("the store", e.store.Close)
	if e.config.Shared != nil {
		closing("the global-scope store", e.config.Shared.Close)
	}
}

// CloseStore lets other processes at the records, while Close may have to wait until the kernel has
// freed what was deleted. Nothing else may be called after it but Close. It is for an engine with
// Config.Transient.
func (e *Engine) CloseStore() error {
	if !e.config.Transient {
		return cnm.E("close the store", cnm.Forbidden, errors.New("the engine is not transient"))
	}
	return cnm.Wrap("close the store", e.store.Close())
}

// begin starts to count an operation, which ends when what it returns is called, deferred, with the
// operation's error.
func (e *Engine) begin(name string) (end func(*error)) {
	start := time.Now()
	return func(err *error) {
		var kind cnm.Kind
		if *err != nil {
			kind = cnm.KindOf(*err)
		}
		e.statistics.Add(name, time.Since(start), *err != nil, kind)
	}
}
