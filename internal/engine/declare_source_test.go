package engine_test

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
)

// TestDeclareSources applies declarations that share an owner, one after the other.
func TestDeclareSources(t *testing.T) {
	_, in := declareHost(t)
	if _, err := in.CreateSandbox(t.Context(), engine.Sandbox{ContainerID: "www"}); err != nil {
		t.Fatal(err)
	}
	full := engine.Declared{
		Networks: withPolicy(nil), Endpoints: []engine.DeclaredEndpoint{member("www", "shop")},
		Containers: map[string]engine.DeclaredContainer{"www": {Labels: map[string]string{"app": "web"}}},
	}
	bare := engine.Declared{Networks: []engine.DeclaredNetwork{network("shop", "")}}
	for _, test := range []struct {
		name, source string
		explicit     bool
		d            engine.Declared
		want         string // "!" marks a disruptive step
	}{
		{"a pipe creates", "", false, full, "create create change"},
		{"a pipe removes nothing", "", false, engine.Declared{}, ""},
		{"nor does a file that never named the objects", "/b", false, engine.Declared{}, ""},
		{"the first file that names them adopts them", "/a", false, full, ""},
		{"the second does not", "/b", false, full, ""},
		{"so it removes nothing", "/b", false, bare, ""},
		{"kept on request", "/a", false, engine.Declared{Keep: []string{"networks/shop", "containers/www"}}, ""},
		{"the first removes", "/a", false, bare, "change! delete! change"},
		{"the second adds a policy", "/b", false, engine.Declared{Networks: withPolicy(nil)}, "change"},
		{"which keeps the network", "/a", false, engine.Declared{}, ""},
		{"an explicit owner moves objects", "/c", true, engine.Declared{Networks: withPolicy(nil)}, ""},
		{"to the new file", "/c", false, engine.Declared{}, "delete!"},
	} {
		test.d.Owner, test.d.Source, test.d.DefaultOwner = "networks", test.source, !test.explicit
		done, err := in.Declare(t.Context(), test.d, false)
		var got []string
		for _, step := range done {
			got = append(got, string(step.Verb)+map[bool]string{true: "!"}[step.Disruptive])
		}
		if err != nil || strings.Join(got, " ") != test.want {
			t.Fatalf("%s: got %q, %v; want %q", test.name, got, err, test.want)
		}
	}
}
