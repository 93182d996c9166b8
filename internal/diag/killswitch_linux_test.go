package diag_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func TestKillSwitchIsReported(t *testing.T) {
	p := diagtest.NewHost(t)
	const killSwitch = `nft 'table inet vpn { chain out { type filter hook output priority 0; policy drop; oifname "lo" accept; }; }'`
	for _, c := range []struct{ name, server, outcome, words string }{
		{"stub", "127.0.0.53", httpapi.OutcomeDropped, "SERVFAIL"},
		{"router", kerneltest.NeighborIPv4, httpapi.OutcomeUnknown, "only if it reaches a name server itself"},
	} {
		origin := filepath.Join(t.TempDir(), "resolv.conf")
		fixture.OK(t, os.WriteFile(origin, []byte("nameserver "+c.server+"\n"), 0o600))
		draft := engine.Sandbox{ContainerID: c.name}
		draft.OriginResolvConfPath = origin
		sb, _ := p.Join(t, draft, engine.Endpoint{Name: c.name, NetworkID: p.Network.ID})
		why := func() httpapi.Explanation {
			return fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), p.Options(), c.name, "example.org", diagtest.PortWeb, "tcp"))
		}
		if e := why(); e.Outcome != httpapi.OutcomeUnknown || strings.Contains(fmt.Sprint(e.Steps), "VPN") {
			t.Errorf("%s without a kill switch: %+v", c.name, e)
		}
		diagtest.Shell(t, sb.Namespace.Path, killSwitch)
		if e := why(); e.Outcome != c.outcome || !strings.Contains(fmt.Sprint(e.Steps), c.words) {
			t.Errorf("%s with a kill switch: %+v", c.name, e)
		}
		if found := p.Examine(t)["dns-kill-switch"]; !diagtest.HasFinding(found, httpapi.LevelInfo, `"`+c.name+`"`) || diagtest.HasFinding(found, httpapi.LevelInfo, `"web"`) {
			t.Errorf("%s before a query: %+v", c.name, found)
		}
		if c.outcome != httpapi.OutcomeDropped {
			continue
		}
		if answer := fixture.Must[*dns.Msg](t)(fixture.Query(sb.Namespace.Path, "udp", "example.org.", dns.TypeA)); answer.Rcode != dns.RcodeServerFailure {
			t.Errorf("%s got %v", c.name, answer)
		}
		if found := p.Examine(t)["dns-kill-switch"]; !diagtest.HasFinding(found, httpapi.LevelWarning, c.words) {
			t.Errorf("%s after a query: %+v", c.name, found)
		}
	}
}
