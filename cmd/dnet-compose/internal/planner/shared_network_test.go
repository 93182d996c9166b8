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

// siteWithClaims returns a site whose network shop_default has the given claims.
func siteWithClaims(claims ...httpapi.NameClaim) *surveytest.Site {
	s := surveytest.NewSite()
	s.Cluster.Networks = []httpapi.Network{{ID: "n", Name: "shop_default", Type: "overlay", Names: claims}}
	return s
}

// describeNaming lists the actions of a plan that create networks, reserve services and update names.
func describeNaming(planned *plan.Plan) string {
	var all []string
	for _, action := range planned.Actions {
		switch action.(type) {
		case plan.UpdateNames, plan.ReserveServices:
			_, phrases := action.Describe()
			all = append(all, phrases...)
		case plan.CreateNetwork:
			all = append(all, "create a network")
		}
	}
	return strings.Join(all, "; ")
}

func TestNamesakeOnASharedNetwork(t *testing.T) {
	const note = `the name "web" belongs to project shop, so a proxy reaches this project's service as "app-web"; ` +
		`its own containers still use "web". To take the name over: dnet network update --assign-name web=app shop_default`

	for projects, want := range map[string]string{"shop": note, "shop app": note, "app shop": ""} {
		s := siteWithClaims(httpapi.NameClaim{Name: "web", Projects: strings.Fields(projects)})
		planned := Up(surveytest.Place(t, projecttest.Load(t, joiningProject), "a web;b"), s.Survey, plan.Request{Services: []string{"web"}})

		if notes := strings.Join(planned.Notes, "\n"); !strings.Contains(notes, want) || (want == "" && strings.Contains(notes, "belongs")) {
			t.Errorf("with the claims of %s, the notes are %q", projects, notes)
		}
		if planned.Err() != nil || len(planned.Warnings)+len(planned.Questions) > 0 {
			t.Errorf("with the claims of %s: %v, %q, %q", projects, planned.Err(), planned.Warnings, planned.Questions)
		}
	}
}

func TestUpKeepsItsClaimsCurrent(t *testing.T) {
	const keepsWeb = "keep addresses for web on network shop_default"
	const keepsAll = "create a network; keep addresses for db, web on network app_default; " + keepsWeb
	const withOwnNetwork = "services: {web: {image: x, networks: [front, default]}, db: {image: x}}\n" +
		"networks: {front: {external: true, name: shop_default}}"
	const withOwnLabel = "services: {web: {image: x, networks: [front], labels: {dnet.service: web}}}\n" +
		"networks: {front: {external: true, name: shop_default}}"

	for name, c := range map[string]struct {
		file   string
		claims []httpapi.NameClaim
		want   string
	}{
		"no namesake": {withOwnNetwork, nil, keepsAll},
		"a namesake of a service on its own network": {
			withOwnNetwork, []httpapi.NameClaim{{Name: "db", Projects: []string{"shop"}}, {Name: "web", Projects: []string{"app"}}},
			keepsAll,
		},
		"a service that has left": {
			joiningProject, []httpapi.NameClaim{{Name: "old", Projects: []string{"app"}}, {Name: "web", Projects: []string{"app"}}},
			keepsWeb + "; release the name old on network shop_default",
		},
		"another project's VIP": {
			withOwnLabel, []httpapi.NameClaim{{Name: "web", Projects: []string{"shop", "app"}}}, keepsWeb + "; reserve service app-web.shop_default",
		},
	} {
		p := surveytest.Place(t, projecttest.Load(t, c.file), "a web;b")
		if got := describeNaming(Up(p, siteWithClaims(c.claims...).Survey, plan.Request{Services: p.All()})); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyDownWithVolumesReleasesNames(t *testing.T) {
	p := surveytest.Place(t, projecttest.Load(t, joiningProject), "a web;b")
	s := siteWithClaims(httpapi.NameClaim{Name: "db", Projects: []string{"shop"}}, httpapi.NameClaim{Name: "web", Projects: []string{"app", "shop"}})

	for volumes, want := range map[bool]string{false: "", true: "release the name web on network shop_default"} {
		if got := describeNaming(Down(p, s.Survey, plan.Request{Services: p.All()}, Removal{Volumes: volumes})); got != want {
			t.Errorf("with volumes %t: got %q, want %q", volumes, got, want)
		}
	}
}
