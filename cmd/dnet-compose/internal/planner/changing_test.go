package planner

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

const followingServices = `db: {image: x}, kv: {image: x}, side: {image: x, pid: "service:db"},
  web: {image: x, depends_on: {db: {condition: service_started, restart: true}}}`

// The rollout skips a step without changing services, and withdraws only their backends.
func TestServicesThatAStepMayChange(t *testing.T) {
	p := placeServices(t, followingServices, "a db kv side web;b db")
	const current = "a db= kv= side= web="

	for _, test := range []struct {
		name, verb, running string
		request             plan.Request
		recreated           []project.Replica
		want                string
	}{
		{name: "up to date", running: current, want: "[]"},
		{name: "a restart", verb: "restart", running: current, want: "[db kv side web]"},
		{name: "other settings", running: "a db= kv side= web=", want: "[kv]"},
		{name: "--no-recreate", running: "a db= kv side= web=", request: plan.Request{NoRecreate: true}, want: "[]"},
		{name: "stopped", running: "a db= kv=- side= web=", want: "[kv]"},
		{name: "missing", running: "a db= side= web=", want: "[kv]"},
		{name: "another scale", running: current, request: plan.Request{Scales: []string{"kv=2"}}, want: "[kv]"},
		{name: "a dependency changes", running: "a db kv= side= web=", want: "[db side web]"},
		{name: "it has changed here", running: current, recreated: []project.Replica{{Host: "a", Service: "db"}}, want: "[side web]"},
		{name: "it has changed elsewhere", running: current, recreated: []project.Replica{{Host: "b", Service: "db"}}, want: "[]"},
	} {
		s := siteRunning(test.running)
		step := plan.Start{Step: project.Step{Host: "a", Services: []string{"db", "kv", "side", "web"}}, Verb: cmp.Or(test.verb, "up")}

		projecttest.Prints(t, test.name, FindChanging(p, ChooseOverrides(p, s.Survey, test.request), s.A, test.request, step, test.recreated), test.want)
	}
}

func TestStepComparesImagesAndVolumes(t *testing.T) {
	const mountsImage = "volumes: [{type: image, source: x, target: /assets}]"
	deployed := func(h *survey.Facts) {
		h.Images.Record.Deployed = []images.DeployedImages{{Use: images.Use{Service: "db", Mount: "/assets"}, Current: h.Images.Find("x").Fingerprint()}}
	}

	for _, test := range []struct {
		name, keys string
		change     func(*survey.Facts)
		want       string
	}{
		{"another image", "", func(h *survey.Facts) { h.Containers[0].ImageID = "old" }, "[db]"},
		{"another mounted image", mountsImage, func(*survey.Facts) {}, "[db]"},
		{"the same mounted image", mountsImage, deployed, "[]"},
		{"the same volume", "volumes: ['db:/data', /cache]", func(*survey.Facts) {}, "[]"},
		{"a renamed volume", "volumes: ['db:/data']", func(h *survey.Facts) { h.Containers[0].Mounts[0].Name = "former" }, "[db]"},
	} {
		p, s := placeServices(t, "db: {image: x, "+test.keys+"}", "a;b"), siteRunning("a db=@")
		test.change(s.A)
		step := plan.Start{Step: project.Step{Host: "a", Services: p.All()}, Verb: "up"}

		projecttest.Prints(t, test.name, FindChanging(p, ChooseOverrides(p, s.Survey, plan.Request{}), s.A, plan.Request{}, step, nil), test.want)
	}
}

func TestUnchangedStepRunsForOrphansAndSickContainers(t *testing.T) {
	p := placeServices(t, "db: {image: x}, web: {image: x}", "a;b")
	step := plan.Start{Step: project.Step{Host: "a", Services: []string{"web"}}}

	for running, want := range map[string]bool{"a web db-": false, "a web-": true, "a web old": true} {
		if got := NeedsComposeAnyway(p, siteRunning(running).A, step); got != want {
			t.Errorf("%s: got %t", running, got)
		}
	}
}

// The containers are from another release of Compose, which would recreate them all.
func TestOnlyCurrentContainersAreProtected(t *testing.T) {
	p := placeServices(t, followingServices, "a db kv side web;b db")
	const current = "a db= kv= side= web="

	for _, test := range []struct {
		name, verb, running, status string
		request                     plan.Request
		recreated                   []project.Replica
		want                        string
	}{
		{name: "up to date", running: current, want: "{[db kv side web] []}"},
		{name: "a restart", verb: "restart", running: current, want: "{[] []}"},
		{name: "a rollback", running: current, request: plan.Request{Kind: plan.Restore}, want: "{[] []}"},
		{name: "other settings", running: "a db kv= side= web=", want: "{[kv] [web]}"},
		{name: "a dependency has changed elsewhere", running: current, recreated: []project.Replica{{Host: "b", Service: "db"}}, want: "{[db kv side web] []}"},
		{name: "unhealthy", running: current, status: "Up (unhealthy)", want: "{[kv side web] [db]}"},
		{name: "another scale", running: current, request: plan.Request{Scales: []string{"kv=2"}}, want: "{[db side web] [kv]}"},
	} {
		s := siteRunning(test.running)
		s.A.Containers[0].Status = test.status
		step := plan.Start{Step: project.Step{Host: "a", Services: []string{"db", "kv", "side", "web"}}, Verb: cmp.Or(test.verb, "up")}

		projecttest.Prints(t, test.name, FindProtected(p, ChooseOverrides(p, s.Survey, test.request), s.A, test.request, step, test.recreated), test.want)
	}
}

func TestForecastOfEachContainer(t *testing.T) {
	const single, replicas = "a db kv side;b web", "a db kv side;b db web"

	for _, test := range []struct {
		name, hosts, running string
		request              plan.Request
		want                 string
	}{
		{"up to date", single, "a db= kv= side=;b web=", plan.Request{}, ""},
		{"stopped", single, "a db= kv=- side=;b web=", plan.Request{}, "a start kv"},
		{"--no-start", single, "a db= kv=- side=;b web=", plan.Request{NoStart: true}, ""},
		{"--no-recreate", single, "a db kv side;b web", plan.Request{NoRecreate: true}, ""},
		{"scaled up", single, "a db= kv= side=;b web=", plan.Request{Scales: []string{"kv=2"}}, "a create kv"},
		{"scaled down", single, "a db= kv= kv= side=;b web=", plan.Request{}, "a remove kv"},
		{"scaled to zero", single, "a db= kv side=;b web=", plan.Request{Scales: []string{"kv=0"}}, "a remove kv"},
		{"an unrelated change", single, "a db= kv side=;b web=", plan.Request{}, "a recreate kv"},
		{"a dependency changes", single, "a db kv= side=;b web=", plan.Request{}, "a recreate db; a recreate side; b restart web"},
		{"a dependency moves", single, "a kv=;b db= web=", plan.Request{}, "a create db; a create side; b restart web"},
		{"a dependency is new", single, "a kv=;b web=", plan.Request{}, "a create db; a create side"},
		{"a dependency gets a replica", replicas, "a db= kv= side=;b web=", plan.Request{}, "b create db"},
	} {
		p := placeServices(t, followingServices, test.hosts)
		test.request.Services = p.All()
		planned := Up(p, siteRunning(test.running).Survey, test.request)

		var changes []string
		for _, action := range planned.Actions {
			start, _ := action.(plan.Start)
			for _, f := range lists.Filter(start.Forecasts, func(f plan.Forecast) bool { return f.Outcome != plan.Kept }) {
				changes = append(changes, fmt.Sprint(start.Host, " ", f.Outcome, " ", f.Service))
			}
		}

		projecttest.Prints(t, test.name+": the refusal", planned.Err(), "<nil>")
		projecttest.Prints(t, test.name, strings.Join(changes, "; "), test.want)
	}
}
