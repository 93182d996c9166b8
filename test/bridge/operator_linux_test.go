package bridge_test

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// Rules that docs/guides/firewall.md recommends to operators keep the neighbour from a
// published port, which others still reach.
func TestOperatorRules(t *testing.T) {
	const page = "../../docs/guides/firewall.md"
	for _, backend := range []string{config.FirewallNFTables, config.FirewallIPTablesNFT, config.FirewallIPTablesLegacy} {
		t.Run(backend, func(t *testing.T) {
			l := fixture.NewLAN(t)
			c := l.Open(t, config.OptionFirewallBackend(backend))
			n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
			fixture.Published(t, c, n, "web", fixture.TCP(80, 8080), fixture.UDP(80, 8080))
			check := func(language, code string) {
				for _, network := range []string{"tcp", "udp"} {
					fixture.WantAnswer(t, l.Neighbor, network, kerneltest.HostIPv4+":8080", "web "+kerneltest.NeighborIPv4)
				}
				undo := obey(t, l, backend, language, code)
				// The controller polls for a new chain.
				if language == "iptables" {
					fixture.Eventually(t, "a jump to the operator's chain", func() bool {
						return strings.Contains(fixture.Run(t, l.Host, backend, "--list-rules"), "-j DOCKER-USER")
					})
				}
				for _, network := range []string{"tcp", "udp"} {
					fixture.WantSilence(t, l.Neighbor, network, kerneltest.HostIPv4+":8080")
					fixture.WantAnswer(t, l.Remote, network, kerneltest.HostIPv4+":8080", "web "+kerneltest.RemoteIPv4)
				}
				if t.Failed() {
					t.Logf("with\n%s", code)
				}
				undo()
			}
			for _, code := range fixture.Snippets(t, page, "nft") {
				check("nft", code)
			}
			if backend != config.FirewallNFTables {
				check("iptables", fixture.Snippets(t, page, "iptables")[0])
			}
			fixture.Empty(t, c)
		})
	}
}

// obey does what a page says.
func obey(t *testing.T, l *fixture.LAN, backend, language, code string) (undo func()) {
	t.Helper()
	if language == "nft" {
		fixture.Run(t, l.Host, "nft", code)
		return func() { fixture.Run(t, l.Host, "nft", "delete table inet operator") }
	}
	for line := range strings.Lines(code) {
		fixture.Run(t, l.Host, backend, strings.Fields(line)[1:]...)
	}
	return func() { fixture.Run(t, l.Host, backend, "--flush", "DOCKER-USER") }
}
