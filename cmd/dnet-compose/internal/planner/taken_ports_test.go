package planner

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/override"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/httpapi"
)

// wantVerdict checks that the refusals, warnings or notes of up have a text. An empty text means neither of the first two.
func wantVerdict(t *testing.T, name string, p *project.Project, s *surveytest.Site, want string) {
	t.Helper()
	planned := Up(p, s.Survey, plan.Request{Services: p.All()})
	got := fmt.Sprintf("refuse %v, warn %v, note %v", planned.Err(), planned.Warnings, planned.Notes)
	if want == "" {
		want = "refuse <nil>, warn [],"
	}
	if !strings.Contains(got, want) {
		t.Errorf("%s: got %s\nwant %s", name, got, want)
	}
}

func TestTakenPorts(t *testing.T) {
	const (
		single, replicas = "a;b web", "a web;b web"
		usual, all       = `ports: ["80:80"]`, "0.0.0.0:80"
		taken            = `b: service "web" needs port 80/tcp, which process "httpd" (pid 7) uses`
	)
	fresh := func(*surveytest.Site) {}
	replica := func(s *surveytest.Site) {
		surveytest.StartContainer(s.B, "web").Labels[project.LabelPublish] = "80:80/tcp"
	}
	elsewhere := func(s *surveytest.Site) {
		surveytest.StartContainer(s.A, "web").Labels[project.LabelPublish] = "80:80/tcp"
	}
	foreign := func(s *surveytest.Site) { elsewhere(s); s.A.Containers[0].Labels[project.LabelProject] = "wiki" }
	published := func(s *surveytest.Site) {
		surveytest.StartContainer(s.B, "web")
		s.B.Containers[0].Ports = []survey.Port{{Type: "tcp", PublicPort: 80}}
	}
	// Docker lists none of the ports of a container with one interface.
	byPlugin := func(owner string, ports httpapi.PortMapping) func(*surveytest.Site) {
		return func(s *surveytest.Site) {
			c := surveytest.StartContainer(s.B, "web")
			c.Labels[project.LabelProject] = owner
			c.NetworkSettings.Networks["app_default"] = survey.Addresses{EndpointID: "e1"}
			s.B.AddPluginPorts([]httpapi.Endpoint{{EndpointSummary: httpapi.EndpointSummary{Name: "e1"}, Ports: []httpapi.PortMapping{ports}}})
		}
	}
	port80 := httpapi.PortMapping{HostPort: 80, ContainerPort: 80}
	range79 := httpapi.PortMapping{HostPort: 79, ContainerPort: 9, ContainerPortEnd: 10}
	onHost := func(s *surveytest.Site) {
		surveytest.StartContainer(s.B, "web").NetworkSettings.Networks["host"] = survey.Addresses{}
	}

	for name, test := range map[string]struct {
		hosts, keys, bound, process string
		change                      func(*surveytest.Site)
		want                        string
	}{
		"one host":        {single, usual, all, "httpd", fresh, "refuse " + taken},
		"new replica":     {replicas, usual, all, "httpd", elsewhere, "refuse " + taken},
		"running replica": {replicas, usual, all, "httpd", replica, "refuse <nil>, warn [" + taken},
		"no container":    {"a web;b", usual, all, "httpd", fresh, ""},
		"loopback":        {single, usual, "127.0.0.53:80", "httpd", fresh, "refuse " + taken},
		"other address":   {single, `ports: ["192.0.2.2:80:80"]`, "127.0.0.53:80", "httpd", fresh, ""},
		"other family":    {single, `ports: ["0.0.0.0:80:80"]`, "[::]:80", "httpd", fresh, ""},
		"other protocol":  {single, `ports: ["80:80/udp"]`, all, "httpd", fresh, ""},
		"range":           {single, `ports: ["79-81:79-81"]`, all, "httpd", fresh, "refuse " + taken},
		"without root":    {single, usual, all, "", fresh, "which another process (see"},
		"own container":   {single, usual, all, "", published, ""},
		"own service":     {replicas, usual, all, "", elsewhere, ""},
		"other service":   {single, usual, all, "dnetd", foreign, `which service "web" of project "wiki" uses`},
		"own plugin port": {single, usual, all, "dnetd", byPlugin("app", port80), ""},
		"other's range":   {single, usual, all, "dnetd", byPlugin("wiki", range79), "which container app-web-1 uses"},
		"passes to a VIP": {replicas, usual, all, "dnetd", byPlugin("app", port80), ""},
		"host network":    {single, usual + ", network_mode: host", all, "httpd", onHost, ""},
		"leaves the host": {single, usual, all, "httpd", onHost, ""},
	} {
		s := surveytest.NewSite()
		s.B.Sockets = []agent.Socket{{Protocol: "tcp", Address: netip.MustParseAddrPort(test.bound), Process: test.process, PID: 7}}
		test.change(s)
		wantVerdict(t, name, surveytest.Place(t, projecttest.Load(t, "services: {web: {image: x, "+test.keys+"}}"), test.hosts), s, test.want)
	}
}

func TestStatusNotesTheProjectUnderAnotherName(t *testing.T) {
	s := surveytest.NewSite()
	labels := surveytest.StartContainer(s.A, "web").Labels
	labels[project.LabelPublish] = "80:80/tcp"
	labels[project.LabelProject] = "wiki"
	p := surveytest.Place(t, projecttest.Load(t, `services: {web: {image: x, ports: ["80:80"]}}`), "a web;b web")

	notes := strings.Join(Status(p, s.Survey, plan.Request{Services: p.All()}), "\n")
	projecttest.Contains(t, "the notes", notes, `service "web" of project "wiki" uses a port that service "web" needs`, "add: -p wiki")
}

func TestReplicasAtAllIPv4Addresses(t *testing.T) {
	s := surveytest.NewSite()
	p := surveytest.Place(t, projecttest.Load(t, `services: {web: {image: x, ports: ["0.0.0.0:80:80"]}}`), "a web;b web")
	projecttest.Prints(t, "the label", override.NewSet(p, survey.Survey{}, nil).LabelsOf("web")[project.LabelPublish], "80:80/tcp")
	wantVerdict(t, "without IPv6", p, s, "")

	s.B.Networks = []survey.Network{{Name: "docker_gwbridge", EnableIPv6: true}}
	wantVerdict(t, "with IPv6", p, s, "port 0.0.0.0:80:80/tcp would be open for IPv6 too")

	both := surveytest.Place(t, projecttest.Load(t, `services: {web: {image: x, ports: ["0.0.0.0:80:80", "[::]:80:80"]}}`), "a web;b web")
	wantVerdict(t, "both families", both, s, "")
}

func TestTakenPortsFollowTheScaleFlag(t *testing.T) {
	for inFile, inFlag := range []int{1, 0} {
		s := surveytest.NewSite()
		s.B.Sockets = []agent.Socket{{Protocol: "tcp", Address: netip.MustParseAddrPort("0.0.0.0:80")}}
		p := surveytest.Place(t, projecttest.Load(t, fmt.Sprintf(`services: {web: {image: x, ports: ["80:80"], scale: %d}}`, inFile)), "a;b web")

		planned := Up(p, s.Survey, plan.Request{Services: p.All(), Scales: []string{fmt.Sprint("web=", inFlag)}})
		if refused := planned.Err() != nil; refused != (inFlag > 0) {
			t.Errorf("--scale web=%d: the refusal is %v", inFlag, planned.Err())
		}
	}
}

func TestHostModePortOfAReplicaWaitsForItsHolder(t *testing.T) {
	s := surveytest.NewSite()
	surveytest.StartContainer(s.A, "old").Labels[project.LabelPublish] = "80:80/tcp"
	model := projecttest.Load(t, `services: {web: {image: x, ports: ["443:443", {published: "80", target: 80, mode: host}]}}`)

	wantVerdict(t, "an orphan", surveytest.Place(t, model, "a web;b web"), s, `needs a port of service "old"`)
}
