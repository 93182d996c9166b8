package versions

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

func decode[T any](t *testing.T, text string) (value T) {
	t.Helper()

	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%s: %v", text, err)
	}

	return value
}

func TestWhatMakesAnotherVersion(t *testing.T) {
	r := NewRecord()
	describe := func(keys, config, architecture string) *Version {
		model := decode[Model](t, `{"services": {"web": {"configs": [{"source": "c"}]`+keys+`}}, "configs": {"c": {"content": "`+config+`"}}}`)
		return r.NewVersion(model, "web", []*images.Image{{Architecture: architecture}}, Traits{})
	}

	current := describe("", "one", "amd64")
	r.Services["web"] = &ServiceVersions{Current: current}

	for name, test := range map[string]struct {
		next   *Version
		isSame bool
	}{
		"a scale":                    {describe(`, "scale": 2, "deploy": {"replicas": 2, "placement": {}}`, "one", "amd64"), true},
		"another release of Compose": {describe(`, "command": null`, "one", "amd64"), true},
		"a limit":                    {describe(`, "deploy": {"resources": {"limits": {"pids": 1}}}`, "one", "amd64"), false},
		"a command":                  {describe(`, "command": ["x"]`, "one", "amd64"), false},
		"a config":                   {describe("", "two", "amd64"), false},
		"an image":                   {describe("", "one", "arm64"), false},
		"a file":                     {r.WithMounts(current, []Mount{{Sum: "new"}}), false},
	} {
		if test.next.Equal(current) != test.isSame || (test.next.ID == current.ID) != test.isSame {
			t.Errorf("%s: the version %s follows %s", name, test.next.ID, current.ID)
		}
	}
}

func TestMountsTakeTheChecksumsOfTheirSources(t *testing.T) {
	v := &Version{Traits: Traits{Mounts: []Mount{{Root: "/a", Sum: "old a"}, {Root: "/b", Sum: "old b"}}}}
	mounts := v.WithSumsOf([]Mount{{Root: "/b", Sum: "new b"}, {Root: "/c", Sum: "new c"}})

	projecttest.Prints(t, "the checksums", []string{mounts[0].Sum, mounts[1].Sum, v.Mounts[1].Sum}, "[old a new b old b]")
}

func TestVersionRunsOnlyItsOwnContainers(t *testing.T) {
	v := &Version{Replicas: map[string][]string{"a": {"1"}}}

	if !v.RunsOn("a", []string{"1"}) || v.RunsOn("a", []string{"1", "2"}) || v.RunsOn("b", []string{"1"}) || v.RunsOn("b", nil) {
		t.Errorf("the replicas %v are mistaken", v.Replicas)
	}
}

func TestWhichUpdatesMayConvertData(t *testing.T) {
	for _, test := range []struct {
		older, newer string
		want         bool
	}{
		{`"has_data": true`, `"has_data": true, "image": "new"`, true},
		{`"has_data": true`, `"has_data": true, "definition": {"command": ["x"]}`, true},
		{`"has_data": true`, `"has_data": true, "definition": {"entrypoint": ["x"]}`, true},
		{`"has_data": true`, `"has_data": true, "definition": {"environment": {"A": "x"}}`, true},
		{`"has_data": true`, `"has_data": true, "definition": {"labels": {"a": "x"}}`, false},
		{`"has_data": true`, `"image": "new"`, true},
		{`"has_data": true`, `"has_only_plain_data": true, "image": "new"`, false},
		{``, `"has_data": true, "image": "new"`, true},
		{``, `"image": "new"`, false},
	} {
		older, newer := decode[*Version](t, "{"+test.older+"}"), decode[*Version](t, "{"+test.newer+"}")
		if got := newer.MayConvertDataOf(older.Traits) && !newer.RunsSameProgram(older); got != test.want {
			t.Errorf("from {%s} to {%s}: want %t", test.older, test.newer, test.want)
		}
	}
}

func TestRollbackKeepsTheWritableMounts(t *testing.T) {
	now := Traits{Writable: []string{"data:/data"}}

	for older, isAllowed := range map[string]bool{"data:/data": true, "": false, "old:/data": false, "data:/data logs:/logs": false} {
		if err := now.CheckReturn(Traits{Writable: strings.Fields(older)}); (err == nil) != isAllowed {
			t.Errorf("a return to %q: got %v", older, err)
		}
	}
}

func TestRollbackOpensNoPortWider(t *testing.T) {
	on := func(address string) Port { return Port{Address: address, Published: "80", Protocol: "tcp"} }

	for _, test := range []struct {
		now, older Port
		isAllowed  bool
	}{
		{on(""), on("::1"), true},
		{on("127.0.0.1"), on("127.0.0.1"), true},
		{on("0.0.0.0"), on("127.0.0.1"), true},
		{on("0.0.0.0"), on("::1"), false},
		{on("0.0.0.0"), on(""), false},
		{on("127.0.0.1"), on("192.0.2.1"), false},
		{on(""), Port{Published: "81", Protocol: "tcp"}, false},
		{on(""), Port{Published: "80", Protocol: "udp"}, false},
	} {
		if err := (Traits{Ports: []Port{test.now}}).CheckReturn(Traits{Ports: []Port{test.older}}); (err == nil) != test.isAllowed {
			t.Errorf("from %v to %v: got %v", test.now, test.older, err)
		}
	}
}

func TestRollbackRestoresOnlyWhatBelongsToTheVersion(t *testing.T) {
	older := decode[Model](t, `{"configs": {"c": {"environment": "TEXT"}}, "services": {"web": {
		"configs": [{"source": "c"}], "secrets": [{"source": "revoked"}], "volumes": [{"target": "/conf"}, {"target": "/data"}],
		"labels": {"dnet.port": "old", "tier": "old", "note": "old"}}}}`)
	older.Variables = map[string]string{"TEXT": "old $text"}

	present := Present{
		Model:        decode[Model](t, `{"services": {"web": {"secrets": [{"source": "valid"}], "labels": {"tier": "new", "note": "new"}}}}`),
		PolicyLabels: []string{"tier"},
		Volumes:      map[string]json.RawMessage{"data": json.RawMessage(`{"name":"shop_data"}`)},
	}

	version := NewRecord().NewVersion(older, "web", []*images.Image{{}}, Traits{})
	restoration := Restoration{Service: "web", Version: version, Pinned: []Mount{{Target: "/conf"}}}

	projecttest.Contains(t, "the Compose file", string(ComposeFile(present, []Restoration{restoration})),
		`"secrets":[{"source":"valid"}]`,
		`"volumes":[{"target":"/data"}]`,
		fmt.Sprintf(`"labels":{%q:%q,"note":"old","tier":"new"}`, LabelRolledBack, restoration.Marker()),
		fmt.Sprintf(`"configs":[{"source":"c-%s","target":"/c"}]`, version.ID),
		fmt.Sprintf(`configs: {"c-%s":{"content":"old $$text"}}`, version.ID),
		"\nvolumes:\n"+`  "data": !override {"name":"shop_data"}`,
	)
}
