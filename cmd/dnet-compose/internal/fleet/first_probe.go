package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// This file shortens the wait for a new backend's first health check, which a rollout pays on every host. The gate edits
// the request that creates the container, because an override would change Compose's hash and recreate every backend.

const (
	// startInterval is the time between the health checks of a starting backend, unless the user has set one.
	startInterval = 500 * time.Millisecond
	// dockerInterval and dockerStartInterval are Docker's defaults for interval and start_interval.
	dockerInterval      = 30 * time.Second
	dockerStartInterval = 5 * time.Second
)

// probeSchedule is the part of a container's or an image's health check that says when it runs. Docker takes a
// container's zero fields from its image.
type probeSchedule struct {
	Test                                 []string `json:",omitempty"`
	Interval, StartPeriod, StartInterval time.Duration
}

// hasten returns the start period with which a container can be probed every startInterval, given the schedule that it
// inherits from its image. It returns 0 if the schedule must stay as it is.
//
// Failures in the start period do not count. It therefore lasts until the first probe that would have counted, so the
// container becomes unhealthy no sooner.
func (s probeSchedule) hasten(inherited probeSchedule) (startPeriod time.Duration) {
	test := s.Test
	if len(test) == 0 {
		test = inherited.Test
	}
	if len(test) == 0 || test[0] == "NONE" || cmp.Or(s.StartInterval, inherited.StartInterval) != 0 {
		return 0
	}

	if period := cmp.Or(s.StartPeriod, inherited.StartPeriod); period != 0 {
		return period + dockerStartInterval
	}
	if interval := cmp.Or(s.Interval, inherited.Interval, dockerInterval); interval > startInterval {
		return interval
	}

	return 0
}

// hastenFirstProbe returns a copy of a request that creates a container. If Compose creates a backend, the copy has Docker
// probe it every startInterval until it is healthy. Other containers keep their schedule: the check of a database may
// pass in the middle of its initialization.
func (g *gate) hastenFirstProbe(r *http.Request) (*http.Request, error) {
	return editBody(r, func(body []byte) ([]byte, error) {
		if startPeriod := g.chooseStartPeriod(r.Context(), body); startPeriod != 0 {
			return setStartSchedule(body, startPeriod)
		}

		return body, nil
	})
}

// chooseStartPeriod returns the start period for the container that a request's body describes, or 0 to leave the request
// as it is. Docker itself reports a bad request or a missing image.
func (g *gate) chooseStartPeriod(ctx context.Context, body []byte) time.Duration {
	var config struct {
		Image       string
		Labels      map[string]string
		Healthcheck probeSchedule
	}
	if json.Unmarshal(body, &config) != nil {
		return 0
	}

	container := survey.Container{Labels: config.Labels}
	if container.Service(config.Labels[project.LabelProject]) == "" || config.Labels[project.LabelService] == "" {
		return 0
	}

	path := url.URL{Path: "/images/" + config.Image + "/json"}
	image, err := Get[struct {
		Config struct{ Healthcheck probeSchedule }
	}](ctx, g.host, path.EscapedPath())
	if err != nil {
		return 0
	}

	return config.Healthcheck.hasten(image.Config.Healthcheck)
}

// setStartSchedule sets startInterval and a start period in the body of a request. It keeps all other fields, also
// unknown ones.
func setStartSchedule(body []byte, startPeriod time.Duration) ([]byte, error) {
	var config, check map[string]json.RawMessage
	if err := json.Unmarshal(body, &config); err != nil {
		return nil, err
	}
	_ = json.Unmarshal(config["Healthcheck"], &check) // it is absent or null if the image has the whole check
	if check == nil {
		check = map[string]json.RawMessage{}
	}

	// Numbers and parsed JSON can always be encoded.
	check["StartPeriod"], _ = json.Marshal(startPeriod)
	check["StartInterval"], _ = json.Marshal(startInterval)
	config["Healthcheck"], _ = json.Marshal(check)

	return json.Marshal(config)
}
