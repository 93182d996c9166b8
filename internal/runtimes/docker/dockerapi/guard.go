package dockerapi

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/kernel/process"
)

// searchPause is how long Docker is assumed to be stopped or starting before the processes are searched again.
const searchPause = 250 * time.Millisecond

// unitSocket is where docker.socket listens.
const unitSocket = "/run/docker.sock"

// state predicts the outcome of a connection to Docker's socket.
type state int

const (
	unknown  state = iota // no service manager is seen to have the socket
	serving               // it is accepted, or ends with the process that listens
	starting              // it waits, and would start Docker again after a stop
	stopped               // it starts Docker
)

// guard finds out whether a connection to Docker's socket could start Docker. The PID file cannot tell: its path is
// configurable, and it exists throughout a shutdown and after a crash.
type guard struct {
	socket string
	last   atomic.Pointer[finding]
	// server is the descriptor of the listening socket in the process that last served it.
	server atomic.Pointer[descriptor]
}

// finding is the result of one search of /proc for dockerd. Concurrent requests share it. Its fields are valid once done is closed.
type finding struct {
	done   chan struct{}
	state  state
	holder descriptor
	at     time.Time
}

func (f *finding) holds() bool {
	switch f.state {
	case unknown:
		return false
	case serving:
		return f.holder.isOpen()
	}
	return time.Since(f.at) < searchPause
}

// state returns the current state of Docker's socket. If ctx ends while another caller's search is running, it returns the state
// "starting". While Docker runs, a call costs one system call.
func (g *guard) state(ctx context.Context) state {
	for {
		last := g.last.Load()
		if last != nil {
			select {
			case <-last.done:
			case <-ctx.Done():
				return starting
			}
			if last.holds() {
				return last.state
			}
		}
		if next := (&finding{done: make(chan struct{})}); g.last.CompareAndSwap(last, next) {
			if next.holder, next.state = g.search(); next.state == starting {
				next.state = progress(context.WithoutCancel(ctx), next.holder.pid, g.socket)
			}
			next.at = time.Now()
			close(next.done)
			return next.state
		}
	}
}

// search finds the process that has the listening socket. If dockerd got the socket from a service manager, search returns
// starting, and the caller must ask [progress] whether the start has ended.
func (g *guard) search() (descriptor, state) {
	sockets := socketsAt(g.socket, listening)
	if len(sockets) == 0 { // a connection is refused, unless the socket is in another network namespace
		return descriptor{}, unknown
	}
	all := processes()
	daemons := slices.DeleteFunc(slices.Clone(all), func(pid int) bool { return !strings.Contains(process.Name(pid), "dockerd") })
	holder, found := findDescriptor(slices.Concat(daemons, all), sockets)
	if !found { // its process is in another PID namespace
		return holder, unknown
	}
	isDaemon := slices.Contains(daemons, holder.pid)
	if !isDaemon && g.activates(holder.pid) {
		return holder, stopped
	}
	g.server.Store(&holder)
	if manager, shared := findDescriptor([]int{parentOf(holder.pid), 1}, sockets); isDaemon && shared && manager != holder {
		return holder, starting
	}
	return holder, serving
}

// activates reports whether a process holds the socket in order to start Docker on demand, as systemd does. That is false
// for dockerd itself, and for a proxy.
func (g *guard) activates(pid int) bool {
	path, _ := filepath.EvalSymlinks(g.socket) // empty if the socket has just been removed
	return path == unitSocket || process.Name(pid) == "systemd"
}

// pid returns the process that serves the socket or last did, or 0.
func (g *guard) pid() int {
	if server := g.server.Load(); server == nil || !server.isOpen() {
		g.state(context.Background())
	}
	if server := g.server.Load(); server != nil {
		return server.pid
	}
	return 0
}
