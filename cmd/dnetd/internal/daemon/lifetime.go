package daemon

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"math"
	"net"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/httpserver"
	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// The first and the longest delay before a failed sandbox deletion is retried.
const (
	firstRetry = time.Second
	lastRetry  = time.Minute
)

// lifetimes watches the processes that sandboxes are tied to (their owners), and deletes a sandbox when its owner
// exits. Each sandbox's record names its owner, so a restarted daemon resumes watching.
type lifetimes struct {
	engine mortality
	log    *slog.Logger
	ctx    context.Context
	cancel context.CancelFunc
	group  sync.WaitGroup

	mu sync.Mutex
	// followed maps each sandbox ID to a function that cancels the watch on the sandbox's owner process.
	followed map[string]context.CancelFunc
	stopped  bool
}

// mortality is the subset of the engine's methods needed to delete a sandbox when its owner process exits.
type mortality interface {
	View() *engine.View
	Events(ctx context.Context, after uint64) iter.Seq[engine.Event]
	DeleteSandbox(ctx context.Context, sb *engine.Sandbox) error
}

func newLifetimes(ctx context.Context, e mortality, log *slog.Logger) *lifetimes {
	l := &lifetimes{engine: e, log: log, followed: make(map[string]context.CancelFunc)}
	l.ctx, l.cancel = context.WithCancel(context.WithoutCancel(ctx))
	l.group.Go(l.forget)
	return l
}

// forget follows the engine's events, and stops watching a sandbox's owner process when the sandbox is deleted.
func (l *lifetimes) forget() {
	for event := range l.engine.Events(l.ctx, math.MaxUint64) {
		switch {
		case event.Type == engine.SandboxEvent && event.Action == engine.EventDelete:
			l.end(func(id string) bool { return id == event.ID })
		case event.Action == engine.EventMissed:
			l.end(func(id string) bool { return l.engine.View().Sandbox(id) == nil })
		}
	}
}

func (l *lifetimes) end(which func(id string) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, cancel := range l.followed {
		if which(id) {
			cancel()
			delete(l.followed, id)
		}
	}
}

// Owner implements httpserver.Lifetimes. It identifies the process with the given PID or, if pid is zero, the process
// that sent the request in ctx. It works only for requests on a Unix socket.
func (l *lifetimes) Owner(ctx context.Context, pid int) (httpserver.Owner, error) {
	conn, ok := httpserver.Connection(ctx)
	if limited, is := conn.(*limitedConn); is {
		conn = limited.Conn
	}
	local, isLocal := conn.(*net.UnixConn)
	if !ok || !isLocal {
		return httpserver.Owner{}, cnm.E("lifetime", cnm.Unsupported, errors.New("the calling process can be identified only over the Unix socket"))
	}
	find := func() (*process.Process, error) { return process.Peer(local) }
	if pid != 0 {
		find = func() (*process.Process, error) { return process.Open(pid) }
	}
	p, err := find()
	if err != nil {
		return httpserver.Owner{}, err
	}
	return httpserver.Owner{PID: p.PID, Start: p.Start}, p.Close()
}

// Follow implements httpserver.Lifetimes. It watches the owner process in the background, and deletes the sandbox when
// that process exits or if it has already exited.
func (l *lifetimes) Follow(sandboxID string, owner httpserver.Owner) error {
	p, err := process.Open(owner.PID)
	switch {
	case errors.Is(err, cnm.NotFound):
		p = nil
	case err != nil:
		return err
	case p.Start != owner.Start: // the PID has been reused
		if err := p.Close(); err != nil {
			return err
		}
		p = nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stopped {
		if p != nil {
			return p.Close()
		}
		return nil // this daemon is stopping; the next one reads the sandbox's record and watches the owner process
	}
	ctx, cancel := context.WithCancel(l.ctx)
	l.followed[sandboxID] = cancel
	l.group.Go(func() {
		// Remove the sandbox's entry from l.followed when the goroutine ends. Normally the handler of the sandbox's
		// delete event removes the entry. But that event never arrives if the sandbox was deleted before the watch
		// began.
		defer l.end(func(id string) bool { return id == sandboxID })
		if p != nil {
			err := p.Wait(ctx)
			if closeErr := p.Close(); closeErr != nil {
				l.log.Error("stop watching a process", "process", owner.PID, "error", closeErr)
			}
			if err != nil {
				if ctx.Err() == nil {
					l.log.Error("watch a process", "process", owner.PID, "error", err)
				}
				return
			}
		}
		l.delete(sandboxID, owner)
	})
	return nil
}

// delete deletes the sandbox. After a failure, as on a full disk, it retries until the daemon exits; the next daemon then tries again.
func (l *lifetimes) delete(sandboxID string, owner httpserver.Owner) {
	failure := "" // the last error that was logged, to avoid repeating it
	for retry := (backoff.Backoff{First: firstRetry, Max: lastRetry}); ; {
		sb := l.engine.View().Sandbox(sandboxID)
		if sb == nil {
			return
		}
		if failure == "" {
			l.log.Info("the owner of a sandbox has exited; deleting the sandbox", "container", sb.ContainerID, "process", owner.PID)
		}
		err := l.engine.DeleteSandbox(context.WithoutCancel(l.ctx), sb)
		if err == nil || errors.Is(err, cnm.NotFound) {
			return
		}
		if err.Error() != failure {
			failure = err.Error()
			l.log.Error("delete the sandbox of an exited process; retrying", "sandbox", sandboxID, "error", err)
		}
		if retry.Wait(l.ctx) != nil {
			return
		}
	}
}

// restore resumes watching the sandboxes' owner processes, which an earlier daemon recorded.
func (l *lifetimes) restore() {
	for _, rec := range l.engine.View().Sandboxes() {
		owner, ok := httpserver.OwnerOf(rec.Labels)
		if !ok {
			continue
		}
		if err := l.Follow(rec.ID, owner); err != nil {
			l.log.Error("watch the owner of a sandbox", "container", rec.ContainerID, "process", owner.PID, "error", err)
		}
	}
}

// stop ends all watches, and waits for deletions in progress.
func (l *lifetimes) stop() {
	l.mu.Lock()
	l.stopped = true
	l.mu.Unlock()
	l.cancel()
	l.group.Wait()
}
