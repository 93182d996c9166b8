package health

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/cmdline"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/override"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/readiness"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/faketime"
)

const (
	simulatedFile = `
services:
  web:
    image: web
    depends_on: {db: {condition: service_started}, cache: {condition: service_started, required: false}}
  api: {image: api, expose: [80], labels: {dnet.service: api}}
  db: {image: "postgres:17"}
  db2: {image: "postgres:18"}
  cache: {image: redis}
  worker: {image: worker}
  monitored: {image: monitored, deploy: {update_config: {monitor: 20s}}}`

	simulatedHosts = "a web api db db2 cache worker monitored;b web api db db2 cache worker;c web"
)

// A scenario says how the containers of simulatedFile behave during a command. A container is written as
// "HOST SERVICE: STATE, TIME STATE, ...", and ";" separates containers. The states are:
//
//	running, listening              without a health check
//	starting, healthy, unhealthy    with one
//	unlisted                        healthy, but no backend yet
//	restarting                      after a crash. The next state begins another run
//	looping                         crashes every second, but is starting at each inspection
//	completed, failed               has exited with 0, or with 1
//	gone, silent                    Docker answers with 404, or with 500
type scenario struct {
	// old has the containers that the command finds, whose first state began an hour ago. started has those that it creates, each in
	// place of its service's old one on that host.
	old, started string

	kind    plan.Kind
	timeout time.Duration
	// hidesPorts keeps the hosts from listing ports after the survey.
	hidesPorts, isDaemonDown bool
}

// phase is a state of a simulated container, and the time at which it begins.
type phase struct {
	since time.Time
	state string
}

// simulation plays the hosts' Docker, agent and daemon, in virtual time.
type simulation struct {
	agent.Host
	scenario

	t       *testing.T
	ctx     context.Context
	began   time.Time
	watcher *Watcher

	// containers has the old containers and then the started ones, and phases their states. A container's ID is its index.
	containers []*Watched
	phases     [][]phase
	// clusterWaits counts the waits for all hosts to learn of a change.
	clusterWaits int
}

// simulate runs a test at the moment when a scenario's containers have been started. The watcher has only those.
func simulate(t *testing.T, sc scenario, test func(*testing.T, *simulation)) {
	t.Helper()

	p := surveytest.Place(t, projecttest.Load(t, simulatedFile), simulatedHosts)

	faketime.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()

		s := &simulation{scenario: sc, t: t, ctx: ctx, began: time.Now()}
		f := s.connect(p)

		found := survey.Survey{Record: &versions.Record{}}
		s.addContainers(p, f, sc.old, -time.Hour)
		for _, h := range f.Hosts {
			facts := &survey.Facts{Name: h.Name, Containers: slices.Clone(h.Containers), Listening: map[string][]agent.Port{}}
			for _, c := range h.Containers {
				index, _ := strconv.Atoi(c.ID)
				facts.Listening[c.ID] = s.listPorts(index)
			}
			found.Hosts = append(found.Hosts, facts)
		}

		rules := readiness.NewRules(p, &override.Set{Overlays: p.DeclaredOverlays}, found)
		s.watcher = NewWatcher(p, f, rules, cmdline.Options{Request: plan.Request{Kind: sc.kind}, WaitTimeout: sc.timeout})

		for _, c := range s.addContainers(p, f, sc.started, 0) {
			c.IsNew, c.Started, c.MustSucceed = true, true, true
			s.watcher.Watch(c)
		}

		test(t, s)
	})
}

func (s *simulation) connect(p *project.Project) *fleet.Fleet {
	daemon, err := client.New("unix:///simulated", client.WithTransport(func(http.RoundTripper) http.RoundTripper { return s }))
	if err != nil {
		s.t.Fatal(err)
	}

	f := fleet.New(p, fleet.Config{Console: &console.Console{Notef: s.t.Logf}, Programs: s, Local: s, Daemon: daemon})
	if err := f.Connect(s.ctx, "", nil, true); err != nil {
		s.t.Fatal(err)
	}

	return f
}

// addContainers puts containers on their hosts. firstTime is that of a state which has none.
func (s *simulation) addContainers(p *project.Project, f *fleet.Fleet, text string, firstTime time.Duration) (added []*Watched) {
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ';' }) {
		place, states, _ := strings.Cut(line, ":")
		host, service, _ := strings.Cut(strings.TrimSpace(place), " ")

		var phases []phase
		for state := range strings.SplitSeq(states, ",") {
			words, offset := strings.Fields(state), firstTime
			if len(words) > 1 {
				offset, _ = time.ParseDuration(words[0])
			}
			phases = append(phases, phase{since: s.began.Add(offset), state: words[len(words)-1]})
		}

		c := surveytest.StartContainer(&survey.Facts{}, service)
		c.ID = strconv.Itoa(len(s.containers))
		c.Status = "Up (" + phases[len(phases)-1].state + ")"
		c.Labels[project.LabelService] = p.Services[service].Labels[project.LabelService]

		h := f.FindHost(host)
		h.Containers = slices.DeleteFunc(h.Containers, func(old survey.Container) bool { return old.Service(p.Name) == service })
		h.Containers = append(h.Containers, c)

		watched := &Watched{Host: h, Container: c, StartedBy: phases[0].since}
		added = append(added, watched)
		s.containers = append(s.containers, watched)
		s.phases = append(s.phases, phases)
	}

	return added
}

// inspect returns a container's present state, and what Docker says of it.
func (s *simulation) inspect(index int) (state string, details fleet.Details) {
	var present phase
	for _, next := range s.phases[index] {
		if next.since.After(time.Now()) {
			break
		}

		if present.state == "" || present.state == "restarting" {
			details.State.StartedAt = next.since
		}
		if next.state == "restarting" {
			details.RestartCount++
		}
		present = next
	}

	details.NetworkSettings.Networks = map[string]survey.Addresses{"app_default": {IPAddress: addressOf(index).String()}}
	details.State.Status, details.State.Pid = "running", index+1

	switch present.state {
	case "starting", "healthy", "unhealthy":
		details.State.Health.Status = present.state
	case "unlisted":
		details.State.Health.Status = "healthy"
	case "looping":
		details.RestartCount = int(time.Since(present.since) / time.Second)
		details.State.StartedAt = time.Now().Truncate(time.Second)
		details.State.Health.Status = "starting"
	case "restarting":
		details.State.Status, details.State.Pid, details.State.ExitCode = "restarting", 0, 1
	case "completed":
		details.State.Status, details.State.Pid = "exited", 0
	case "failed":
		details.State.Status, details.State.Pid, details.State.ExitCode = "exited", 0, 1
	}

	return present.state, details
}

func addressOf(index int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(index + 2)}) }

func (s *simulation) listPorts(index int) []agent.Port {
	if state, _ := s.inspect(index); state == "listening" {
		return []agent.Port{{Protocol: "tcp", Number: 80}}
	}

	return nil
}

// describeBalancer returns the dnet service of api.
func (s *simulation) describeBalancer() (balancer httpapi.BalancedService) {
	balancer.Name, balancer.Network = "api", "app_default"

	for i := range s.containers {
		if state, _ := s.inspect(i); state != "unlisted" {
			member := httpapi.ServiceMember{Addresses: []netip.Addr{addressOf(i)}, NotListening: state == "running"}
			member.State = httpapi.MemberReady
			balancer.Members = append(balancer.Members, member)
		}
	}

	return balancer
}

// RoundTrip answers for Docker and for the daemon.
func (s *simulation) RoundTrip(r *http.Request) (*http.Response, error) {
	var answer any = httpapi.Info{ControllerID: "1"}
	status := http.StatusOK

	switch path.Base(r.URL.Path) {
	case "json":
		index, _ := strconv.Atoi(path.Base(path.Dir(r.URL.Path)))

		var state string
		switch state, answer = s.inspect(index); state {
		case "gone":
			status = http.StatusNotFound
		case "silent":
			status = http.StatusInternalServerError
		}
	case "balanced-services":
		if s.isDaemonDown {
			return nil, errors.New("the daemon is down")
		}
		answer = []httpapi.BalancedService{s.describeBalancer()}
	case "wait":
		s.clusterWaits++
		answer = httpapi.ClusterWaited{}
	}

	reply := httptest.NewRecorder()
	reply.Header().Set("Date", time.Now().UTC().Format(http.TimeFormat))
	reply.WriteHeader(status)
	err := json.NewEncoder(reply).Encode(answer)

	return reply.Result(), err
}

// ListListeningPorts implements agent.Host.
func (s *simulation) ListListeningPorts(_ context.Context, pid int) ([]agent.Port, error) {
	if s.hidesPorts {
		return nil, cnm.Unsupported
	}

	return s.listPorts(pid - 1), nil
}

// Connect implements fleet.Programs.
func (s *simulation) Connect(_ context.Context, h *fleet.Host, _ project.Host) error {
	h.Link.Docker = s

	return nil
}

// Docker implements fleet.Programs. All logs are empty.
func (s *simulation) Docker(context.Context, *fleet.Host, fleet.DockerCall) error { return nil }

// awaitFirst waits for the service of the first started container.
func (s *simulation) awaitFirst() error {
	return s.watcher.AwaitServices(s.ctx, []string{s.watcher.started[0].Container.Service("app")})
}

// awaitAll waits for all watched containers.
func (s *simulation) awaitAll() error { return s.watcher.AwaitServices(s.ctx, s.watcher.project.All()) }

func (s *simulation) mustAwaitAll() {
	s.t.Helper()

	if err := s.awaitAll(); err != nil {
		s.t.Fatal(err)
	}
}

// checkEnd checks that a wait has ended some seconds into the command, with an error that has a text, or with none if that is empty.
// It may end a little later, because a host's clock is known only in whole seconds, and inspections are half a second apart.
func (s *simulation) checkEnd(err error, wantError string, seconds int) {
	s.t.Helper()

	if (err == nil) != (wantError == "") || !strings.Contains(fmt.Sprint(err), wantError) {
		s.t.Errorf("the wait ends with %v, want %q", err, wantError)
	}

	want := time.Duration(seconds) * time.Second
	if waited := time.Since(s.began); waited < want || waited > want+1500*time.Millisecond {
		s.t.Errorf("the wait ends after %v, want %v", waited, want)
	}
}
