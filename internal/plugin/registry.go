package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/defaultpath"
)

// Defaults of Options.
const (
	// DefaultCallTimeout is the default time limit for a plugin to answer one request.
	DefaultCallTimeout = 30 * time.Second
	// DefaultRetryFor is the default time for which connections to a plugin are retried while the plugin starts. Docker
	// waits equally long.
	DefaultRetryFor = 30 * time.Second
)

// Options says where plugins are, and how long to wait for them. The zero Options uses Docker's directories and the
// defaults above.
type Options struct {
	// SocketFolders are searched for NAME.sock and NAME/NAME.sock. The default is /run/docker/plugins on Linux.
	SocketFolders []string
	// SpecFolders are searched for NAME.spec and NAME.json. The default is /etc/docker/plugins and
	// /usr/lib/docker/plugins on Linux.
	SpecFolders []string
	// CallTimeout bounds each exchange with a plugin; zero means DefaultCallTimeout.
	CallTimeout time.Duration
	// RetryFor limits how long failed connections are retried. Zero means DefaultRetryFor, and a negative value turns
	// retries off.
	RetryFor time.Duration
	// Find, if not nil, looks up a plugin by name and type. The directories are then not searched.
	Find func(name, implements string) (Client, error)
}

func (o Options) withDefaults() Options {
	if len(o.SocketFolders) == 0 {
		o.SocketFolders = defaultpath.PluginSockets()
	}
	if len(o.SpecFolders) == 0 {
		o.SpecFolders = defaultpath.PluginSpecs()
	}
	o.CallTimeout = cmp.Or(max(o.CallTimeout, 0), DefaultCallTimeout)
	o.RetryFor = max(cmp.Or(o.RetryFor, DefaultRetryFor), 0)
	return o
}

// Registry finds plugins by name. It is safe for concurrent use. Create one with New, and release it with Close.
type Registry struct {
	options Options
	// life is cancelled by Close, which ends all calls.
	life context.Context
	end  context.CancelFunc
	// calls counts the calls in progress.
	calls sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	closed  bool
	plugins map[string]*Plugin // the plugins found so far, by name
	lookups map[string]*lookup // the running Options.Find calls, by name
}

// New returns a Registry. It does no I/O until a plugin is requested.
func New(options Options) *Registry {
	r := &Registry{options: options.withDefaults(), plugins: make(map[string]*Plugin), lookups: make(map[string]*lookup)}
	r.life, r.end = context.WithCancel(context.Background())
	return r
}

// Close cancels all calls, waits for them, and closes the connections. Later calls on the registry or its plugins
// return Unavailable. Close is idempotent. Calls through a client from Options.Find cannot be cancelled; Close returns
// Timeout if one is still running after CallTimeout.
func (r *Registry) Close() error {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.end()
	err := r.waitForCalls()
	r.mu.Lock()
	plugins := r.plugins
	r.plugins = nil
	r.mu.Unlock()
	for _, p := range plugins {
		p.forget(nil)
	}
	return err
}

func (r *Registry) waitForCalls() error {
	ended := make(chan struct{})
	go func() { // exits when the last plugin call has returned
		r.calls.Wait()
		close(ended)
	}()
	timer := time.NewTimer(r.options.CallTimeout)
	defer timer.Stop()
	select {
	case <-ended:
		return nil
	case <-timer.C:
		return cnm.E("close the registry of plugins", cnm.Timeout, fmt.Errorf("a call by an external client did not finish within %s; abandoning it", r.options.CallTimeout))
	}
}

// Names returns the sorted names of all plugins that have a socket or spec file. Unlike [Registry.Get], it does not
// check whether a plugin answers or can be trusted.
func (r *Registry) Names(ctx context.Context) ([]string, error) {
	const op = "list plugins"
	_, done, err := r.begin(ctx)
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	defer done()
	var names []string
	for _, folder := range r.options.SocketFolders {
		found, err := socketNames(folder)
		if err != nil {
			return nil, cnm.E(op, cnm.Internal, err)
		}
		names = append(names, found...)
	}
	for _, folder := range r.options.SpecFolders {
		found, err := specNames(folder)
		if err != nil {
			return nil, cnm.E(op, cnm.Internal, err)
		}
		names = append(names, found...)
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// Get returns the named plugin, once it has declared that it implements the type, such as NetworkDriver. A plugin that
// does not answer is retried for Options.RetryFor, after which Get returns Unavailable. Get returns NotFound if there
// is no file for the name, Unsupported if the plugin implements something else, Forbidden if another user could have
// put its file there, and Invalid if the name or the file is malformed.
func (r *Registry) Get(ctx context.Context, name, implements string) (*Plugin, error) {
	return r.get(ctx, name, implements, false)
}

// Wait returns the named plugin as [Registry.Get] does, but also waits for its socket or spec file to appear, since the
// machine may be booting. Use it for a plugin that must exist because a stored network refers to it.
func (r *Registry) Wait(ctx context.Context, name, implements string) (*Plugin, error) {
	return r.get(ctx, name, implements, true)
}

func (r *Registry) get(ctx context.Context, name, implements string, wait bool) (found *Plugin, err error) {
	err = noRetryOf(ctx).reached(ctx, name, func(ctx context.Context) (err error) {
		found, err = r.find(ctx, name, implements, wait)
		return err
	})
	return found, err
}

func (r *Registry) find(ctx context.Context, name, implements string, wait bool) (*Plugin, error) {
	op := fmt.Sprintf("plugin %q", name)
	if err := checkName(name); err != nil {
		return nil, cnm.Wrap(op, err)
	}
	if r.options.Find != nil {
		return r.foreign(ctx, name, implements, wait)
	}
	ctx, done, err := r.begin(ctx)
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	defer done()
	p := r.handle(name)
	err = p.retry(ctx, wait, true, func() error {
		s, err := p.session(ctx)
		if err != nil {
			return err
		}
		return s.require(implements)
	})
	if err != nil {
		r.drop(p)
		return nil, cnm.Wrap(op, err)
	}
	return r.keep(p)
}

// drop closes the connections to plugin p after a failed attempt to reach it. If p is already in the registry's cache,
// drop does nothing, because other goroutines may be using the connections.
func (r *Registry) drop(p *Plugin) {
	r.mu.Lock()
	known := r.plugins[p.name] == p
	r.mu.Unlock()
	if !known {
		p.forget(nil)
	}
}

// handle returns the known Plugin of that name, or a new one.
func (r *Registry) handle(name string) *Plugin {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p, ok := r.plugins[name]; ok {
		return p
	}
	return &Plugin{registry: r, name: name}
}

// keep remembers a plugin that was found. Names that were not found are never stored, so that requests for them cannot
// fill memory.
func (r *Registry) keep(p *Plugin) (*Plugin, error) {
	r.mu.Lock()
	known, ok := r.plugins[p.name]
	if !ok && !r.closed {
		r.plugins[p.name] = p
		known = p
	}
	r.mu.Unlock()
	if known != p {
		p.forget(nil) // close p's connections: a concurrent lookup has already cached the plugin, or the registry is closed
	}
	if known == nil {
		return nil, errClosed()
	}
	return known, nil
}

// begin registers a call in progress. It returns a context that is cancelled when the registry closes. The caller must
// run the returned function when the call has ended.
func (r *Registry) begin(ctx context.Context) (context.Context, func(), error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return nil, nil, errClosed()
	}
	r.calls.Add(1)
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(r.life, func() { cancel(errClosed()) })
	return ctx, func() {
		stop()
		cancel(nil)
		r.calls.Done()
	}, nil
}

func errClosed() error {
	return cnm.E("", cnm.Unavailable, errors.New("the registry of plugins is closed"))
}
