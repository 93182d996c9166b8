package record

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/httpapi"
)

// fakeAgent stores the blobs of one project, by name.
type fakeAgent struct {
	agent.Host
	readErr, writeErr error

	mu    sync.Mutex
	blobs map[string][]byte
}

func (a *fakeAgent) ReadBlob(_ context.Context, _, name string) ([]byte, error) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.readErr != nil {
		return nil, a.readErr
	}

	return a.blobs[name], nil
}

func (a *fakeAgent) WriteBlob(_ context.Context, _, name string, data []byte) error {
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.writeErr == nil {
		a.blobs[name] = data
	}

	return a.writeErr
}

// daemonOfA answers each request with the identity of host a.
type daemonOfA struct{}

func (daemonOfA) RoundTrip(*http.Request) (*http.Response, error) {
	answer := httptest.NewRecorder()
	err := json.NewEncoder(answer).Encode(httpapi.Info{ControllerID: "a"})

	return answer.Result(), err
}

// site has the administrators a and b and the worker w, which run "web", "db" and "cache". The command runs on host a.
type site struct {
	t       *testing.T
	project *project.Project
	fleet   *fleet.Fleet
	members []httpapi.Host
	agents  map[string]*fakeAgent

	mu      sync.Mutex
	printed strings.Builder
}

func newSite(t *testing.T) *site {
	model := projecttest.Load(t, "services: {web: {image: x}, db: {image: x}, cache: {image: x}}")
	s := &site{t: t, project: surveytest.Place(t, model, "a web;b db;w cache"), agents: map[string]*fakeAgent{}}
	local := &fakeAgent{blobs: map[string][]byte{}}
	s.agents["a"] = local

	daemon, err := client.New("", client.WithTransport(func(http.RoundTripper) http.RoundTripper { return daemonOfA{} }))
	check(t, err)

	// The fleet connects only to the daemon of this machine.
	s.fleet = fleet.New(s.project, fleet.Config{Console: &console.Console{Notef: s.note}, Local: local, Files: local, Memory: &mounted.Store{State: t.TempDir()}, Daemon: daemon, IsInDirectory: true})
	check(t, s.fleet.Connect(t.Context(), "", []string{"a", "b", "w"}, true))

	for _, name := range []string{"a", "b", "w"} {
		s.agents[name] = cmp.Or(s.agents[name], &fakeAgent{blobs: map[string][]byte{}})
		s.members = append(s.members, httpapi.Host{ID: name, Name: name, Worker: name == "w"})

		h := &fleet.Host{Facts: survey.Facts{Name: name, ID: name}}
		h.Link.Agent = s.agents[name]
		s.fleet.Hosts = append(s.fleet.Hosts, h)
	}

	return s
}

func (s *site) note(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()

	fmt.Fprintf(&s.printed, format, args...)
}

func (s *site) read() *Store { return Read(s.t.Context(), s.fleet, s.project, s.members) }

// start adds a container with a hash to a host, and returns its fingerprint.
func (s *site) start(host, service, hash string) string {
	surveytest.StartContainer(&s.fleet.FindHost(host).Facts, service).Labels[project.LabelHash] = hash

	return hash + " "
}

func check(t *testing.T, err error) {
	t.Helper()

	if err != nil {
		t.Fatal(err)
	}
}
