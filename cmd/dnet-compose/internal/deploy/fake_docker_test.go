package deploy

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/test/deploy/story"
)

// A fake container becomes healthy after a second, unless its image has one of these contents.
const (
	// crashesLate exits 3 s after each start.
	crashesLate = "crashes late"
	// crashesWhenHealthy does so too, but passes its health check a second after each start.
	crashesWhenHealthy = "crashes when healthy"
	// crashesAfterGreeting logs a line as it starts, exits after 2 s, and is restarted a second later.
	crashesAfterGreeting = "crashes after a greeting"
	// retries exits 1 s after each of its first three starts, as a program does until its database is up.
	retries = "retries"
	// completes exits with 0 after a second.
	completes = story.Completes
	// exitsWithError exits with 1 after a second.
	exitsWithError = "exits with an error"
	// awaitsDatabase exits 1 s after each of its first eleven starts, and then listens.
	awaitsDatabase = "awaits its database"
	// losesItsWorker listens after 8 s, and exits with 3 after 11 s.
	losesItsWorker = "loses its worker"
	// migrates writes to its volumes as it starts, and savesAtExit as it stops. Both turn unhealthy.
	migrates, savesAtExit = "migrates", "saves at exit"
	// listensElsewhere listens on port 9090 instead of 80.
	listensElsewhere = "listens elsewhere"
	// ignoresSignals has no handler for its stop signal.
	ignoresSignals = "ignores signals"
	// migratesSlowly listens after 40 s, and is unhealthy until its probe at 60 s. migratesForever never listens.
	migratesSlowly, migratesForever = "migrates slowly", "migrates forever"
	// convertsAndFails writes to its volumes, and exits with 1 after a second. slowJob exits with 1 after a minute.
	convertsAndFails, slowJob = "converts and fails", "slow job"
	// slow listens after 10 s, and deaf never does.
	slow, deaf = "slow", "deaf"
)

// fakeHost is a host with Docker. The site's lock guards it.
type fakeHost struct {
	name, architecture string
	off, worker        bool
	// hangs is true if its Docker answers no request.
	hangs bool
	// isDaemonStopped is true if its dnet daemon fails every request.
	isDaemonStopped bool
	// reinstalls counts how often it was reinstalled.
	reinstalls int
	// release is that of its dnet, if that is not the current one.
	release string
	// extraRoom is added to the 100 bytes that are free on its disk.
	extraRoom int64
	// root is the directory that stands for its "/".
	root       string
	containers []*fakeContainer
	networks   []survey.Network
	volumes    map[string]*fakeVolume
	images     fakeImages
	events     []story.Event
	lockedBy   *fakeAgent
	// marks has the marks of its paths.
	marks map[string]*datamove.Mark
	// edited has the time at which a test last wrote each of its files.
	edited map[string]time.Time
}

type fakeVolume struct {
	survey.Volume
	// id stands for its contents, and staged for those of an unfinished copy.
	id, staged string
	written    time.Time
	mark       *datamove.Mark
}

type fakeContainer struct {
	survey.Container
	image           string
	version, secret string
	hasCheck        bool
	// held has the sources of its mounts while it runs.
	held map[string]heldFile
	// readAtStart has the mounted files with which it has started. atStop, if set, runs when it next stops.
	readAtStart map[string]string
	atStop      func()

	policy survey.RestartPolicy
	// stopTime is its stop_grace_period. exited is open while that runs, and otherwise nil.
	stopTime time.Duration
	exited   chan struct{}
	// started is zero unless it is running. sick is set by tests.
	started, finished time.Time
	sick              bool
	// isDetached is true if the daemon lacks its endpoint, until it starts again.
	isDetached bool
	// marked is when it was withdrawn, and markEnd when that lapses.
	marked, markEnd time.Time
}

// state computes the container's state from the time since its start.
func (c *fakeContainer) state() (state survey.State, restarts int) {
	age := time.Since(c.started)
	state = survey.State{Status: "running", StartedAt: c.started, Pid: c.pid()}
	switch {
	case c.started.IsZero():
		return survey.State{Status: c.State, FinishedAt: c.finished}, 0
	case (c.image == exitsWithError || c.image == convertsAndFails) && age >= time.Second, c.image == slowJob && age >= time.Minute:
		state = survey.State{Status: "exited", StartedAt: c.started, ExitCode: 1}
	case c.image == completes && age >= time.Second:
		state.Status = "exited"
		state.Pid = 0
	case c.image == crashesLate:
		restarts = int(age / (3 * time.Second))
		state.StartedAt = c.started.Add(time.Duration(restarts) * 3 * time.Second)
	case c.image == crashesWhenHealthy:
		restarts = int(age / (3 * time.Second))
		state.StartedAt = c.started.Add(time.Duration(restarts) * 3 * time.Second)
		state.Health.Status = "starting"
		if time.Since(state.StartedAt) >= time.Second {
			state.Health.Status = "healthy"
		}
	case c.image == crashesAfterGreeting:
		return c.stateInCrashLoop(age)
	case c.image == losesItsWorker && age >= 11*time.Second:
		state = survey.State{Status: "exited", StartedAt: c.started, ExitCode: 3}
	case c.image == awaitsDatabase:
		restarts = min(int(age/time.Second), 11)
		state.StartedAt = c.started.Add(time.Duration(restarts) * time.Second)
	case c.image == retries:
		restarts = min(int(age/time.Second), 3)
		state.StartedAt = c.started.Add(time.Duration(restarts) * time.Second)
	case !c.hasCheck:
	case age < time.Second:
		state.Health.Status = "starting"
	case c.image == migratesForever, c.image == migratesSlowly && age < time.Minute:
		state.Health.Status = "unhealthy"
	case c.image == story.Bad || c.image == migrates || c.image == savesAtExit || c.secret == story.Bad || c.sick:
		state.Health.Status = "unhealthy"
	default:
		state.Health.Status = "healthy"
	}
	return state, restarts
}

// stateInCrashLoop is the state of the image crashesAfterGreeting. StartedAt is late, as in Docker 26, and FinishedAt
// is early, as in the newest Docker.
func (c *fakeContainer) stateInCrashLoop(age time.Duration) (state survey.State, restarts int) {
	const skew = 10 * time.Millisecond

	restarts = int(age / (3 * time.Second))
	began := c.started.Add(time.Duration(restarts) * 3 * time.Second)
	state = survey.State{Status: "running", StartedAt: began.Add(skew), FinishedAt: began.Add(-time.Second - skew), Pid: c.pid()}
	if age%(3*time.Second) >= 2*time.Second {
		state = survey.State{Status: "restarting", StartedAt: state.StartedAt, FinishedAt: began.Add(2*time.Second - skew), ExitCode: 1}
		restarts++
	}

	return state, restarts
}

// readLastLine returns the last line that "docker logs" prints with the arguments. Reading a crash loop's log takes a while.
func (c *fakeContainer) readLastLine(args []string) string {
	if c.image == story.Bad && slices.Contains(args, "--tail=all") {
		return "the first of many lines\nlog of " + c.image
	}
	if c.image != crashesAfterGreeting {
		return "log of " + c.image
	}

	advanceClock(400 * time.Millisecond)
	until := time.Now()
	for _, arg := range args {
		if at, err := time.Parse("--until="+time.RFC3339Nano, arg); err == nil {
			until = at
		}
	}

	if until.Sub(c.started)%(3*time.Second) < 2*time.Second {
		return "greeting"
	}
	return "log of " + c.image
}

func (c *fakeContainer) listens() bool {
	isServer := !slices.Contains([]string{deaf, completes, exitsWithError, crashesAfterGreeting, migratesForever}, c.image)
	bootTimes := map[string]time.Duration{slow: 10 * time.Second, losesItsWorker: 8 * time.Second, awaitsDatabase: 11 * time.Second, migratesSlowly: 40 * time.Second}

	return isServer && time.Since(c.started) >= bootTimes[c.image]
}

// pid is the number in the container's ID.
func (c *fakeContainer) pid() int {
	number, _ := strconv.Atoi(strings.TrimPrefix(c.ID, "c"))

	return max(number, 1)
}

func (c *fakeContainer) project() string { return c.Labels[project.LabelProject] }

func (c *fakeContainer) service() string { return c.Service(c.project()) }

func (h *fakeHost) addEvent(c *fakeContainer, isStart bool) {
	if c.project() == story.Name {
		h.events = append(h.events, story.Event{Time: time.Now(), ID: c.ID, Service: c.service(), Start: isStart})
	}
}

func (h *fakeHost) container(id string) *fakeContainer {
	if i := slices.IndexFunc(h.containers, func(c *fakeContainer) bool { return c.ID == id }); i >= 0 {
		return h.containers[i]
	}
	return nil
}

func (h *fakeHost) start(c *fakeContainer) {
	c.isDetached = false
	if state, _ := c.state(); state.Status == "running" {
		return
	}
	c.started, c.State, c.marked, c.markEnd, c.secret = time.Now(), "running", time.Time{}, time.Time{}, ""
	h.holdMounts(c)
	for _, m := range c.Mounts {
		if v := h.volumes[m.Name]; v != nil && v.id == "" {
			v.id = c.ID
		}
		if m.Destination == "/secret" { // a container keeps the file that it has started with
			text, _ := os.ReadFile(filepath.Join(h.root, m.Source))
			c.secret = string(text)
		}
	}
	h.writeVolumes(c, migrates)
	h.writeVolumes(c, convertsAndFails)
	h.addEvent(c, true)
}

func (h *fakeHost) stop(c *fakeContainer) {
	if !c.started.IsZero() {
		c.started, c.finished, c.State = time.Time{}, time.Now(), "exited"
		c.releaseMounts()
		h.writeVolumes(c, savesAtExit)
		h.addEvent(c, false)
	}
}

// writeVolumes has a container write to its volumes if it has a certain image.
func (h *fakeHost) writeVolumes(c *fakeContainer, image string) {
	for _, m := range c.Mounts {
		if volume := h.volumes[m.Name]; volume != nil && c.image == image {
			volume.written = time.Now()
		}
	}
}

// serveDocker answers a request to Docker's API.
func (s *fakeSite) serveDocker(h *fakeHost, r *http.Request, body []byte) (status int, reply any) {
	if status := s.serveMove(h, r, body); status != 0 {
		return status, nil
	}
	s.cost.requests++
	kind, rest, _ := strings.Cut(r.URL.Path[1:], "/")
	switch r.Method + " " + r.URL.Path {
	case "GET /info":
		return 200, map[string]string{"ID": "engine of " + h.name, "Name": h.name, "DockerRootDir": "/var/lib/docker"}
	case "GET /version":
		return 200, map[string]string{"Version": "28.5.2", "Arch": h.architecture}
	case "GET /networks":
		return 200, h.networks
	case "GET /volumes":
		var list struct{ Volumes []survey.Volume }
		for _, v := range h.volumes {
			list.Volumes = append(list.Volumes, v.Volume)
		}
		return 200, list
	case "GET /containers/json":
		return 200, s.listContainers(h, readFilter(r, "label"))
	}
	switch {
	case kind == "containers":
		return s.serveContainer(h, r, rest)
	case kind == "networks" && r.Method == http.MethodDelete:
		h.networks = slices.DeleteFunc(h.networks, func(n survey.Network) bool { return n.ID == rest })
		return 204, nil
	case kind == "images":
		return s.serveImages(h, r, rest, body)
	}
	return 404, nil
}

// readFilter returns the value of a request's filter, or "".
func readFilter(r *http.Request, name string) string {
	var filters map[string][]string
	_ = json.Unmarshal([]byte(r.URL.Query().Get("filters")), &filters) // most requests have none

	return strings.Join(filters[name], "")
}

// listContainers returns a host's containers that have a label "KEY=VALUE", or all if that is empty.
func (s *fakeSite) listContainers(h *fakeHost, label string) []survey.Container {
	key, value, _ := strings.Cut(label, "=")
	if label == "" {
		s.cost.fullLists++
	}

	list := []survey.Container{}
	for _, c := range h.containers {
		if c.Labels[key] != value {
			continue
		}
		if strings.HasPrefix(c.Name(), foreignPrefix) {
			s.cost.foreign++
		}

		state, _ := c.state()
		listed := c.Container
		listed.State = state.Status
		listed.Status = "Up (" + state.Health.Status + ")"
		listed.Image = h.listedImage(c)
		list = append(list, listed)
	}

	return list
}

func (s *fakeSite) serveContainer(h *fakeHost, r *http.Request, path string) (status int, reply any) {
	id, verb, _ := strings.Cut(path, "/")
	c := h.container(id)
	if c == nil {
		return 404, nil
	}
	state, restarts := c.state()
	switch r.Method + " " + verb {
	case "GET json":
		s.cost.inspections++
		d := fleet.Details{Name: c.Names[0], State: state, RestartCount: restarts}
		d.Config.Labels, d.NetworkSettings.Networks = c.Labels, c.NetworkSettings.Networks
		d.Config.Image = c.Image
		d.Config.ExposedPorts = s.clients.exposedPorts
		d.HostConfig.RestartPolicy = c.policy
		if c.stopTime > 0 {
			d.Config.StopTimeout = new(int(c.stopTime.Seconds()))
		}
		return 200, d
	case "POST stop", "POST restart":
		if serves := c.exited == nil && !c.isDetached; serves && s.hasOtherReady(c) && (s.isReady(c) || s.mayBeInUse(c)) {
			s.cutOff = append(s.cutOff, h.name+" "+c.Name())
		}
		if state.Status == "running" {
			s.note("%s stops %s", h.name, c.service())
			s.names.noteStop(h, c)
		}
		if verb == "stop" && c.stopTime > 0 && state.Status == "running" {
			s.stopSlowly(h, c)
			break
		}
		h.stop(c)
		if verb == "restart" {
			h.start(c)
		}
	case "POST kill", "POST pause", "POST unpause":
		if s.isReady(c) {
			s.note("%s of a ready backend", verb)
		}
	case "POST rename":
		name := "/" + r.URL.Query().Get("name")
		if slices.ContainsFunc(h.containers, func(other *fakeContainer) bool { return other.Names[0] == name }) {
			return 409, map[string]string{"message": "the name is in use"}
		}
		c.Names = []string{name}
	case "DELETE ":
		if state.Status == "running" {
			return 409, map[string]string{"message": "the container is running"}
		}
		for _, m := range c.Mounts {
			if isAnonymous(m.Name) && r.URL.Query().Has("v") {
				delete(h.volumes, m.Name)
			}
		}
		h.containers = slices.DeleteFunc(h.containers, func(other *fakeContainer) bool { return other == c })
	default:
		s.must(fmt.Errorf("unexpected request %s %s", r.Method, r.URL))
	}
	return 204, nil
}

// transport answers HTTP requests by a function, under the site's lock.
type transport struct {
	site  *fakeSite
	serve func(*http.Request, []byte) (status int, reply any)
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	var body, text []byte
	var status int
	var err error
	if r.Body != nil {
		if body, err = io.ReadAll(r.Body); err != nil {
			return nil, err
		}
	}
	if r.URL.Path == "/balanced-services" { // virtual time stands still while the lock is awaited
		advanceClock(t.site.clients.listTime)
	}
	err = t.site.step(r.Context(), r.Method != http.MethodGet, func() (err error) {
		var reply any
		status, reply = t.serve(r, body)
		if raw, isRaw := reply.(rawReply); isRaw {
			text = raw
			return nil
		}
		text, err = json.Marshal(reply)
		return err
	})
	if err != nil {
		return nil, err
	}
	header := http.Header{"Content-Type": {"application/json"}, "Date": {time.Now().UTC().Format(http.TimeFormat)}}
	return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(string(text))), Request: r}, nil
}
