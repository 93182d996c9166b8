package bridge_test

import (
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// acceptAll inserts a rule that accepts every forwarded packet before dnet's iptables rules see it.
func acceptAll(t *testing.T, l *fixture.LAN, backend string) {
	t.Helper()
	for _, program := range []string{backend, strings.Replace(backend, "iptables", "ip6tables", 1)} {
		fixture.Run(t, l.Host, program, "--insert", "FORWARD", "--jump", "ACCEPT")
	}
}

// Another program's ACCEPT changes no cell of the reachability tables.
func TestForeignAcceptOpensNothing(t *testing.T) {
	kerneltest.RequireRoot(t)
	page := string(fixture.Must[[]byte](t)(os.ReadFile(reachability)))
	variants := []string{config.FirewallIPTablesNFT, config.FirewallIPTablesLegacy}

	for turn, s := range scenes() {
		if s.proxy { // the proxy's connections are not forwarded
			continue
		}
		t.Run(s.title, func(t *testing.T) {
			t.Parallel()
			b := backend{name: variants[turn%len(variants)]}
			st, c := s.set(t, b)
			acceptAll(t, st.LAN, b.name)

			want := documented(page, s.title)
			for i, got := range st.play(want) {
				if p := st.probes[i]; got != want[i] {
					t.Errorf("%s: from %s to %s (%s): %s, want %s", b.name, p.from, p.to, p.address, got, want[i])
				}
			}
			fixture.Empty(t, c)
		})
	}
}

// The drops hold without a controller, return after another program has deleted them, and go with their network.
func TestCopiesOfDropsAreKept(t *testing.T) {
	const backend = config.FirewallIPTablesNFT
	l := fixture.NewLAN(t)
	c := l.Open(t, config.OptionFirewallBackend(backend))
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "n", "", libnetwork.NetworkOptionEnableIPv6(true)))
	_, ep := fixture.Published(t, c, n, "web", fixture.TCP(80, 8080))
	for _, prefix := range addressesOf(ep) {
		l.Expose(t, prefix)
	}
	acceptAll(t, l, backend)

	wantClosed := func() {
		t.Helper()
		fixture.WantAnswer(t, l.Neighbor, "tcp", kerneltest.HostIPv4+":8080", "web "+kerneltest.NeighborIPv4)
		for _, prefix := range addressesOf(ep) {
			fixture.WantSilence(t, l.Neighbor, "tcp", netip.AddrPortFrom(prefix.Addr(), 80).String())
		}
	}
	copies := func() int { return strings.Count(fixture.Run(t, l.Host, "nft", "list", "ruleset"), ": copy of ") }
	all := copies()
	_, table, _ := strings.Cut(fixture.Run(t, l.Host, "sh", "-c", "nft list tables inet | grep -e -guard"), " ")
	table = strings.TrimSpace(table)

	for _, damage := range []string{"delete table " + table, "flush map " + table + " inbound6"} {
		fixture.Run(t, l.Host, "nft", damage)
		fixture.Eventually(t, "a repair after "+damage, func() bool { return copies() == all })
		wantClosed()
	}

	c.Stop()
	wantClosed()

	// This is how an upgrade finds the table, and how a process that was killed may leave it.
	fixture.Run(t, l.Host, "nft", "flush map "+table+" inbound4; add element "+table+
		` confine4 { "br-gone" comment "network/gone: copy of confine ipv4 br-gone" }`)
	fixture.WantAnswer(t, l.Neighbor, "tcp", fixture.Address(ep).String()+":80", "web "+kerneltest.NeighborIPv4)
	c = l.Open(t, config.OptionFirewallBackend(backend))
	fixture.Eventually(t, "the copies to match their originals", func() bool {
		return copies() == all && !strings.Contains(fixture.Run(t, l.Host, "nft", "list", "ruleset"), "br-gone")
	})
	wantClosed()

	c.Stop()
	c = l.Open(t, config.OptionFirewallBackend(config.FirewallNFTables))
	if left := copies(); left > 0 {
		t.Errorf("the nftables backend has left %d copies", left)
	}
	wantClosed()
	fixture.Empty(t, c)
}

// A trusted interface is still open, and so is a packet that a rule in the filter table has marked.
func TestExceptionsPassTheCopiesOfDrops(t *testing.T) {
	const backend = config.FirewallIPTablesNFT
	l := fixture.NewLAN(t)
	c := l.Open(t, config.OptionFirewallBackend(backend), func(c *config.Config) { c.Daemon.AcceptMark = "0x1/0xff" })
	serve := func(name string, options map[string]string) string {
		n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", name, "", libnetwork.NetworkOptionDriverOpts(options)))
		_, ep := fixture.Published(t, c, n, name)
		l.Expose(t, addressesOf(ep)[0])
		return fixture.Address(ep).String() + ":80"
	}
	trusting, plain := serve("trusting", map[string]string{bridgeOption + "trusted_host_interfaces": kerneltest.LanLink}), serve("plain", nil)

	fixture.WantAnswer(t, l.Neighbor, "tcp", trusting, "trusting "+kerneltest.NeighborIPv4)
	fixture.WantSilence(t, l.Neighbor, "tcp", plain)
	fixture.Run(t, l.Host, backend, "--insert", "FORWARD", "--jump", "MARK", "--set-mark", "1")
	fixture.WantAnswer(t, l.Neighbor, "tcp", plain, "plain "+kerneltest.NeighborIPv4)
	fixture.Empty(t, c)
}
