package engine_test

import (
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
)

func withPolicy(to map[string]string) []engine.DeclaredNetwork {
	n := network("shop", "")
	n.Policies = []engine.Policy{{Name: "db", To: to}}
	return []engine.DeclaredNetwork{n}
}

func TestMalformedSelectorKeepsPolicy(t *testing.T) {
	e, in := declareHost(t)
	good := map[string]string{"app": "db", "example.org/args": "a=b"}
	if _, err := in.Declare(t.Context(), engine.Declared{Owner: "shop", Networks: withPolicy(good)}, false); err != nil {
		t.Fatal(err)
	}
	n := e.View().NetworkByName("shop")
	for _, bad := range []map[string]string{
		{"app=db": ""}, {"app:db": ""}, {"": "db"}, {"app ": " db"}, {"app": "db,tier=back"}, {"app": "db tier=back"}, {"app!": "db"},
		{"app": "=db"}, {"{app": "db}"}, {"app": "d\nb"},
	} {
		_, err := in.Declare(t.Context(), engine.Declared{Owner: "shop", Networks: withPolicy(bad)}, false)
		for _, err := range []error{
			err, e.CreatePolicy(t.Context(), n, engine.Policy{Name: "to", To: bad}),
			e.CreatePolicy(t.Context(), n, engine.Policy{Name: "from", From: []engine.PolicyPeer{{Labels: bad}}}),
		} {
			if !errors.Is(err, engine.Invalid) {
				t.Errorf("%q: %v", bad, err)
			}
		}
	}
	if got := e.View().Network(n.ID).Policies; len(got) != 1 || !maps.Equal(got[0].To, good) {
		t.Errorf("policies: %+v", got)
	}
}

func TestStoredMalformedSelector(t *testing.T) {
	e, in := declareHost(t)
	d := engine.Declared{Owner: "shop", Networks: withPolicy(map[string]string{"app": "db,tier=back"}), Rollback: true}
	apply := func() (warnings string) {
		t.Helper()
		d.Warn = func(text string) { warnings += text }
		if done, err := in.Declare(t.Context(), d, false); err != nil || len(done) != 1 {
			t.Fatalf("%s: %v", steps(done), err)
		}
		return warnings
	}
	apply()
	if _, err := in.CreateSandbox(t.Context(), engine.Sandbox{ContainerID: "db", Labels: map[string]any{"app": "db", "tier": "back"}}); err != nil {
		t.Fatal(err)
	}
	d.Rollback, d.Endpoints = false, []engine.DeclaredEndpoint{member("db", "shop")}
	if got := apply(); !strings.Contains(got, "protects nothing") {
		t.Errorf("warnings: %q", got)
	}
	if err := e.CreatePolicy(t.Context(), e.View().NetworkByName("shop"), engine.Policy{Name: "other"}); err != nil {
		t.Error(err)
	}
	// The corrected selector prints the same as the stored one.
	d.Networks = withPolicy(map[string]string{"app": "db", "tier": "back"})
	if got := apply(); got != "" {
		t.Errorf("warnings: %q", got)
	}
}
