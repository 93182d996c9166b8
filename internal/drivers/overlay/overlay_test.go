package overlay_test

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/netstate"
)

func network(options map[string]string) *cnm.Network {
	return &cnm.Network{ID: "0123456789abcdef", Name: "app", Driver: "overlay", EnableIPv4: true, TunnelID: 5000, Options: options}
}

// parts returns what a network and an endpoint need, a line each.
func parts(t *testing.T, self cnm.Self, n *cnm.Network) string {
	t.Helper()
	d := &overlay.Driver{}
	ep := &cnm.Endpoint{ID: "fedcba9876543210", NetworkID: n.ID, IPv4: netip.MustParsePrefix("10.0.0.2/24"), Interface: "eth0"}
	if err := d.Endpoint(&self, n, ep); err != nil {
		t.Fatal(err)
	}
	own, err := d.Network(&self, n)
	if err != nil {
		t.Fatal(err)
	}
	attached, err := d.Attach(&self, n, ep, &cnm.Sandbox{Namespace: cnm.Namespace{Kind: cnm.Own, Path: "/ns"}})
	if err != nil {
		t.Fatal(err)
	}
	if ep.SeeksGateway == n.Internal {
		t.Errorf("internal %t, seeks a gateway %t", n.Internal, ep.SeeksGateway)
	}
	return netstate.Diff(nil, append(own, attached...)).String()
}

func wireGuard() []cnm.WireGuardLink {
	return []cnm.WireGuardLink{{Name: "wg-1", Address: netip.MustParseAddr("fd00::1")}}
}

func at(address string, mtu int) cnm.Underlay {
	return cnm.Underlay{Address: netip.MustParseAddr(address), MTU: mtu}
}

func TestParts(t *testing.T) {
	for _, test := range []struct {
		config  cnm.Self
		options map[string]string
		want    []string
	}{
		{
			cnm.Self{Underlay: at("192.0.2.1", 0)}, nil,
			[]string{
				"link br-0123456789ab bridge mac", "link vx-0123456789ab vxlan id 5000 port 4788 local 192.0.2.1 master br-0123456789ab mtu 1450",
				"link vethfedcba98765 veth peer eth0 in /ns master br-0123456789ab mtu 1450", "add tunneled 5000 port 4788",
				"add sender vethfedcba98765 02:42:0a:00:00:02 10.0.0.2", "add addr 10.0.0.2/24 dev eth0",
			},
		},
		{cnm.Self{Underlay: at("2001:db8::1", 9000)}, nil, []string{"local 2001:db8::1", "mtu 8930", " hairpin", "add relay vx-0123456789ab"}},
		{cnm.Self{Underlay: at("192.0.2.1", 0)}, map[string]string{"com.docker.network.driver.mtu": "1300"}, []string{"mtu 1300"}},
		{
			cnm.Self{Underlay: at("192.0.2.1", 0), WireGuard: wireGuard()}, map[string]string{"encrypted": ""},
			[]string{
				"link wg-1 wireguard mtu 1570 noipv6", "vxlan id 5000 port 4788 local :: master br-0123456789ab mtu 1370",
				"add tunneled 5000 port 4788 encrypted", "add encrypting wg-1", "add addr fd00::1/128 dev wg-1", "add route " + netstate.EncryptedHosts().String() + " dev wg-1 only",
			},
		},
		{cnm.Self{Underlay: at("2001:db8::1", 0), WireGuard: wireGuard()}, map[string]string{"encrypted": "true"}, []string{"wireguard mtu 1570", "mtu 1338"}},
		{cnm.Self{Underlay: cnm.Underlay{Address: netip.MustParseAddr("192.0.2.1"), MTU: 1492}, WireGuard: wireGuard()}, map[string]string{"encrypted": ""}, []string{"wireguard mtu 1570", "mtu 1354"}},
		{cnm.Self{Underlay: at("192.0.2.1", 0), WireGuard: wireGuard()}, map[string]string{"encrypted": "false"}, []string{"local 192.0.2.1", "mtu 1450"}},
	} {
		got := parts(t, test.config, network(test.options))
		for _, want := range test.want {
			if !strings.Contains(got, want) {
				t.Errorf("%+v with options %v: there is no %q in\n%s", test.config, test.options, want, got)
			}
		}
	}
}

func TestPlan(t *testing.T) {
	d, self := &overlay.Driver{}, cnm.Self{}
	const id = "com.docker.network.driver.overlay.vxlanid_list"
	if plan, err := d.Plan(network(map[string]string{id: "4097"})); err != nil || !plan.Tunnel || plan.TunnelID != 4097 {
		t.Errorf("plan %+v, %v", plan, err)
	}
	for _, options := range []map[string]string{{id: "0"}, {id: "16777216"}, {id: "1,2"}, {"encrypted": "perhaps"}, {"mut": "1400"}} {
		if _, err := d.Plan(network(options)); !errors.Is(err, cnm.Invalid) {
			t.Errorf("options %v: %v, want invalid", options, err)
		}
	}
	if _, err := d.Network(&self, network(nil)); !errors.Is(err, cnm.Unsupported) {
		t.Errorf("without an address of the host: %v, want unsupported", err)
	}
	refused := cnm.E("", cnm.Unsupported, errors.New("no keys"))
	self = cnm.Self{Underlay: at("192.0.2.1", 0), NoWireGuard: refused}
	if _, err := d.Network(&self, network(map[string]string{"encrypted": ""})); !errors.Is(err, refused) {
		t.Errorf("a host that cannot encrypt: %v, want %v", err, refused)
	}
	if _, err := d.Network(&self, network(nil)); err != nil {
		t.Errorf("a host that cannot encrypt, and a network that is not encrypted: %v", err)
	}
	host := &cnm.Sandbox{Namespace: cnm.Namespace{Kind: cnm.HostNamespace}}
	if _, err := d.Attach(&self, network(nil), &cnm.Endpoint{ID: "1"}, host); !errors.Is(err, cnm.Forbidden) {
		t.Errorf("in the host's namespace: %v, want forbidden", err)
	}
}

// TestOfClusterManager: a network that a cluster's manager has made is one with Docker Engines, whose packets are as long.
func TestOfClusterManager(t *testing.T) {
	const option = "com.docker.network.driver.mtu"
	host := cnm.Self{SwarmAddress: netip.MustParseAddr("192.0.2.1"), SAs: []netstate.SAPair{{Local: netip.MustParseAddr("192.0.2.1"), Remote: netip.MustParseAddr("192.0.2.2")}}}
	for _, test := range []struct {
		options map[string]string
		want    []string
	}{
		{nil, []string{"port 4789 local 192.0.2.1 master", "mtu 1450", "add tunneled 5000 port 4789\n"}},
		{map[string]string{option: "9000"}, []string{"mtu 8950"}},
		{map[string]string{"encrypted": ""}, []string{"local 192.0.2.1 by channels master", "mtu 1424", "add tunneled 5000 port 4789 channeled\n", "add channel 192.0.2.1 to 192.0.2.2"}},
		{map[string]string{"encrypted": "false", option: "9001"}, []string{"mtu 8924", "channeled"}},
	} {
		n := network(test.options)
		n.Dynamic = true
		got := parts(t, host, n)
		for _, want := range test.want {
			if !strings.Contains(got, want) {
				t.Errorf("options %v: there is no %q in\n%s", test.options, want, got)
			}
		}
	}
	n := network(map[string]string{"encrypted": ""})
	n.Dynamic = true
	if _, err := new(overlay.Driver).Network(&cnm.Self{SwarmAddress: netip.MustParseAddr("2001:db8::1")}, n); !errors.Is(err, cnm.Unsupported) {
		t.Errorf("hosts that reach each other by IPv6: %v, want unsupported", err)
	}
}

func TestNarrowPathKeepsIPv6(t *testing.T) {
	n := network(nil)
	n.EnableIPv6 = true
	if got := parts(t, cnm.Self{Underlay: at("192.0.2.1", 1280)}, n); !strings.Contains(got, "br-0123456789ab mtu 1280") {
		t.Errorf("the links are\n%s", got)
	}
}
