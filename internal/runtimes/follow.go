// Package runtimes asks Docker, podman and containerd for what their plugin protocols omit: a container's name,
// aliases, labels and health. It keeps the answers in the records of the container's sandbox and endpoints.
//
// Docker and podman hold a container's lock while they call a plugin, so they are asked afterwards, in the background.
// Until they answer, the endpoint is marked as cnm.LabelsPending. Containerd can answer during the plugin call, and is
// asked at once.
package runtimes

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/runtimes/docker/server"
	"github.com/docker/libnetwork/internal/util/backoff"
)

const (
	// askTime is the timeout for one attempt to inspect a container. It is long because the runtime does not answer
	// until the container has started. After a boot, it does not answer until all containers have started.
	askTime = time.Minute
	// startTime is the maximum time that a new container may take to get its network namespace. A container that still
	// has none after this time is considered to have exited.
	startTime = 5 * time.Minute
	// Failed attempts are retried with exponential backoff, from firstPause up to maxPause.
	firstPause, maxPause = 50 * time.Millisecond, 2 * time.Second
)

// Options configures Follow.
type Options struct {
	Engine *engine.Engine
	// Plugin is the name under which this daemon serves as Docker's network plugin, or empty if the plugin is not
	// enabled.
	Plugin string
	// Docker and Podman are the paths of the two runtimes' API sockets. A runtime's socket is used only while this
	// daemon has a sandbox for one of that runtime's containers.
	Docker, Podman string
	Containerd     Containerd
	// Containers is kept up to date with Docker's containers, for the plugin. It may be nil.
	Containers *Containers
	// DistrustImages stops a container from gaining access under a policy through labels that it inherited from its
	// image.
	DistrustImages bool
	// RemoveEnded removes the endpoints of a Docker container that has ended; see [server.Server.RemoveEnded]. It is
	// required if Plugin is set.
	RemoveEnded func(ctx context.Context, sb *cnm.Sandbox, confirmed bool) (bool, error)
	Log         *slog.Logger
}

// DockerSocket returns the path of Docker's API socket: the unix:// path in $DOCKER_HOST, or else /var/run/docker.sock.
func DockerSocket() string {
	if path, is := strings.CutPrefix(os.Getenv("DOCKER_HOST"), "unix://"); is {
		return path
	}
	return "/var/run/docker.sock"
}

// runtime is a container runtime whose API is queried: Docker, podman or containerd. For containerd, the api field only
// provides the socket's path.
type runtime struct {
	api
	name string
	// advice tells the operator how to make the runtime's API available.
	advice string
	// watching is true while a goroutine follows the runtime's events. The follower's mu guards it.
	watching bool
	verdicts verdicts
	// containers is set only for Docker.
	containers *Containers
}

// inspect returns a container's details.
func (r *runtime) inspect(ctx context.Context, name string) (container, error) {
	if r.containers != nil {
		return r.containers.inspect(ctx, name)
	}
	return r.api.inspect(ctx, name)
}

type follower struct {
	Options
	docker, podman, containerd runtime
	group                      sync.WaitGroup

	mu sync.Mutex
	// again has an entry for each sandbox ID whose container is being inspected. The value is true if the container has
	// changed meanwhile and must be inspected again.
	again map[string]bool
	// awaitsUpgrade is the set of IDs of sandboxes that wait for a cluster upgrade. Their containers' labels use a
	// feature that at least one host is too old to support.
	awaitsUpgrade map[string]bool
	// exitBy has the end of the stop timeout of each stopping container, by sandbox ID.
	exitBy map[string]time.Time
}

// Follow watches the container runtimes until ctx is done, and copies each container's name, labels and health into its
// sandbox and endpoints.
func Follow(ctx context.Context, o Options) {
	if o.Containers == nil {
		o.Containers = NewContainers(o.Docker)
	}
	f := &follower{
		Options: o, again: make(map[string]bool), awaitsUpgrade: make(map[string]bool), exitBy: make(map[string]time.Time),
		docker:     runtime{api: api(o.Docker), name: "Docker", containers: o.Containers, advice: "set DOCKER_HOST=unix://PATH in the daemon's environment"},
		podman:     runtime{api: api(o.Podman), name: "podman", advice: "run: systemctl enable --now podman.socket"},
		containerd: runtime{api: api(o.Containerd.Socket), name: "containerd"},
	}
	directory := filepath.Join(o.Engine.Inside().Config.DataDir, "image-labels")
	f.docker.verdicts, f.podman.verdicts = verdicts(filepath.Join(directory, "docker")), verdicts(filepath.Join(directory, "podman"))
	f.applyTrust(ctx)
	ctx, cancel := context.WithCancel(ctx)
	defer f.group.Wait()
	defer cancel()
	all := func(*cnm.Sandbox) bool { return true }
	f.wakeAll(ctx, all)
	for event := range o.Engine.Events(ctx, 0) {
		switch event.Action {
		case engine.EventMissed:
			f.wakeAll(ctx, all)
		case engine.EventJoin, engine.EventLeave:
			f.wake(ctx, event.SandboxID)
		}
	}
}

// runtimeOf returns the runtime that a sandbox belongs to, or nil.
func (f *follower) runtimeOf(sb *cnm.Sandbox) *runtime {
	switch {
	case sb == nil:
	case f.Plugin != "" && sb.Labels[server.LabelPlugin] == f.Plugin:
		return &f.docker
	case slices.ContainsFunc(f.Engine.View().Members(sb.ID), func(ep *cnm.Endpoint) bool { return ep.Labels[cnm.LabelPodmanName] != "" }):
		return &f.podman
	case slices.ContainsFunc(f.Engine.View().Members(sb.ID), func(ep *cnm.Endpoint) bool { return ep.Labels[cnm.LabelRuntimeLabels] == labelsReported }):
		return &f.containerd
	}
	return nil
}

// namespaceOf returns the path of a container's network namespace, which may not exist until the container runs.
func namespaceOf(sb *cnm.Sandbox) string {
	if key, is := sb.Labels[server.LabelKey].(string); is {
		return key
	}
	return sb.Namespace.Path
}

// lives reports whether a container may still be running. Callers query the container runtime only if this is true,
// because any request could start a stopped runtime through socket activation.
func lives(sb *cnm.Sandbox) bool { return time.Since(sb.Created) < startTime || hasNamespace(sb) }

// hasNamespace reports whether a container's namespace exists. It returns true if that cannot be determined.
func hasNamespace(sb *cnm.Sandbox) bool {
	alive, err := netns.Alive(namespaceOf(sb))
	return alive || err != nil
}

func (f *follower) wakeAll(ctx context.Context, which func(*cnm.Sandbox) bool) {
	for _, sb := range f.Engine.View().Sandboxes() {
		if which(sb) {
			f.wake(ctx, sb.ID)
		}
	}
}

// wake schedules a fresh inspection of a sandbox's container, which starts after this call. It does not block.
func (f *follower) wake(ctx context.Context, id string) {
	r := f.runtimeOf(f.Engine.View().Sandbox(id))
	if r == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	_, busy := f.again[id]
	f.again[id] = busy
	if !busy {
		f.group.Go(func() { f.work(ctx, r, id) })
	}
	if !r.watching {
		r.watching = true
		f.group.Go(func() { f.watch(ctx, r) })
	}
}

func (f *follower) work(ctx context.Context, r *runtime, id string) {
	retry := backoff.Backoff{First: firstPause, Max: maxPause}
	for pause := retry.Next(); ctx.Err() == nil; {
		if sb := f.Engine.View().Sandbox(id); sb != nil {
			err := f.update(ctx, r, sb)
			// Do not report the first few failures. They are normal if a container fails to start or exits at once.
			if err != nil && !errors.Is(err, errAgain) && (pause == maxPause || absent(r)) {
				f.failed(ctx, r, sb, err)
			}
			if err != nil && !absent(r) { // do not retry without the runtime's socket; watch schedules a new inspection once the socket appears
				_ = backoff.Sleep(ctx, pause)
				pause = retry.Next()
				continue
			}
		}
		f.mu.Lock()
		again := f.again[id]
		f.again[id] = false
		if !again {
			delete(f.again, id)
		}
		f.mu.Unlock()
		if !again {
			return
		}
	}
}

// update makes one attempt to bring a sandbox's record up to date.
func (f *follower) update(ctx context.Context, r *runtime, sb *cnm.Sandbox) error {
	switch {
	case r == &f.docker && vanished(sb):
		return f.removeEnded(ctx, sb)
	case !lives(sb):
		return nil
	case r == &f.containerd:
		f.describeTask(ctx, sb)
		return nil
	}
	err := f.describe(ctx, r, sb)
	if sb = f.Engine.View().Sandbox(sb.ID); sb != nil && sb.Runtime.Stopping {
		f.awaitExit(ctx, sb, false) // the signal may have come before this process started
	}
	return err
}

func absent(r *runtime) bool {
	_, err := os.Stat(string(r.api))
	return errors.Is(err, os.ErrNotExist)
}

// watch subscribes to a container runtime's event stream. It reconnects after a failure, as long as a sandbox on this
// host belongs to one of the runtime's live containers.
func (f *follower) watch(ctx context.Context, r *runtime) {
	its := func(sb *cnm.Sandbox) bool { return f.runtimeOf(sb) == r }
	l := listener{
		subscribed: func() {
			f.wakeAll(ctx, its)
			f.pruneVerdicts(ctx, r)
		},
		changed: func(id string) {
			f.wakeAll(ctx, func(sb *cnm.Sandbox) bool { return its(sb) && (sb.Runtime.ID == id || sb.Runtime.ID == "") })
		},
		removed: func(id string) { f.forgetVerdict(r, id) },
	}
	events := r.events
	switch r {
	case &f.containerd:
		events = f.Containerd.events
	case &f.docker:
		events = f.dockerEvents
	}
	for ctx.Err() == nil {
		if r == &f.docker { // look for dead containers: a restarted Docker removes their namespaces without telling plugins
			f.wakeAll(ctx, func(sb *cnm.Sandbox) bool { return its(sb) && vanished(sb) })
		}
		f.mu.Lock()
		wanted := slices.ContainsFunc(f.Engine.View().Sandboxes(), func(sb *cnm.Sandbox) bool { return its(sb) && lives(sb) })
		r.watching = wanted
		f.mu.Unlock()
		if !wanted {
			return
		}
		if !absent(r) {
			err := events(ctx, l)
			f.Log.Debug("the events of a runtime have ended", "runtime", r.name, "error", err)
		}
		_ = backoff.Sleep(ctx, maxPause)
	}
}

// dockerEvents is api.events for Docker. It also keeps f.Containers up to date, and handles stop signals.
func (f *follower) dockerEvents(ctx context.Context, common listener) error {
	defer f.Containers.lostEvents()
	return f.docker.events(ctx, listener{
		subscribed: func() {
			f.Containers.followed.Store(true)
			common.subscribed()
		},
		changed: common.changed,
		removed: func(id string) {
			f.Containers.forget(id)
			common.removed(id)
		},
		created: func(id string) {
			f.group.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, askTime)
				defer cancel()
				_, _ = f.Containers.inspect(ctx, id) // unknown settings only make Containers.Starting more cautious
			})
		},
		paused: func(id string) {
			f.group.Go(func() {
				f.markPaused(ctx, id)
				common.changed(id) // corrects the mark if the event is outdated
			})
		},
		signalled: func(id string, signal int, at time.Time) { f.signalled(ctx, id, signal, at) },
	})
}
