package daemon

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/cmd/dnetd/internal/backend"
	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/httpserver"
)

// session is an engine with what depends on it. When the host joins or leaves a cluster, another one takes its place.
type session struct {
	engine  *engine.Engine
	started time.Time
	life    *lifetimes
	handler *httpserver.Server
	// stopPlugin ends what serves a container engine.
	stopPlugin func()
	// stopGoingBack ends the taking back of declarations that are not confirmed.
	stopGoingBack func()
}

// Engine implements manager.Daemon.
func (d *daemon) Engine() *engine.Engine {
	if s := d.gate.current.Load(); s != nil {
		return s.engine
	}
	return nil
}

// configure adds what outlives an engine to the configuration of the next one.
func (d *daemon) configure(c *engine.Config) error {
	c.Sockets, c.Proxies = d.sockets, &d.proxies
	return d.cluster.Configure(c)
}

// engine returns the current engine.
func (d *daemon) engine() engine.Inside { return d.gate.current.Load().engine.Inside() }

// open opens the engine on the data dir, which no other daemon may have, and lets requests at it.
func (d *daemon) open(ctx context.Context) error {
	s := &session{started: time.Now(), stopPlugin: func() {}}
	d.log.Info("opening the data dir", "data", d.config.Daemon.DataDir, "version", d.options.Version)
	var err error
	if s.engine, err = backend.Open(ctx, d.config, d.configure); err != nil {
		return err
	}
	d.labels.Store(&d.config.Daemon.Labels)
	s.life = newLifetimes(ctx, s.engine.Inside(), d.log)
	s.handler = d.handler(s)
	d.gate.current.Store(s)
	v := s.engine.View()
	d.log.Info("restored", "networks", len(v.Networks()), "endpoints", len(v.Endpoints()),
		"sandboxes", len(v.Sandboxes()), "took", time.Since(s.started).Round(time.Millisecond))
	if err := d.sockets.RemoveRest(); err != nil {
		d.log.Warn("systemd keeps sockets of containers that are gone, and their namespaces with them", "error", err)
	}
	d.needDefaultNetwork(ctx)
	s.life.restore()
	s.goBack(ctx)
	if s.stopPlugin, err = d.startPlugin(ctx); err != nil {
		s.stopPlugin = func() {}
		s.close()
	}
	return err
}

// goBack takes declarations back that are not confirmed, until the session ends.
func (s *session) goBack(ctx context.Context) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var group sync.WaitGroup
	group.Go(func() { s.handler.GoBack(ctx) })
	s.stopGoingBack = func() { cancel(); group.Wait() }
}

// close closes the engine. What it has made stays.
func (s *session) close() {
	s.stopPlugin()
	s.stopGoingBack()
	s.life.stop()
	s.engine.Close()
}

// gate leads requests to the session of the moment. While another one takes its place, they wait.
type gate struct {
	current atomic.Pointer[session]
	// requests is held for reading by each, and for writing while there is no session.
	requests sync.RWMutex
	// ending says that no stream is to begin any more.
	ending atomic.Bool

	mu     sync.Mutex // is held while the session changes, and guards closed
	closed bool       // no session follows
}

// errEnding is for requests that come while the daemon ends.
var errEnding = cnm.E("", cnm.Unavailable, errors.New("the daemon is shutting down; try again after it has restarted"))

// passKey finds what a request has entered the gate with.
type passKey struct{}

// ServeHTTP implements http.Handler.
func (g *gate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.requests.RLock()
	leave := sync.OnceFunc(g.requests.RUnlock)
	defer leave()
	g.current.Load().handler.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), passKey{}, leave)))
}

// endStreams ends what clients read until they have enough.
func (g *gate) endStreams() {
	g.ending.Store(true)
	_ = g.current.Load().handler.Close() // it is always nil
}

// close closes the session, and none follows. It does not wait for requests: they have had their time.
func (g *gate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.closed {
		g.closed = true
		g.current.Load().close()
	}
}

// Reopen implements manager.Daemon. It waits for all requests but the one of ctx, and completes even if that request's client has
// gone. If the new engine does not open, the daemon exits.
func (d *daemon) Reopen(ctx context.Context, change func(context.Context) error) error {
	if leave, ok := ctx.Value(passKey{}).(func()); ok {
		leave()
	}
	ctx = context.WithoutCancel(ctx)
	g := &d.gate
	_ = g.current.Load().handler.Close() // clients of streams come again
	g.requests.Lock()
	defer g.requests.Unlock()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return errEnding
	}
	d.sockets.Hold()
	defer d.proxies.Hold()()
	g.current.Load().close()
	var changeErr error
	if change != nil {
		changeErr = change(ctx)
	}
	if err := d.open(ctx); err != nil {
		g.closed = true
		d.broken <- cnm.Wrap("reopen the data dir", err)
		return errors.Join(changeErr, err)
	}
	if g.ending.Load() {
		g.endStreams()
	}
	return changeErr
}
