package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/test/deploy/story"
)

// apiVersion begins the path of each request of a real Compose.
const apiVersion = "/v1.51"

// up replaces the containers of all services before it starts any, and then waits for the conditions among them, as
// the real Compose does.
func (c *fakeCompose) up(ctx context.Context, names []string) error {
	all := c.site.project.AllServices()

	for _, name := range names {
		s := all[name]
		before := c.of(s)
		if err := c.converge(ctx, s, cmp.Or(s.Image, story.Name+"-"+name)); err != nil {
			return err
		}

		if len(before) > 0 && !slices.Contains(c.of(s), before[0]) {
			if err := c.stopDependents(ctx, name, names); err != nil {
				return err
			}
		}
	}
	if c.has("--no-start", "--no-start=true") {
		return nil
	}

	for _, name := range names {
		if err := c.awaitConditions(ctx, all[name], names); err != nil {
			return err
		}
		if err := c.do(ctx, "start", all[name]); err != nil {
			return err
		}
	}

	return nil
}

func (c *fakeCompose) stopDependents(ctx context.Context, dependency string, among []string) error {
	for _, one := range c.containers(func(one *fakeContainer) bool { return slices.Contains(among, one.service()) }) {
		if !c.site.project.AllServices()[one.service()].DependsOn[dependency].Restart {
			continue
		}
		if err := c.call(ctx, one, "stop"); err != nil {
			return err
		}
	}

	return nil
}

func (c *fakeCompose) awaitConditions(ctx context.Context, s types.ServiceConfig, among []string) error {
	for _, name := range among {
		rule, depends := s.DependsOn[name]
		if !depends || rule.Condition == types.ServiceConditionStarted {
			continue
		}

		for _, one := range c.of(c.site.project.AllServices()[name]) {
			met, err := c.awaitCondition(ctx, one, rule.Condition)
			if err != nil {
				return err
			}
			if !met && rule.Required {
				return fmt.Errorf("dependency failed to start: container %s is unhealthy", one.Name())
			}
		}
	}

	return nil
}

func (c *fakeCompose) awaitCondition(ctx context.Context, one *fakeContainer, condition string) (met bool, _ error) {
	for {
		time.Sleep(500 * time.Millisecond)

		inspected, err := c.way.Inspect(ctx, one.ID)
		state := inspected.State
		switch {
		case err != nil:
			return false, err
		case condition == types.ServiceConditionHealthy && state.Health.Status != "starting":
			return state.Health.Status == "healthy", nil
		case state.Status == "exited":
			return state.ExitCode == 0, nil
		}
	}
}

// inheritVolumes gives a new container the anonymous volumes of its predecessor, in place of its own.
func (h *fakeHost) inheritVolumes(created, old *fakeContainer) {
	for i, m := range created.Mounts {
		for _, was := range old.Mounts {
			if isAnonymous(m.Name) && was.Destination == m.Destination {
				delete(h.volumes, m.Name)
				created.Mounts[i] = was
			}
		}
	}
}

func isAnonymous(volume string) bool { return len(volume) == 64 }

// dockerTransport adds to a host's Docker the API version, and the time that a container takes to stop.
type dockerTransport struct {
	transport
	host *fakeHost
}

func (t dockerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.host.hangs {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}

	r = r.Clone(r.Context())
	r.URL.Path = strings.TrimPrefix(r.URL.Path, apiVersion)

	reply, err := t.transport.RoundTrip(r)
	id, stops := strings.CutSuffix(strings.TrimPrefix(r.URL.Path, "/containers/"), "/stop")
	if err != nil || !stops {
		return reply, err
	}

	var exited chan struct{}
	t.site.mu.Lock()
	if c := t.host.container(id); c != nil {
		exited = c.exited
	}
	t.site.mu.Unlock()
	if exited == nil {
		return reply, nil
	}

	select {
	case <-exited:
		return reply, nil
	case <-r.Context().Done():
		return nil, errors.Join(r.Context().Err(), reply.Body.Close())
	}
}

// stopSlowly lets a container run for its stop_grace_period, whether or not the client waits.
func (s *fakeSite) stopSlowly(h *fakeHost, c *fakeContainer) {
	if c.exited != nil {
		return
	}

	c.exited = make(chan struct{})
	c.markEnd = time.Now().Add(c.stopTime)

	time.AfterFunc(c.stopTime, func() {
		s.mu.Lock()
		defer s.mu.Unlock()

		h.stop(c)
		close(c.exited)
		c.exited = nil
	})
}
