package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

const (
	// pauseTime is the delay between withdrawing a backend and stopping it. It lets requests in flight finish, and gives time to Traefik,
	// which applies at most one configuration change every 2 s.
	pauseTime = 3 * time.Second
	// confirmTime bounds the wait for a live host to confirm a withdrawal.
	confirmTime = 10 * time.Second
	// markTime is how long a withdrawal lasts if the command is killed. Once the container has received its stop signal, the daemon keeps
	// the backend withdrawn by itself.
	markTime = 30 * time.Second
	// undoTime bounds the cleaning up after a failure or an interruption.
	undoTime = 20 * time.Second
)

// withdraw marks a container as stopping on all hosts, and pauses if other backends have taken its place. A failure is only a
// warning, since it must be possible to stop containers on a damaged cluster.
func (j *job) withdraw(ctx context.Context, h *host, id string) (undo func()) {
	if j.Verb == "down" && len(j.Args) == 0 {
		return func() {}
	}
	container, err := h.inspect(ctx, id)
	if err != nil || container.State.Status != "running" { // Docker reports a missing container itself
		return func() {}
	}
	warn := func(reason error) {
		if ctx.Err() == nil && container.Config.Labels[placement.LabelService] != "" {
			j.warnOnce("%s: a backend cannot be withdrawn before it stops, so some requests may fail: %v", h.Name, reason)
		}
	}
	if h.CannotWithdraw() { // an interrupted command would leave the backend withdrawn for ever
		warn(fmt.Errorf("its daemon has release %s; upgrade it", h.Version))
		return func() {}
	}
	daemon := cmp.Or(h.link.daemon, j.Daemon)
	var marks, undos []func() error
	var replaced atomic.Bool
	for _, attachment := range container.NetworkSettings.Networks {
		endpoint := attachment.EndpointID
		marks = append(marks, func() error {
			isReplaced, err := j.mark(ctx, daemon, endpoint)
			replaced.CompareAndSwap(false, isReplaced)
			return err
		})
		undos = append(undos, func() error {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTime)
			defer cancel()
			return daemon.ClearStopping(ctx, endpoint)
		})
	}
	if err := all(marks...); err != nil {
		warn(err)
	}
	if replaced.Load() {
		_ = backoff.Sleep(ctx, pauseTime) // the gate looks at the context itself
	}
	return func() { _ = all(undos...) } // the marks lapse in any case
}

// mark marks an endpoint as stopping, and waits until all live hosts have confirmed that.
func (j *job) mark(ctx context.Context, daemon *client.Client, endpoint string) (replaced bool, _ error) {
	for deadline := time.Now().Add(confirmTime); ; {
		call, cancel := context.WithTimeout(ctx, confirmTime)
		report, err := daemon.MarkStoppingFor(call, endpoint, markTime)
		cancel()
		if errors.Is(err, cnm.NotFound) { // the network is not dnet's
			return false, nil
		}
		late := slices.DeleteFunc(report.Unconfirmed, func(name string) bool {
			_, known := j.laggards.Load(name)
			return known
		})
		if err != nil || !report.Replaced || len(late) == 0 {
			return report.Replaced, err
		}
		if time.Now().After(deadline) {
			for _, name := range late {
				j.laggards.Store(name, true)
			}
			j.warnOnce("%s did not confirm the withdrawal of a backend, so requests from there may fail; see: dnet cluster ls", strings.Join(late, ", "))
			return true, nil
		}
		if err := backoff.Sleep(ctx, 250*time.Millisecond); err != nil {
			return true, err
		}
	}
}
