package planner

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

func policyOnDefault() map[string]map[string]httpapi.DeclaredPolicy {
	return map[string]map[string]httpapi.DeclaredPolicy{"app_default": {"closed": {}}}
}

func TestWhichServicesLoseTheSourceCheck(t *testing.T) {
	const admin = "cap_add: [NET_ADMIN]"
	deployedBefore := func(hash string) func(*surveytest.Site, *plan.Request) {
		return func(s *surveytest.Site, _ *plan.Request) {
			surveytest.StartContainer(s.A, "vpn")
			s.A.Hashes = map[string]string{"vpn": hash}
		}
	}

	for name, c := range map[string]struct {
		keys      string
		edit      func(*surveytest.Site, *plan.Request)
		unchecked int
	}{
		"a plain service":  {keys: "cap_add: [NET_RAW]"},
		"with NET_ADMIN":   {keys: admin, unchecked: 1},
		"a privileged one": {keys: "privileged: true", unchecked: 1},
		"its own option":   {keys: admin + `, networks: {default: {driver_opts: {` + cnm.OptSourceCheck + `: "true"}}}`},

		"on an external overlay":     {keys: admin + ", networks: [shared]"},
		"beside an external overlay": {keys: admin + ", networks: [default, shared]", unchecked: 1},
		"beside one with policies": {keys: admin + ", networks: [default, shared]", edit: func(s *surveytest.Site, _ *plan.Request) {
			s.Cluster.Policies = []httpapi.Policy{{Name: "closed", Network: "shared"}}
		}},
		"with the file's policies": {keys: admin, edit: func(_ *surveytest.Site, r *plan.Request) { r.Policies = policyOnDefault() }},

		"on an older host":             {keys: admin, edit: func(s *surveytest.Site, _ *plan.Request) { s.A.Version = "0.11.0" }},
		"unchanged since that release": {keys: admin, edit: deployedBefore("1")},
		"changed since that release":   {keys: admin, edit: deployedBefore("2"), unchecked: 1},
		"recreated by a flag": {keys: admin, unchecked: 1, edit: func(s *surveytest.Site, r *plan.Request) {
			deployedBefore("1")(s, r)
			r.ForceRecreate = true
		}},
		"after its policies are gone": {keys: admin, unchecked: 1, edit: func(s *surveytest.Site, r *plan.Request) {
			deployedBefore("1")(s, r)
			s.A.Containers[0].Labels[project.LabelSourceCheck] = "true"
		}},
	} {
		s, request := surveytest.NewSite(), plan.Request{Services: []string{"vpn"}}
		s.IsComplete = true
		s.A.Networks = append(s.A.Networks, survey.Network{Name: "shared", Driver: project.DriverPlugin, Options: map[string]string{"network": "shared", "driver": "overlay"}})
		if c.edit != nil {
			c.edit(s, &request)
		}

		p := surveytest.Place(t, projecttest.Load(t, "services: {vpn: {image: x, "+c.keys+"}}\nnetworks: {shared: {external: true}}"), "a vpn")
		text, err := ChooseOverrides(p, s.Survey, request).Encode("a")
		if got := strings.Count(string(text), cnm.OptSourceCheck); err != nil || got != c.unchecked {
			t.Errorf("%s: the check is off on %d networks, want %d: %v\n%s", name, got, c.unchecked, err, text)
		}
	}
}

func TestPolicyWaitsForARouter(t *testing.T) {
	const refusal = `container "app-vpn-1" on b may send from any address, and would remain`

	for name, c := range map[string]struct {
		edit func(*surveytest.Site, *plan.Request)
		want string
	}{
		"all services":    {func(*surveytest.Site, *plan.Request) {}, "b recreate vpn; add policy closed.app_default; a create"},
		"another service": {func(_ *surveytest.Site, r *plan.Request) { r.Services = []string{"db"} }, "refused: "},
		"--no-recreate":   {func(_ *surveytest.Site, r *plan.Request) { r.NoRecreate = true }, "refused: "},
		"--without":       {func(s *surveytest.Site, r *plan.Request) { s.Hosts, r.Without = s.Hosts[:1], []string{"b"} }, "refused: "},
		"a rollback":      {func(_ *surveytest.Site, r *plan.Request) { r.Kind, r.Services = plan.Restore, []string{"db"} }, "refused: "},
		"after a failure": {func(_ *surveytest.Site, r *plan.Request) {
			r.Kind, r.Services, r.FollowsFailure = plan.Restore, []string{"db"}, true
		}, "a create"},
	} {
		s, request := surveytest.NewSite(), plan.Request{Services: []string{"db", "vpn"}, Policies: policyOnDefault()}
		s.IsComplete = true
		surveytest.StartContainer(s.B, "vpn").Labels[project.LabelSourceCheck] = "false"
		s.B.Hashes = map[string]string{"vpn": "1"}
		s.AddEndpoint("b", "app_default", "app", "vpn").SourceUnchecked = true
		c.edit(s, &request)

		p := surveytest.Place(t, projecttest.Load(t, "services: {db: {image: x}, vpn: {image: x, cap_add: [NET_ADMIN]}}"), "a db;b vpn")
		planned := Up(p, s.Survey, request)
		got, addsPolicy := outline(planned), name == "all services"
		saysSo := strings.Contains(strings.Join(planned.Notes, "\n"), `"vpn" will stop routing`)
		if !strings.Contains(got, c.want) || strings.Contains(got, refusal) == addsPolicy || strings.Contains(got, "add policy") != addsPolicy || saysSo != addsPolicy {
			t.Errorf("%s: got %s, with the notes %q", name, got, planned.Notes)
		}
	}
}
