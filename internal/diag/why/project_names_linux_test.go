package why_test

import (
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

func TestExplainNameOfTwoProjects(t *testing.T) {
	h := diagtest.NewHost(t)
	projects := []string{"shop", "staging"}
	n := h.CreateNetwork(t, engine.Network{Name: "proxy", NameClaims: cnm.NameClaims{
		{Name: "api", Projects: projects, Qualified: true}, {Name: "db", Projects: projects, Qualified: true},
	}})

	for _, name := range []string{"shop/db", "staging/db", "staging/api", "shop/app", "edge/proxy"} {
		project, service, _ := strings.Cut(name, "/")
		labels := map[string]string{cnm.LabelComposeProject: project, cnm.LabelComposeService: service, "com.docker.compose.config-hash": "1"}
		id := project + "-" + service + "-1"
		sb, _ := h.Join(t, engine.Sandbox{ContainerID: id, Runtime: cnm.Runtime{Labels: labels}},
			engine.Endpoint{Name: id, NetworkID: n.ID, MyAliases: []string{service}})
		kerneltest.Serve(t, sb.Namespace.Path, id, diagtest.PortWeb)
	}

	for _, c := range []struct{ from, to, outcome, words string }{
		{"edge-proxy-1", "db", httpapi.OutcomeArrives, `belongs to project shop (project staging answers to "staging-db")`},
		{"edge-proxy-1", "api", httpapi.OutcomeDropped, "dnet network update --assign-name api=staging proxy"},
		{"staging-api-1", "db", httpapi.OutcomeArrives, "leads only to its own project staging"},
		{"shop-app-1", "api", httpapi.OutcomeDropped, "that project has no ready container"},
	} {
		e, err := why.Explain(t.Context(), h.Options(), c.from, c.to, diagtest.PortWeb, "tcp")
		fixture.OK(t, err)
		if text := diagtest.FormatSteps(e) + e.Next; e.Outcome != c.outcome || !strings.Contains(text, c.words) {
			t.Errorf("%s to %s: %s, want %s and %q:\n%s", c.from, c.to, e.Outcome, c.outcome, c.words, text)
		}
	}
}

// A copy of a database, started by hand with the service's name as its alias, gets none of the project's connections.
func TestOwnProjectLeavesOutAPlainContainer(t *testing.T) {
	h := diagtest.NewHost(t)
	n := h.CreateNetwork(t, engine.Network{Name: "shop", NameClaims: cnm.NameClaims{{Name: "db", Projects: []string{"shop"}}}})
	join := func(id, project, alias string) (*engine.Sandbox, *engine.Endpoint) {
		var labels map[string]string
		if project != "" {
			labels = map[string]string{cnm.LabelComposeProject: project, cnm.LabelComposeService: alias, "com.docker.compose.config-hash": "1"}
		}
		return h.Join(t, engine.Sandbox{ContainerID: id, Runtime: cnm.Runtime{Labels: labels}},
			engine.Endpoint{Name: id, NetworkID: n.ID, MyAliases: []string{alias}})
	}
	app, _ := join("shop-app-1", "shop", "app")
	_, db := join("shop-db-1", "shop", "db")
	join("restored", "", "db")

	answer := fixture.Must[engine.Resolution](t)(h.Engine.Resolve(app.ID, "db"))
	if len(answer.Addresses) != 1 || answer.Addresses[0] != db.IPv4.Addr() || answer.Project != "shop" {
		t.Errorf("db resolves to %+v, want only %s", answer, db.IPv4.Addr())
	}
}
