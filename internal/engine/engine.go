// Package engine assembles the core, the drivers and the features into the engine of one host, and implements its operations.
// The daemon, the plugins, diagnosis and the original's API use it directly. The public package engine wraps it, with types
// of its own.
//
// Its methods return the records of package cnm, which are shared and must not be modified. All methods are safe for
// concurrent use.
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
	"github.com/docker/libnetwork/internal/feature/guest"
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
	"github.com/docker/libnetwork/internal/kernel/rootless"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/portmap"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/swarm/managed"
	"github.com/docker/libnetwork/internal/util/opstats"
)

// Network is the stored record of a network: its requested settings and allocated subnets.
type Network = cnm.Network

// Endpoint is the record of an endpoint: a name and addresses on a network.
type Endpoint = cnm.Endpoint

// Sandbox is the record of a container's network stack.
type Sandbox = cnm.Sandbox

// View gives read-only access to an engine's records. A lookup returns nil if there is no such record.
type View = cnm.View

// Components of records.
type (
	// Subnet is a subnet that was allocated to a network.
	Subnet = cnm.Subnet
	// Plan holds the properties that a driver derives from a network's options, such as Encrypted.
	Plan = cnm.Plan
	// PortRange is the ports from First to Last.
	PortRange = netstate.PortRange
	// Namespace describes the network namespace of a sandbox. The zero value asks the engine to create one.
	Namespace = cnm.Namespace
	// IPAMConfig is the address configuration requested for a network.
	IPAMConfig = cnm.IPAMConfig
	// PoolConfig requests one subnet for a network.
	PoolConfig = cnm.PoolConfig
	// PortBinding publishes a container port on the host.
	PortBinding = cnm.PortBinding
	// HostEntry is a line of a container's hosts file.
	HostEntry = cnm.HostEntry
)

// Kinds of namespace, for Namespace.Kind.
const (
	// Awaited is a namespace that a container runtime creates later and passes to SetNamespace.
	Awaited = cnm.Awaited
	// Given is a namespace that already exists at Namespace.Path. The engine does not remove it.
	Given = cnm.Given
	// HostNamespace is the host's own network namespace.
	HostNamespace = cnm.HostNamespace
	// NoNamespace is the kind of all sandboxes on systems other than Linux, where a sandbox is only a record.
	NoNamespace = cnm.NoNamespace
)

// Error kinds. Test for them with errors.Is.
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

// Engine manages the networks and containers of one host. Create one with Open.
type Engine struct {
	id     string
	Config Config
	log    *slog.Logger
	host   kernel.Host
	Store  cnm.Store
	core   *core.Core
	Outbox *outbox.Outbox
	paths  attach.Paths
	uplink *rootless.Uplink // nil unless the host is a rootless program's private namespace

	providers *providers.Set
	Agent     *agent.Agent
	// Shared is this host's cached copy of the hosts, networks and endpoints in the cluster store. It is nil without a
	// cluster store.
	Shared *store.Table
	// member is this host's membership in a gossip cluster; nil without gossip.
	member   cluster.Member
	managed  managed.Cluster
	nodeport *nodeport.Feature
	floating *floating.Feature
	guests   *guest.Feature
	swarm    *swarm.Feature

	// The components below implement one area of networking each, such as addresses or DNS. They are kept here because
	// some engine methods call them directly.
	Claims    *identity.Claims
	identity  *identity.Feature
	addresses *address.Feature
	attach    *attach.Feature
	calls     *plugin.Feature
	ports     *portmap.Mapper
	publish   *publish.Feature
	Naming    *dns.Feature
	service   *service.Feature
	overlay   *overlay.Feature
	Access    *access.Feature
	Egress    *egress.Feature
	events    *event.Feature
	Flows     *flows.Feature

	statistics opstats.Recorder[cnm.Kind]
	// repaired counts repairs of kernel state.
	repaired   atomic.Uint64
	background background
}

// background owns the goroutines that outlive an operation.
type background struct {
	ctx    context.Context
	cancel context.CancelFunc
	group  sync.WaitGroup
}

// run starts the given function in a goroutine. Engine.Close cancels the function's context and waits for it to return.
func (b *background) run(do func(context.Context)) { b.group.Go(func() { do(b.ctx) }) }

// await makes Close wait for goroutines that were started elsewhere. The "wait" callback must block until those
// goroutines have ended. await runs the callback in a new goroutine and returns at once.
func (b *background) await(wait func()) { b.group.Go(wait) }

func newPaths(execRoot, id string) attach.Paths {
	return attach.Paths{Namespaces: filepath.Join(execRoot, "netns"), Prefix: ShortID(id)[:6] + "-", Files: filepath.Join(execRoot, "sandboxes", ShortID(id))}
}

// ShortID returns the first 12 characters of an ID, as used in output and file names.
func ShortID(id string) string { return id[:min(12, len(id))] }

// ID returns the engine's ID, which is stored with its records and survives restarts.
func (e *Engine) ID() string { return e.id }

// HostNamespace returns a path that refers to the host's own network namespace.
func (e *Engine) HostNamespace() string { return e.host.Namespaces().HostPath() }

// View returns a live view of the records: each call on it sees the current state. The records are shared and must not
// be modified.
func (e *Engine) View() *View { return e.core.View() }

// Context returns a context that is cancelled when the engine is closed.
func (e *Engine) Context() context.Context { return e.background.ctx }

// Close stops the engine's background work, waits for it, and releases the engine's resources in this process. Networks
// and sandboxes are left in place.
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
	if e.nodeport != nil { // nil if Open failed before creating all features
		e.floating.Wait()
		e.publish.Stop()
		e.nodeport.Stop()
		e.Naming.Stop()
	}
	closing("the kernel's sockets", e.host.Close)
	closing("the uplink", e.uplink.Close)
	closing("the store", e.Store.Close)
	if e.Config.Shared != nil {
		closing("the global-scope store", e.Config.Shared.Close)
	}
}

// CloseStore closes the store early, so that other processes can open it without waiting for Close. Close can be slow,
// because it may block until the kernel has freed deleted links. After CloseStore, only Close may be called. CloseStore
// requires Config.Transient.
func (e *Engine) CloseStore() error {
	if !e.Config.Transient {
		return cnm.E("close the store", cnm.Forbidden, errors.New("the engine is not transient"))
	}
	return cnm.Wrap("close the store", e.Store.Close())
}

// begin starts timing an operation for Statistics. Defer the returned function with a pointer to the operation's error.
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
