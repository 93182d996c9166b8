package rig

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// Host is one host of a cluster. Its disk outlives a power cut, and its kernel a restart of the daemon.
type Host struct {
	// Engine is the engine of the last Start.
	*engine.Engine
	Uplink Uplink
	// Name is the host name. Empty means the real machine's. Set it before Start.
	Name string
	// Routed lists the routed floating addresses that the host names at its next Start. Cluster.Router gets their commands.
	Routed []engine.RoutedAddress
	// Configure, if it is not nil, changes the engine's configuration at each Start.
	Configure func(*engine.Config)
	// Servers stands for the servers in the host's containers, and for their clients' sockets.
	Servers Servers

	cluster      *Cluster
	number       int
	address      atomic.Pointer[netip.Addr]
	blocked      atomic.Pointer[[]*Host]
	disk         cnm.Store
	diskWrites   atomic.Int64
	diskFull     atomic.Bool
	storeClients atomic.Int64
	hungRequests atomic.Int64
	// machine is nil while the power is off, and process while the daemon is stopped.
	machine atomic.Pointer[machine]
	process *process
	// daemon is nil except in RunDaemons.
	daemon *daemon
}

// String returns the host's name in traces, such as "h1".
func (h *Host) String() string { return fmt.Sprint("h", h.number) }

// Address returns the host's underlay address.
func (h *Host) Address() netip.Addr { return *h.address.Load() }

// SetAddress changes the host's underlay address, as a new DHCP lease would.
func (h *Host) SetAddress(address netip.Addr) {
	h.address.Store(&address)
	h.Uplink.linkChanged()
}

// DiskWrites returns the number of transactions that the host has written to its disk.
func (h *Host) DiskWrites() int64 { return h.diskWrites.Load() }

// StoreClients returns the number of etcd clients that a host of RunDaemons has opened.
func (h *Host) StoreClients() int64 { return h.storeClients.Load() }

// Kernel returns the host's kernel; nil while the power is off.
func (h *Host) Kernel() *kerneltest.Fake {
	if m := h.machine.Load(); m != nil {
		return m.Fake
	}
	return nil
}

// Observed returns the parts in the host's own namespace; nil while the power is off. The caller must not change them.
func (h *Host) Observed() []netstate.Part {
	if m := h.machine.Load(); m != nil {
		return m.state().parts
	}
	return nil
}

// Running reports whether the daemon runs.
func (h *Host) Running() bool { return h.process != nil }

// Start starts the daemon. If the power is off, it boots an empty kernel first.
func (h *Host) Start() {
	t := h.cluster.T
	t.Helper()
	h.machine.CompareAndSwap(nil, newMachine(h))
	var err error
	if h.cluster.etcd != nil {
		err = h.startDaemon()
	} else {
		_, err = h.openEngine(func(c *engine.Config) error { c.Shared = h.cluster.Store.Client(&h.Uplink); return nil })
	}
	if err != nil {
		t.Fatalf("start %s: %v", h, err)
	}
}

// openEngine opens an engine on the host's kernel and disk. AddCluster gives it the cluster's store.
func (h *Host) openEngine(addCluster func(*engine.Config) error) (*engine.Engine, error) {
	p := &process{machine: h.machine.Load()}
	config := engine.Config{
		Machine: p, ID: fmt.Sprintf("%04x%060x", h.number, h.number), Store: disk{h.disk, p},
		ExecRoot: h.cluster.execRoot, Log: h.cluster.trace.logger(h.String()), RoutedAddresses: h.Routed,
	}
	if err := addCluster(&config); err != nil {
		return nil, err
	}
	if h.Configure != nil {
		h.Configure(&config)
	}
	e, err := engine.Open(h.cluster.T.Context(), config)
	if err == nil {
		h.Engine, h.process = e, p
	}
	return e, err
}

// Stop stops the daemon cleanly. Containers keep running.
func (h *Host) Stop() {
	switch {
	case h.process == nil:
	case h.daemon != nil:
		h.daemon.stop()
	default:
		h.Close()
	}
	h.process = nil
}

// Kill stops the daemon as SIGKILL would: operations under way are neither completed nor rolled back.
func (h *Host) Kill() {
	if h.process != nil {
		h.process.killed.Store(true)
		if shared := h.Config.Shared; shared != nil {
			_ = shared.Close() // the rig's client never fails to close
		}
		h.Stop()
	}
}

// PowerOff kills the daemon, and discards the kernel with all containers.
func (h *Host) PowerOff() {
	h.Kill()
	h.machine.Store(nil)
	if err := os.RemoveAll(h.directory("run")); err != nil {
		h.cluster.T.Error(err)
	}
}

// ResetKernel kills the daemon, and replaces the kernel with an empty one. Unlike a reboot, it keeps the namespaces of the containers,
// empty too, so that the next Start builds everything from the records.
func (h *Host) ResetKernel() {
	t := h.cluster.T
	t.Helper()
	h.Kill()
	fresh := newMachine(h)
	paths, err := h.Kernel().Namespaces().List(t.Context(), namespaceDir, "")
	for _, path := range paths {
		err = errors.Join(err, fresh.Namespaces().Create(t.Context(), path))
	}
	if err != nil {
		t.Fatalf("reset the kernel of %s: %v", h, err)
	}
	h.machine.Store(fresh)
}

const namespaceDir = "/run/netns"

// CreateNamespace creates a network namespace as a container runtime would, and returns its path, which is never used again.
func (h *Host) CreateNamespace(ctx context.Context) (string, error) {
	path := fmt.Sprintf("%s/%d", namespaceDir, h.cluster.namespaces.Add(1))
	return path, h.Kernel().Namespaces().Create(ctx, path)
}

// DeleteNamespace deletes a container's namespace with its links, whether or not the daemon runs.
func (h *Host) DeleteNamespace(ctx context.Context, path string) error {
	m := h.machine.Load()
	if m == nil {
		return nil
	}
	defer m.changed()
	return m.Namespaces().Delete(ctx, path)
}

// Container is a container with one endpoint.
type Container struct {
	Host     *Host
	Network  *engine.Network
	Sandbox  *engine.Sandbox
	Endpoint *engine.Endpoint
}

// String returns the container's name and host.
func (c *Container) String() string { return fmt.Sprintf("%s on %s", c.Sandbox.ContainerID, c.Host) }

// Attach starts a container in a namespace of its runtime, as with CNI. The draft's name is also the container's.
func (h *Host) Attach(ctx context.Context, n *engine.Network, draft engine.Endpoint) (*Container, error) {
	path, err := h.CreateNamespace(ctx)
	if err != nil {
		return nil, err
	}
	draft.NetworkID = n.ID
	sb, ep, err := h.Engine.Attach(ctx, engine.Sandbox{ContainerID: draft.Name, Namespace: engine.Namespace{Kind: engine.Given, Path: path}}, draft)
	if err != nil {
		return nil, errors.Join(err, h.DeleteNamespace(context.WithoutCancel(ctx), path))
	}
	return &Container{Host: h, Network: n, Sandbox: sb, Endpoint: ep}, nil
}

// MustAttach is Attach, and fails the test on an error.
func (h *Host) MustAttach(n *engine.Network, draft engine.Endpoint) *Container {
	t := h.cluster.T
	t.Helper()
	c, err := h.Attach(t.Context(), n, draft)
	if err != nil {
		t.Fatalf("%s: %v", h, err)
	}
	return c
}

// Reaches returns nil if a frame from this host gets to a container of another host, and otherwise says where it is lost. It
// ignores policies.
func (h *Host) Reaches(to *Container) error {
	m, address := h.machine.Load(), to.Endpoint.IPv4.Addr()
	if m == nil {
		return fmt.Errorf("%s is off", h)
	}
	own := m.state()
	mac, known := own.neighbors[netstate.Neighbor{Link: own.byVNI[to.Network.TunnelID].Master, IP: address}]
	if !known || mac != to.Endpoint.MAC {
		return fmt.Errorf("%s has no neighbour entry for %s (%s)", h, to, address)
	}
	m.mu.Lock()
	m.recipients[own.forwards[netstate.Forward{Link: own.byVNI[to.Network.TunnelID].Name, MAC: mac}]] = time.Now()
	m.mu.Unlock()
	target, err := m.send(to.Network.TunnelID, mac)
	if err == nil && target.host != to.Host {
		err = fmt.Errorf("%s sends the frames of %s to %s", h, to, target.host)
	}
	return err
}

// AnswersARP reports whether this host's bridge answers ARP for a container's address, which needs a neighbour entry and a
// forwarding entry. The container may be gone.
func (h *Host) AnswersARP(of *Container) bool {
	own := h.machine.Load().state()
	tunnel := own.byVNI[of.Network.TunnelID]

	mac := own.neighbors[netstate.Neighbor{Link: tunnel.Master, IP: of.Endpoint.IPv4.Addr()}]
	_, isForwarded := own.forwards[netstate.Forward{Link: tunnel.Name, MAC: mac}]
	return mac == of.Endpoint.MAC && isForwarded
}

// Admits reports whether this host's firewall accepts the frames of a VNI from another host, encrypted or not.
func (h *Host) Admits(from *Host, vni int) bool {
	own, theirs := h.machine.Load(), from.machine.Load()
	if own == nil || theirs == nil {
		return false
	}
	return slices.ContainsFunc([]netip.Addr{from.Address(), theirs.state().source}, func(source netip.Addr) bool {
		return own.state().admitted[netstate.Intent{Kind: netstate.Admit, Source: source, TunnelID: vni}]
	})
}

// Connected returns nil if all containers that share a network reach each other.
func Connected(containers ...*Container) error {
	for _, from := range containers {
		for _, to := range containers {
			if from.Host == to.Host || from.Network.ID != to.Network.ID {
				continue
			}
			if err := from.Host.Reaches(to); err != nil {
				return err
			}
		}
	}
	return nil
}

// Drift returns an error if the kernel differs from the records, or if background work has failed.
func (h *Host) Drift() error {
	differences, err := h.Repair(h.cluster.T.Context(), engine.RepairOptions{DryRun: true})
	if failures := h.Failures(); err == nil && len(differences)+len(failures) > 0 {
		err = fmt.Errorf("differences: %v; failures: %v", differences, failures)
	}
	return cnm.Wrap(h.String(), errors.Join(err, h.IngressTrouble()))
}

// vips returns the backends of each VIP in the container's namespace.
func (c *Container) vips() map[netip.Addr][]netip.Addr {
	for _, table := range c.Host.Kernel().Tables(c.Sandbox.Namespace.Path) {
		if balancers, is := table.(netstate.Balancers); is {
			return balancers.Except(netstate.Balancers{})
		}
	}
	return nil
}

// IsRefused reports whether the container's connections to a VIP are refused.
func (c *Container) IsRefused(vip netip.Addr) bool {
	backends, isListed := c.vips()[vip]
	return isListed && len(backends) == 0
}

// Backends returns the addresses that a VIP leads to in the container's namespace, sorted.
func (c *Container) Backends(vip netip.Addr) []netip.Addr {
	return slices.Compact(slices.SortedFunc(slices.Values(c.vips()[vip]), netip.Addr.Compare))
}
