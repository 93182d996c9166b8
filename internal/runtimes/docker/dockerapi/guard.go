package dockerapi

import (
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/kernel/process"
)

// stoppedFor is how long Docker is taken to be stopped before the processes are searched again. Its start takes longer.
const stoppedFor = 250 * time.Millisecond

// unitSocket is where docker.socket listens.
const unitSocket = "/run/docker.sock"

// guard finds out whether a connection to Docker's socket would start Docker. The PID file cannot tell: its path is
// configurable, and it exists throughout a shutdown and after a crash.
type guard struct {
	socket string

	mu sync.Mutex // guards what follows
	// server is the listening socket in the process that last served it.
	server    descriptor
	stoppedAt time.Time
}

// stopped reports whether only a service manager has the listening socket. While Docker runs, it costs one system call.
func (g *guard) stopped() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.server.isOpen() {
		return false
	}
	if time.Since(g.stoppedAt) < stoppedFor {
		return true
	}
	sockets := listenersAt(g.socket)
	if len(sockets) == 0 { // a connection is refused, unless the socket is in another network namespace
		return false
	}
	all := processes()
	daemons := slices.DeleteFunc(slices.Clone(all), func(pid int) bool { return !strings.Contains(process.Name(pid), "dockerd") })
	holder, found := findDescriptor(slices.Concat(daemons, all), sockets)
	switch {
	case !found: // its process is in another PID namespace
	case slices.Contains(daemons, holder.pid), !g.activates(holder.pid):
		g.server = holder
	default:
		g.stoppedAt = time.Now()
		return true
	}
	return false
}

// activates reports whether a process other than dockerd has the socket in order to start Docker, and is not a proxy.
func (g *guard) activates(pid int) bool {
	path, _ := filepath.EvalSymlinks(g.socket) // empty if the socket has just been removed
	return path == unitSocket || process.Name(pid) == "systemd"
}

// pid returns the process that serves the socket or last did, or 0.
func (g *guard) pid() int {
	g.stopped()
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.server.pid
}
