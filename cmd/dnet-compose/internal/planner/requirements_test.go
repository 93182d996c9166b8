package planner

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

func TestRequirementsOnTheSameHost(t *testing.T) {
	for file, want := range map[string]string{
		"services: {one: {image: x}, two: {image: x, volumes: [lent:/v]}}\nvolumes: {lent: {external: true}}":      `b lacks the external volume "lent"`,
		"services: {one: {image: x, network_mode: bridge}, two: {image: x, network_mode: bridge, links: [one:x]}}": `service "two" links to "one"`,
		"services: {one: {provider: {type: x}}, two: {image: x, depends_on: [one]}}":                               `variables from the provider "one"`,
		"services: {one: {image: x}, two: {provider: {type: x}}}":                                                  `the provider "two" would start without`,
	} {
		s := surveytest.NewSite()
		s.A.Volumes = []survey.Volume{{Name: "lent"}}
		request := plan.Request{Services: []string{"one", "two"}}

		projecttest.Contains(t, file, outline(Up(surveytest.Place(t, projecttest.Load(t, file), "a;b two"), s.Survey, request)), "refused: ", want)
		projecttest.Prints(t, file+" on one host", Up(surveytest.Place(t, projecttest.Load(t, file), "a;b"), s.Survey, request).Err(), "<nil>")
	}
}

func TestHostsOfContainer(t *testing.T) {
	p := surveytest.Place(t, projecttest.Load(t, "services: {web: {image: x}, web-2: {image: x}, db: {image: x, container_name: sql}}"), "a web;b web db")
	for name, want := range map[string]string{"app-web-2": "[a b]", "app-web-2-1": "[a]", "sql": "[b]", "app-web-run-1": "[]", "7": "[]"} {
		projecttest.Prints(t, name, p.HostsOfContainer(name), want)
	}
}
