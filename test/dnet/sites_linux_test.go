package dnet

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// Routes to containers come before a VPN's routing rule while there is one. Doctor names a rule for the tunnel itself, and its fix works.
func TestVPNRules(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	one, two := hosts[0], hosts[1]
	one.dnet("network", "create", "--driver", "overlay", "--internal", "app")
	one.serve("app", "db")
	two.connect("app", "web")
	two.await("the other host", func() error { return two.fetch("web", "db") }, two.daemon.log)
	run(t, two.host, "sh", "-ec", `ip link add vpn0 up type veth peer name vpn1; ip link set vpn1 up; ip address add fd7a::2/128 dev vpn0 nodad
		ip -6 route add default dev vpn0 table 52; ip -6 rule add pref 5270 lookup 52`)
	rules := func(want bool) {
		t.Helper()
		two.await(fmt.Sprint("rules of ours: ", want), func() error {
			if all := run(t, two.host, "ip", "-6", "rule"); strings.Contains(all, "5269:") != want {
				return errors.New(all)
			}
			return nil
		}, two.daemon.log)
	}
	rules(true)
	run(t, two.host, "ip", "-6", "rule", "del", "pref", "5269") // as systemd-networkd does when it starts
	two.await("the other host beside the VPN", func() error { return two.fetch("web", "db") }, two.daemon.log)
	run(t, two.host, "ip", "-6", "rule", "del", "pref", "5270")
	rules(false)

	run(t, two.host, "ip", "-6", "rule", "add", "pref", "5270", "to", "fd48:abaf:7437::/48", "lookup", "52")
	two.reaches("web", one.address("app", "db"), false)
	out, _ := two.try("doctor")
	fix := regexp.MustCompile(`by link "vpn0".*\s+fix: (.*)`).FindStringSubmatch(out)
	if fix == nil {
		t.Fatalf("doctor says\n%s", out)
	}
	run(t, two.host, "sh", "-ec", fix[1])
	two.await("the other host after the fix", func() error { return two.fetch("web", "db") }, two.daemon.log)
}

// A VPN that takes the default route, as wg-quick does, changes neither a host's address in the cluster nor its MTU.
func TestVPNKeepsAddress(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	for _, m := range hosts {
		run(t, m.host, "sh", "-ec", `ip link add vpn mtu 1420 up type veth peer name far; ip link set far up; ip address add 10.99.0.1/32 dev vpn
			ip route add default dev vpn table 51820; ip rule add not fwmark 51820 table 51820; ip rule add table main suppress_prefixlength 0
			ip link set eth0 mtu 1480`)
	}
	hosts[1].says("rack1 192.0.2.1 1480 rack2 192.0.2.2 1480", "cluster", "ls", "--format", "{{.Name}} {{.Address}} {{.MTU}}")
}
