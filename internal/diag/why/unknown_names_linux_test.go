package why_test

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/test/fixture"
)

// No query is sent for another host's question, so nothing shows that a search domain lacks the name.
func TestBareNameInAnotherHostsQuestion(t *testing.T) {
	h := diagtest.NewHost(t)
	for _, c := range []struct{ resolvConf, outcome, advice string }{
		{"nameserver 127.0.0.11\nsearch corp.example\n", httpapi.OutcomeUnknown, "getent ahosts wiki"},
		{"nameserver 127.0.0.11\nsearch .\n", httpapi.OutcomeDropped, "ps --all"},
		{"nameserver 127.0.0.11\n", httpapi.OutcomeDropped, "ps --all"},
	} {
		e, err := why.ExplainUnknownNameShared(t.Context(), h.Options(), h.Sandbox, "wiki", c.resolvConf)
		fixture.OK(t, err)
		if e.Outcome != c.outcome || !strings.Contains(e.Next, c.advice) {
			t.Errorf("with %q: %s, advice %q; want %s and %q:\n%s",
				c.resolvConf, e.Outcome, e.Next, c.outcome, c.advice, diagtest.FormatSteps(e))
		}
	}
}
