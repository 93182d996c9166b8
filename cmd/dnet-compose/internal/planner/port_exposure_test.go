package planner

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/internal/cnm"
)

const (
	bypassRefused = `refuse service "web": Docker on b has`
	bypassWarned  = `refuse <nil>, warn [service "web": Docker on b has`
)

// Only a port that was open to the same clients before may bypass the firewall with a mere warning.
func TestOnlyAnOpenPortExcusesTheBypass(t *testing.T) {
	for _, test := range []struct{ name, ports, published, want string }{
		{"the same address", "'192.0.2.2:9090:80'", "192.0.2.2:9090:80/tcp", bypassWarned},
		{"all addresses", "'192.0.2.2:9090:80'", "9090:80/tcp", bypassWarned},
		{"another address", "'192.0.2.2:9090:80'", "192.0.2.3:9090:80/tcp", bypassRefused},
		{"a lower port", "'9089:80'", "9090:80/tcp", bypassRefused},
		{"one more port", "'9090:80', '9095:85'", "9090:80/tcp", "DNAT for port 9095/tcp bypasses"},
	} {
		s := siteRunning("b web")
		deployOverlay(s.B)
		s.B.PortSettings.NoIPTables = true
		s.B.Containers[0].Labels[project.LabelPublish] = test.published

		wantVerdict(t, test.name, placeServices(t, "web: {image: x, ports: ["+test.ports+"]}", "a web;b web"), s, test.want)
	}
}

func TestOnlyAHeldSocketExcusesTheBypass(t *testing.T) {
	for _, test := range []struct{ name, port, protocol, bound, want string }{
		{"the same address", "192.0.2.2:9090:80", "tcp", "192.0.2.2:9090", bypassWarned},
		{"loopback", "192.0.2.2:9090:80", "tcp", "127.0.0.1:9090", bypassRefused},
		{"another protocol", "9090:80", "udp", "0.0.0.0:9090", bypassRefused},
	} {
		s := siteRunning("b web")
		deployOverlay(s.B)
		s.B.Networks[len(s.B.Networks)-1].Options[cnm.OptOneInterface] = "true"
		s.B.PortSettings.NoIPTables = true

		bound := netip.MustParseAddrPort(test.bound)
		s.B.Containers[0].Ports = []survey.Port{{IP: bound.Addr().String(), Type: test.protocol, PublicPort: int(bound.Port())}}
		s.B.Sockets = []agent.Socket{{Protocol: test.protocol, Address: bound}}

		wantVerdict(t, test.name, placeServices(t, "web: {image: x, ports: ['"+test.port+"']}", "a;b web;network default: one_interface"), s, test.want)
	}
}

// No socket shows the ports of a stopped container, or which port dnet has chosen for whom.
func TestUnseenPortIsExcusedOnlyForUnchangedSettings(t *testing.T) {
	for _, test := range []struct{ name, containers, port, want string }{
		{"a stopped container", "b web-=", "9090:80", bypassWarned},
		{"it is edited", "b web-", "9090:80", bypassRefused},
		{"a port that dnet chooses", "b web=", "80", bypassWarned},
		{"that is edited", "b web", "80", bypassRefused},
	} {
		s := siteRunning(test.containers)
		deployOverlay(s.B)
		s.B.Networks[len(s.B.Networks)-1].Options[cnm.OptOneInterface] = "true"
		s.B.PortSettings.NoIPTables = true

		wantVerdict(t, test.name, placeServices(t, "web: {image: x, ports: ['"+test.port+"']}", "a;b web;network default: one_interface"), s, test.want)
	}
}

func TestBypassOnNetworksWhosePortsDnetPublishes(t *testing.T) {
	for name, test := range map[string]struct {
		network survey.Network
		refuses bool
	}{
		"dnet's bridge":    {survey.Network{Driver: "dnet"}, true},
		"an internal one":  {survey.Network{Driver: "dnet", Internal: true}, false},
		"dnet's macvlan":   {survey.Network{Driver: "dnet", Options: map[string]string{"driver": "macvlan"}}, false},
		"Docker's bridge":  {survey.Network{Driver: "bridge"}, false},
		"two interfaces":   {survey.Network{Driver: "dnet", Options: map[string]string{"network": "front"}}, false},
		"only one of them": {survey.Network{Driver: "dnet", Options: map[string]string{"network": "front", cnm.OptOneInterface: "true"}}, true},
	} {
		s := surveytest.NewSite()
		test.network.Name = "front"
		s.B.Networks, s.B.PortSettings.NoIPTables = []survey.Network{test.network}, true

		model := projecttest.Load(t, "services: {web: {image: x, networks: [front], ports: ['9090:80']}}\nnetworks: {front: {external: true}}")
		got := outline(Up(surveytest.Place(t, model, "a;b web"), s.Survey, plan.Request{Services: []string{"web"}}))
		if strings.Contains(got, "bypasses that firewall") != test.refuses {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestBypassOnAnEntryHostWithoutAReplica(t *testing.T) {
	s := siteRunning("c")
	s.B.PortSettings.NoIPTables = true

	wantVerdict(t, "replicas on a and c", placeServices(t, "web: {image: x, ports: ['9090:80']}", "a web;b;c web"), s, bypassRefused)
}

func TestIPv6ClientsOfAPortAtAnyIPv4(t *testing.T) {
	const problem = "would be open for IPv6 too"
	oneInterface := map[string]string{"network": "front", cnm.OptOneInterface: "true"}

	for _, test := range []struct {
		name, declared, line string
		existing             survey.Network
		refuses              bool
	}{
		{name: "one interface by compose.hosts", declared: "enable_ipv6: true", line: ";network front: one_interface", refuses: true},
		{name: "one interface by its options", declared: "enable_ipv6: true, driver: dnet, driver_opts: {network: front, one_interface: 'true'}", refuses: true},
		{name: "an external one", declared: "external: true", existing: survey.Network{Name: "front", Driver: "dnet", EnableIPv6: true, Options: oneInterface}, refuses: true},
		{name: "a local network", declared: "enable_ipv6: true", line: ";network front: local", refuses: true},
		{name: "two interfaces", declared: "enable_ipv6: true", line: ";network front: two_interfaces"},
		{name: "no IPv6", line: ";network front: one_interface"},
	} {
		s := surveytest.NewSite()
		s.A.Networks, s.B.Networks = []survey.Network{test.existing}, []survey.Network{test.existing}

		model := projecttest.Load(t, "services: {web: {image: x, networks: [default, front], ports: ['0.0.0.0:80:80']}}\nnetworks: {front: {"+test.declared+"}}")
		got := outline(Up(surveytest.Place(t, model, "a web;b web"+test.line), s.Survey, plan.Request{Services: []string{"web"}}))
		if strings.Contains(got, problem) != test.refuses {
			t.Errorf("%s: %s", test.name, got)
		}
	}
}

// Docker would refuse such a port only after the old container has stopped.
func TestOwnContainerDoesNotExcuseAForeignSocket(t *testing.T) {
	const taken = `refuse b: service "web" needs port 80/tcp`

	for _, test := range []struct{ name, keys, state, process, want string }{
		{"Docker's default bridge", "network_mode: bridge", "exited", "httpd", taken},
		{"the host's network", "network_mode: host", "exited", "httpd", "refuse <nil>"},
		{"it runs without the port", "", "running", "docker-proxy", taken},
		{"it restarts", "", "restarting", "docker-proxy", "refuse <nil>"},
		{"it restarts, and a program has the port", "", "restarting", "httpd", taken},
	} {
		s := siteRunning("b web")
		s.B.Networks = append(s.B.Networks, survey.Network{Name: "app_default", Driver: "dnet", Options: map[string]string{"network": "app_default", cnm.OptOneInterface: "true"}})
		s.B.Containers[0].State = test.state
		s.B.Sockets = []agent.Socket{{Protocol: "tcp", Address: netip.MustParseAddrPort("0.0.0.0:80"), Process: test.process}}

		wantVerdict(t, test.name, placeServices(t, "web: {image: x, ports: ['80:80'], "+test.keys+"}", "a;b web"), s, test.want)
	}
}

func TestForeignContainerOnTheHostsNetworkHasItsPort(t *testing.T) {
	s := surveytest.NewSite()
	surveytest.AddVisitor(s.B, "host")
	s.B.Sockets = []agent.Socket{{Protocol: "tcp", Address: netip.MustParseAddrPort("0.0.0.0:80"), Process: "httpd"}}

	wantVerdict(t, "up", placeServices(t, "web: {image: x, ports: ['80:80']}", "a;b web"), s, `refuse b: service "web" needs port 80/tcp`)
}

func TestKeptVIPLimitsThePorts(t *testing.T) {
	for count, want := range map[int]string{project.MaxPorts / 2: "refuse <nil>", project.MaxPorts/2 + 1: `service "web" keeps its VIP, which publishes at most`} {
		var ports []string
		for i := range count {
			ports = append(ports, fmt.Sprintf("'%d:80'", 8000+2*i))
		}

		wantVerdict(t, fmt.Sprint(count, " ports"), placeServices(t, "web: {image: x, ports: ["+strings.Join(ports, ", ")+"]}", "a;b"), siteRunning("a web+"), want)
	}
}
