package rig

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// Cluster is a store and the hosts that share it.
type Cluster struct {
	T      *testing.T
	Store  *Store
	Router Router
	// NATTraversal turns NAT traversal on in daemons that start later. It needs real sockets unless the host is alone.
	NATTraversal bool

	execRoot string
	hosts    atomic.Pointer[[]*Host]
	applied  atomic.Pointer[func(*Host, netstate.Changes)]
	trace    trace
	lan      lan
	// kernels is read-locked during each change of a host's kernel, and write-locked while an invariant is checked.
	kernels sync.RWMutex
	// noProbes and noAnnouncements are set by DropFrames.
	noProbes, noAnnouncements atomic.Bool
	// etcd is nil except in RunDaemons.
	etcd *etcd
	// namespaces counts the container namespaces of all hosts, which names them.
	namespaces atomic.Int64
}

// Run calls test with a cluster of so many running hosts. If the test fails, it prints the trace: the hosts' logs, in
// virtual time.
func Run(t *testing.T, hosts int, test func(*Cluster)) {
	t.Helper()
	execRoot := t.TempDir()
	faketime.Test(t, func(t *testing.T) {
		c := &Cluster{T: t, Store: NewStore(), execRoot: execRoot, trace: trace{start: time.Now()}}
		c.lan.listeners = make(map[netip.AddrPort]*listener)
		c.hosts.Store(new([]*Host))
		defer func() {
			if t.Failed() {
				t.Logf("trace:\n%s", c.Trace())
			}
			c.applied.Store(nil)
			for _, h := range c.Hosts() {
				h.Kill()
			}
		}()
		for range hosts {
			c.AddHost()
		}
		test(c)
	})
}

// AddHost boots a new host, with the next free address.
func (c *Cluster) AddHost() *Host {
	c.T.Helper()
	h := c.NewHost()
	h.Start()
	return h
}

// NewHost adds a host whose power is off.
func (c *Cluster) NewHost() *Host {
	number := len(c.Hosts()) + 1
	h := &Host{cluster: c, number: number, disk: memory.New()}
	h.SetAddress(netip.AddrFrom4([4]byte{192, 0, 2, byte(number)}))
	all := append(slices.Clone(c.Hosts()), h)
	c.hosts.Store(&all)
	return h
}

// Hosts returns all hosts, running or not, in the order in which they were added.
func (c *Cluster) Hosts() []*Host { return *c.hosts.Load() }

// Advance lets virtual time pass, and then waits until every goroutine is blocked.
func (c *Cluster) Advance(d time.Duration) {
	<-time.After(d)
	faketime.Wait()
}

// Eventually advances time until check returns nil. It fails the test with check's last error if that takes longer than limit.
func (c *Cluster) Eventually(limit time.Duration, check func() error) {
	c.T.Helper()
	end := time.Now().Add(limit)
	for pause := time.Duration(0); ; pause = min(2*pause+10*time.Millisecond, time.Second, time.Until(end)) {
		c.Advance(pause)
		err := check()
		if err == nil {
			return
		}
		if !time.Now().Before(end) {
			c.T.Fatalf("after %s: %v", limit, err)
		}
	}
}

// OnApply calls observe after every change of any host's kernel, from the goroutine that made it. Nil ends that.
// Other goroutines keep changing the kernels meanwhile, so use Invariant to check their state.
func (c *Cluster) OnApply(observe func(*Host, netstate.Changes)) {
	if observe == nil {
		c.applied.Store(nil)
		return
	}
	c.applied.Store(&observe)
}

// Invariant is like OnApply, but no daemon changes any kernel while check runs. Several reads, such as of a host's routes
// and then of its rules, therefore see the same moment. check must not wait. OnApply(nil) ends the checks.
func (c *Cluster) Invariant(check func(*Host, netstate.Changes)) {
	c.OnApply(func(h *Host, changes netstate.Changes) {
		c.kernels.Lock()
		defer c.kernels.Unlock()
		check(h, changes)
	})
}

// CreateNetwork creates an internal overlay network on the first host, and waits until all running hosts have it.
func (c *Cluster) CreateNetwork(name string, encrypted bool) *engine.Network {
	c.T.Helper()
	n, err := c.Hosts()[0].CreateNetwork(c.T.Context(), Overlay(name, encrypted))
	if err != nil {
		c.T.Fatal(err)
	}
	c.Eventually(time.Second, func() error {
		for _, h := range c.Hosts() {
			if h.Running() && h.View().Network(n.ID) == nil {
				return fmt.Errorf("%s lacks network %q", h, name)
			}
		}
		return nil
	})
	return n
}

// Overlay returns the draft of an internal overlay network.
func Overlay(name string, encrypted bool) engine.Network {
	return engine.Network{Name: name, Driver: "overlay", EnableIPv4: true, Internal: true, Options: map[string]string{"encrypted": fmt.Sprint(encrypted)}}
}

// Logf adds a line to the trace.
func (c *Cluster) Logf(format string, args ...any) {
	_, _ = fmt.Fprintf(&c.trace, format+"\n", args...) // a buffer takes everything
}

// Trace returns the hosts' logs.
func (c *Cluster) Trace() string {
	c.trace.mu.Lock()
	defer c.trace.mu.Unlock()
	return c.trace.lines.String()
}

// trace collects lines, each with the time since start.
type trace struct {
	start time.Time
	mu    sync.Mutex // guards lines
	lines bytes.Buffer
}

func (t *trace) Write(line []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fmt.Fprintf(&t.lines, "%9.3f ", time.Since(t.start).Seconds())
	return t.lines.Write(line)
}

func (t *trace) logger(host string) *slog.Logger {
	brief := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey || a.Key == "controller" {
			return slog.Attr{}
		}
		return a
	}
	return slog.New(slog.NewTextHandler(t, &slog.HandlerOptions{ReplaceAttr: brief})).With("on", host)
}
