package osl

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"

	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/ns"
	"github.com/docker/libnetwork/osl/kernel"
	"github.com/docker/libnetwork/types"
)

type sandbox struct {
	key string
	// host is true if the sandbox uses the host's network namespace. Links that are added to such a sandbox are not
	// renamed.
	host bool

	mu                 sync.Mutex
	links              []*link
	gateway4, gateway6 net.IP
	routes             []*types.StaticRoute
	neighbors          map[string]*netlink.Neigh
}

// NewSandbox returns a sandbox whose network namespace is bind-mounted at the path given as key. If isRestore is true,
// it uses the namespace that is already mounted there. Otherwise it replaces any existing mount: with a new namespace
// if osCreate is true, and with the host's namespace if not.
func NewSandbox(key string, osCreate, isRestore bool) (Sandbox, error) {
	host := fmt.Sprintf("/proc/self/fd/%d", ns.ParseHandlerInt())
	s := &sandbox{key: key, host: !osCreate}
	switch {
	case isRestore:
		if err := s.InvokeFunc(func() {}); err != nil {
			return nil, err
		}
		return s, nil
	case osCreate:
		return s.mount(func() error { return netns.Create(key, func() error { return nil }) })
	}
	return s.bind(host)
}

// GetSandboxForExternalKey returns a sandbox for the existing network namespace at basePath, such as /proc/PID/ns/net.
// It mounts that namespace at the path key.
func GetSandboxForExternalKey(basePath, key string) (Sandbox, error) {
	return (&sandbox{key: key}).bind(basePath)
}

func (s *sandbox) bind(source string) (Sandbox, error) {
	namespace, err := netns.Open(source)
	if err != nil {
		return nil, err
	}
	defer namespace.Close() //nolint:errcheck // nothing was written
	if source == s.key {
		return s, nil
	}
	return s.mount(func() error { return namespace.Pin(s.key) })
}

func (s *sandbox) mount(pin func() error) (Sandbox, error) {
	if err := s.Destroy(); err != nil {
		return nil, err
	}
	if err := pin(); err != nil {
		return nil, err
	}
	if err := s.inside("bring up lo", func() error { return withLink("lo", netlink.LinkSetUp) }); err != nil {
		return nil, errors.Join(err, s.Destroy())
	}
	return s, nil
}

// InitOSContext locks the goroutine to its thread, and moves the thread into the host's network namespace. The returned
// function unlocks the thread.
func InitOSContext() func() {
	runtime.LockOSThread()
	if err := ns.SetNamespace(); err != nil {
		slog.Error("enter the host's network namespace", "error", err)
	}
	return runtime.UnlockOSThread
}

func (s *sandbox) enter(operation string, fn func(*netns.Namespace) error) error {
	namespace, err := netns.Open(s.key)
	if err == nil {
		defer namespace.Close() //nolint:errcheck // nothing was written
		err = namespace.Do(func() error { return fn(namespace) })
	}
	if err != nil {
		return fmt.Errorf("sandbox %s: %s: %w", s.key, operation, err)
	}
	return nil
}

// inside runs fn on a thread in the sandbox's network namespace, with s.mu held. Calls to package netlink from fn
// therefore act on that namespace, because the package opens its sockets on the calling thread.
func (s *sandbox) inside(operation string, fn func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.enter(operation, func(*netns.Namespace) error { return fn() })
}

func (s *sandbox) InvokeFunc(fn func()) error {
	return s.enter("enter", func(*netns.Namespace) error { fn(); return nil })
}

func (s *sandbox) Key() string { return s.key }

func (s *sandbox) Destroy() error { return netns.Delete(s.key) }

func (s *sandbox) Info() Info { return s }

func (s *sandbox) GetLoopbackIfaceName() string { return "lo" }

func (s *sandbox) InterfaceOptions() IfaceOptionSetter { return setter{} }

func (s *sandbox) NeighborOptions() NeighborOptionSetter { return setter{} }

func (s *sandbox) ApplyOSTweaks(kinds []SandboxType) {
	if !slices.Contains(kinds, SandboxTypeIngress) && !slices.Contains(kinds, SandboxTypeLoadBalancer) {
		return
	}
	// Make IPVS accept a new connection from a reused client port without delay, and drop connections to backends that
	// have been removed.
	sysctls := map[string]*kernel.OSValue{
		"net.ipv4.vs.conn_reuse_mode": {Value: "0"}, "net.ipv4.vs.expire_nodest_conn": {Value: "1"}, "net.ipv4.vs.expire_quiescent_template": {Value: "1"},
	}
	if err := s.InvokeFunc(func() { kernel.ApplyOSTweaks(sysctls) }); err != nil {
		slog.Error("set the sysctls of a load balancer", "error", err)
	}
}
