package planner

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/httpapi"
)

func TestRightsFromAnImage(t *testing.T) {
	const refusal = `service "web": policy db.app_default allows it by the label role=web, which comes from its image`

	for name, c := range map[string]struct {
		owner, from string
		services    []string
		isRefused   bool
	}{
		"the policy stays":         {"compose.app", "role=web", []string{"db", "web"}, true},
		"another owner's policy":   {"", "", []string{"db", "web"}, true},
		"the policy is corrected":  {"compose.app", "com.docker.compose.service=web", []string{"db", "web"}, false},
		"only a similar label":     {"compose.app", "role=webhook", []string{"db", "web"}, false},
		"the service is untouched": {"compose.app", "role=web", []string{"db"}, false},
	} {
		s := surveytest.NewSite()
		s.Cluster.Policies = []httpapi.Policy{{Name: "db", Network: "app_default"}}
		s.Cluster.Policies[0].Labels = map[string]string{httpapi.LabelOwner: c.owner}
		s.Cluster.Endpoints = []httpapi.Endpoint{{
			ComposeProject: "app", ComposeService: "web", ImageRights: []httpapi.ImageRight{{Policy: "db.app_default", Labels: "role=web"}},
		}}

		request := plan.Request{Services: c.services}
		if c.from != "" {
			request.Policies = map[string]map[string]httpapi.DeclaredPolicy{"app_default": {"db": {From: []string{c.from}}}}
		}
		p := surveytest.Place(t, projecttest.Load(t, "services: {web: {image: x}, db: {image: x}}"), "a web;b db")

		if err := Up(p, s.Survey, request).Err(); strings.Contains(fmt.Sprint(err), refusal) != c.isRefused || (err != nil) != c.isRefused {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
