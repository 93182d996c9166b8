package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

const (
	// resumePause is the shortest time between two checks of a container that may be stopping.
	resumePause = 100 * time.Millisecond
	// killTime is added to a container's stop timeout, for Docker to kill it.
	killTime = 20 * time.Second
	// dockerTime bounds a request to Docker.
	dockerTime = 30 * time.Second
)

// Guarded is a container that a command is about to stop.
type Guarded struct {
	// Socket is the path of Docker's socket, or empty for the default.
	Socket  string
	Project string
	// ID identifies the container, and Replica holds the labels that it shares with its successor.
	ID      string
	Replica map[string]string
	// Name is its regular name. Policy is the restart policy that the command has suspended, if its Name is not empty.
	Name   string
	Policy RestartPolicy

	// HasExited is true if it no longer runs, as after a crash. Only its successor is started then.
	HasExited   bool
	StartedAt   time.Time
	StopTimeout time.Duration

	// Until is set if the container stops before a job, and says when it may start again. HasExited is then set too, so that
	// the guard of 0.11.0, which does not know this field, leaves the container stopped.
	Until *JobGuard
}

// RestartPolicy is a container's restart policy, as in docker inspect.
type RestartPolicy struct {
	Name              string
	MaximumRetryCount int
}

// replica is a container, as in docker inspect.
type replica struct {
	ID, Name string
	State    struct {
		Status                string
		StartedAt, FinishedAt time.Time
	}
}

func (c replica) isRunning() bool {
	return slices.Contains([]string{"running", "paused", "restarting"}, c.State.Status)
}

// Resume waits until some containers have stopped, and starts each of them or its successor. It makes every change inside a call of
// exclusively. If exclusively returns false, another command has taken over, and Resume gives up.
func Resume(ctx context.Context, docker http.RoundTripper, writes Writes, guarded []Guarded, exclusively func(act func()) bool) {
	began := time.Now()
	waitingSince := began // the time limit does not run while a job does

	resumeStopped := func() {
		guarded = slices.DeleteFunc(guarded, func(g Guarded) bool {
			if g.Until != nil && time.Since(began) < jobStartTime {
				return false
			}

			isDone, err := g.resume(ctx, docker, writes)
			if errors.Is(err, errJobRuns) {
				waitingSince = time.Now()
			}

			return (isDone && err == nil) || time.Since(waitingSince) > g.StopTimeout+killTime
		})
	}

	for len(guarded) > 0 {
		pause := min(max(resumePause, time.Since(began)/50), time.Second) // a job may take hours
		if backoff.Sleep(ctx, pause) != nil || !exclusively(resumeStopped) {
			return
		}
	}
}

// resume starts the container or its successor, unless one of them runs. isDone is false if the container may yet stop.
func (g Guarded) resume(ctx context.Context, docker http.RoundTripper, writes Writes) (isDone bool, _ error) {
	containers, err := inspectLabelled(ctx, docker, g.Project, g.Replica)
	if err != nil {
		return false, err
	}

	if i := slices.IndexFunc(containers, replica.isRunning); i >= 0 {
		return containers[i].ID != g.ID || !containers[i].State.StartedAt.Equal(g.StartedAt), nil
	}

	if i := slices.IndexFunc(containers, func(c replica) bool { return c.ID == g.ID }); i >= 0 && g.Until != nil {
		err := g.Until.Check(ctx, docker, writes, g.Project, containers[i].State.FinishedAt)
		if errors.Is(err, errJobRuns) {
			return false, err
		}
		g.HasExited = err != nil
	}

	chosen, isFound := g.choose(containers)
	if !isFound {
		return true, nil
	}

	path := "/containers/" + url.PathEscape(chosen.ID)
	if chosen.ID == g.ID && g.Policy.Name != "" {
		body, _ := json.Marshal(map[string]RestartPolicy{"RestartPolicy": g.Policy}) // a string and a number always encode
		if _, err := askDocker(ctx, docker, http.MethodPost, path+"/update", body); err != nil {
			return false, err
		}
	}

	// Clients may know it by its name. If that is taken, the next command renames it.
	if chosen.Name != "/"+g.Name && (chosen.ID == g.ID || strings.HasSuffix(chosen.Name, "_"+g.Name)) {
		_, _ = askDocker(ctx, docker, http.MethodPost, path+"/rename?name="+url.QueryEscape(g.Name), nil)
	}

	_, err = askDocker(ctx, docker, http.MethodPost, path+"/start", nil)

	return true, err
}

// choose returns which container of a stopped replica to start. A successor that has run may have converted the data, so it is
// preferred. The guarded container is next, and a successor that has never run is last.
func (g Guarded) choose(containers []replica) (_ replica, isFound bool) {
	for _, matches := range []func(replica) bool{
		func(c replica) bool { return c.ID != g.ID && c.State.StartedAt.After(g.StartedAt) },
		func(c replica) bool { return c.ID == g.ID && !g.HasExited },
		func(c replica) bool { return c.State.Status == "created" },
	} {
		if i := slices.IndexFunc(containers, matches); i >= 0 {
			return containers[i], true
		}
	}

	return replica{}, false
}

// inspectLabelled returns the containers of a project that carry the given labels.
func inspectLabelled(ctx context.Context, docker http.RoundTripper, project string, labels map[string]string) (containers []replica, _ error) {
	filters, _ := json.Marshal(map[string][]string{"label": {"com.docker.compose.project=" + project}}) // strings always encode

	listed, err := getFromDocker[[]struct {
		ID     string
		Labels map[string]string
	}](ctx, docker, "/containers/json?all=1&filters="+url.QueryEscape(string(filters)))
	if err != nil {
		return nil, err
	}

	for _, entry := range listed {
		if !hasLabels(entry.Labels, labels) {
			continue
		}

		c, err := getFromDocker[replica](ctx, docker, "/containers/"+url.PathEscape(entry.ID)+"/json")
		if err != nil {
			return nil, err
		}
		c.ID = entry.ID
		containers = append(containers, c)
	}

	return containers, nil
}

func hasLabels(labels, wanted map[string]string) bool {
	for key, value := range wanted {
		if labels[key] != value {
			return false
		}
	}

	return true
}

func getFromDocker[T any](ctx context.Context, docker http.RoundTripper, path string) (out T, _ error) {
	text, err := askDocker(ctx, docker, http.MethodGet, path, nil)
	if err == nil {
		err = json.Unmarshal(text, &out)
	}

	return out, err
}

// askDocker sends a request to Docker, and returns the body of its answer.
func askDocker(ctx context.Context, docker http.RoundTripper, method, path string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, dockerTime)
	defer cancel()

	request, err := http.NewRequestWithContext(ctx, method, "http://docker"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")

	reply, err := docker.RoundTrip(request)
	if err != nil {
		return nil, err
	}

	text, err := io.ReadAll(io.LimitReader(reply.Body, maxAnswer))
	if reply.StatusCode >= http.StatusBadRequest {
		err = cnm.E(path, cnm.Unavailable, errors.New(reply.Status))
	}

	return text, errors.Join(err, reply.Body.Close())
}
