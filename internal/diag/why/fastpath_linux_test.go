package why_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func TestExplainNamesThePath(t *testing.T) {
	kerneltest.RequireRoot(t)
	m := diagtest.NewMachine(t, kerneltest.NewNamespace(t), engine.Config{})
	n := m.CreateNetwork(t, engine.Network{Name: "app"})
	for _, name := range []string{"a", "b", "guarded", "confined"} {
		m.Attach(t, n, name)
	}
	m.Join(t, engine.Sandbox{ContainerID: "labelled"}, engine.Endpoint{Name: "labelled", NetworkID: n.ID, Labels: map[string]string{cnm.LabelFullPath: "true"}})
	m.Join(t, engine.Sandbox{ContainerID: "marked", Labels: map[string]any{cnm.LabelFullPath: "true"}}, engine.Endpoint{Name: "marked", NetworkID: n.ID})
	fixture.OK(t, m.Engine.CreatePolicy(t.Context(), n, fixture.Must[engine.Policy](t)(engine.NewPolicy("in", "name=guarded", []string{"name=a"}))))
	fixture.OK(t, m.Engine.CreatePolicy(t.Context(), n, fixture.Must[engine.Policy](t)(engine.NewEgressPolicy("out", "name=confined", "name=a"))))
	want := func(to, protocol, text string) {
		t.Helper()
		steps := fmt.Sprint(fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), m.Options(), "a", to, diagtest.PortWeb, protocol)).Steps)
		if !strings.Contains(steps, text) {
			t.Errorf("to %s by %s: want %q in %s", to, protocol, text, steps)
		}
	}
	want("b", "tcp", "the connection takes the fast path")
	want("b", "udp", "the flow takes the fast path")
	want("guarded", "tcp", "the connection takes the fast path")
	want("guarded", "udp", "firewall: a policy selects the receiver")
	want("confined", "tcp", `firewall: the receiver has the rule "egress`)
	want("labelled", "tcp", "firewall: the receiver has the label dnet.fullpath")
	want("marked", "tcp", "firewall: the receiver has the label dnet.fullpath")
	m.Engine.Close()
	m.Open(t, engine.Config{DisableFastPath: true})
	want("b", "tcp", "firewall: the setting disablefastpath is on")
}

func TestExplainNamesTheRoutedPath(t *testing.T) {
	kerneltest.RequireRoot(t)
	m := diagtest.NewMachine(t, kerneltest.NewLan(t).Host, engine.Config{})
	n := m.CreateNetwork(t, engine.Network{Name: "app"})
	m.Attach(t, n, "a")
	m.Join(t, engine.Sandbox{ContainerID: "labelled"}, engine.Endpoint{Name: "labelled", NetworkID: n.ID, Labels: map[string]string{cnm.LabelFullPath: "true"}})
	for from, fast := range map[string]bool{"a": true, "labelled": false} {
		steps := fmt.Sprint(fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), m.Options(), from, kerneltest.NeighborIPv4, diagtest.PortWeb, "tcp")).Steps)
		if strings.Contains(steps, "fast path past the bridge") != fast {
			t.Errorf("from %s: want the fast path: %t; got %s", from, fast, steps)
		}
	}
}
