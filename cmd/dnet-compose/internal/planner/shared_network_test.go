package planner

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/httpapi"
)

const joiningProject = "services: {web: {image: x, networks: [front]}}\nnetworks: {front: {external: true, name: shop_default}}"

func TestHostJoinsAnExternalOverlay(t *testing.T) {
	placed := surveytest.Place(t, projecttest.Load(t, joiningProject), "a web;b web")
	request := plan.Request{Services: []string{"web"}}

	s := surveytest.NewSite()
	projecttest.Contains(t, "without the overlay", fmt.Sprint(Up(placed, s.Survey, request).Err()), "lacks the external network")

	s.Cluster.Networks = []httpapi.Network{{ID: "n", Name: "shop_default", Type: "overlay", Internal: true}}
	planned := Up(placed, s.Survey, request)
	for _, host := range []string{"a", "b"} {
		if !slices.Contains(planned.Actions, plan.Action(plan.JoinNetwork{Host: host, Name: "shop_default", Internal: true})) {
			t.Errorf("%s does not join the overlay: %v, %v", host, planned.Actions, planned.Err())
		}
	}
	if planned.Overrides.Overlays["front"] != "shop_default" {
		t.Error("the replicas get no VIP at their first deployment")
	}
}

func TestOwnerAdoptsAJoinedOverlay(t *testing.T) {
	s := surveytest.NewSite()
	s.B.Networks = append(s.B.Networks, survey.Network{Name: "app_default", Driver: "dnet", Options: map[string]string{"network": "app_default"}})

	planned := Up(surveytest.Place(t, projecttest.Load(t, "services: {web: {image: x}}"), "a web;b web"), s.Survey, plan.Request{Services: []string{"web"}})
	for host, want := range map[string]bool{"a": false, "b": true} {
		if text, _ := planned.Overrides.Encode(host); strings.Contains(string(text), "external: true") != want {
			t.Errorf("%s has the override\n%s", host, text)
		}
	}

	createsOverlay := slices.ContainsFunc(planned.Actions, func(action plan.Action) bool {
		_, is := action.(plan.CreateNetwork)
		return is
	})
	if !createsOverlay {
		t.Errorf("the overlay is left to the plugin: %v, %v", planned.Actions, planned.Err())
	}
}

func TestNamesakeOnASharedNetwork(t *testing.T) {
	const warning = `project shop has a service "web" on network shop_default too`

	for owner, want := range map[string]string{"shop/web": warning, "shop/db": "", "app/web": ""} {
		name, service, _ := strings.Cut(owner, "/")

		s := surveytest.NewSite()
		s.Cluster.Networks = []httpapi.Network{{ID: "shop_default", Name: "shop_default", Type: "overlay"}}
		s.AddEndpoint("b", "shop_default", name, service)

		wantVerdict(t, owner, surveytest.Place(t, projecttest.Load(t, joiningProject), "a web;b"), s, want)
	}
}
