package foreign

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

func subnet(subnet, gateway, part string) (out httpapi.DeclaredSubnet) {
	out.Subnet = netip.MustParsePrefix(subnet)
	if gateway != "" {
		out.Gateway = netip.MustParseAddr(gateway)
	}
	if part != "" {
		out.IPRange = netip.MustParsePrefix(part)
	}
	return out
}

// TestRead has the same networks as each program writes them.
func TestRead(t *testing.T) {
	web := httpapi.DeclaredNetwork{
		Driver: "bridge", DriverOpts: map[string]string{optMTU: "1400"}, Labels: map[string]string{"a": "b"},
		IPAM: httpapi.DeclaredIPAM{Config: []httpapi.DeclaredSubnet{subnet("10.71.0.0/24", "10.71.0.1", "10.71.0.128/25")}},
	}
	back := httpapi.DeclaredNetwork{
		Driver: "bridge", Internal: true, EnableIPv6: true, IPAM: httpapi.DeclaredIPAM{Config: []httpapi.DeclaredSubnet{subnet("10.72.0.0/24", "", ""), subnet("fd72::/64", "", "")}},
	}
	lan := httpapi.DeclaredNetwork{
		Driver: "macvlan", DriverOpts: map[string]string{"parent": "eth1", "macvlan_mode": "private"}, EnableIPv4: new(bool), EnableIPv6: true,
		IPAM: httpapi.DeclaredIPAM{Config: []httpapi.DeclaredSubnet{subnet("fd73::/64", "fd73::1", "")}},
	}
	want := map[string]httpapi.DeclaredNetwork{"web": web, "back": back, "lan": lan}
	for name, text := range map[string]string{
		"docker": `[
			{"Name": "bridge", "Driver": "bridge", "IPAM": {}},
			{"Name": "web", "Scope": "local", "Driver": "bridge", "EnableIPv6": false, "Labels": {"a": "b", "dnet.owner": "x"}, "Options": {"com.docker.network.driver.mtu": "1400"},
			 "IPAM": {"Driver": "default", "Options": null, "Config": [{"Subnet": "10.71.0.0/24", "IPRange": "10.71.0.128/25", "Gateway": "10.71.0.1"}]}, "Containers": {"1": {"Name": "www"}}},
			{"Name": "back", "Driver": "bridge", "EnableIPv4": true, "EnableIPv6": true, "Internal": true, "IPAM": {"Driver": "default", "Config": [{"Subnet": "10.72.0.0/24"}, {"Subnet": "fd72::/64"}]}},
			{"Name": "lan", "Driver": "macvlan", "EnableIPv4": false, "EnableIPv6": true, "Options": {"parent": "eth1", "macvlan_mode": "private"},
			 "IPAM": {"Config": [{"Subnet": "fd73::/64", "Gateway": "fd73::1/64"}]}}]`,
		"netavark": `[
			{"name": "web", "driver": "bridge", "network_interface": "podman1", "dns_enabled": true, "labels": {"a": "b"}, "options": {"mtu": "1400"},
			 "subnets": [{"subnet": "10.71.0.0/24", "gateway": "10.71.0.1", "lease_range": {"start_ip": "10.71.0.129", "end_ip": "10.71.0.255"}}], "ipam_options": {"driver": "host-local"}},
			{"name": "back", "driver": "bridge", "dns_enabled": true, "internal": true, "ipv6_enabled": true, "subnets": [{"subnet": "10.72.0.0/24"}, {"subnet": "fd72::/64"}]}]
			{"name": "lan", "driver": "macvlan", "network_interface": "eth1", "options": {"mode": "private"}, "subnets": [{"subnet": "fd73::/64", "gateway": "fd73::1"}]}`,
		"cni": `
			{"cniVersion": "0.4.0", "name": "web", "args": {"podman_labels": {"a": "b"}}, "plugins": [
			 {"type": "bridge", "bridge": "cni-podman1", "isGateway": true, "ipMasq": true, "mtu": 1400, "ipam": {"type": "host-local", "routes": [{"dst": "0.0.0.0/0"}],
			  "ranges": [[{"subnet": "10.71.0.0/24", "rangeStart": "10.71.0.129", "rangeEnd": "10.71.0.255", "gateway": "10.71.0.1"}]]}},
			 {"type": "portmap"}, {"type": "firewall"}, {"type": "tuning"}]}
			{"cniVersion": "0.4.0", "name": "back", "plugins": [{"type": "bridge", "ipam": {"type": "host-local", "ranges": [[{"subnet": "10.72.0.0/24"}], [{"subnet": "fd72::/64"}]]}}]}
			{"cniVersion": "0.3.1", "name": "lan", "type": "macvlan", "master": "eth1", "mode": "private", "ipam": {"type": "host-local", "subnet": "fd73::/64", "gateway": "fd73::1"}}`,
	} {
		t.Run(name, func(t *testing.T) {
			var got Networks
			if err := got.Read("here", []byte(text)); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, got.ByName, cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{}), cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
			if notes := strings.Join(got.Notes, "\n"); (name != "docker" && notes != "") || (name == "docker" && notes != `network "bridge": skipped: it is predefined, and dnet has its own`) {
				t.Errorf("notes: %s", notes)
			}
		})
	}
}

// TestNotes: what cannot be carried over is said, and the rest comes.
func TestNotes(t *testing.T) {
	for text, says := range map[string]string{
		`{"Name": "a", "Driver": "weave", "IPAM": {}}`:                           `network "a": skipped: driver "weave" is not supported`,
		`{"Name": "a", "Driver": "overlay", "Ingress": true, "IPAM": {}}`:        "skipped: Docker creates it for swarm mode",
		`{"Name": "a", "Driver": "null", "ConfigOnly": true, "IPAM": {}}`:        "config-only network",
		`{"name": "a", "driver": "macvlan", "ipam_options": {"driver": "mine"}}`: `skipped: IPAM driver "mine" is not supported`,
		`{"name": "a", "driver": "bridge", "dns_enabled": false}`:                "resolve each other by name, although dns_enabled is false",
		`{"name": "a", "driver": "bridge", "dns_enabled": true, "subnets": [{"subnet": "10.0.0.0/24", "lease_range": {"start_ip": "10.0.0.10", "end_ip": "10.0.0.99"}}]}`: "addresses are allocated from 10.0.0.32/27, because the range from 10.0.0.10 to 10.0.0.99 is not a subnet",
		" ": "here: has no networks",
	} {
		var got Networks
		if err := got.Read("here", []byte(text)); err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		notes := strings.Join(got.Notes, "\n")
		for one := range strings.SplitSeq(says, "|") {
			if !strings.Contains(notes, one) {
				t.Errorf("%s: %q is not in %q", text, one, notes)
			}
		}
		if left := strings.Contains(notes, "skipped") || text == " "; left != (len(got.ByName) == 0) {
			t.Errorf("%s: networks %v", text, got.ByName)
		}
	}
}

func TestOptions(t *testing.T) {
	for text, want := range map[string]map[string]string{
		`{"name": "a", "driver": "bridge", "network_interface": "br-mine", "dns_enabled": true}`:                                                 {optBridge: "br-mine"},
		`{"name": "a", "driver": "bridge", "network_interface": "podmanish0", "dns_enabled": true}`:                                              {optBridge: "podmanish0"},
		`{"name": "a", "plugins": [{"type": "bridge", "isDefaultGateway": true}]}`:                                                               {optMasquerade: "false"},
		`{"Name": "a", "Driver": "overlay", "IPAM": {}, "Options": {"encrypted": "", "com.docker.network.driver.overlay.vxlanid_list": "4097"}}`: {},
	} {
		var got Networks
		if err := got.Read("here", []byte(text)); err != nil {
			t.Errorf("%s: %v", text, err)
		} else if diff := cmp.Diff(want, got.ByName["a"].DriverOpts); diff != "" {
			t.Errorf("%s: -want +got:\n%s", text, diff)
		}
	}
	var got Networks
	if err := got.Read("here", []byte(`{"name": "a", "driver": "ipvlan", "options": {"mode": "l3"}, "network_interface": "lo", "subnets": [{"subnet": "10.0.0.0/24", "gateway": "10.0.0.1"}]}`)); err != nil || got.ByName["a"].IPAM.Config[0].Gateway.IsValid() {
		t.Errorf("a gateway in mode l3: %+v %v", got, err)
	}
}

func TestRefuses(t *testing.T) {
	for text, says := range map[string]string{
		"name: web":                              "here: invalid JSON",
		"[]\n[\n{,}]":                            "invalid JSON: line 3",
		`["web"]`:                                "want objects with networks",
		`{"Id": "1", "Config": {}, "State": {}}`: "unknown network format (its keys are Config, Id, State)",
		`{"Name": "a", "Driver": "bridge", "IPAM": {"Config": [{"Subnet": "x"}]}}`:                                                                                      `here: network "a": subnet "x"`,
		`{"Name": "a", "Driver": "bridge", "IPAM": {"Config": [{"Subnet": "10.0.0.0/24", "Gateway": "x"}]}}`:                                                            `gateway "x"`,
		`{"Name": "a", "Driver": "bridge", "IPAM": {"Config": [{"Subnet": "10.0.0.0/24", "IPRange": "x"}]}}`:                                                            `range "x"`,
		`{"Name": "a", "Driver": "bridge", "IPAM": {"Config": [{"Subnet": "10.0.0.0/24", "AuxiliaryAddresses": {"n": "x"}}]}}`:                                          `auxiliary address "x"`,
		`{"name": "a", "driver": "bridge", "dns_enabled": true, "subnets": [{"subnet": "10.0.0.0/24", "lease_range": {"start_ip": "10.0.1.1"}}]}`:                       "is not in 10.0.0.0/24",
		`{"name": "a", "driver": "bridge", "dns_enabled": true, "subnets": [{"subnet": "10.0.0.0/24", "lease_range": {"start_ip": "10.0.0.9", "end_ip": "10.0.0.8"}}]}`: "from 10.0.0.9 to 10.0.0.8",
		`{"name": "a", "plugins": []}`:                    "has no plugins",
		`{"name": null, "plugins": [{"type": "bridge"}]}`: "has no name",
		`{"Name": "a", "Driver": "bridge", "IPAM": {}} {"name": "a", "driver": "bridge", "dns_enabled": true}`: `network "a": already defined in here`,
	} {
		var got Networks
		if err := got.Read("here", []byte(text)); !errors.Is(err, cnm.Invalid) || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: got %v, want %s", text, err, says)
		}
	}
}

// TestSettings: what is off stays off, and DHCP stays DHCP.
func TestSettings(t *testing.T) {
	dhcp := httpapi.DeclaredNetwork{Driver: "macvlan", DriverOpts: map[string]string{optParent: "eth1"}, IPAM: httpapi.DeclaredIPAM{Driver: "dhcp"}}
	four := httpapi.DeclaredIPAM{Config: []httpapi.DeclaredSubnet{subnet("10.5.0.0/24", "", "")}}
	for _, test := range []struct {
		text string
		want httpapi.DeclaredNetwork
	}{
		{`{"name": "a", "driver": "macvlan", "network_interface": "eth1", "ipam_options": {"driver": "dhcp"}}`, dhcp},
		{`{"name": "a", "plugins": [{"type": "macvlan", "master": "eth1", "ipam": {"type": "dhcp"}}]}`, dhcp},
		{
			`{"Name": "a", "Driver": "bridge", "EnableIPv6": false, "IPAM": {"Config": [{"Subnet": "10.5.0.0/24"}, {"Subnet": "fd05::/64"}]}}`,
			httpapi.DeclaredNetwork{Driver: "bridge", IPAM: four},
		},
		{
			`{"name": "a", "plugins": [{"type": "bridge", "isGateway": false, "ipam": {"type": "host-local", "subnet": "10.5.0.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}`,
			httpapi.DeclaredNetwork{Driver: "bridge", IPAM: four, Internal: true},
		},
	} {
		var got Networks
		err := got.Read("here", []byte(test.text))
		if diff := cmp.Diff(test.want, got.ByName["a"], cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{}), cmpopts.EquateEmpty()); err != nil || diff != "" {
			t.Errorf("%s: %v\n%s", test.text, err, diff)
		}
	}
}

// FuzzRead: any input gives networks, notes, or a short error that names the file.
func FuzzRead(f *testing.F) {
	f.Add(`[{"Name":"a","Driver":"bridge","IPAM":{"Config":[{"Subnet":"10.0.0.0/24","IPRange":"10.0.0.0/25"}]}}]`)
	f.Add(`{"name":"a","driver":"bridge","dns_enabled":true,"subnets":[{"subnet":"10.0.0.0/24","lease_range":{"start_ip":"10.0.0.9"}}]}`)
	f.Add(`{"name":"a","plugins":[{"type":"bridge","ipam":{"type":"host-local","subnet":"fd00::/64","rangeEnd":"fd00::9"}}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		var got Networks
		switch err := got.Read("here", []byte(text)); {
		case err == nil && len(got.ByName)+len(got.Notes) == 0:
			t.Fatal("ignored without a note")
		case err != nil && (!errors.Is(err, cnm.Invalid) || !strings.HasPrefix(err.Error(), "here") || len(err.Error()) > 600):
			t.Fatal(err)
		}
	})
}

func TestCNISettingsAreImportedOrNamed(t *testing.T) {
	var got Networks
	err := got.Read("here", []byte(`{"name": "a", "plugins": [
		{"type": "bridge", "hairpinMode": true, "promiscMode": false, "macspoofchk": true, "portIsolation": true,
		 "dns": {"nameservers": ["192.0.2.53"], "search": ["example"]}, "ipam": {"type": "host-local", "subnet": "10.0.0.0/24", "resolvConf": "/x"}},
		{"type": "portmap", "capabilities": {"portMappings": true}, "conditionsV4": ["-s", "10.0.0.0/8"]},
		{"type": "firewall", "backend": ""}, {"type": "tuning", "mtu": 1300}]}`))
	if err != nil {
		t.Fatal(err)
	}
	if n := got.ByName["a"]; n.DriverOpts[optICC] != "false" || strings.Join(n.DNS, " ") != "192.0.2.53" {
		t.Errorf("network is %+v", n)
	}
	want := []string{
		`network "a": plugin "bridge": not imported: ipam.resolvConf, dns.search`,
		`network "a": plugin "portmap": not imported: conditionsV4`, `network "a": plugin "tuning" is not imported`,
	}
	if diff := cmp.Diff(want, got.Notes); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// TestRule: a setting that decides who reaches whom is imported or leaves the network out, and any other gets a note.
func TestRule(t *testing.T) {
	const ipam = `"ipam": {"type": "host-local", "subnet": "10.0.0.0/24", "routes": [%s]}`
	list := func(plugins ...string) string {
		return `{"name": "a", "plugins": [` + strings.Join(plugins, ", ") + "]}"
	}
	main := func(members, routes string) string { return "{" + members + ", " + fmt.Sprintf(ipam, routes) + "}" }
	bridge := func(members string) string {
		return main(`"type": "bridge", "isGateway": true, "ipMasq": true`+members, `{"dst": "0.0.0.0/0"}`)
	}
	podman := func(members string) string {
		return `{"name": "a", "driver": "bridge", "dns_enabled": true, "subnets": [{"subnet": "10.0.0.0/24", "gateway": "10.0.0.1"}], ` + members + "}"
	}
	for _, c := range [][2]string{
		{list(`{"type": "loopback"}`, bridge(""), `{"type": "portmap", "snat": true}`), "imported map[] none []"},
		{list(bridge(""), `{"type": "loopback"}`), "imported map[] none []"},
		{list(`{"type": "loopback"}`), `skipped: driver "loopback"`},
		{list(bridge(`, "ForceAddress": true`)), `imported map[] none [network "a": key "forceAddress" is not imported`},
		{list(bridge(`, "macspoofchk": true`)), "source_check:true"},
		{list(bridge(`, "vlan": 7`)), `skipped: key "vlan"`},
		{list(bridge(`, "vlanTrunk": [{"id": 7}]`)), `skipped: key "vlanTrunk"`},
		{list(bridge(""), `{"type": "firewall", "ingressPolicy": "same-bridge"}`), "imported map[] none []"},
		{list(bridge(""), `{"type": "firewall", "ingressPolicy": "isolated"}`), "enable_icc:false"},
		{list(bridge(""), `{"type": "bandwidth"}`), `imported map[] none [network "a": plugin "bandwidth" is not imported`},
		{list(bridge(""), `{"type": "vrf", "vrfname": "red"}`), `skipped: plugin "vrf"`},
		{list(main(`"type": "bridge", "isDefaultGateway": true, "ipMasq": true`, `{"dst": "10.9.0.0/16"}`)), "imported map[] none []"},
		{list(main(`"type": "bridge", "isGateway": true`, `{"dst": "10.9.0.0/16"}`)), "skipped: route to 10.9.0.0/16"},
		{list(main(`"type": "bridge", "isGateway": true`, `{"dst": "0.0.0.0/0", "gw": "10.0.0.9"}`)), "skipped: route to 0.0.0.0/0"},
		{list(main(`"type": "macvlan", "master": "eth0"`, `{"dst": "0.0.0.0/0"}`)), "imported map[parent:eth0] 10.0.0.1 []"},
		{list(main(`"type": "macvlan", "master": "eth0"`, `{"dst": "0.0.0.0/0", "gw": "10.0.0.9"}`)), "imported map[parent:eth0] 10.0.0.9 []"},
		{list(main(`"type": "macvlan"`, "")), "skipped: it names no parent"},
		{list(`{"type": "bridge", "ipam": {"type": "host-local", "ranges": [[{"subnet": "10.0.0.0/24"}, {"subnet": "10.0.0.0/24"}]]}}`), "only one range in 10.0.0.0/24"},
		{list(`{"type": "bridge", "ipam": {"type": "host-local", "ranges": [[{"subnet": "10.0.0.0/24"}], [{"subnet": "10.1.0.0/24"}]]}}`), "skipped: it gives"},
		{podman(`"options": {"isolate": "true"}`), `imported map[] 10.0.0.1 [network "a": option isolate=true is not imported`},
		{podman(`"options": {"colour": "blue"}`), `imported map[] 10.0.0.1 [network "a": option colour=blue is not imported`},
		{podman(`"options": {"outbound_addr4": "192.0.2.1"}`), "host_ipv4:192.0.2.1"},
		{podman(`"options": {"vrf": "red"}`), "skipped: option vrf=red"},
		{podman(`"options": {"no_default_route": "true"}`), "skipped: option no_default_route=true"},
		{podman(`"routes": [{"destination": "10.9.0.0/16", "gateway": "10.0.0.1"}]`), "imported map[com.docker.network.routes:10.9.0.0/16,10.0.0.1] 10.0.0.1 []"},
		{podman(`"routes": [{"destination": "10.9.0.0/16", "gateway": "10.0.0.9"}]`), "imported map[com.docker.network.routes:10.9.0.0/16,10.0.0.9]"},
		{
			`{"Name": "a", "Driver": "macvlan", "IPAM": {"Config": [{"Subnet": "10.0.0.0/24"}]}, "Options": {"parent": "eth0", "ipvlan_mode": "l2"}}`,
			`imported map[parent:eth0] 10.0.0.1 [network "a": option ipvlan_mode=l2 is not imported`,
		},
		{onParent("macvlan", `"IPRange": "10.0.0.64/26"`, "", ""), "imported map[parent:eth0] 10.0.0.64 []"},
		{onParent("macvlan", `"Gateway": "10.0.0.254"`, "", ""), "imported map[parent:eth0] 10.0.0.254 []"},
		{onParent("macvlan", `"AuxiliaryAddresses": {"router": "10.0.0.1"}`, "", ""), "imported map[parent:eth0] none []"},
		{onParent("macvlan", `"IPRange": ""`, "", `"Status": {"IPAM": {}},`), "imported map[parent:eth0] none []"}, // Docker 29
		{onParent("ipvlan", `"IPRange": ""`, "", ""), "imported map[parent:eth0] 10.0.0.1 []"},
		{onParent("ipvlan", `"IPRange": ""`, `"ipvlan_mode": "l3",`, ""), "imported map[ipvlan_mode:l3 parent:eth0] none []"},
	} {
		var all Networks
		err := all.Read("here", []byte(c[0]))
		got := fmt.Sprint(all.Notes)
		n, imported := all.ByName["a"]
		if imported {
			got = fmt.Sprint("imported ", n.DriverOpts, n.IPAM.Config[0].Gateway, all.Notes)
			got = strings.Replace(got, netip.Addr{}.String(), "none", 1)
		}
		if err != nil || !strings.Contains(got, c[1]) || imported == strings.HasPrefix(c[1], "skipped") {
			t.Errorf("%s:\n got %s, %v\nwant %s", c[0], got, err, c[1])
		}
	}
}

func TestStaticIPAM(t *testing.T) {
	read := func(members string) (all Networks, err error) {
		err = all.Read("here", []byte(`{"cniVersion": "1.0.0", "name": "a", "type": "macvlan", "master": "eth0", "ipam": {"type": "static", `+members+"}}"))
		return all, err
	}
	all, err := read(`"addresses": [{"address": "10.0.0.53/24", "gateway": "10.0.0.9"}, {"address": "fd00::53/64"}], "dns": {"nameservers": ["10.0.0.2"]}`)
	want := []httpapi.DeclaredSubnet{subnet("10.0.0.0/24", "10.0.0.9", "10.0.0.53/32"), subnet("fd00::/64", "", "fd00::53/128")}
	if n := all.ByName["a"]; err != nil || fmt.Sprint(n.IPAM.Config, n.DNS, all.Notes) != fmt.Sprint(want, " [10.0.0.2] []") || !n.EnableIPv6 {
		t.Errorf("got %+v, %v", all, err)
	}
	for members, says := range map[string]string{
		`"addresses": []`:                         "skipped: its static IPAM names no address",
		`"addresses": [{"address": "10.0.0.53"}]`: "prefix length",
		`"addresses": [{"address": "10.0.0.53/24"}, {"address": "10.0.0.54/24"}]`:                     "skipped: it gives",
		`"addresses": [{"address": "10.0.0.53/24"}], "subnet": "10.1.0.0/24", "dns": {"domain": "x"}`: "not imported: ipam.subnet, ipam.dns.domain",
	} {
		if all, err := read(members); !strings.Contains(fmt.Sprint(all.Notes, err), says) {
			t.Errorf("%s: got %q, %v", members, all.Notes, err)
		}
	}
}

// onParent returns Docker's description of a network on eth0. The last three arguments are added to its subnet, to its
// options and to the network itself.
func onParent(driver, subnet, options, network string) string {
	return fmt.Sprintf(`{%s "Name": "a", "Driver": %q, "IPAM": {"Config": [{"Subnet": "10.0.0.0/24", %s}]}, "Options": {%s "parent": "eth0"}}`,
		network, driver, subnet, options)
}
