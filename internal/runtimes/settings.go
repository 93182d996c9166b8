package runtimes

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moby/sys/signal"

	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
)

// defaultStopSignal is the stop signal of a Docker container that names none.
const defaultStopSignal = "SIGTERM"

// settings are the parts of a Docker container's configuration that are needed while it starts or exits. Docker blocks
// inspect requests at those times, so the settings are read in advance. They never change.
type settings struct {
	stopSignal int
	// stopTimeout is the container's Config.StopTimeout.
	stopTimeout *int
	// exposed and published list container ports, such as "80/tcp", sorted.
	exposed, published []string
}

func settingsOf(c container) settings {
	out := settings{stopTimeout: c.Config.StopTimeout, exposed: slices.Sorted(maps.Keys(c.Config.ExposedPorts))}
	published := slices.Collect(maps.Keys(c.HostConfig.PortBindings))
	if c.HostConfig.PublishAllPorts {
		published = append(published, out.exposed...)
	}
	slices.Sort(published)
	out.published = slices.Compact(published)
	number, _ := signal.ParseSignal(cmp.Or(c.Config.StopSignal, defaultStopSignal)) // Docker has accepted it with the same parser
	out.stopSignal = int(number)
	return out
}

// Containers is the daemon's view of Docker's containers, including stopped ones. [Follow] keeps it up to
// date. It is safe for concurrent use.
type Containers struct {
	api api
	// followed is true while Docker's event stream is open. It is false while Docker starts: Docker serves its API only
	// after it has started the containers that have a restart policy.
	followed atomic.Bool
	// listsExposed is true if Docker's requests are known to list all exposed ports. From version 29 on, they may list only
	// the published ones.
	listsExposed atomic.Bool
	// answerTime is defaultAnswerTime, except in tests.
	answerTime time.Duration

	mu       sync.Mutex          // guards settings
	settings map[string]settings // by container ID

	// restartingMu guards the fields below. It is held while the checkpoints are read, so concurrent requests share one read.
	restartingMu sync.Mutex
	// restarting is the result of listRestarting at the time restartingRead.
	restarting     []container
	restartingRead time.Time
}

// NewContainers returns an empty Containers for the Docker daemon at the given API socket.
func NewContainers(socket string) *Containers {
	return &Containers{api: api{dockerapi.New(socket)}, answerTime: defaultAnswerTime, settings: make(map[string]settings)}
}

// inspect is api.inspect, and remembers the container's settings.
func (d *Containers) inspect(ctx context.Context, name string) (container, error) {
	c, err := d.api.inspect(ctx, name)
	if err == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.settings[c.ID] = settingsOf(c)
	}
	return c, err
}

func (d *Containers) settingsOf(id string) (_ settings, known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s, known := d.settings[id]
	return s, known
}

// stopTimeout returns how long Docker waits for a container to exit. limited is false if it waits for ever, or if the
// container has not been inspected yet.
func (d *Containers) stopTimeout(id string) (_ time.Duration, limited bool) {
	s, known := d.settingsOf(id)
	switch {
	case !known:
		return 0, false
	case s.stopTimeout == nil:
		return d.api.Settings().StopTimeout, true
	}
	return time.Duration(*s.stopTimeout) * time.Second, *s.stopTimeout >= 0
}

// forget drops the settings of a removed container.
func (d *Containers) forget(id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.settings, id)
}

// lostEvents drops all settings when the event stream has ended, because removals go unnoticed until it is open again.
func (d *Containers) lostEvents() {
	d.followed.Store(false)
	d.listsExposed.Store(false)
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.settings)
}
