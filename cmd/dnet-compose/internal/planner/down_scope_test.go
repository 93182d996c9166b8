package planner

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/httpapi"
)

// addOwnOverlay gives the cluster and its hosts an overlay that the project has created. Its ID is its name.
func addOwnOverlay(s *surveytest.Site, name string) *httpapi.Network {
	options := map[string]string{"network": name, "driver": "overlay", "multicast": "true"}
	for _, h := range s.Hosts {
		h.Networks = append(h.Networks, survey.Network{Name: name, Driver: "dnet", Options: options, Labels: map[string]string{project.LabelProject: "app"}})
	}

	s.Cluster.Networks = append(s.Cluster.Networks, httpapi.Network{ID: name, Name: name, Type: "overlay", DriverOpts: options})

	return &s.Cluster.Networks[len(s.Cluster.Networks)-1]
}

// findPlannedActions returns the actions of one type.
func findPlannedActions[A plan.Action](planned *plan.Plan) (actions []A) {
	for _, action := range planned.Actions {
		if a, isWanted := action.(A); isWanted {
			actions = append(actions, a)
		}
	}

	return actions
}

// requestNaming returns the request of a command that names some services, or none.
func requestNaming(p *project.Project, names string) plan.Request {
	if names == "" {
		return plan.Request{Services: p.All()}
	}

	return plan.Request{Named: strings.Fields(names), Services: strings.Fields(names)}
}

func TestWhichOneOffContainersGo(t *testing.T) {
	p := placeServices(t, "db: {image: x}, web: {image: x}, hooked: {image: x, pre_stop: [{command: quit}]}", "a;b")
	s := siteRunning("a web hooked")
	for _, id := range []string{"web running", "hooked running", "db running", "db exited", "db dead"} {
		service, state, _ := strings.Cut(id, " ")
		surveytest.StartContainer(s.A, service).Labels["com.docker.compose.oneoff"] = "True"
		c := &s.A.Containers[len(s.A.Containers)-1]
		c.ID, c.State = service+"-"+state, state
	}
	s.A.Containers = append(s.A.Containers, survey.Container{ID: "foreign", State: "exited"})

	for removesOrphans, want := range map[bool]string{
		false: "stop [], remove [a-web a-hooked], hooks [hooked]",
		true:  "stop [web-running], remove [a-web a-hooked web-running hooked-running db-exited db-dead], hooks [hooked]",
	} {
		request := requestNaming(p, "web hooked")
		request.RemoveOrphans = removesOrphans
		planned := Down(p, s.Survey, request, Removal{})

		stopped := lists.Map(findPlannedActions[plan.Stop](planned)[0].OneOffs, func(c plan.HostContainer) string { return c.ID })
		onA := findPlannedActions[plan.TakeDown](planned)[1]
		projecttest.Prints(t, "down", fmt.Sprintf("stop %v, remove %v, hooks %v", stopped, survey.ListIDs(onA.Containers), onA.WithStopHooks), want)
	}

	projecttest.Prints(t, "stop without containers", Stop(p, s.Survey, requestNaming(p, "db")).Actions, "[]")
}

func TestDownAsksAboutEachVolumeThatItDeletes(t *testing.T) {
	p := placeServices(t, "db: {image: x, volumes: ['db:/data']}, kv: {image: x, volumes: ['kv:/data']}, web: {image: x, depends_on: [db]}", "a;b")
	other := &versions.Record{Outline: &versions.Outline{Project: "shop"}, Data: versions.Copies{{HostID: "a", Location: versions.Location{Volume: "app_kv"}}}}

	for _, test := range []struct {
		name, named string
		others      []*versions.Record
		want        string
	}{
		{"all services", "", nil, "[This deletes the data of project app: app_db, app_kv on a. Go on?]"},
		{"a dependency without containers", "web", nil, "[This deletes the data of project app: app_db on a. Go on?]"},
		{"another project has one", "", []*versions.Record{other}, "[This deletes the data of project app: app_db on a. Go on?]"},
		{"none", "kv", []*versions.Record{other}, "[]"},
	} {
		s := siteRunning("a db@ kv@")
		s.A.Containers, s.Others = nil, test.others
		request := requestNaming(p, test.named)
		request.Terminal = true

		projecttest.Prints(t, test.name, Down(p, s.Survey, request, Removal{Volumes: true}).Questions, test.want)
	}
}

func TestDownKeepsTheNetworksThatAreInUse(t *testing.T) {
	p := placeServices(t, "db: {image: x}, web: {image: x}", "a;b")

	for _, test := range []struct{ named, running, want string }{
		{"", "a db web", "[app_default app_former]"},
		{"web", "a db web", "[]"},
		{"web", "a db- web", "[app_default]"},
	} {
		s := siteRunning(test.running)
		addOwnOverlay(s, "app_default")
		addOwnOverlay(s, "app_former")
		s.A.Networks = append(s.A.Networks, survey.Network{Name: "app_local", Driver: "bridge", Labels: map[string]string{project.LabelProject: "app"}})
		surveytest.AddVisitor(s.A, "proxy")

		onA := findPlannedActions[plan.TakeDown](Down(p, s.Survey, requestNaming(p, test.named), Removal{}))[1]
		projecttest.Prints(t, "down "+test.named+" of "+test.running, onA.Networks, test.want)
	}
}

// newVIP returns a dnet service with a reservation of each owner.
func newVIP(name, network string, owners ...string) httpapi.BalancedService {
	s := httpapi.BalancedService{EndpointSummary: httpapi.EndpointSummary{Name: name, Network: network}, NetworkID: network}
	for _, owner := range owners {
		s.Reservations = append(s.Reservations, httpapi.Reservation{Owner: owner})
	}

	return s
}

func listVIPNames(services []httpapi.BalancedService) []string {
	return lists.Map(services, func(s httpapi.BalancedService) string { return s.Name })
}

// describeEndOfVIPs lists the dnet services that a plan releases and deletes.
func describeEndOfVIPs(planned *plan.Plan) string {
	released := lists.FlatMap(findPlannedActions[plan.ReleaseServices](planned), func(a plan.ReleaseServices) []string { return listVIPNames(a.Services) })
	deleted := lists.FlatMap(findPlannedActions[plan.DeleteServices](planned), func(a plan.DeleteServices) []string { return listVIPNames(a.Services) })

	return fmt.Sprint("release ", released, ", delete ", deleted)
}

func TestDownLeavesWhatOthersUse(t *testing.T) {
	p := placeServices(t, "web: {image: x}", "a web;b web")

	for address, want := range map[string]string{
		"10.0.0.2": `release [], delete [web], with the network [manual], user ""`,
		"fd00::2":  `release [], delete [web], with the network [manual], user ""`,
		"10.0.0.9": `release [], delete [], with the network [web manual], user "shop-web-1"`,
	} {
		s := siteRunning("a web+")
		addOwnOverlay(s, "app_default")
		s.A.Containers[0].NetworkSettings.Networks["app_default"] = survey.Addresses{IPAddress: "10.0.0.2", GlobalIPv6Address: "fd00::2"}

		member := netip.MustParseAddr(address)
		s.Cluster.Balanced = []httpapi.BalancedService{newVIP("web", "app_default"), newVIP("manual", "app_default"), newVIP("wiki", "other")}
		s.Cluster.Balanced[0].Members = []httpapi.ServiceMember{{Addresses: []netip.Addr{member}}}

		backend := s.AddEndpoint("a", "app_default", "shop", "web")
		backend.Container, backend.Addresses = "1", []netip.Prefix{netip.PrefixFrom(member, 24)}
		s.AddEndpoint("a", "app_default", "shop", "detached")
		s.AddEndpoint("a", "other", "shop", "wiki").Container = "2"

		planned := Down(p, s.Survey, requestNaming(p, ""), Removal{})
		network := findPlannedActions[plan.DeleteProject](planned)[0].Networks[0]
		got := fmt.Sprintf("%s, with the network %v, user %q", describeEndOfVIPs(planned), listVIPNames(network.Services), network.User)
		projecttest.Prints(t, "a backend at "+address, got, want)
	}
}

func TestDownEndsOnlyItsOwnReservations(t *testing.T) {
	for _, test := range []struct {
		name, named, running string
		isPartial            bool
		want                 string
	}{
		{"all", "", "a api+ web+", false, "release [api web old], delete [web]"},
		{"one service", "web", "a api+ web+", false, "release [web], delete [web]"},
		{"an orphan stays", "", "a api+ web+ old+", false, "release [api web], delete [web]"},
		{"another file's service remains", "", "a api+ web+ tool", true, "release [api web], delete [web]"},
		{"an orphan without a VIP remains", "", "a api+ web+ tool", false, "release [api web old], delete [web]"},
		{"no other file's service remains", "", "a api+ web+", true, "release [api web old], delete [web]"},
	} {
		p := placeServices(t, "api: {image: x}, web: {image: x}", "a api web;b api web")
		p.Partial = test.isPartial

		s, own := siteRunning(test.running), p.PolicyOwner()
		addOwnOverlay(s, "app_default")
		s.Cluster.Balanced = []httpapi.BalancedService{
			newVIP("api", "app_default", own, "shop"), newVIP("web", "app_default", own), newVIP("old", "app_default", own), newVIP("wiki", "app_default", "shop"),
		}

		projecttest.Prints(t, test.name, describeEndOfVIPs(Down(p, s.Survey, requestNaming(p, test.named), Removal{})), test.want)
	}
}

func TestDownReleasesOnlyTheNamesOfWhatItRemoves(t *testing.T) {
	p := placeServices(t, "db: {image: x}, web: {image: x}", "a;b")

	for _, test := range []struct {
		named, running string
		volumes        bool
		want           string
	}{
		{"", "a db web", true, "release [db old web], drop []"},
		{"web", "a web", true, "release [web], drop []"},
		{"", "a db web old", true, "release [db web], drop []"},
		{"", "a db web tool", true, "release [db web], drop []"},
		{"", "a db web", false, "release [], drop [web]"},
	} {
		s := siteRunning(test.running)
		n := addOwnOverlay(s, "app_default")
		n.KeptNames = []httpapi.KeptName{{Project: "app", Names: []string{"web"}}}
		n.Names = []httpapi.NameClaim{{Name: "wiki", Projects: []string{"shop"}}}
		for _, name := range []string{"db", "old", "web"} {
			n.Names = append(n.Names, httpapi.NameClaim{Name: name, Projects: []string{"app"}})
		}

		var got string
		for _, a := range findPlannedActions[plan.UpdateNames](Down(p, s.Survey, requestNaming(p, test.named), Removal{Volumes: test.volumes})) {
			got += fmt.Sprint("release ", a.Release, ", drop ", a.Drop)
		}
		projecttest.Prints(t, "down "+test.named+" of "+test.running, got, test.want)
	}
}
