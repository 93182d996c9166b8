package planner

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
)

func TestDockerWithoutIPTables(t *testing.T) {
	const (
		single, replicas, elsewhere = "a;b web", "a web;b web", "a web;b"
		oneInterface                = single + ";network default: one_interface"
		problem                     = `service "web": Docker on b has iptables off`
		refuses, warns              = "refuse " + problem, "refuse <nil>, warn [" + problem
	)
	off := dockerapi.PortSettings{Known: true, NoIPTables: true}
	off6 := dockerapi.PortSettings{Known: true, NoIP6Tables: true}
	noProxy := dockerapi.PortSettings{Known: true, NoProxy: true}

	fresh := func(*surveytest.Site) {}
	deployed := func(published string, labels ...string) func(*surveytest.Site) {
		return func(s *surveytest.Site) {
			deployOverlay(s.A)
			container := surveytest.StartContainer(s.A, "web")
			container.Labels[project.LabelPublish] = published
			for _, label := range labels {
				container.Labels[label] = "true"
			}
		}
	}
	byDocker := func(s *surveytest.Site) {
		deployOverlay(s.B)
		surveytest.StartContainer(s.B, "web")
		s.B.Containers[0].Ports = []survey.Port{{IP: "0.0.0.0", Type: "tcp", PublicPort: 9090}}
	}
	byPlugin := func(s *surveytest.Site) {
		deployOverlay(s.B)
		s.B.Networks[len(s.B.Networks)-1].Options["one_interface"] = "true"
		surveytest.StartContainer(s.B, "web")
		s.B.Containers[0].Ports = []survey.Port{{IP: "0.0.0.0", Type: "tcp", PublicPort: 9090}}
		s.B.Sockets = []agent.Socket{{Protocol: "tcp", Address: netip.MustParseAddrPort("0.0.0.0:9090")}}
	}

	for name, test := range map[string]struct {
		settings    dockerapi.PortSettings
		port, hosts string
		change      func(*surveytest.Site)
		want        string
	}{
		"replicas":                {off, "9090:80", replicas, fresh, refuses},
		"both ways on":            {off, "9090:80", replicas, fresh, "give the ports mode: host; to open them, add to compose.hosts: service web: bypass-firewall"},
		"from Docker":             {off, "9090:80", replicas, byDocker, refuses},
		"with an address":         {off, "192.0.2.2:9090:80", replicas, fresh, refuses},
		"at 0.0.0.0":              {off, "0.0.0.0:9090:80", replicas, fresh, refuses},
		"a range":                 {off, "9000-9009:9000-9009/udp", replicas, fresh, "port 9004/udp, 5 more"},
		"start-first":             {off, "9090:80", single + ";service web: start-first", fresh, refuses},
		"start-first elsewhere":   {off, "9090:80", elsewhere + ";service web: start-first", fresh, ""},
		"one host":                {off, "9090:80", single, fresh, ""},
		"on loopback":             {off, "127.0.0.1:9090:80", replicas, fresh, ""},
		"mode: host":              {off, "{target: 80, published: 9090, mode: host}", replicas, fresh, ""},
		"Docker chooses":          {off, "80", replicas, fresh, ""},
		"agreed":                  {off, "9090:80", replicas + ";service web: bypass-firewall", fresh, ""},
		"deployed":                {off, "9090:80", replicas, deployed("9090:80/tcp,[::]:9090:80/tcp"), warns},
		"deployed in a range":     {off, "9090:80", replicas, deployed("9089-9091:79-81/tcp"), warns},
		"another port":            {off, "9091:80", replicas, deployed("9090:80/tcp"), refuses},
		"another protocol":        {off, "9090:80/udp", replicas, deployed("9090:80/tcp"), refuses},
		"was on loopback":         {off, "9090:80", replicas, deployed("127.0.0.1:9090:80/tcp"), refuses},
		"was on another host":     {off, "9090:80", replicas, deployed("9090:80/tcp", project.LabelLocal), refuses},
		"one_interface":           {off, "{target: 80, published: 9090, mode: host}", oneInterface, fresh, `instead of network "default"`},
		"one_interface, deployed": {off, "9090:80", oneInterface, byPlugin, warns},
		"one_interface, new port": {off, "9091:80", oneInterface, byPlugin, refuses},
		"ip6tables":               {off6, "9090:80", replicas, fresh, `refuse service "web": Docker on b has ip6tables off`},
		"ip6tables, was IPv4":     {off6, "9090:80", replicas, deployed("9090:80/tcp"), `refuse service "web": Docker on b has ip6tables off`},
		"ip6tables, IPv4 port":    {off6, "192.0.2.2:9090:80", replicas, fresh, ""},
		"no proxy":                {noProxy, "9090:80", replicas, fresh, `refuse service "web": Docker on b has userland-proxy off`},
		"no proxy, its advice":    {noProxy, "0.0.0.0:9090:80", replicas, fresh, ""},
		"unknown":                 {dockerapi.PortSettings{}, "9090:80", replicas, fresh, `refuse service "web": cannot read whether Docker on b`},
		"unknown, agreed":         {dockerapi.PortSettings{}, "9090:80", replicas + ";service web: bypass-firewall", fresh, ""},
		"no proxy, agreed":        {noProxy, "9090:80", replicas + ";service web: bypass-firewall", fresh, ""},
	} {
		s := surveytest.NewSite()
		s.A.Version = "0.10.0"
		s.B.Version = "0.10.0"
		s.B.PortSettings = test.settings
		test.change(s)

		port := test.port
		if !strings.HasPrefix(port, "{") {
			port = "'" + port + "'"
		}
		model := projecttest.Load(t, "services: {web: {image: x, ports: ["+port+"]}}")
		wantVerdict(t, name, surveytest.Place(t, model, test.hosts), s, test.want)
	}
}

func TestPortsOnInternalNetworks(t *testing.T) {
	const problem = `service "db" has ports, but they are not published`
	for networks, isClosed := range map[string]bool{"back": true, "back, default": false} {
		model := projecttest.Load(t, "services: {db: {image: x, ports: ['5432:5432'], networks: ["+networks+"]}}\nnetworks: {back: {internal: true}}")
		p := surveytest.Place(t, model, "a;b db")
		request := plan.Request{Services: p.All()}

		namesProblem := func(text string) bool { return strings.Contains(text, problem) }
		warnings, notes := Up(p, surveytest.NewSite().Survey, request).Warnings, Status(p, surveytest.NewSite().Survey, request)
		if slices.ContainsFunc(warnings, namesProblem) != isClosed || slices.ContainsFunc(notes, namesProblem) != isClosed {
			t.Errorf("networks %s: up warns %q, and ps notes %q", networks, warnings, notes)
		}
	}
}
