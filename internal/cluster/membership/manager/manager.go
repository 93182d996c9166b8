// Package manager runs a host's membership of a cluster with the built-in etcd. It creates, joins, leaves and recovers clusters, runs
// the join server and the local etcd member, and keeps both in step with the member list.
package manager

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/cluster/nat/paths"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/util/keylock"
)

const (
	// storeTimeout is the timeout for changing the etcd member list, and for deleting a leaving host's records.
	storeTimeout = 15 * time.Second
	// networksTimeout is how long a join or a restore waits for the cluster's networks.
	networksTimeout = 15 * time.Second
)

var (
	errChanging = cnm.E("", cnm.Conflict, errors.New("the daemon or another command is changing this host's membership; try again when it has finished"))
	errOutside  = cnm.E("", cnm.NotFound, errors.New("this host is in no cluster; create one with: dnet cluster init"))
	errWorker   = errors.New("this host is a worker; do this on an administrator host")
)

// refusal returns an error that gives a cause, and below it the lines of advice. See [shellcmd.Steps] for their form.
func refusal(kind cnm.Kind, cause string, advice ...string) error {
	text := cause
	for _, step := range advice {
		text += strings.ReplaceAll("\n"+step, "\n", "\n  ")
	}

	return cnm.E("", kind, errors.New(text))
}

// Daemon is the process that runs the engine, and can close and reopen it.
type Daemon interface {
	// Engine returns the running engine; nil before the first one is open.
	Engine() *engine.Engine
	// Reopen closes the engine and opens a new one, configured by [Manager.Configure]. In between it runs the change
	// callback, which may be nil.
	Reopen(ctx context.Context, change func(context.Context) error) error
}

// Options are a manager's settings and dependencies.
type Options struct {
	Daemon Daemon
	// DataDir and ExecRoot are the engine's directories for persistent and run-time files. ExecRoot must exist.
	DataDir, ExecRoot string
	// Address is this host's cluster address as set in the daemon's configuration, or the zero Addr if it is not set.
	Address netip.Addr
	// ExternalStore is the URL of a user-managed cluster store from the daemon's configuration. If it is set, the
	// manager refuses to create or join a cluster.
	ExternalStore string
	// ServiceMask is the value of engine.Config.ServiceMask: the connection mark bits that published services may use.
	// The number of bits determines the maximum number of hosts in the cluster.
	ServiceMask uint32
	Log         *slog.Logger

	// HostName is this host's name in the cluster; the default is the machine's host name. If Network is nil, the
	// machine's TCP stack is used. If Etcd is nil, etcd runs as the dnet-store program.
	HostName string
	Network  membership.Network
	Etcd     Etcd
	// NoNATTraversal disables NAT traversal, which needs real UDP sockets.
	NoNATTraversal bool
}

// Manager manages this host's cluster membership. It implements httpserver.Membership.
type Manager struct {
	Options
	*clusterClient
	dir membership.Client
	// changing is a mutex that is held during a membership change, such as a join or leave. Only Start may block on it.
	// Request handlers must use TryLock: a change waits for all other requests to finish, so a blocked handler would
	// deadlock.
	changing sync.Mutex
	// joining is true while Join starts the host's services. It is guarded by the mutex Manager.changing.
	joining bool
	// claiming is held during claimAddress.
	claiming keylock.Mutex
	glance   atomic.Pointer[glance]
	// listed is the member list of the reconciler's last round. It is empty if that round got none.
	listed atomic.Pointer[[]members.Member]
	copies copyCache
	// standbyErr is why the standby backup could not be updated, or nil.
	standbyErr atomic.Pointer[error]
	// portRequests asks the reconciler to run adjustPorts now. It sends the result to the channel that it receives.
	portRequests chan chan<- error

	mu sync.Mutex // guards the fields below, and is held while Manager.current is updated
	// server admits new hosts to the cluster. It is nil if this host does not have the CA key.
	server *membership.JoinServer
	// member is nil on a host that is not an etcd member.
	member *localMember
	finder *paths.Finder
	// successor is the address of a clone that has replaced this host in the cluster, if there is one.
	successor netip.Addr
	// damage lists the files that were found damaged since the daemon started.
	damage []membership.Damage
	// stops has the functions that stop the manager's goroutines.
	stops []func()
	// stopAwaiting stops the goroutine of awaitFormerAddress, or is nil. It is not in stops, because that goroutine restarts the
	// others.
	stopAwaiting func()
}

// New returns a manager that does nothing until Start.
func New(o Options) *Manager {
	if o.Network == nil {
		o.Network = membership.HostNetwork{}
	}
	if o.Etcd == nil {
		o.Etcd = storeProgram{o.Log}
	}
	client := &clusterClient{daemon: o.Daemon, etcd: o.Etcd, current: new(membership.Current), serviceMask: o.ServiceMask}
	return &Manager{
		Options:       o,
		clusterClient: client,
		dir:           membership.Client{Directory: membership.In(o.DataDir), Network: o.Network, Streams: new(membership.Streams)},
		portRequests:  make(chan chan<- error),
	}
}

// Start resumes the stored cluster membership, and calls the open function to open the first engine. Membership changes
// are blocked until that function returns.
func (m *Manager) Start(open func() error) error {
	m.changing.Lock()
	defer m.changing.Unlock()
	if err := m.resume(); err != nil {
		return err
	}
	err := open()
	if err != nil {
		m.Stop()
	}
	return err
}

func (m *Manager) resume() error {
	if err := m.dir.Tidy(); err != nil {
		m.Log.Warn("cannot remove the leftovers of an earlier cluster membership", "error", err)
	}
	switch _, err := m.dir.Load(); {
	case errors.Is(err, cnm.NotFound):
		return nil
	case errors.Is(err, cnm.Unsupported): // a later release wrote it
		return err
	case m.ExternalStore != "":
		m.Log.Warn("this host is in a cluster, but uses the configured store; remove one of the two", "store", m.ExternalStore, "folder", string(m.dir.Directory))
		return nil
	}
	if why := m.repairFiles(); why != nil {
		m.holdDamaged(why)
		return nil
	}
	host, err := m.dir.Load()
	if err != nil {
		return err
	}
	if host, err = m.followOwnAddress(host); err != nil {
		m.Log.Warn("cannot move the cluster to this host's new address", "error", err)
	}
	if displaced, successor := m.displaced(host); displaced {
		m.hold(host, successor)
		return nil
	}
	_, err = m.startServices()
	m.awaitFormerAddress()
	return err
}

// startServices starts the join server, the reconciler and, on an etcd member, etcd with the given flags. It returns
// the local member, or nil on other hosts.
func (m *Manager) startServices(flags ...string) (*localMember, error) {
	if err := m.repairFiles(); err != nil { // this also copies the files of a new membership
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	host, err := m.dir.Load()
	if err != nil {
		return nil, err
	}
	access, err := m.dir.Access(host)
	if err != nil {
		return nil, err
	}
	server, err := m.newJoinServer()
	if err != nil && !errors.Is(err, cnm.NotFound) {
		return nil, err
	}
	finder, err := m.newFinder(host)
	if err != nil {
		return nil, err
	}
	access = m.current.Follow(host, access)
	client, err := members.Open(host, access)
	if err != nil {
		return nil, err
	}
	m.recordBoot()
	if host.Member {
		m.member = m.startMember(flags...)
	}
	r := &reconciler{Manager: m, client: client, stopListening: func() {}, recovered: make(chan netip.Addr)}
	r.listen(context.Background(), server, host) // r.run closes the port when it ends
	m.current.SetHost(host)
	m.stops = append(m.stops, background(context.Background(), r.run))
	if !host.Worker && !host.NAT {
		m.stops = append(m.stops, background(context.Background(), m.keepStandby),
			background(context.Background(), func(ctx context.Context) { m.seekRecovery(ctx, r.recovered) }))
	}
	m.server, m.finder = server, finder
	return m.member, nil
}

// Stop stops the join server, the reconciler and the etcd member. The stored membership stays.
func (m *Manager) Stop() {
	m.mu.Lock()
	stopAwaiting := m.stopAwaiting
	m.stopAwaiting = nil
	m.mu.Unlock()
	if stopAwaiting != nil {
		stopAwaiting()
	}

	m.stopServices()
}

// stopServices undoes startServices, and ends a hold.
func (m *Manager) stopServices() {
	m.mu.Lock()
	stops := m.stops
	m.stops = nil
	m.mu.Unlock()
	for _, stop := range stops {
		stop() // called without holding mu, because the goroutine being stopped may be waiting for mu
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopMember()
	m.server, m.successor = nil, netip.Addr{}
	m.listed.Store(nil)
	m.current.SetHost(nil)
	m.current.SetHeld(nil)
}

// background starts the given function in a goroutine. The returned stop function cancels the goroutine's context and
// waits for the goroutine to end.
func background(ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	group.Go(func() { run(ctx) })
	return func() { cancel(); group.Wait() }
}

func (m *Manager) state() (*membership.Host, *membership.JoinServer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.current.Host(), m.server
}

func (m *Manager) hostName() string {
	name, _ := os.Hostname() // empty after an error
	return cmp.Or(m.HostName, name, "unnamed")
}

// Members implements httpserver.Membership. It returns the addresses of the voting etcd members, or nil outside a
// cluster.
func (m *Manager) Members() []netip.Addr { return m.current.Members() }
