package planner

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

func TestSeparateVolumes(t *testing.T) {
	const unfilled = `refuse service "job" writes to volume app_static on a, so the containers of web on b do not see its files`
	fresh := func(*surveytest.Site) {}
	deployed := func(s *surveytest.Site) {
		for _, h := range s.Hosts {
			surveytest.StartContainer(h, "web", survey.Mount{Type: "volume", Name: "app_static"}).Labels[project.LabelService] = "web"
		}
	}
	afterDown := func(s *surveytest.Site) {
		for _, h := range s.Hosts {
			h.Volumes = []survey.Volume{{Name: "app_static", Driver: "local"}}
		}
	}

	for name, test := range map[string]struct {
		mode, hosts string
		change      func(*surveytest.Site)
		want        string
	}{
		"job on one host":   {"ro", "a web job;b web", fresh, unfilled},
		"still on one host": {"ro", "a web job;b web", deployed, ""},
		"reader without ro": {"rw", "a web job;b web", fresh, unfilled},
		"first copies":      {"ro", "a web job;b web job", fresh, "each of a, b would have a separate copy"},
		"the same copies":   {"ro", "a web job;b web job", deployed, ""},
		"copies after down": {"ro", "a web job;b web job", afterDown, ""},
	} {
		model := projecttest.Load(t, `
services:
  job: {image: x, volumes: ["static:/out"]}
  web: {image: x, volumes: ["static:/www:`+test.mode+`"], depends_on: {job: {condition: service_completed_successfully}}}
volumes: {static: }`)
		s := surveytest.NewSite()
		test.change(s)
		wantVerdict(t, name, surveytest.Place(t, model, test.hosts), s, test.want)
	}
}

func TestTwoKeysOfOneVolume(t *testing.T) {
	model := projecttest.Load(t, `
services:
  one: {image: x, volumes: ["first:/data"]}
  two: {image: x, volumes: ["second:/data"]}
volumes: {first: {name: shared}, second: {name: shared}}`)

	wantVerdict(t, "on two hosts", surveytest.Place(t, model, "a one;b two"), surveytest.NewSite(), "volume shared on a, so the containers of two on b")
}
