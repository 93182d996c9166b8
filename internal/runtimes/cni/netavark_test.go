package cni

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestNetavarkNetworks: what podman records of a network is what the daemon is asked for.
func TestNetavarkNetworks(t *testing.T) {
	for text, want := range map[string]network{
		`{"name": "app"}`: {Name: "app", Driver: "bridge", IPv4: true, Options: map[string]string{}},
		`{"name": "app", "ipv6_enabled": true, "internal": true, "network_interface": "br9", "options": {"mtu": "1400", "a": "b"}}`: {
			Name: "app", Driver: "bridge", IPv4: true, IPv6: true, Internal: true, Options: map[string]string{optBridge: "br9", optMTU: "1400", "a": "b"},
		},
		`{"name": "app", "network_interface": "eth0", "options": {"driver": "macvlan", "network": "lan", "socket": "/s"}}`: {
			Name: "lan", Driver: "macvlan", IPv4: true, Options: map[string]string{"parent": "eth0"},
		},
		// As podman writes --ip-range 10.5.0.128/25, and a range from the first address to the last.
		`{"name": "app", "subnets": [{"subnet": "fd05::/64"}, {"subnet": "10.5.0.0/24", "gateway": "10.5.0.3", "lease_range": {"start_ip": "10.5.0.129", "end_ip": "10.5.0.255"}},
		  {"subnet": "10.6.0.0/24", "lease_range": {"start_ip": "10.6.0.1", "end_ip": "10.6.0.254"}}]}`: {
			Name: "app", Driver: "bridge", IPv4: true, IPv6: true, Options: map[string]string{},
			Subnets: []subnet{{Subnet: "10.5.0.0/24", Range: "10.5.0.128/25", Gateway: "10.5.0.3"}, {Subnet: "10.6.0.0/24"}, {Subnet: "fd05::/64"}},
		},
	} {
		var in netavarkNetwork
		if err := json.Unmarshal([]byte(text), &in); err != nil {
			t.Fatal(err)
		}
		c, err := in.configuration()
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if diff := cmp.Diff(want.text(), c.network.text()); diff != "" {
			t.Errorf("%s: %s", text, diff)
		}
	}
}

// FuzzNetavark: whatever comes in is refused, or is a network and an attachment that can be asked for.
func FuzzNetavark(f *testing.F) {
	f.Add(`{"container_id": "c1", "container_name": "web", "port_mappings": [{"container_port": 80, "host_ip": "", "host_port": 8080, "protocol": "tcp,udp", "range": 2}],
		"network": {"name": "app"}, "network_options": {"interface_name": "eth0", "static_ips": ["10.0.0.2"], "aliases": ["a"]}}`)
	f.Add(`{"container_id": "c1", "container_name": "web", "network": {"name": "app", "subnets": [{"subnet": "::/0", "lease_range": {"end_ip": "::"}}]}, "network_options": {"interface_name": "eth0"}}`)
	f.Fuzz(func(t *testing.T, text string) {
		in, err := decodeContainer([]byte(text))
		if err != nil {
			return
		}
		c, err := in.configuration("/run/netns/c1")
		if err != nil {
			return
		}
		if _, err := json.Marshal(c.network.create()); err != nil || c.attachment.container == "" || c.socket == "" {
			t.Errorf("%+v: %v", c, err)
		}
	})
}
