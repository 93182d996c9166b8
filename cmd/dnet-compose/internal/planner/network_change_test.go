package planner

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/httpapi"
)

func TestEditOfANetworkThatIsNoOverlay(t *testing.T) {
	const deployed = "driver: macvlan, driver_opts: {parent: eth0}, ipam: {config: [{subnet: 192.0.2.0/24, gateway: 192.0.2.1}]}"

	for edit, isRefused := range map[string]bool{
		deployed:                                               false,
		deployed + ", attachable: true":                        false,
		deployed + ", internal: true":                          true,
		deployed + ", enable_ipv6: true":                       true,
		strings.Replace(deployed, "macvlan", "ipvlan", 1):      true,
		strings.Replace(deployed, "eth0", "eth1", 1):           true,
		strings.Replace(deployed, "{parent: eth0}", "{}", 1):   true,
		strings.Replace(deployed, "/24", "/25", 1):             true,
		strings.Replace(deployed, "192.0.2.1", "192.0.2.9", 1): true,
	} {
		s := surveytest.NewSite()
		s.A.Networks = []survey.Network{{
			Name: "app_default", Driver: "macvlan", Labels: map[string]string{project.LabelProject: "app"},
			Options: map[string]string{"parent": "eth0", "com.docker.network.enable_ipv4": "true"},
			IPAM:    survey.IPAM{Driver: "default", Config: []survey.Pool{{Subnet: "192.0.2.0/24", Gateway: "192.0.2.1"}}},
		}}
		p := surveytest.Place(t, projecttest.Load(t, "services: {web: {image: x}}\nnetworks: {default: {"+edit+"}}"), "a;b")

		err := Up(p, s.Survey, plan.Request{Services: p.All()}).Err()
		projecttest.Prints(t, edit, strings.Contains(fmt.Sprint(err), "exists with other settings"), fmt.Sprint(isRefused))
		projecttest.Prints(t, "a rollback after "+edit, Up(p, s.Survey, plan.Request{Kind: plan.Restore, Services: p.All()}).Err(), "<nil>")
	}
}

func TestStepCannotRecreateANetwork(t *testing.T) {
	p := surveytest.Place(t, projecttest.Load(t, "services: {web: {image: x}}"), twoReplicas)

	for name, c := range map[string]struct {
		change     func(*surveytest.Site)
		isExternal bool
	}{"an overlay": {withOverlay, true}, "a bridge that goes": {withBridge, false}, "no network": {func(*surveytest.Site) {}, false}} {
		s := surveytest.NewSite()
		c.change(s)
		s.A.Networks[len(s.A.Networks)-1].Labels = map[string]string{project.LabelProject: "app"}

		text, _ := ChooseOverrides(p, s.Survey, plan.Request{}).ForStep().Encode("a")
		projecttest.Prints(t, name, strings.Contains(string(text), "external: true"), fmt.Sprint(c.isExternal))
	}
}

func TestPolicyMustSelectAService(t *testing.T) {
	p := surveytest.Place(t, projecttest.Load(t, `
services:
  postgres: {image: x, labels: {tier: data}, networks: {default: {aliases: [sql]}}}
  tool: {image: x, profiles: [tools]}
  edge: {image: x, networks: [front]}
networks: {front: }`), "a;b")

	for selector, selects := range map[string]bool{
		"name=postgres": true, "name=sql": true, "name=app-postgres-1": true, "name=tool": true, "tier=data": true,
		"com.docker.compose.service=postgres": true, "com.docker.compose.service=db": false,
		"name=db": false, "name=edge": false, "tier=date": false,
	} {
		key, value, _ := strings.Cut(selector, "=")
		labels := map[string]string{key: value}

		for _, policy := range []httpapi.DeclaredPolicy{{To: labels}, {Egress: &httpapi.EgressRule{For: labels}}} {
			request := plan.Request{Services: []string{"edge"}, Policies: map[string]map[string]httpapi.DeclaredPolicy{"app_default": {"p": policy}}}
			err := Up(p, surveytest.NewSite().Survey, request).Err()
			projecttest.Prints(t, selector, strings.Contains(fmt.Sprint(err), "selects no service"), fmt.Sprint(!selects))
		}
	}
}

func TestDiscoveryOfReplicas(t *testing.T) {
	model := projecttest.Load(t, "services: {web: {image: x}, metrics: {image: 'prom/prometheus:v3'}}")

	wantVerdict(t, "replicas", surveytest.Place(t, model, twoReplicas), surveytest.NewSite(), `if service "metrics" finds its containers through DNS, give it the name tasks.web`)
	wantVerdict(t, "one host", surveytest.Place(t, model, "a;b"), surveytest.NewSite(), "note []")
}
