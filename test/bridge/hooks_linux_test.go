package bridge_test

import (
	"io"
	"net"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// Every filter chain costs each packet at its hook, so a new one must be a deliberate choice. NAT chains see first packets only.
func TestBaseChainsOfAPlainHost(t *testing.T) {
	l := fixture.NewLAN(t)
	fixture.Run(t, l.Host, "sysctl", "-qw", "net.ipv4.ip_forward=0")
	c := l.Open(t, config.OptionFirewallBackend(config.FirewallNFTables))
	fixture.Published(t, c, fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "n", "")), "web", fixture.TCP(80, 8080))
	fixture.WantAnswer(t, l.Neighbor, "tcp", kerneltest.HostIPv4+":8080", "web "+kerneltest.NeighborIPv4)
	want := []string{
		"bridge guard prerouting", "inet main forward", "inet main resets",
		"inet guard connections", "inet main output", "inet main postrouting", "inet main prerouting", // NAT
		"ip transit forward", "ip transit postrouting", // only where nobody else has enabled forwarding
	}
	slices.Sort(want)
	if diff := cmp.Diff(want, kerneltest.BaseChains(t, l.Host)); diff != "" {
		t.Errorf("base chains (-want +got):\n%s", diff)
	}
	fixture.Empty(t, c)
}

// A second uplink that appears while containers run gets the replies of published ports, by a routing rule or a source-specific route.
func TestSecondUplinkAppearsLater(t *testing.T) {
	for _, backend := range []string{config.FirewallNFTables, config.FirewallIPTables} {
		l := fixture.NewLAN(t)
		c := l.Open(t, config.OptionFirewallBackend(backend))
		n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "n", "", libnetwork.NetworkOptionEnableIPv6(true)))
		fixture.Published(t, c, n, "web", fixture.TCP(80, 8080))
		second := l.Uplink(t, "lan1", []string{"198.18.0.1", "2001:db8:5::1"}, []string{"198.18.0.2", "2001:db8:5::2"})
		l.Route(t, "", "0.0.0.0/0", kerneltest.NeighborIPv4, kerneltest.LanLink)
		l.Route(t, "", "::/0", kerneltest.NeighborIPv6, kerneltest.LanLink)
		fixture.Run(t, second, "sh", "-ec", "ip addr add 203.0.113.9/32 dev lo; ip addr add 2001:db8:9::9/128 dev lo")
		fixture.Run(t, l.Host, "sh", "-ec", "ip route add default via 198.18.0.2 table 100; ip -6 route add default via 2001:db8:5::2 table 100")
		rewrites := func() bool { return slices.Contains(kerneltest.BaseChains(t, l.Host), "inet guard answers") }
		tries := []struct{ family, object, what, client, port string }{
			{"-4", "rule", "from 198.18.0.1 lookup 100", "203.0.113.9", "198.18.0.1:8080"},
			{"-6", "rule", "from 2001:db8:5::1 lookup 100", "2001:db8:9::9", "[2001:db8:5::1]:8080"},
			{"-6", "route", "2001:db8:9::/48 from 2001:db8:5::/64 via 2001:db8:5::2", "2001:db8:9::9", "[2001:db8:5::1]:8080"},
		}
		for _, try := range tries {
			fixture.Run(t, l.Host, "sh", "-ec", "ip "+try.family+" "+try.object+" add "+try.what)
			fixture.Eventually(t, "replies to be rewritten", rewrites)
			var answer []byte
			err := kerneltest.Do(second, func() error {
				conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(try.client)}, Timeout: kerneltest.Limit}).Dial("tcp", try.port)
				if err != nil {
					return err
				}
				defer conn.Close() //nolint:errcheck // all was read
				answer, err = io.ReadAll(conn)
				return err
			})
			if want := "web " + try.client; err != nil || string(answer) != want {
				t.Errorf("%s: with the %s %q: %q, %v; want %q", backend, try.object, try.what, answer, err, want)
			}
			fixture.Run(t, l.Host, "sh", "-ec", "ip "+try.family+" "+try.object+" del "+try.what)
			fixture.Eventually(t, "the chain to go with the "+try.object, func() bool { return !rewrites() })
		}
		fixture.Empty(t, c)
	}
}
