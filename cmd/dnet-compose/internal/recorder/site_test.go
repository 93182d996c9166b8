package recorder

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/override"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/readiness"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/record"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/httpapi"
)

const (
	composeVersion = "5.5.1"
	confPath       = "/srv/app/conf"
	webFile        = `services: {web: {image: x, volumes: ["./conf:/conf:ro"]}}`
)

// site is a cluster of the administrators a and b. Commands run on host a, which has the project's files.
type site struct {
	fleet.Programs
	t       *testing.T
	a, b    *fakeHost
	daemon  *fakeHost
	project *project.Project
	// image is the ID of the image "x", and commit that of the project's files.
	image, commit string

	mu      sync.Mutex
	printed strings.Builder
}

func newSite(t *testing.T, file, hosts string) *site {
	t.Setenv(fleet.EnvCheckout, "")

	s := &site{t: t, a: newFakeHost(), b: newFakeHost(), daemon: newFakeHost()}
	s.place(file, hosts)
	s.checkOut("1")

	return s
}

func (s *site) place(file, hosts string) {
	s.project = surveytest.Place(s.t, projecttest.Load(s.t, file), hosts)
}

// checkOut gives the project the image, the mounted files and the commit of a release.
func (s *site) checkOut(release string) {
	s.image = "image" + release
	s.a.files = "files" + release
	s.commit = "commit" + release
}

func (s *site) host(name string) *fakeHost { return map[string]*fakeHost{"a": s.a, "b": s.b}[name] }

func (s *site) note(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()

	fmt.Fprintf(&s.printed, format, args...)
}

// Connect implements fleet.Programs.
func (s *site) Connect(_ context.Context, h *fleet.Host, line project.Host) error {
	h.Link.Agent = s.host(line.Name)
	h.Link.Docker = s.host(line.Name)

	return nil
}

// command is one command at a site.
type command struct {
	*site
	Deployment
	fleet    *fleet.Fleet
	store    *record.Store
	recorder *Recorder
}

// newCommand surveys the hosts for a command on all services.
func (s *site) newCommand(kind plan.Kind) *command {
	daemon, err := client.New("", client.WithTransport(func(http.RoundTripper) http.RoundTripper { return s.daemon }))
	s.check(err)

	members := []httpapi.Host{{ID: "a", Name: "a", Self: true}, {ID: "b", Name: "b"}}
	config := fleet.Config{Console: &console.Console{Notef: s.note}, Programs: s, Local: s.a, Files: s.a, Daemon: daemon}
	config.MachineID = func() string { return "a" }
	f := fleet.New(s.project.WithCheckout(s.project.Directory(), project.Checkout{Directory: s.project.Directory()}), config)
	f.Hosts = f.AskUnlisted(s.t.Context(), members, s.readFacts)

	store := record.Read(s.t.Context(), f, s.project, members)
	found := survey.Survey{Hosts: f.ListFacts(), Files: describeFiles(s.a), IsComplete: true, Record: store.Record}
	found.Cluster.Hosts = members
	found.ComposeVersion = composeVersion
	overrides := override.NewSet(s.project, found, nil)

	d := Deployment{
		Project:    s.project,
		Request:    plan.Request{Kind: kind, Services: s.project.All()},
		Survey:     found,
		Plan:       &plan.Plan{Overrides: overrides, Readiness: readiness.NewRules(s.project, overrides, found)},
		ReadCommit: func(context.Context) string { return s.commit },
	}

	rendered, err := s.project.Model.MarshalJSON()
	s.check(err)
	s.check(json.Unmarshal(rendered, &d.Model))

	return &command{site: s, Deployment: d, fleet: f, store: store}
}

func (s *site) readFacts(_ context.Context, h *fleet.Host) error {
	fake := s.host(h.Name)
	stamp, _ := strconv.ParseInt(string(fake.blobs[versions.StampBlob]), 10, 64)

	h.Unlisted = false
	h.HasCheckout = fake == s.a
	h.Containers = slices.Clone(fake.containers)
	h.Networks = fake.networks
	h.Volumes = fake.volumes
	h.Storage = agent.Storage{State: "/state", Stamp: stamp, Places: maps.Clone(fake.places)}
	h.Images.Set("x", newImage(s.image))
	if !h.HasCheckout {
		h.Files = describeFiles(fake)
	}

	return nil
}

func describeFiles(h *fakeHost) *mounted.Report {
	return &mounted.Report{Trees: map[string]mounted.Tree{confPath: {Entries: map[string]mounted.Entry{".": {Kind: mounted.File, Sum: h.files}}}}}
}

// begin does what precedes the first change of a container.
func (c *command) begin() *command {
	c.check(c.tryToBegin())

	return c
}

func (c *command) tryToBegin() error {
	c.recorder = New(c.store, c.fleet, c.Deployment)
	c.recorder.Prepare(c.t.Context())

	return c.recorder.Begin(c.t.Context())
}

// replaceContainers brings the files, and leaves one container of the present image wherever a service is placed.
func (c *command) replaceContainers() *command {
	c.b.files = c.a.files

	for _, h := range c.fleet.Hosts {
		h.Containers = nil
		for _, service := range c.project.ServicesOn(h.Name, c.project.All()) {
			surveytest.StartContainer(&h.Facts, service, c.mountData(h, service)...)

			started := &h.Containers[len(h.Containers)-1]
			started.ID = service
			started.ImageID = c.image
			started.Labels[project.LabelHash] = "hash-" + c.image
			started.Labels[project.LabelComposeVersion] = composeVersion
		}

		c.host(h.Name).containers = slices.Clone(h.Containers)
	}

	return c
}

// mountData returns the writable mounts of a service. It creates their sources, as Docker does.
func (c *command) mountData(h *fleet.Host, service string) []survey.Mount {
	fake := c.host(h.Name)

	var mounts []survey.Mount
	for _, v := range lists.Filter(c.project.Services[service].Volumes, project.HoldsData) {
		m := survey.Mount{Type: v.Type, Source: v.Source, Destination: v.Target, RW: true}
		if v.Type == "volume" {
			m.Name = "app_" + v.Source
			m.Source = "/volumes/" + m.Name
			fake.volumes = []survey.Volume{{Name: m.Name, Driver: "local", Mountpoint: m.Source}}
		}

		place := fake.places[m.Source]
		place.Exists = true
		fake.places[m.Source] = place
		mounts = append(mounts, m)
	}

	return mounts
}

func (c *command) succeed() {
	c.recorder.End(c.t.Context(), versions.Outcome{Succeeded: true, Running: c.Request.Services}, false)
}

func (c *command) fail() { c.recorder.End(c.t.Context(), versions.Outcome{}, false) }

// deploy runs a successful up of a release.
func (s *site) deploy(release string) {
	s.checkOut(release)
	s.newCommand(plan.Deploy).begin().replaceContainers().succeed()
}

// readRecord returns the record as the next command finds it.
func (s *site) readRecord() *versions.Record { return s.newCommand(plan.Operate).store.Record }

// describeVersions returns the commits of a service's current version and of its rollback target.
func (s *site) describeVersions(service string) []string {
	return lists.Map(s.readRecord().VersionsOf(service), func(v *versions.Version) string { return v.Commit })
}

// takeOutput returns what the commands have printed since its last call.
func (s *site) takeOutput() string {
	defer s.printed.Reset()

	return s.printed.String()
}

func (s *site) check(err error) {
	s.t.Helper()

	if err != nil {
		s.t.Fatal(err)
	}
}
