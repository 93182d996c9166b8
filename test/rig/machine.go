package rig

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

// machine is a host's kernel from one boot to the next power cut.
type machine struct {
	*kerneltest.Fake
	host *Host
	// watcher is the running daemon's.
	watcher atomic.Pointer[func(owners []string)]
	// observations counts the calls of Observe.
	observations atomic.Int64

	mu sync.Mutex // guards what follows
	// tunnels caches the kernel's state; nil after a change.
	tunnels *tunnels
	// probes are the open probe sockets, by link.
	probes map[string]*probeSocket
	// recipients has the time of the last frame to each VTEP address.
	recipients map[netip.Addr]time.Time
	// elections are the open sockets for floating addresses.
	elections []*electionSocket
}

func newMachine(h *Host) *machine {
	return &machine{Fake: kerneltest.NewFake(), host: h, probes: make(map[string]*probeSocket), recipients: make(map[netip.Addr]time.Time)}
}

func (m *machine) changed() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tunnels = nil
}

// process is one run of a host's daemon. Once it is killed, nothing that it does reaches the kernel or the disk.
type process struct {
	*machine
	killed atomic.Bool
}

func (p *process) check() error {
	if p.killed.Load() {
		return cnm.E("", cnm.Unavailable, errors.New("the process was killed"))
	}
	return nil
}

// Observe implements kernel.Host.
func (m *machine) Observe(ctx context.Context, namespaces ...string) ([]netstate.Part, error) {
	m.observations.Add(1)
	return m.Fake.Observe(ctx, namespaces...)
}

// Observations returns how often the host's daemons have read its kernel's whole state.
func (h *Host) Observations() int64 { return h.machine.Load().observations.Load() }

// Apply implements kernel.Host.
func (p *process) Apply(ctx context.Context, changes netstate.Changes) error {
	if err := p.check(); err != nil {
		return err
	}
	p.host.cluster.kernels.RLock()
	err := p.Fake.Apply(ctx, changes)
	p.changed()
	p.host.cluster.kernels.RUnlock()
	p.report(changes)
	if applied := p.host.cluster.applied.Load(); applied != nil {
		(*applied)(p.host, changes)
	}
	return err
}

// report tells the daemon's watch of the removals that Linux would report. Unlike the fake kernel, it leaves out rules and forwarding
// entries, so that no repair follows them which would hide a fault.
func (m *machine) report(changes netstate.Changes) {
	var owners []string
	for _, c := range changes {
		if c.Namespace != "" || (c.Verb != netstate.Delete && c.Verb != netstate.Remove) {
			continue
		}
		switch c.Object.(type) {
		case netstate.Link:
			owners = append(owners, c.Owner)
		case netstate.Addr, netstate.Route:
			owners = append(owners, "")
		}
	}
	if watcher := m.watcher.Load(); watcher != nil && len(owners) > 0 {
		(*watcher)(owners)
	}
}

// Watch implements kernel.Host.
func (p *process) Watch(ctx context.Context, notify func(owners []string)) error {
	p.watcher.Store(&notify)
	context.AfterFunc(ctx, func() { p.watcher.CompareAndSwap(&notify, nil) })
	return nil
}

// Close implements kernel.Host. It ends the process, with the operations that are still under way. The kernel outlives it.
func (p *process) Close() error {
	p.killed.Store(true)
	return nil
}

// Hostname implements kernel.Host.
func (p *process) Hostname() (string, error) {
	if p.host.Name != "" {
		return p.host.Name, nil
	}
	return p.Fake.Hostname()
}

// WireGuard implements kernel.Host.
func (p *process) WireGuard(string) (sys.WireGuard, error) { return wireGuard{p.machine}, nil }

// Ports implements kernel.Host.
func (p *process) Ports() kernel.Ports { return ports{p.Fake.Ports(), p.machine, p} }

// Container implements kernel.Host.
func (p *process) Container() kernel.Container {
	return container{p.Fake.Container(), &p.host.Servers}
}

// Namespaces implements kernel.Host.
func (p *process) Namespaces() kernel.Namespaces { return namespaces{p.Fake.Namespaces()} }

type namespaces struct{ kernel.Namespaces }

// Identity implements kernel.Namespaces. Paths are unique in a cluster, so a namespace keeps its identity across Host.ResetKernel.
func (n namespaces) Identity(ctx context.Context, path string) (string, error) {
	_, err := n.Namespaces.Identity(ctx, path)
	return path, err
}

type ports struct {
	kernel.Ports
	machine *machine
	process *process
}

// Dial implements kernel.Ports. The engine dials only to learn its source address.
func (p ports) Dial(context.Context, string, string) (net.Conn, error) {
	return newSilentSocket(p.machine.host.Address()), nil
}

// Probes implements kernel.Ports.
func (p ports) Probes(_ context.Context, link string) (kernel.ProbeSocket, error) {
	return p.machine.openProbes(link)
}

type container struct {
	kernel.Container
	servers *Servers
}

// Listen implements kernel.Container, without the fake's real sockets.
func (c container) Listen(ctx context.Context, namespace string, address netip.AddrPort) (net.PacketConn, net.Listener, error) {
	packets, streams := newSilentSocket(address.Addr()), newSilentSocket(address.Addr())
	return packets, streams, c.Resume(ctx, namespace, address, packets, streams)
}
