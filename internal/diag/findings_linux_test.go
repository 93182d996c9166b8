package diag_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func TestKillSwitchIsReported(t *testing.T) {
	p := newHost(t)
	const killSwitch = `nft 'table inet vpn { chain out { type filter hook output priority 0; policy drop; oifname "lo" accept; }; }'`
	for _, c := range []struct{ name, server, outcome, words string }{
		{"stub", "127.0.0.53", httpapi.OutcomeDropped, "SERVFAIL"},
		{"router", kerneltest.NeighborIPv4, httpapi.OutcomeUnknown, "only if it reaches a name server itself"},
	} {
		origin := filepath.Join(t.TempDir(), "resolv.conf")
		check(t, os.WriteFile(origin, []byte("nameserver "+c.server+"\n"), 0o600))
		draft := engine.Sandbox{ContainerID: c.name}
		draft.OriginResolvConfPath = origin
		sb, _ := p.join(t, draft, engine.Endpoint{Name: c.name, NetworkID: p.network.ID})
		why := func() httpapi.Explanation {
			return must[httpapi.Explanation](t)(why.Explain(t.Context(), p.options(), c.name, "example.org", portWeb, "tcp"))
		}
		if e := why(); e.Outcome != httpapi.OutcomeUnknown || strings.Contains(fmt.Sprint(e.Steps), "VPN") {
			t.Errorf("%s without a kill switch: %+v", c.name, e)
		}
		sh(t, sb.Namespace.Path, killSwitch)
		if e := why(); e.Outcome != c.outcome || !strings.Contains(fmt.Sprint(e.Steps), c.words) {
			t.Errorf("%s with a kill switch: %+v", c.name, e)
		}
		if found := p.examine(t)["dns-kill-switch"]; !has(found, httpapi.LevelInfo, `"`+c.name+`"`) || has(found, httpapi.LevelInfo, `"web"`) {
			t.Errorf("%s before a query: %+v", c.name, found)
		}
		if c.outcome != httpapi.OutcomeDropped {
			continue
		}
		if answer := must[*dns.Msg](t)(fixture.Query(sb.Namespace.Path, "udp", "example.org.", dns.TypeA)); answer.Rcode != dns.RcodeServerFailure {
			t.Errorf("%s got %v", c.name, answer)
		}
		if found := p.examine(t)["dns-kill-switch"]; !has(found, httpapi.LevelWarning, c.words) {
			t.Errorf("%s after a query: %+v", c.name, found)
		}
	}
}

func TestExplainProposesALabelOfAnotherNetwork(t *testing.T) {
	m := newMachine(t, kerneltest.NewNamespace(t), engine.Config{})
	front, back := m.network(t, engine.Network{Name: "front"}), m.network(t, engine.Network{Name: "back"})
	web := must[*engine.Container](t)(m.engine.AddContainer(t.Context(), "web", engine.WithNetwork(front, engine.WithEndpointLabel("app", "web")), engine.WithNetwork(back)))
	db := must[*engine.Container](t)(m.engine.AddContainer(t.Context(), "db", engine.WithNetwork(back, engine.WithEndpointLabel("app", "db"))))
	kerneltest.Serve(t, db.Namespace(), "db", portWeb)
	allow := func(name, destination string) {
		check(t, m.engine.CreatePolicy(t.Context(), m.engine.View().Network(front.ID), must[engine.Policy](t)(engine.NewEgressPolicy(name, "app=web", destination))))
	}
	allow("first", "example.org")
	e := must[httpapi.Explanation](t)(why.Explain(t.Context(), m.options(), "web", "db", portWeb, "tcp"))
	_, proposed, _ := strings.Cut(e.Next, "--allow ")
	if e.Allowed || !strings.HasPrefix(strings.Trim(proposed, "'"), "network:back,app=db") {
		t.Fatalf("got %+v", e)
	}
	allow("proposed", strings.Trim(proposed, "'"))
	if _, err := kerneltest.Ask(web.Namespace(), "tcp", fmt.Sprint(db.Addresses()[0], ":", portWeb), kerneltest.Limit); err != nil {
		t.Errorf("with --allow %s: %v", proposed, err)
	}
}

func TestExplainHintHasThePort(t *testing.T) {
	p := newHost(t)
	check(t, p.engine.CreatePolicy(t.Context(), p.network, must[engine.Policy](t)(engine.NewPolicy("closed", "name=web", nil))))
	e := must[httpapi.Explanation](t)(why.Explain(t.Context(), p.options(), "outside", "host", portPublished, "udp"))
	if want := fmt.Sprintf("dnet why ADDRESS host:%d/udp", portPublished); !strings.HasSuffix(e.Next, want) {
		t.Errorf("want the advice %q, got %+v", want, e)
	}
}

func TestSelectorAdviceIgnoresNames(t *testing.T) {
	p := newHost(t)
	check(t, p.engine.CreatePolicy(t.Context(), p.network, must[engine.Policy](t)(engine.NewPolicy("odd", "note=hosts file", nil))))
	check(t, p.engine.CreatePolicy(t.Context(), p.engine.View().Network(p.network.ID), must[engine.Policy](t)(engine.NewEgressPolicy("out", "name=web", "host.docker.internal"))))
	found := p.examine(t)["policy-selectors"]
	for _, f := range found {
		if strings.Contains(f.Fix, "add the address") != strings.Contains(f.Message, "host.docker.internal") || len(found) != 2 {
			t.Errorf("wrong advice in %+v", found)
		}
	}
}

// An earlier release accepted any bridge name.
func TestDoctorNamesAnUnsavableBridge(t *testing.T) {
	m := newMachine(t, kerneltest.NewNamespace(t), engine.Config{})
	must[*engine.Network](t)(m.engine.EnsureNetwork(t.Context(), "old", engine.WithOption("com.docker.network.bridge.name", "plain-name")))
	p := &examinedHost{machine: m}
	if found := p.examine(t)["saved-ruleset"]; !has(found, httpapi.LevelOK, "no link name") {
		t.Errorf("with a plain name: %+v", found)
	}
	m.engine.Close()
	stored := must[[]byte](t)(os.ReadFile(m.engine.Config.StorePath))
	check(t, os.WriteFile(m.engine.Config.StorePath, bytes.ReplaceAll(stored, []byte("plain-name"), []byte(`odd\"-name`)), 0o600))
	m.host = kerneltest.NewNamespace(t)
	m.open(t, engine.Config{})
	if found := p.examine(t)["saved-ruleset"]; len(found) != 1 || !has(found, httpapi.LevelWarning, `network "old": its link "odd\"-name"`) {
		t.Errorf("with a quote in the name: %+v", found)
	}
}
