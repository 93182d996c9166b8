package planner

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/cmd/internal/version"
)

// deployOverlay gives a host the project's default network, as up creates it.
func deployOverlay(h *survey.Facts) {
	h.Networks = append(h.Networks, survey.Network{Name: "app_default", Driver: "dnet", Options: map[string]string{"network": "app_default"}})
}

func TestBridgeDefaults(t *testing.T) {
	const private = "host_binding_ipv4=127.0.0.1"
	const optICC = project.BridgePrefix + "enable_icc"
	const opens = `service "db": Docker on b binds ports to 127.0.0.1 by default`
	const isolates = `network "default": Docker on b has the default com.docker.network.bridge.`
	// An overlay takes no default while a host runs the previous release. TestGatewayOptions has those that it takes.
	fresh := func(s *surveytest.Site) { s.Cluster.Hosts[2].Release = version.Previous }
	deployedAt := func(address string) func(*surveytest.Site) {
		return func(s *surveytest.Site) {
			deployOverlay(s.B)
			surveytest.StartContainer(s.B, "db")
			s.B.Containers[0].Ports = []survey.Port{{IP: address, Type: "tcp", PublicPort: 5432}}
		}
	}
	onlyInBridge := func(s *surveytest.Site) {
		s.B.Networks = []survey.Network{{Name: "app_default", Driver: "bridge", Options: s.B.BridgeDefaults}}
		s.B.BridgeDefaults = nil
		surveytest.StartContainer(s.B, "db")
	}

	for name, test := range map[string]struct {
		option, port, network, hosts string
		change                       func(*surveytest.Site)
		want                         string
	}{
		"new project":           {private, "5432:5432", "", "a;b db", fresh, "refuse " + opens},
		"advice":                {private, "53/udp", "", "a;b db", fresh, `as in "127.0.0.1::53/udp"`},
		"with an address":       {private, "127.0.0.1:5432:5432", "", "a;b db", fresh, ""},
		"on another host":       {private, "5432:5432", "", "a db;b", fresh, ""},
		"leaves the host":       {private, "5432:5432", "", "a db;b", onlyInBridge, "refuse " + opens},
		"deployed":              {private, "5432:5432", "", "a;b db", deployedAt("0.0.0.0"), "refuse <nil>, warn [" + opens},
		"new port":              {private, "5433:5432", "", "a;b db", deployedAt("0.0.0.0"), "refuse " + opens},
		"address removed":       {private, "5432:5432", "", "a;b db", deployedAt("127.0.0.1"), "refuse " + opens},
		"local network":         {private, "5432:5432", "", "a;b db;network default: local", fresh, ""},
		"unknown":               {private, "80", "", "a;b db", func(s *surveytest.Site) { s.B.BridgeDefaults = nil }, "refuse b: cannot read"},
		"unknown, but accepted": {private, "80", "driver_opts: {" + optICC + ": 'true'}", "a;b db", func(s *surveytest.Site) { s.B.BridgeDefaults = nil }, ""},
		"a lost option":         {private, "80", "driver_opts: {" + project.BridgePrefix + "name: br-shop}", "a db;b", fresh, `refuse network "default": an overlay has no`},
		"no ICC":                {"enable_icc=false", "80", "", "a;b db", fresh, "refuse " + isolates},
		"no ICC, deployed":      {"enable_icc=false", "80", "", "a;b db", deployedAt(""), "refuse <nil>, warn [" + isolates},
		"ICC in the file":       {"enable_icc=false", "80", "driver_opts: {" + project.BridgePrefix + "enable_icc: 'true'}", "a;b db", fresh, "refuse <nil>"},
		"no NAT":                {"enable_ip_masquerade=0", "80", "", "a;b db", fresh, "refuse " + isolates},
		"no NAT, internal":      {"enable_ip_masquerade=0", "80", "internal: true", "a;b db", fresh, `refuse <nil>, warn [service "db" has ports, but`},
		"routed":                {"gateway_mode_ipv4=routed", "80", "", "a;b db", fresh, "refuse " + isolates},
		"unused family":         {"gateway_mode_ipv6=routed", "80", "", "a;b db", fresh, ""},
	} {
		s := surveytest.NewSite()
		option, value, _ := strings.Cut(test.option, "=")
		s.B.BridgeDefaults[project.BridgePrefix+option] = value
		test.change(s)

		model := projecttest.Load(t, "services: {db: {image: x, ports: ['"+test.port+"']}}\nnetworks: {default: {"+test.network+"}}")
		wantVerdict(t, name, surveytest.Place(t, model, test.hosts), s, test.want)
	}
}
