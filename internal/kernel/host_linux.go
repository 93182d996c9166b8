package kernel

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/kernel/sysctl"
	"github.com/docker/libnetwork/internal/netstate"
)

// host implements Host on Linux.
type host struct {
	mark         string // alias prefix of our links
	group        uint32 // interface group of our links
	path         string // path of the host's namespace; empty for the process's own
	ipv6         bool   // the kernel has IPv6
	addrProtocol bool   // the kernel stores IFA_PROTO
	reaper       *reaper
	resident     *resident
	pool         *pool
	firewall     firewall
	fastPaths    fastPaths
	flowCache    flowCache
	prober       prober
	sysctls      sysctl.Root
	log          *slog.Logger
	// machineSocket creates a socket in the machine's network namespace. It is nil unless the host is rootless.
	machineSocket socketCall
	// wireGuard configures the host's WireGuard links. It is nil in a binary built without encryption.
	wireGuard WireGuard
	// openWireGuard opens a client that configures the WireGuard links in a given network namespace. The field is nil
	// in a binary built without encryption.
	openWireGuard OpenWireGuard
	// wireGuardKind is the kind of link to ask the kernel for, and probeESP reports whether the kernel has ESP.
	wireGuardKind netstate.Kind
	probeESP      func(context.Context) (bool, error)
	// ctx is cancelled when the host is closed.
	ctx    context.Context
	cancel context.CancelFunc
	// watchers counts the background goroutines, which Close waits for.
	watchers sync.WaitGroup
	removals removals
	// precedence is the lock that serialises comparing and changing policy routing rules.
	precedence sync.Mutex
	// backends holds the addresses of the backends of published services. It is guarded by precedence.
	backends map[netip.Addr]bool

	mu     sync.Mutex // guards the fields below
	open   map[string]*openNamespace
	closed bool
	// watching holds the subscriptions made with Watch.
	watching []watching
	spaces   sync.WaitGroup // counts the namespaces that were added to open and are not closed yet
}

// maxInstance is the maximum length of an instance name, in bytes.
const maxInstance = 64

// validInstance reports whether name is a valid instance name. It avoids a regular expression, because compiling one
// would slow the start of short-lived processes.
func validInstance(name string) bool {
	for _, b := range []byte(name) {
		letter := (b >= 'a' && b <= 'z') || (b >= 'A' && b <= 'Z')
		digit := b >= '0' && b <= '9'
		if !letter && !digit && b != '_' && b != '-' {
			return false
		}
	}
	return name != "" && len(name) <= maxInstance
}

// Open returns the Host that the options describe. Opening needs no privileges. Most changes need CAP_NET_ADMIN, and
// namespaces other than the process's own need CAP_SYS_ADMIN.
func Open(options Options) (Host, error) {
	if !validInstance(options.Instance) {
		return nil, cnm.E("open host", cnm.Invalid, fmt.Errorf("instance %q: want 1 to 64 letters, digits, '-' or '_'", options.Instance))
	}
	if err := checkFirewall(options.Firewall); err != nil {
		return nil, cnm.E("open host", cnm.Invalid, err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	h := &host{
		mark: markPrefix + options.Instance + " ", group: rtnl.GroupOf(options.Instance), path: options.HostNamespace,
		addrProtocol: keepsAddrProtocol(), reaper: newReaper(), machineSocket: machineSocket(options),
		ctx: ctx, cancel: cancel, open: make(map[string]*openNamespace), log: options.Log,
		wireGuardKind: netstate.WireGuard, probeESP: probeESP,
	}
	if options.NoKernelWireGuard {
		h.wireGuardKind = "unknown" // which every kernel refuses in the same way
	}
	if options.NoKernelESP {
		h.probeESP = func(context.Context) (bool, error) { return false, nil }
	}
	if h.log == nil {
		h.log = slog.New(slog.DiscardHandler)
	}
	h.fastPaths.countsDirect = sync.OnceValue(func() bool { return atLeast(Release(), "6.7") })
	h.fastPaths.h, h.prober.fastPaths = h, &h.fastPaths
	h.flowCache.h, h.flowCache.changed = h, make(chan struct{}, 1)
	h.resident, h.pool = newResident(h), newPool(h, options.Ready)
	h.firewall = firewall{h: h, options: options.Firewall, instance: options.Instance, connections: connections{h: h}}
	if h.openWireGuard = options.WireGuard; h.openWireGuard != nil {
		h.wireGuard = h.openWireGuard(h.Ports().Do)
	}
	_, err := os.Stat("/proc/sys/net/ipv6")
	h.ipv6 = err == nil
	s, err := h.space("")
	if err != nil {
		cancel()
		return nil, cnm.Wrap("open host", err)
	}
	s.release()
	return h, nil
}

// space returns the network namespace at the given path, or the host's namespace for "". The caller must release the
// result. Open namespaces are cached, and reopened if the path now refers to a different namespace. space returns
// NotFound if there is no namespace at the path.
func (h *host) space(name string) (*openNamespace, error) {
	path := name
	if name == "" {
		path = h.path
	}
	var id identity
	if name != "" {
		var err error
		if id, err = identify(name); errors.Is(err, os.ErrNotExist) {
			h.forget(name)
			return nil, cnm.E("", cnm.NotFound, fmt.Errorf("namespace %q: does not exist", name))
		} else if err != nil {
			return nil, errno.Wrap(fmt.Sprintf("namespace %q", name), err)
		}
	}
	h.mu.Lock()
	s := h.open[name]
	if s != nil && (name == "" || s.identity == id) {
		s.acquire()
		h.mu.Unlock()
		return s, nil
	}
	h.mu.Unlock()
	fresh, err := h.openSpace(name, path)
	if err != nil {
		return nil, err
	}
	return h.keep(fresh)
}

// isOpen reports whether the host holds the namespace at path open.
func (h *host) isOpen(path string) bool {
	id, err := identify(path)
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.open[path]
	return err == nil && s != nil && s.identity == id
}

// keep adds s to the cache of open namespaces and returns it with a reference that the caller must release. If another
// goroutine opened the same namespace first, keep closes s and returns the cached one.
func (h *host) keep(s *openNamespace) (*openNamespace, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		s.close()
		return nil, cnm.E("", cnm.Unavailable, errors.New("the host is closed"))
	}
	old := h.open[s.name]
	if old != nil && old.identity == s.identity {
		s.close()
		old.acquire()
		return old, nil
	}
	h.spaces.Add(1)
	s.users.Store(2) // one reference for h.open, one for the caller
	s.closed = h.spaces.Done
	h.open[s.name] = s
	if old != nil {
		old.release()
	}
	return s, nil
}

// forget removes a namespace from the cache of open namespaces. The namespace is closed once its last user releases it.
func (h *host) forget(name string) {
	h.mu.Lock()
	s := h.open[name]
	delete(h.open, name)
	h.mu.Unlock()
	if s != nil {
		s.release()
	}
}

func (h *host) Close() error {
	h.firewall.connections.wait()
	h.mu.Lock()
	h.closed = true
	open := h.open
	h.open = make(map[string]*openNamespace)
	h.mu.Unlock()
	h.cancel()
	h.watchers.Wait()
	h.resident.close()
	for _, s := range open {
		s.release()
	}
	// Wait for running operations and background deletions, each of which holds a reference to its namespace. Close the
	// firewall only afterwards: closing a netfilter socket can block link deletions (see freeTime).
	h.spaces.Wait()
	h.sysctls.Close()
	h.firewall.close()
	h.fastPaths.close()
	return h.reaper.close()
}

func (h *host) Namespaces() Namespaces { return namespaces{h} }

func (h *host) Firewall() Firewall { return &h.firewall }

func (h *host) Ports() Ports { return ports{h} }

func (*host) Hostname() (string, error) { return os.Hostname() }

func (h *host) Container() Container { return container{h} }
