package kernel

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
)

const (
	// poolPause is how long refilling waits after a namespace was taken, so that it does not compete for CPU with a
	// burst of container starts.
	poolPause = 20 * time.Millisecond
	// serverIdle is how long a namespace's pre-opened DNS sockets stay open if Listen does not claim them. While
	// unclaimed sockets are open, the container's queries to them time out instead of being refused.
	serverIdle = 5 * time.Second
)

// pool holds network namespaces that were created in advance, which saves each container about 3 ms. In each one, the
// loopback is up, and the DNS server's sockets and redirect rule exist. The namespaces are not bind-mounted, so they
// disappear when the process exits.
type pool struct {
	h    *host
	size int
	// taken (capacity 1) wakes the goroutine that refills the pool.
	taken chan struct{}
	// start starts the goroutine that refills the pool, on first use.
	start sync.Once

	mu    sync.Mutex // guards the fields below
	ready []*openNamespace
	// address is the address of the last Listen call. The DNS servers of all containers use the same one.
	address netip.AddrPort
}

func newPool(h *host, size int) *pool { return &pool{h: h, size: size, taken: make(chan struct{}, 1)} }

// take returns a prepared namespace, or nil if there is none.
func (p *pool) take() *openNamespace {
	if p.size == 0 {
		return nil
	}
	p.start.Do(func() { p.h.watchers.Go(p.run) })
	p.mu.Lock()
	var s *openNamespace
	if len(p.ready) > 0 {
		s = p.ready[0]
		p.ready = p.ready[1:]
	}
	p.mu.Unlock()
	// Signal the refilling goroutine only after taking a namespace. Otherwise it could find the pool still full and go
	// back to waiting.
	select {
	case p.taken <- struct{}{}:
	default: // already signalled
	}
	return s
}

// listened records the address that containers' DNS servers listen on. Namespaces that the pool prepares from now on
// get DNS sockets for this address.
func (p *pool) listened(address netip.AddrPort) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.address = address
}

// run refills the pool once no namespace has been taken for poolPause, until the host is closed.
func (p *pool) run() {
	defer p.close()
	timer := time.NewTimer(poolPause)
	for {
		select {
		case <-p.h.ctx.Done():
			return
		case <-p.taken:
			timer.Reset(poolPause)
		case <-timer.C:
			if p.add() {
				timer.Reset(0) // add another at once, unless one is taken meanwhile
			}
		}
	}
}

// add adds one namespace to the pool. It reports false if the pool was full or creation failed.
func (p *pool) add() bool {
	p.mu.Lock()
	full, address := len(p.ready) >= p.size, p.address
	p.mu.Unlock()
	if full {
		return false
	}
	s, err := p.h.makeSpace(func(s *openNamespace) error {
		if err := s.conn.Execute(p.h.ctx, rtnl.SetLink("lo", rtnl.Attributes{Up: true})); err != nil || !address.IsValid() {
			return err
		}
		return p.serve(s, address)
	})
	if err != nil {
		return false // ignore the error: the next container that needs a namespace will run into it
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ready = append(p.ready, s)
	return true
}

// serve opens the DNS server's sockets. It must run on a thread in the namespace.
func (p *pool) serve(s *openNamespace, address netip.AddrPort) error {
	backend, err := container{p.h}.redirecting(p.h.ctx)
	if err != nil {
		return err
	}
	packets, streams, err := container{p.h}.listenInside(p.h.ctx, backend, s, address)
	if err == nil {
		s.server.Store(&server{address, packets, streams})
	}
	return err
}

func (p *pool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.ready {
		s.close()
	}
	p.ready = nil
}

// server holds the pre-opened sockets of a namespace's DNS server.
type server struct {
	address netip.AddrPort
	packets net.PacketConn
	streams net.Listener
}

// takeServer returns the sockets that were pre-opened for the address, or nil.
func (s *openNamespace) takeServer(address netip.AddrPort) *server {
	ready := s.server.Swap(nil)
	if ready != nil && ready.address != address {
		ready.close()
		return nil
	}
	return ready
}

func (s *server) close() {
	if s != nil {
		_ = errors.Join(s.packets.Close(), s.streams.Close()) // no query was served, so nothing is lost
	}
}

// makeSpace creates a namespace without bind-mounting it, and calls inside on a thread in it.
func (h *host) makeSpace(inside func(*openNamespace) error) (*openNamespace, error) {
	s := &openNamespace{name: "new"}
	_, err := netns.Make(func(namespace *netns.Namespace) error {
		if err := s.openSockets(namespace, &h.sysctls); err != nil {
			return err
		}
		s.sysctls.Prepare("net/ipv4", "net/ipv6") // the first link needs sysctls of both families
		err := inside(s)
		if err != nil {
			_ = errors.Join(s.conn.Close(), s.sysctls.Close()) // netns.Make closes the namespace itself
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// pinned takes a namespace from the pool, or creates one, and bind-mounts it at path.
func (h *host) pinned(ctx context.Context, path string) (*openNamespace, error) {
	s := h.pool.take()
	if s == nil {
		var err error
		if s, err = h.makeSpace(func(*openNamespace) error { return ctx.Err() }); err != nil {
			return nil, err
		}
	}
	if err := s.namespace.Pin(path); err != nil {
		s.close()
		return nil, err
	}
	s.name = path
	if s.server.Load() != nil {
		time.AfterFunc(serverIdle, func() { s.server.Swap(nil).close() })
	}
	return s, nil
}
