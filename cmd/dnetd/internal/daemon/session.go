package daemon

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/cmd/dnetd/internal/backend"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/httpserver"
)

// session holds an open engine and the components that depend on it. It is replaced when the host joins or leaves a cluster.
type session struct {
	engine  *engine.Engine
	started time.Time
	life    *lifetimes
	handler *httpserver.Server
	// stopPlugin stops the Docker plugin.
	stopPlugin func()
	// stopListing detaches the read-only Docker API from the engine.
	stopListing func()
	// stopGoingBack stops the goroutine that rolls back each "dnet apply" that the user does not confirm in time.
	stopGoingBack func()
}

// Engine implements manager.Daemon. It returns the current engine, or nil if none has been opened yet.
func (d *daemon) Engine() *engine.Engine {
	if s := d.gate.current.Load(); s != nil {
		return s.engine
	}
	return nil
}

// configure completes the configuration of an engine that is about to be opened. It adds what the daemon keeps from one
// engine to the next: the containers' DNS sockets, the userland proxies and the cluster settings.
func (d *daemon) configure(ctx context.Context, c *engine.Config) error {
	c.Sockets, c.Proxies = d.sockets, &d.proxies
	if d.dockerAPI.catalog != nil {
		c.Observer = d.dockerAPI.catalog.Observer()
	}
	c.Earlier.Used = c.Store == nil && storeIsGone(c.StorePath, c.DataDir)
	err := d.cluster.Configure(c)
	if isFirst := d.Engine() == nil; err == nil && isFirst {
		d.takeOver(ctx, c)
	}
	return err
}

// storeIsGone reports whether the store file at path was emptied or deleted. Its default directory is created with it, so
// that tells a deleted file from a first start.
func storeIsGone(path, dataDir string) bool {
	if file, err := os.Stat(path); err == nil {
		return file.Size() == 0
	}
	_, err := os.Stat(filepath.Dir(path))
	return err == nil && filepath.Dir(path) == filepath.Join(dataDir, "network", "files")
}

// engine returns the current engine.
func (d *daemon) engine() *engine.Engine { return d.gate.current.Load().engine }

// open opens the engine on the data directory, and routes requests to it.
func (d *daemon) open(ctx context.Context) error {
	s := &session{started: time.Now(), stopPlugin: func() {}, stopListing: func() {}}
	d.log.Info("opening the data dir", "data", d.config.Daemon.DataDir, "version", d.options.Version)
	var err error
	if s.engine, err = backend.Open(ctx, d.config, func(c *engine.Config) error { return d.configure(ctx, c) }); err != nil {
		return err
	}
	if isFirst := d.Engine() == nil; isFirst {
		d.replaceWireGuard(ctx, s.engine)
	}
	d.labels.Store(&d.config.Daemon.Labels)
	s.life = newLifetimes(ctx, s.engine, d.log)
	if d.dockerAPI.catalog != nil {
		name, _ := os.Hostname() // only for a label
		s.stopListing = d.dockerAPI.catalog.Follow(s.engine.View(), name)
	}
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

// goBack starts a goroutine that rolls back each "dnet apply" that the user does not confirm by its deadline. The
// goroutine runs until the session ends.
func (s *session) goBack(ctx context.Context) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var group sync.WaitGroup
	group.Go(func() { s.handler.GoBack(ctx) })
	s.stopGoingBack = func() { cancel(); group.Wait() }
}

// close closes the engine, and leaves networks and containers in place.
func (s *session) close() {
	s.stopPlugin()
	s.stopListing()
	s.stopGoingBack()
	s.life.stop()
	s.engine.Close()
}

// gate routes API requests to the current session, and makes them wait while the session is being replaced.
type gate struct {
	current atomic.Pointer[session]
	// requests keeps the engine from being replaced during an API request. Each request holds the read lock. The write
	// lock is held while no engine is open.
	requests sync.RWMutex
	// ending is set during shutdown, when new streaming requests must be refused.
	ending atomic.Bool

	mu     sync.Mutex // held while the session is replaced; also guards closed
	closed bool       // the daemon is shutting down
}

// errEnding is returned for requests that arrive during shutdown.
var errEnding = cnm.E("", cnm.Unavailable, errors.New("the daemon is shutting down; try again after it has restarted"))

// passKey is a key in the context of an API request. Its value is a function that releases the request's read lock on
// gate.requests.
type passKey struct{}

// ServeHTTP implements http.Handler. It passes the request to the handler of the currently open engine, and holds a
// read lock so that the engine is not replaced meanwhile.
func (g *gate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.requests.RLock()
	leave := sync.OnceFunc(g.requests.RUnlock)
	defer leave()
	g.current.Load().handler.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), passKey{}, leave)))
}

// endStreams closes open streams, such as events, and refuses new ones.
func (g *gate) endStreams() {
	g.ending.Store(true)
	_ = g.current.Load().handler.Close() // Close always returns nil
}

// close closes the current session and its engine at shutdown. It does not wait for API requests in progress, because
// their grace period has already ended.
func (g *gate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.closed {
		g.closed = true
		g.current.Load().close()
	}
}

// Reopen implements manager.Daemon. It closes the engine, calls the change function if that is not nil, and opens a new
// engine. If the new engine fails to open, the daemon exits.
//
// Before closing the engine, Reopen waits for all other API requests to finish. It ignores cancellation of ctx, so it
// completes even if the client that asked for it disconnects.
func (d *daemon) Reopen(ctx context.Context, change func(context.Context) error) error {
	if leave, ok := ctx.Value(passKey{}).(func()); ok {
		leave()
	}
	ctx = context.WithoutCancel(ctx)
	g := &d.gate
	_ = g.current.Load().handler.Close() // end streaming responses, such as events; their clients will reconnect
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
