package bridge_test

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// router is a host with a server on a private network behind it, which its neighbor routes to.
type router struct {
	*fixture.LAN
	t *testing.T
}

func privateServers() []string { return []string{"203.0.113.2:80", "[2001:db8:9::2]:80"} }

func newRouter(t *testing.T) router {
	t.Helper()
	r := router{fixture.NewLAN(t), t}
	private := r.Uplink(t, "private0", []string{"203.0.113.1", "2001:db8:9::1"}, []string{"203.0.113.2", "2001:db8:9::2"})
	r.Route(t, private, "0.0.0.0/0", "203.0.113.1", "eth0")
	r.Route(t, private, "::/0", "2001:db8:9::1", "eth0")
	r.Expose(t, netip.MustParsePrefix("203.0.113.0/24"))
	r.Expose(t, netip.MustParsePrefix("2001:db8:9::/64"))
	kerneltest.Serve(t, private, "private", 80)
	kerneltest.Serve(t, r.Neighbor, "neighbor", 80)
	r.sh("sysctl -qw net.ipv4.ip_forward=0 net.ipv6.conf.all.forwarding=0")
	r.wantReach(r.Host, privateServers()...)
	return r
}

func (r router) sh(script string) string {
	r.t.Helper()
	return strings.TrimSpace(fixture.Run(r.t, r.Host, "sh", "-ec", script))
}

func (r router) wantReach(from string, addresses ...string) {
	r.t.Helper()
	for _, address := range addresses {
		if _, err := kerneltest.Ask(from, "tcp", address, kerneltest.Limit); err != nil {
			r.t.Errorf("%s: %v", address, err)
		}
	}
}

func (r router) wantClosed(addresses ...string) {
	r.t.Helper()
	for _, address := range addresses {
		fixture.WantSilence(r.t, r.Neighbor, "tcp", address)
	}
}

// network creates a dual-stack network without NAT, so that only the bridge's name lets its traffic pass. It returns a container's namespace.
func (r router) network(c libnetwork.NetworkController, name string) string {
	r.t.Helper()
	n := fixture.Must[libnetwork.Network](r.t)(c.NewNetwork("bridge", name, "", libnetwork.NetworkOptionEnableIPv6(true),
		libnetwork.NetworkOptionDriverOpts(map[string]string{"com.docker.network.bridge.enable_ip_masquerade": "false"})))
	sb, ep := fixture.Published(r.t, c, n, name)
	for _, address := range fixture.BothAddresses(ep) {
		r.Expose(r.t, netip.PrefixFrom(address, address.BitLen()))
	}
	r.wantEgress(sb.Key())
	return sb.Key()
}

func (r router) wantEgress(container string) {
	r.t.Helper()
	r.wantReach(container, net.JoinHostPort(kerneltest.NeighborIPv4, "80"), net.JoinHostPort(kerneltest.NeighborIPv6, "80"))
}

func (r router) awaitTransitTables(want int) {
	r.t.Helper()
	fixture.Eventually(r.t, "the transit tables to follow", func() bool { return strings.Count(r.sh("nft list tables"), "-transit") == want })
}

func TestHostForwardsForContainersOnly(t *testing.T) {
	for _, backend := range []string{config.FirewallNFTables, config.FirewallIPTablesNFT} {
		t.Run(backend, func(t *testing.T) {
			t.Parallel()
			r := newRouter(t)
			r.sh("sysctl -qw net.ipv4.conf.all.accept_redirects=0")
			c := r.Open(t, config.OptionFirewallBackend(backend))
			container := r.network(c, "web")
			r.wantClosed(privateServers()...)

			c.Stop()
			r.wantClosed(privateServers()...)
			r.sh("nft flush ruleset")
			c = r.Open(t, config.OptionFirewallBackend(backend))
			r.wantClosed(privateServers()...)
			r.sh("nft delete table ip libnetwork-transit; nft delete table ip6 libnetwork-transit")
			r.awaitTransitTables(2)
			r.wantClosed(privateServers()...)
			r.wantEgress(container)
			fixture.WantNoDifference(t, c)

			fixture.Empty(t, c)
			r.awaitTransitTables(0)
			if got := r.sh("sysctl -n net.ipv4.ip_forward net.ipv6.conf.all.forwarding net.ipv4.conf.all.accept_redirects"); got != "0\n0\n0" {
				t.Errorf("after the last network, forwarding and accept_redirects are %q", got)
			}
		})
	}
}

func TestForwardingOfOthersStaysOpen(t *testing.T) {
	const enable = "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1"
	for name, order := range map[string]struct {
		before, after string
		open          []string
	}{
		"enabled before":       {before: enable, open: privateServers()},
		"enabled later":        {after: enable, open: privateServers()},
		"only IPv6 later":      {after: "sysctl -qw net.ipv6.conf.all.forwarding=1", open: privateServers()[1:]},
		"enabled link by link": {before: "sysctl -qw net.ipv4.conf.lan0.forwarding=1 net.ipv4.conf.private0.forwarding=1", open: privateServers()[:1]},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRouter(t)
			r.sh(order.before)
			c := r.Open(t)
			r.network(c, "web")
			r.sh(order.after)
			r.wantReach(r.Neighbor, order.open...)
			r.wantClosed(slices.DeleteFunc(privateServers(), func(address string) bool { return slices.Contains(order.open, address) })...)
			fixture.Empty(t, c)
			r.wantReach(r.Neighbor, order.open...)
		})
	}
}

// Without a daemon nothing watches the sysctls, as with the CNI plugin.
func TestForwardingWithoutDaemon(t *testing.T) {
	r := newRouter(t)
	c := r.Open(t, config.OptionTransient())
	r.network(c, "web")
	c.Stop()
	r.wantClosed(privateServers()...)

	r.sh(`sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
		nft 'table inet vpn { chain out { type nat hook postrouting priority 100; oifname private0 masquerade; }; }'`)
	r.wantReach(r.Neighbor, privateServers()...)

	r.sh("nft delete table inet vpn")
	c = r.Open(t, config.OptionTransient())
	fixture.Published(t, c, fixture.Must[libnetwork.Network](t)(c.NetworkByName("web")), "second")
	r.wantReach(r.Neighbor, privateServers()...)
	fixture.Empty(t, c)
}

func TestControllersShareForwarding(t *testing.T) {
	r := newRouter(t)
	first := r.Open(t)
	second := fixture.Scratch{Host: r.Host, Data: t.TempDir(), Run: fixture.RunFolder(t)}.Open(t)
	one, two := r.network(first, "one"), r.network(second, "two")
	r.wantEgress(one)
	fixture.Empty(t, first)
	r.wantEgress(two)
	r.wantClosed(privateServers()...)
	fixture.Empty(t, second)
	r.wantClosed(privateServers()...)
	r.awaitTransitTables(0)
}

// A controller creates the transit tables before it writes the sysctls. Another one must not delete them in between.
func TestTransitTablesOfAnotherControllerStay(t *testing.T) {
	r := newRouter(t)
	first := r.Open(t, config.OptionTransient())
	r.network(first, "one")
	first.Stop()
	r.sh("sysctl -qw net.ipv4.ip_forward=0 net.ipv6.conf.all.forwarding=0")
	fixture.Scratch{Host: r.Host, Data: t.TempDir(), Run: fixture.RunFolder(t)}.Open(t).Stop()
	r.sh("sysctl -qw net.ipv4.ip_forward=2 net.ipv6.conf.all.forwarding=2")
	r.wantClosed(privateServers()...)
	fixture.Empty(t, r.Open(t, config.OptionTransient()))
}

// Docker enables forwarding and sets the policy DROP when it starts later. That must not cut off networks that nftables filters.
func TestDockerPolicySparesNetworks(t *testing.T) {
	for _, variant := range []string{"nft", "legacy"} {
		t.Run(variant, func(t *testing.T) {
			t.Parallel()
			r := newRouter(t)
			c := r.Open(t, config.OptionFirewallBackend(config.FirewallNFTables))
			container := r.network(c, "web")
			r.sh(`for p in iptables-` + variant + ` ip6tables-` + variant + `; do $p -P FORWARD DROP; $p -N DOCKER; $p -N DOCKER-USER; done
				sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1`)
			r.awaitTransitTables(0)
			r.wantEgress(container)
			r.wantClosed(privateServers()...)
			r.network(c, "later")
			fixture.Empty(t, c)
			if saved := r.sh("iptables-" + variant + "-save; ip6tables-" + variant + "-save"); strings.Contains(saved, "libnetwork") {
				t.Errorf("after the last network:\n%s", saved)
			}
		})
	}
}

// A process that is killed while it deletes the last network leaves the sysctls and the tables behind.
func TestRestartFinishesDisablingForwarding(t *testing.T) {
	r := newRouter(t)
	c := r.Open(t)
	r.network(c, "web")
	tables := r.sh("nft list table ip libnetwork-transit; nft list table ip6 libnetwork-transit")
	fixture.Empty(t, c)
	c.Stop()
	r.sh("nft -f - <<'END'\n" + tables + "\nEND\nsysctl -qw net.ipv4.ip_forward=2 net.ipv6.conf.all.forwarding=2")
	r.Open(t)
	if got := r.sh("nft list tables; sysctl -n net.ipv4.ip_forward net.ipv6.conf.all.forwarding"); got != "0\n0" {
		t.Errorf("after the restart, the tables and sysctls are %q", got)
	}
}
