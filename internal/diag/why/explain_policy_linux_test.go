package why_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func TestExplainProposesALabelOfAnotherNetwork(t *testing.T) {
	m := diagtest.NewMachine(t, kerneltest.NewNamespace(t), engine.Config{})
	front, back := m.CreateNetwork(t, engine.Network{Name: "front"}), m.CreateNetwork(t, engine.Network{Name: "back"})
	web := fixture.Must[*engine.Container](t)(m.Engine.AddContainer(t.Context(), "web", engine.WithNetwork(front, engine.WithEndpointLabel("app", "web")), engine.WithNetwork(back)))
	db := fixture.Must[*engine.Container](t)(m.Engine.AddContainer(t.Context(), "db", engine.WithNetwork(back, engine.WithEndpointLabel("app", "db"))))
	kerneltest.Serve(t, db.Namespace(), "db", diagtest.PortWeb)
	allow := func(name, destination string) {
		fixture.OK(t, m.Engine.CreatePolicy(t.Context(), m.Engine.View().Network(front.ID), fixture.Must[engine.Policy](t)(engine.NewEgressPolicy(name, "app=web", destination))))
	}
	allow("first", "example.org")
	e := fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), m.Options(), "web", "db", diagtest.PortWeb, "tcp"))
	_, proposed, _ := strings.Cut(e.Next, "--allow ")
	if e.Allowed || !strings.HasPrefix(strings.Trim(proposed, "'"), "network:back,app=db") {
		t.Fatalf("got %+v", e)
	}
	allow("proposed", strings.Trim(proposed, "'"))
	if _, err := kerneltest.Ask(web.Namespace(), "tcp", fmt.Sprint(db.Addresses()[0], ":", diagtest.PortWeb), kerneltest.Limit); err != nil {
		t.Errorf("with --allow %s: %v", proposed, err)
	}
}

func TestExplainHintHasThePort(t *testing.T) {
	p := diagtest.NewHost(t)
	fixture.OK(t, p.Engine.CreatePolicy(t.Context(), p.Network, fixture.Must[engine.Policy](t)(engine.NewPolicy("closed", "name=web", nil))))
	e := fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), p.Options(), "outside", "host", diagtest.PortPublished, "udp"))
	if want := fmt.Sprintf("dnet why ADDRESS host:%d/udp", diagtest.PortPublished); !strings.HasSuffix(e.Next, want) {
		t.Errorf("want the advice %q, got %+v", want, e)
	}
}
