package runtimes

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
)

// fateTime is the timeout for the inspect request of [Fate]. The container may be restarting, and its runtime does not answer inspect
// requests until the start is complete.
const fateTime = 2 * time.Second

// killedCode is the exit code of a container whose main process has got SIGKILL.
const killedCode = 128 + int(syscall.SIGKILL)

// Fate asks the runtime why a container has left a network of this host, and returns a clause such as "it exited with
// code 1". It returns "" if the runtime does not know. It uses o.Plugin, o.Podman and o.Containers.
func Fate(ctx context.Context, o Options, d cnm.Departure) string {
	if d.RuntimeKey == "" || (d.Docker && o.Plugin == "") {
		return ""
	}
	from := api{dockerapi.OnDemand(o.Podman)}
	if d.Docker {
		from = o.Containers.api
	}
	ctx, cancel := context.WithTimeout(ctx, fateTime)
	defer cancel()
	c, err := from.inspect(ctx, d.RuntimeKey)
	switch {
	case err == nil:
		return c.fate()
	case !d.Docker: // the container may belong to containerd
		return ""
	case errors.Is(err, errNotFound):
		return "it was removed"
	case errors.Is(err, dockerapi.ErrStopped), errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ENOENT):
		return "Docker is not running on its host"
	}
	return ""
}

func (c container) fate() string {
	what := fmt.Sprintf("it exited with code %d", c.State.ExitCode)
	switch {
	case c.State.Running && !c.State.Restarting && c.RestartCount == 0:
		return "it is running"
	case c.State.Running && !c.State.Restarting:
		what = "it is starting again"
	case c.State.OOMKilled && c.State.ExitCode == killedCode:
		what = fmt.Sprintf("it ran out of memory and was killed (OOM, exit code %d)", killedCode)
	case c.State.OOMKilled: // the runtime sets this for any process of the container, and keeps it until the next start
		what += "; before that, one of its processes was killed for lack of memory (OOM)"
	}
	if c.RestartCount > 0 {
		what += fmt.Sprintf(" (restarts so far: %d)", c.RestartCount)
	}
	return what
}
