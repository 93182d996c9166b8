package packaging

import (
	"os"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/netstate"
)

// The files for network managers and the firewall guide name the links that the library creates.
func TestLinkLists(t *testing.T) {
	var manager, networkd []string
	for _, n := range netstate.LinkNames() {
		manager = append(manager, "interface-name:"+n.Prefix+strings.Repeat("?", n.Digits))
		networkd = append(networkd, n.Prefix+strings.Repeat("[0-9a-f]", n.Digits))
	}
	forwarded := netstate.FirewallLinks("forward")
	for _, want := range []struct{ file, line string }{
		{"10-dnet.conf", "match-device=" + strings.Join(manager, ",")},
		{"10-dnet.network", "Name=" + strings.Join(networkd, " ")},
		{"../docs/guides/firewall.md", "nft 'table inet operator { chain forward { type filter hook forward priority 0; policy drop; " +
			strings.Join(forwarded.NFTRules("iifname", "oifname"), "; ") + "; }; }'"},
		{"../docs/guides/firewall.md", "for link in " + strings.ReplaceAll(strings.Join(forwarded, " "), "*", "+") + "; do"},
	} {
		if text, err := os.ReadFile(want.file); err != nil || !strings.Contains(string(text), "\n"+want.line+"\n") {
			t.Errorf("%s lacks this line (%v):\n%s", want.file, err, want.line)
		}
	}
}
