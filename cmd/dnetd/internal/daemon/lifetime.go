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

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/httpserver"
	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// How long to wait before a sandbox that could not be deleted is tried again, at first and
// at last.
const (
	firstRetry = time.Second
	lastRetry  = time.Minute
)

// lifetimes deletes sandboxes whose owners have ended. What it follows is on the records,
// so that the next daemon goes on with it.
type lifetimes struct {
	engine mortality
	log    *slog.Logger
	ctx    context.Context
	cancel context.CancelFunc
	group  sync.WaitGroup

	mu sync.Mutex
	// followed ends the following of a sandbox, by its id.
	followed map[string]context.CancelFunc
	stopped  bool
}

// mortality is what the engine does for lifetimes.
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

// forget ends the following of sandboxes that were deleted.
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

// Owner implements httpserver.Lifetimes.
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

// Follow implements httpserver.Lifetimes.
func (l *lifetimes) Follow(sandboxID string, owner httpserver.Owner) error {
	p, err := process.Open(owner.PID)
	switch {
	case errors.Is(err, cnm.NotFound):
		p = nil
	case err != nil:
		return err
	case p.Start != owner.Start: // the number is another's now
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
		return nil // the next daemon finds it by its record
	}
	ctx, cancel := context.WithCancel(l.ctx)
	l.followed[sandboxID] = cancel
	l.group.Go(func() {
		// Nobody tells of a sandbox that had gone before it was followed.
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

// delete takes the sandbox away. What cannot be done now, as with a full disk, is tried
// again until the daemon ends; then the next start does it.
func (l *lifetimes) delete(sandboxID string, owner httpserver.Owner) {
	for retry := (backoff.Backoff{First: firstRetry, Max: lastRetry}); ; {
		sb := l.engine.View().Sandbox(sandboxID)
		if sb == nil {
			return
		}
		l.log.Info("the owner of a sandbox has exited; deleting the sandbox", "container", sb.ContainerID, "process", owner.PID)
		err := l.engine.DeleteSandbox(context.WithoutCancel(l.ctx), sb)
		if err == nil || errors.Is(err, cnm.NotFound) {
			return
		}
		wait := retry.Next()
		l.log.Error("delete the sandbox of an exited process", "sandbox", sandboxID, "error", err, "again", wait)
		if backoff.Sleep(l.ctx, wait) != nil {
			return
		}
	}
}

// restore goes on with what an earlier daemon followed.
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

// stop ends the following, and waits for deletions under way.
func (l *lifetimes) stop() {
	l.mu.Lock()
	l.stopped = true
	l.mu.Unlock()
	l.cancel()
	l.group.Wait()
}
