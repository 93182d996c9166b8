package project

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

func TestWhichNetworksTheProjectCreates(t *testing.T) {
	p := mustPlace(t, projecttest.Load(t, `
services: {web: {image: x, networks: [plain, own, theirs, bridge, macvlan]}}
networks:
  plain: {}
  unused: {}
  own: {driver: dnet, driver_opts: {network: front, driver: overlay, subnet: 10.9.0.0/24, mtu: "1400"}}
  theirs: {driver: dnet, driver_opts: {network: shared}}
  bridge: {driver: dnet, driver_opts: {network: near, driver: bridge}}
  macvlan: {driver: macvlan, driver_opts: {network: lan}}`), "a")

	projecttest.Prints(t, "the overlays", p.DeclaredOverlays, "map[own:front plain:app_plain theirs:shared]")

	for key, want := range map[string]bool{"plain": true, "own": true, "unused": false, "theirs": false, "bridge": false, "macvlan": false} {
		if _, isOwn := p.NetworkOf(key, true); isOwn != want {
			t.Errorf("the project creates an overlay for %s: %t", key, isOwn)
		}
	}

	create, _ := p.NetworkOf("own", true)
	projecttest.Prints(t, "the options", create.DriverOpts, "map[encrypted:true mtu:1400]")
}

// Otherwise a host could give a service's fixed address to another container.
func TestDynamicAddressesAvoidTheFixedOnes(t *testing.T) {
	for _, test := range []struct{ subnet, address, want string }{
		{"10.9.0.0/24", "", ""},
		{"10.9.0.0/24", "10.8.0.5", ""},
		{"10.9.0.0/24", "10.9.0.5", "10.9.0.128/25"},
		{"10.9.0.0/24", "10.9.0.200", "10.9.0.0/25"},
		{"10.9.0.0/22", "10.9.0.5", "10.9.2.0/23"},
		{"10.9.0.0/26", "10.9.0.5", "10.9.0.32/27"},
		{"10.9.0.0/27", "10.9.0.5", ""}, // a smaller range would soon run out
	} {
		p := mustPlace(t, projecttest.Load(t, "services: {db: {image: x, networks: {n: {ipv4_address: '"+test.address+"'}}}}\n"+
			"networks: {n: {ipam: {config: [{subnet: "+test.subnet+"}]}}}"), "a")

		if create, _ := p.NetworkOf("n", false); create.IPv4Conf[0].SubPool != test.want {
			t.Errorf("%+v: the range is %q", test, create.IPv4Conf[0].SubPool)
		}
	}
}

func TestOverlayIgnoresADisabledFamily(t *testing.T) {
	p := mustPlace(t, projecttest.Load(t, `
services:
  db:
    image: x
    networks:
      four: {ipv4_address: 10.9.0.1, ipv6_address: "fd00:4::5"}
      six: {ipv4_address: 10.8.0.5, ipv6_address: "fd00:6::5"}
      macvlan: {ipv6_address: "fd00:7::5"}
networks:
  four: {ipam: {config: [{subnet: 10.9.0.0/24, ip_range: 10.9.0.0/25}, {subnet: "fd00:4::/64"}]}}
  six: {enable_ipv4: false, enable_ipv6: true, ipam: {config: [{subnet: 10.8.0.0/24}, {subnet: "fd00:6::/64"}]}}
  macvlan: {driver: macvlan}`), "a")

	for key, want := range map[string]string{"four": "[10.9.0.1]", "six": "[fd00:6::5]", "macvlan": "[fd00:7::5]"} {
		projecttest.Prints(t, "the addresses on "+key, p.FixedAddresses(p.Services["db"], key), want)
	}

	projecttest.Prints(t, "the subnets of four", p.FixedSubnets("four"), "[10.9.0.0/24]")
	projecttest.Prints(t, "the subnets of six", p.FixedSubnets("six"), "[fd00:6::/64]")
	projecttest.Prints(t, "the service at the gateway", p.FindServiceAtGateway("four"), "db")
}

func TestServicesThatDependOnTheirInterfaces(t *testing.T) {
	for keys, want := range map[string]struct{ leavesPort, managesNetwork bool }{
		"labels: {team: shop}":                          {},
		"labels: {traefik.enable: 'true'}":              {leavesPort: true},
		"labels: {traefik.enable: 'false'}":             {},
		"labels: {traefik.http.routers.r.tls: 'false'}": {leavesPort: true},

		"labels: {traefik.http.services.s.loadbalancer.server.port: '80'}": {},

		"environment: {VIRTUAL_HOST: shop}":                   {leavesPort: true},
		"environment: {VIRTUAL_HOST: shop, VIRTUAL_PORT: 80}": {},

		"privileged: true":         {managesNetwork: true},
		"cap_add: [cap_net_admin]": {managesNetwork: true},
		"cap_add: [ALL]":           {managesNetwork: true},
		"cap_add: [NET_RAW]":       {},
	} {
		p := mustPlace(t, projecttest.Load(t, "services: {web: {image: x, "+keys+"}}"), "a")

		if s := p.Services["web"]; p.LeavesPortToProxy(s) != want.leavesPort || ManagesNetwork(s) != want.managesNetwork {
			t.Errorf("%s leaves its port to a proxy: %t, and manages its network: %t", keys, p.LeavesPortToProxy(s), ManagesNetwork(s))
		}
	}
}

func TestLabelNamesAServiceWithOrWithoutItsNetwork(t *testing.T) {
	for label, want := range map[string]bool{"web": true, "web.front": true, "web.back": false, "": false} {
		if got := NamesService(label, "web", "front"); got != want {
			t.Errorf("%q names web on front: %t", label, got)
		}
	}
}
