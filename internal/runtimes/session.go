package runtimes

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
	"github.com/docker/libnetwork/internal/util/backoff"
	"github.com/docker/libnetwork/internal/util/release"
)

const (
	// surveyTime is how long the first report to the DNS server waits for containers that are still starting.
	surveyTime = 2 * time.Second
	// surveyRequests is how many containers are inspected at a time for that report.
	surveyRequests = 32
	// signalTime is how long the event stream stays open after Docker begins to shut down, to receive the events for the backends' stop
	// signals. Docker sends these signals right away.
	signalTime = 2 * time.Second
	// signalPoll is the interval at which the backends are examined meanwhile.
	signalPoll = 10 * time.Millisecond
)

// session follows all of Docker's containers, for as long as one event stream lasts. It inspects a container once for
// an event, and passes the result to both the DNS server and the container's sandbox.
type session struct {
	f     *follower
	group sync.WaitGroup
	// inspected passes a result on to the follower; nil if the inspection has failed.
	inspected func(id string, c *container)
	// liveRestore is true if the containers outlive dockerd.
	liveRestore atomic.Bool

	mu sync.Mutex // guards what follows
	// running holds the running containers that have names on a network, by ID.
	running map[string]placed
	// inspecting holds the inspections in progress, by container ID.
	inspecting map[string]*inspection
	// surveyed is true once the running map is complete enough to be passed to the DNS server.
	surveyed bool
}

type inspection struct {
	// stale is true if the container has changed since the request.
	stale bool
	done  chan struct{}
}

// dockerEvents follows Docker's event stream like api.events, but also returns when Docker shuts down. The DNS server then keeps the
// container data that it has been given.
func (f *follower) dockerEvents(following context.Context, common listener) error {
	s := &session{
		f: f, running: make(map[string]placed), inspecting: make(map[string]*inspection),
		inspected: func(id string, c *container) { f.dispatchInspection(following, id, c) },
	}

	// ctx ends with this event stream. Work on the sandboxes uses following instead, so that it outlasts the stream.
	ctx, cancel := context.WithCancel(following)
	defer f.Containers.lostEvents() // drops the cached container settings, since removals now go unnoticed
	defer s.group.Wait()
	defer cancel()

	s.group.Go(func() { s.reportCheckpoints(ctx) }) // serves DNS from Docker's files until its API answers
	rereadInfo := func() { s.group.Go(func() { s.readInfo(ctx) }) }

	return f.docker.events(ctx, listener{
		subscribed: func() {
			f.Containers.followed.Store(true)
			common.subscribed()
			rereadInfo()
			s.group.Go(func() { s.survey(ctx) })

			// End the stream when Docker shuts down.
			s.group.Go(func() {
				f.docker.AwaitShutdown(ctx)
				s.awaitSignals(ctx)
				cancel()
			})
		},
		changed:  func(id string) { s.group.Go(func() { s.refresh(ctx, id) }) },
		reloaded: rereadInfo,
		removed: func(id string) {
			s.forget(id)
			common.removed(id)
		},
		paused: func(id string) {
			s.group.Go(func() {
				f.markPaused(following, id)
				s.refresh(ctx, id) // corrects the mark if the event is outdated
			})
		},
		signalled: func(id string, signal int, at time.Time) { f.signalled(following, id, signal, at) },
	})
}

func (s *session) readInfo(ctx context.Context) {
	info, err := get[struct {
		LiveRestoreEnabled bool
		ServerVersion      string
	}](ctx, s.f.docker.api, "/info")
	if err != nil {
		return
	}
	s.liveRestore.Store(info.LiveRestoreEnabled)
	// A build from source may have no number, or that of its Go module.
	s.f.Containers.listsExposed.Store(!release.IsBefore(info.ServerVersion, "17") && release.IsBefore(info.ServerVersion, "29"))
}

// awaitSignals waits, while Docker shuts down, until Docker has reported the stop signal of every backend. That does not
// delay the shutdown, because Docker waits for the same containers to exit.
func (s *session) awaitSignals(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, signalTime)
	defer cancel()
	for !s.liveRestore.Load() {
		v := s.f.Engine.View()
		serves := func(sb *cnm.Sandbox) bool {
			return s.f.runtimeOf(sb) == &s.f.docker && !sb.Runtime.Stopping && slices.ContainsFunc(v.Members(sb.ID), v.IsBackend)
		}
		if !slices.ContainsFunc(v.Sandboxes(), serves) || backoff.Sleep(ctx, signalPoll) != nil {
			return
		}
	}
}

// survey inspects all containers, and passes them to the DNS server in one batch, so that it never sees a network with some names
// missing. It includes stopped containers, because Docker lists a starting container as stopped.
func (s *session) survey(ctx context.Context) {
	all, err := s.f.docker.list(ctx, filters{})
	for retry := (backoff.Backoff{First: firstPause, Max: maxPause}); err != nil; all, err = s.f.docker.list(ctx, filters{}) {
		s.f.Log.Debug("list Docker's containers", "error", err)
		if backoff.Sleep(ctx, retry.Next()) != nil {
			return
		}
	}
	waiting, done := context.WithTimeout(ctx, surveyTime)
	s.group.Go(func() {
		defer done()
		var group sync.WaitGroup
		requests := make(chan struct{}, surveyRequests)
		for _, c := range all {
			requests <- struct{}{}
			group.Go(func() {
				s.refresh(ctx, c.ID)
				<-requests
			})
		}
		group.Wait()
	})
	<-waiting.Done()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.surveyed = ctx.Err() == nil
	s.report()
}

// refresh inspects a container until the result is up to date. Docker does not answer while that container starts. If
// another goroutine is already inspecting the container, refresh makes it inspect once more, and waits for its result.
func (s *session) refresh(ctx context.Context, id string) {
	s.mu.Lock()
	if other := s.inspecting[id]; other != nil {
		other.stale = true
		s.mu.Unlock()
		<-other.done
		return
	}
	own := &inspection{done: make(chan struct{})}
	s.inspecting[id] = own
	s.mu.Unlock()
	defer close(own.done)
	for retry := (backoff.Backoff{First: firstPause, Max: maxPause}); ctx.Err() == nil; {
		if p, err := s.read(ctx, id); err != nil {
			_ = backoff.Sleep(ctx, retry.Next())
		} else if s.note(id, p) {
			return
		}
	}
}

// read inspects a container and its networks. The result is zero if the container is not running, or no longer exists.
//
// It also passes the inspection, or nil for a failed one, to the container's sandboxes through s.inspected. It skips
// that if Docker or the session has stopped.
func (s *session) read(following context.Context, id string) (placed, error) {
	ctx, cancel := context.WithTimeout(following, askTime)
	defer cancel()
	c, err := s.f.Containers.inspect(ctx, id)
	switch {
	case errors.Is(err, dockerapi.ErrStopped), following.Err() != nil:
		return placed{}, errors.Join(err, following.Err())
	case errors.Is(err, errNotFound):
		s.f.Containers.forget(id)
		s.inspected(id, nil)
		return placed{}, nil
	case err != nil:
		s.inspected(id, nil)
		return placed{}, err
	}

	s.inspected(id, &c)
	if !c.State.Running {
		return placed{}, nil
	}
	kinds, err := s.f.networkKinds(ctx, c)
	described := describeForDNS(c, kinds)
	described.servers, described.inherits = inheritedServers(c)
	return described, err
}

// note records the result of an inspection. It returns false if the container has changed meanwhile, and must be inspected again.
func (s *session) note(id string, p placed) (current bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.set(id, p)
	own := s.inspecting[id]
	if current, own.stale = !own.stale, false; current {
		delete(s.inspecting, id)
	}
	return current
}

// forget drops a removed container.
func (s *session) forget(id string) {
	s.f.Containers.forget(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.set(id, placed{})
	if other := s.inspecting[id]; other != nil {
		other.stale = true
	}
}

// set reports a container's networks if they have changed. The caller holds mu.
func (s *session) set(id string, p placed) {
	if reflect.DeepEqual(s.running[id], p) {
		return
	}
	s.running[id] = p
	if len(p.order) == 0 {
		delete(s.running, id)
	}
	s.report()
}

// report passes the running containers to the DNS server. The caller holds mu.
func (s *session) report() {
	if s.surveyed {
		s.f.reported.Store(true)
		s.f.Engine.Naming.SetDockerNetworks(dockerNetworks(s.running))
	}
}
