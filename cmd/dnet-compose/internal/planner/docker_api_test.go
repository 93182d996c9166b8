package planner

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

func TestHostThatDoesNotShareItsLabels(t *testing.T) {
	const problem = `service "proxy" does not see the labels of web on b`
	model := projecttest.Load(t, `
services:
  proxy: {image: x, volumes: ["/var/run/docker.sock:/sock"]}
  web: {image: x, labels: {traefik.enable: "true"}}`)

	for name, test := range map[string]struct{ hosts, running, services, want string }{
		"a first deployment":   {"a proxy;b web", "", "proxy web", "refuse " + problem},
		"a new service":        {"a proxy;b web", "proxy", "web", "refuse " + problem},
		"a new proxy":          {"a proxy;b web", "web", "proxy", "refuse " + problem},
		"both run already":     {"a proxy;b web", "proxy web", "proxy web", "refuse <nil>, warn [" + problem},
		"no labels there":      {"a proxy web;b", "", "proxy web", `refuse <nil>, warn [], note [note: service "proxy" does not see the containers of b`},
		"no labels, once more": {"a proxy web;b", "proxy", "proxy", "refuse <nil>, warn [], note []"},
	} {
		s := surveytest.NewSite()
		s.A.DockerAPI = project.DockerAPISocket
		if strings.Contains(test.running, "proxy") {
			surveytest.StartContainer(s.A, "proxy")
		}
		if strings.Contains(test.running, "web") {
			surveytest.StartContainer(s.B, "web")
		}

		p := surveytest.Place(t, model, test.hosts+";service proxy: dockerapi")
		planned := Up(p, s.Survey, plan.Request{Services: strings.Fields(test.services)})
		projecttest.Contains(t, name, fmt.Sprintf("refuse %v, warn %v, note %v", planned.Err(), planned.Warnings, planned.Notes), test.want)
	}
}
