package planner

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
)

// addOverlay gives the cluster an overlay. If it is the project's default network, host "a" gets Docker's network for it.
func addOverlay(name, subnet string, oneInterface bool) func(*surveytest.Site) {
	return func(s *surveytest.Site) {
		options := map[string]string{"network": name, "driver": "overlay", "multicast": "true"}
		if oneInterface {
			options["one_interface"] = "true"
		}

		s.Cluster.Networks = append(s.Cluster.Networks, httpapi.Network{
			Name: name, Type: "overlay", DriverOpts: options, Subnets: []httpapi.Subnet{{Pool: netip.MustParsePrefix(subnet)}},
		})
		if name == "app_default" {
			s.A.Networks = append(s.A.Networks, survey.Network{
				Name: name, Driver: "dnet", Options: options, Labels: map[string]string{project.LabelProject: "app"},
			})
		}
	}
}

func addBridge(h *survey.Facts, name, subnet string) {
	h.Networks = append(h.Networks, survey.Network{ID: name, Name: name, Driver: "bridge", IPAM: survey.IPAM{Config: []survey.Pool{{Subnet: subnet}}}})
}

func TestChoiceOfInterfaces(t *testing.T) {
	const (
		socket   = "volumes: [/var/run/docker.sock:/var/run/docker.sock]"
		admin    = "cap_add: [cap_net_admin]"
		routed   = "labels: {traefik.http.routers.web.rule: Host(`web`)}"
		onShared = "networks: [default, shared]"
		shared   = "shared: {external: true}"
		fixed    = "default: {ipam: {config: [{subnet: 172.20.0.0/16}]}}"
		second   = `network "default" gets a second interface, because `
		managed  = `service "web" has NET_ADMIN, but on network "default"`
	)
	hasOne, hasTwo := addOverlay("app_default", "172.18.0.0/16", true), addOverlay("app_default", "10.64.0.0/20", false)

	for name, test := range map[string]struct {
		service, networks, line string
		change                  func(*surveytest.Site)
		one                     bool
		want                    string
	}{
		"plain":          {one: true},
		"VPN":            {service: admin, one: true},
		"line":           {line: "two_interfaces"},
		"socket":         {service: socket, want: second + `service "web" mounts docker.sock`},
		"socket, line":   {service: socket, line: "one_interface", one: true},
		"Traefik":        {service: routed, want: second + "a proxy reads the port"},
		"port label":     {service: "labels: {traefik.http.services.web.loadbalancer.server.port: 80}", one: true},
		"not for it":     {service: "labels: {traefik.enable: false}", one: true},
		"nginx-proxy":    {service: "environment: {VIRTUAL_HOST: web}", want: second + "a proxy reads the port"},
		"VIRTUAL_PORT":   {service: "environment: {VIRTUAL_HOST: web, VIRTUAL_PORT: 80}", one: true},
		"external":       {service: onShared, networks: shared, change: addOverlay("shared", "10.64.0.0/20", false), want: second + "a proxy on the external"},
		"external, one":  {service: onShared, networks: shared, change: addOverlay("shared", "10.64.0.0/20", true), one: true},
		"iptables off":   {change: func(s *surveytest.Site) { s.A.PortSettings.NoIPTables = true }, want: second + "Docker on a has iptables off"},
		"unknown Docker": {change: func(s *surveytest.Site) { s.A.PortSettings.Known = false }, want: second + "it is unknown"},
		"fixed subnet":   {networks: fixed, one: true},
		"third host's route": {networks: fixed, want: second + "c has a route that overlaps", change: func(s *surveytest.Site) {
			s.Cluster.Hosts[2].Subnets = &[]netip.Prefix{netip.MustParsePrefix("172.20.1.0/24")}
		}},
		"gateway's address": {service: "networks: {default: {ipv4_address: 172.20.0.1}}", networks: fixed, want: second + `service "web" has the address`},

		"existing":                 {change: hasTwo},
		"existing, other line":     {change: hasTwo, line: "one_interface", one: true, want: "refuse network app_default exists with two interfaces"},
		"a log viewer on existing": {change: hasOne, service: socket, one: true},
		"edit needs two":           {change: hasOne, service: routed, one: true, want: `refuse network "default" has one interface, but a proxy`},
		"edit needs two, line":     {change: hasOne, service: routed, line: "one_interface", one: true},
		"VPN behind proxy":         {service: admin + ", " + routed, want: "refuse " + managed},
		"VPN behind proxy, line":   {service: admin + ", " + routed, line: "two_interfaces"},
		"new VPN on existing":      {service: "privileged: true", change: hasTwo, want: "refuse " + managed},
		"running VPN": {service: admin, want: "refuse <nil>, warn [" + managed, change: func(s *surveytest.Site) {
			hasTwo(s)
			surveytest.StartContainer(s.A, "web").Labels[project.LabelService] = "web"
		}},
		"a log viewer on external, one": {
			service: onShared + ", " + socket, networks: shared, change: addOverlay("shared", "10.64.0.0/20", true),
			want: second + `service "web" mounts docker.sock`,
		},
		"behind a proxy on external, one": {
			service: onShared + ", " + routed, networks: shared, change: addOverlay("shared", "10.64.0.0/20", true),
			want: `refuse service "web": the external network shared has one interface`,
		},
		"second host has the subnet": {one: true, want: "to move the network from 172.18.0.0/16 to a free subnet", change: func(s *surveytest.Site) {
			hasOne(s)
			addBridge(s.B, "wiki_default", "172.18.0.0/16")
		}},
	} {
		s := surveytest.NewSite()
		if test.change != nil {
			test.change(s)
		}
		hosts := "a web;b web"
		if strings.Contains(test.service, "ipv4_address") { // such a service has one host
			hosts = "a web"
		}
		if test.line != "" {
			hosts += ";network default: " + test.line
		}
		service := strings.TrimSuffix("image: x, "+test.service, ", ")
		p := surveytest.Place(t, projecttest.Load(t, "services: {web: {"+service+"}}\nnetworks: {"+test.networks+"}"), hosts)

		if test.want == "" {
			test.want = "refuse <nil>"
		}
		wantVerdict(t, name, p, s, test.want)
		if got := ChooseOverrides(p, s.Survey, plan.Request{}).HasOneInterface("default"); got != test.one {
			t.Errorf("%s: one interface is %t", name, got)
		}
	}
}

func TestChoiceOfSubnet(t *testing.T) {
	recorded := func(s *surveytest.Site) {
		s.Record = versions.NewRecord()
		s.Record.Subnets = map[string][]netip.Prefix{"app_default": {netip.MustParsePrefix("10.64.0.0/20")}}
	}

	for name, test := range map[string]struct {
		change func(*surveytest.Site)
		// want contains the first subnet that the daemon is to try.
		want, hosts string
	}{
		"new":    {change: func(*surveytest.Site) {}, want: "172.16.128.0/17"},
		"bridge": {change: func(s *surveytest.Site) { addBridge(s.A, "app_default", "172.18.0.0/16") }, want: "172.18.0.0/16"},
		"bridge, taken elsewhere": {want: "172.16.128.0/17", change: func(s *surveytest.Site) {
			addBridge(s.A, "app_default", "172.18.0.0/16")
			addBridge(s.B, "wiki_default", "172.18.0.0/16")
		}},
		"bridge, two interfaces": {
			change: func(s *surveytest.Site) { addBridge(s.A, "app_default", "172.18.0.0/16") },
			want:   "172.16.128.0/17", hosts: ";network default: two_interfaces",
		},
		"after down":        {change: recorded, want: "10.64.0.0/20"},
		"after down, taken": {change: func(s *surveytest.Site) { recorded(s); addOverlay("other", "10.64.0.0/20", false)(s) }, want: "172.16.128.0/17"},
		"site has the upper half": {want: "172.16.0.0/17", change: func(s *surveytest.Site) {
			s.B.Routes = []survey.Route{{Prefix: netip.MustParsePrefix("172.16.128.0/17")}, {Prefix: netip.MustParsePrefix("128.0.0.0/1")}}
		}},
		"Docker's pool": {want: "10.200.224.0/19", change: func(s *surveytest.Site) {
			s.B.AddressPools = []dockerapi.AddressPool{{Base: netip.MustParsePrefix("10.200.0.0/16"), Size: 26}}
		}},
	} {
		s := surveytest.NewSite()
		test.change(s)
		p := surveytest.Place(t, projecttest.Load(t, "services: {web: {image: x}}"), "a web;b web"+test.hosts)
		planned := Up(p, s.Survey, plan.Request{Services: p.All()})

		var got netip.Prefix
		for _, action := range planned.Actions {
			if create, isCreate := action.(plan.CreateNetwork); isCreate && len(create.PreferredSubnets) > 0 {
				got = create.PreferredSubnets[0]
			}
		}
		if want := netip.MustParsePrefix(test.want); !want.Contains(got.Addr()) || got.Bits() < want.Bits() || planned.Err() != nil {
			t.Errorf("%s: got %s, want a subnet of %s", name, fmt.Sprint(got, planned.Err()), want)
		}
	}
}
