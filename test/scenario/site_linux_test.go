package scenario

import (
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/scenario/model"
)

// narrowMTU is that of PPPoE.
const narrowMTU = 1492

// local returns the address on the host's link. All hosts behind a router have the same.
func (h *host) local(ipv6 bool) netip.Addr {
	if h.Site == model.OnLAN {
		return lanAddress(h.number, ipv6)
	}
	return netip.MustParseAddr([]string{"100.64.0.10", "2001:db8:3::10"}[digit(ipv6)])
}

// addressFlag returns what the host passes to cluster init or join.
func (h *host) addressFlag() netip.Addr {
	if h.Site == model.CloudNAT {
		return lanAddress(h.number, false)
	}
	return netip.Addr{}
}

// plugIn connects the host to the LAN, directly or through a router of its own.
func (h *host) plugIn() (err error) {
	edge := h.server.Machine
	if h.Site != model.OnLAN {
		if h.router, err = testhost.Boot("sysctl -q net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0"); err != nil {
			return err
		}
		edge = h.router
	}
	if err := shell(h.lab.router, fmt.Sprintf("ip link add %s up master lan type veth peer name eth0 netns %s", h, edge.Namespace())); err != nil {
		return err
	}
	err = configure(edge, h.number, lanAddress(h.number, false), lanAddress(h.number, true), "192.0.2.254", "2001:db8::254")
	if err != nil || h.router == nil {
		return err
	}
	if err := shell(h.router, h.routerScript()); err != nil {
		return err
	}
	return configure(h.server.Machine, h.number, h.local(false), h.local(true), "100.64.0.1", "2001:db8:3::1")
}

func configure(machine *testhost.Machine, number int, four, six netip.Addr, gateway4, gateway6 string) error {
	return shell(machine, fmt.Sprintf(`sysctl -q net.ipv6.conf.eth0.accept_dad=0; ip -batch - <<-end
		link set lo up
		link set eth0 address 02:00:00:00:00:0%d up
		addr add %s/24 dev eth0
		addr add %s/64 dev eth0 nodad
		route add default via %s
		route add default via %s
	end`, number, four, six, gateway4, gateway6))
}

// routerScript sets up NAT for both families. Every router forwards the published ports.
func (h *host) routerScript() string {
	forwarded, filter := "meta l4proto { tcp, udp } th dport 8000-8999", ""
	switch h.Site {
	case model.CloudNAT:
		forwarded = "meta l4proto != ipv6-icmp"
	case model.UDPBlocked:
		filter = "udp dport { 2386-2389, 4780-4789 } drop; udp sport { 2386-2389, 4780-4789 } drop;"
	}
	script := fmt.Sprintf(`ip link add inside up type veth peer name eth0 netns %s
		ip addr add 100.64.0.1/24 dev inside; ip addr add 2001:db8:3::1/64 dev inside nodad
		nft 'table inet router {
			chain in { type nat hook prerouting priority dstnat; iifname eth0 %[2]s dnat ip to %[3]s; iifname eth0 %[2]s dnat ip6 to %[4]s; }
			chain out { type nat hook postrouting priority srcnat; oifname eth0 masquerade; }
			chain own { type filter hook input priority filter; iifname eth0 meta l4proto { tcp, udp } drop; }
			chain through { type filter hook forward priority filter; %[5]s }
		}'`, h.namespace(), forwarded, h.local(false), h.local(true), filter)
	if h.Narrow {
		for _, route := range []string{"100.64.0.10 dev inside", "2001:db8:3::10 dev inside", "192.0.2.0/25 dev eth0", "2001:db8::/112 dev eth0",
			"203.0.113.0/24 via 192.0.2.254", "2001:db8:1::/64 via 2001:db8::254"} {
			script += fmt.Sprintf("\nip route add %s mtu lock %d", route, narrowMTU)
		}
	}
	return script
}

// useExitNode routes all but the lab's own ranges into a VPN that leads nowhere, by a rule before the main table.
func (h *host) useExitNode() error {
	if !h.ExitNode {
		return nil
	}
	script := "ip link add vpn up type veth peer name far; ip link set far up; ip addr add 100.100.0.1/32 dev vpn; ip addr add fd7a::1/128 dev vpn nodad"
	for _, name := range []string{model.LAN, model.Office, model.Stranger} {
		for _, prefix := range ranges[name] {
			script += "\nip route add throw " + prefix + " table 52"
		}
	}
	return shell(h.server.Machine, script+"\nfor family in -4 -6; do ip $family route add default dev vpn table 52; ip $family rule add pref 5270 lookup 52; done")
}
