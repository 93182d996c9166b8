package cni

import (
	"fmt"
	"strings"
	"testing"
)

func TestStaticIPAM(t *testing.T) {
	const hole = `, "addresses": [{"address": "10.0.0.53/24", "gateway": "10.0.0.9"}]`
	for _, c := range []struct{ ipam, others, args, says string }{
		{ipam: hole, says: "[{10.0.0.0/24 10.0.0.53/32 10.0.0.9 map[] }] 10.0.0.53 "},
		{ipam: `, "addresses": [{"address": "fd00::53/64"}, {"address": "10.0.0.53/24"}]`, says: "10.0.0.53 fd00::53"},
		{ipam: hole, others: `, "network": "lan"`, says: "[{10.0.0.0/24  10.0.0.9 map[] }] 10.0.0.53 "},
		{ipam: hole, others: `, "runtimeConfig": {"ips": ["10.0.0.54/24"]}`, says: "10.0.0.53/32 10.0.0.9 map[] }] 10.0.0.54 "},
		{ipam: hole + `, "dns": {"nameservers": ["10.0.0.2"]}`, says: "[10.0.0.2] []"},
		{ipam: hole + `, "dns": {"nameservers": ["10.0.0.2"]}`, others: `, "dns": {"nameservers": ["10.0.0.3"]}`, says: `[10.0.0.3] [key "ipam.dns" is ignored`},
		{others: `, "runtimeConfig": {"ips": ["10.1.0.54/16"]}`, args: "IP=10.2.0.1/24", says: "[{10.1.0.0/16   map[] }] 10.1.0.54 "},
		{others: `, "args": {"cni": {"ips": ["10.1.0.54/16"]}}`, says: "[{10.1.0.0/16   map[] }] 10.1.0.54 "},
		{args: "IP=10.2.0.7/24;GATEWAY=10.2.0.9", says: "[{10.2.0.0/24  10.2.0.9 map[] }] 10.2.0.7 invalid IP [] []"},
		{ipam: hole, args: "GATEWAY=10.0.0.8", says: `GATEWAY "10.0.0.8" of CNI_ARGS is ignored`},
		{says: "no address"},
		{args: "IP=10.2.0.7", says: "prefix length"},
		{ipam: `, "addresses": [null]`, says: "prefix length"},
		{ipam: `, "addresses": [{"address": "10.0.0.53/24", "gateway": "10.1.0.1"}]`, says: "want another address in the subnet"},
		{ipam: `, "addresses": [{"address": "10.0.0.53/24"}, {"address": "10.1.0.53/24"}]`, says: "several addresses"},
		{ipam: `, "addresses": [{"address": "10.0.0.53/24", "gw": "10.0.0.1"}]`, says: `"ipam.addresses.gw"`},
		{ipam: hole + `, "subnet": "10.0.0.0/24"`, says: "unknown key"},
	} {
		conf, err := decoded(t, commandAdd, c.args, `, "driver": "macvlan", "master": "eth0", "ipam": {"type": "static"`+c.ipam+"}"+c.others)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(conf.network.Subnets, conf.attachment.ipv4, conf.attachment.ipv6, conf.dns.Nameservers, conf.notes)
		}
		if !strings.Contains(got, c.says) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
	if conf, err := decoded(t, commandStatus, "", `, "ipam": {"type": "static", "routes": [{"dst": "0.0.0.0/0", "gw": "10.0.0.1"}]}`); err != nil || !conf.network.anySubnet {
		t.Errorf("STATUS needs an address: %v", err)
	}
}
