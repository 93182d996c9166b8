package versions

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/distribution/reference"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

func parseFile(t *testing.T, path string) (*Record, []byte) {
	t.Helper()

	stored, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	record, err := Parse(stored)
	if err != nil {
		t.Fatal(err)
	}

	return record, stored
}

func TestFirstFormatOpensWhole(t *testing.T) {
	record, stored := parseFile(t, "testdata/record-1.json")

	var first struct {
		Services map[string]struct {
			Good    []Definition
			Attempt Definition
		}
	}
	if err := json.Unmarshal(stored, &first); err != nil {
		t.Fatal(err)
	}

	web := record.Of("web")
	for version, want := range map[*Version]Definition{web.Previous: first.Services["web"].Good[0], web.Current: first.Services["web"].Attempt} {
		var got Definition
		if err := json.Unmarshal(encode(version), &got); err != nil {
			t.Fatal(err)
		}
		for key, value := range want {
			if !bytes.Equal(encode(got[key]), encode(value)) {
				t.Errorf("version %s has %s: %s, want %s", version.ID, key, got[key], value)
			}
		}
	}

	const want = `["RECORD",{"cut off":null,"host":{"web":["hash image"]}},{"time":"2027-01-02T09:30:00Z","services":["web"]}]`
	if got := string(encode([]any{record.ID, record.Hosts, record.LastDeployment})); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestFirstFormatKeepsTheWayBack(t *testing.T) {
	const one, two = `{"id": "1", "definition": {"image": "1"}, "replicas": {}}`, `{"id": "2", "definition": {"image": "2"}, "replicas": {}}`

	for history, want := range map[string]string{
		`{"good": [` + one + `]}`:                                  "1 -",
		`{"good": [` + one + `,` + two + `]}`:                      "2 1",
		`{"good": [` + one + `], "attempt": ` + two + `}`:          "2 1",
		`{"good": [` + two + `,` + one + `], "rolled_back": true}`: "1 1",
	} {
		record, err := Parse([]byte(`{"format": 1, "id": "a", "hosts": {}, "services": {"web": ` + history + `}}`))
		if err != nil {
			t.Fatal(err)
		}

		web := record.Of("web")
		if got := web.Current.ID + " " + cmp.Or(web.Previous, &Version{ID: "-"}).ID; got != want {
			t.Errorf("%s: the versions are %s, want %s", history, got, want)
		}
	}
}

func TestFirstFormatSkipsOnlyTheServiceWithoutVersions(t *testing.T) {
	record, err := Parse([]byte(`{"format": 1, "id": "a", "hosts": {}, "deployment": 2, "services": {
		"app": {"rolled_back": true}, "web": {"good": [{"definition": {"image": "1"}, "replicas": {}}], "deployment": 1}}}`))

	if err != nil || len(record.Services) != 1 || record.Of("web").Current == nil || record.LastDeployment != nil {
		t.Errorf("got %+v, %v", record, err)
	}
}

func TestSecondFormatOpensWhole(t *testing.T) {
	record, stored := parseFile(t, "testdata/record-2.json")
	if got, want := encode(record), encode(json.RawMessage(stored)); !bytes.Equal(got, want) {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestUnsetVariableStaysUnset(t *testing.T) {
	model := Model{Services: map[string]Definition{"web": {"environment": json.RawMessage(`{"OWN": null, "OTHER": null}`)}}}
	image := &images.Image{Config: images.Config{Env: []string{"OWN=1"}}}
	restorations := []Restoration{{Service: "web", Version: NewRecord().NewVersion(model, "web", []*images.Image{image}, Traits{})}}

	for want, variables := range map[string]map[string]string{`{"OWN":null}`: nil, `{"OWN":""}`: {"OWN": "new", "OTHER": "new"}} {
		model.Variables = variables
		if text := string(ComposeFile(Present{Model: model}, restorations)); !strings.Contains(text, `"environment":`+want) {
			t.Errorf("want the environment %s in %s", want, text)
		}
	}
}

func TestUnusableRecords(t *testing.T) {
	const start = `{"format": 1, "id": "a", "hosts": {}, "services": `

	for text, isNewer := range map[string]bool{
		`{"format": 2, "id": "a"}`:           false,
		`{"format": 3, "services": []}`:      true,
		start:                                false,
		start + `null}`:                      false,
		start + `{"web": null}}`:             false,
		start + `{"web": {"good": [null]}}}`: false,
		start + `{"web": {"good": [{}]}}}`:   false,
	} {
		if _, err := Parse([]byte(text)); err == nil || errors.Is(err, ErrNewerFormat) != isNewer {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func TestProjectsHaveTheirOwnValidRepositories(t *testing.T) {
	seen := map[string]bool{}

	for _, project := range []string{"a-b", "a_b", "a___b", "a-b-", strings.Repeat("a", 300)} {
		tag := (&Version{ID: "01"}).KeptTag(project, "-Web.1")
		if _, err := reference.ParseNormalizedNamed(tag); err != nil || seen[tag] {
			t.Errorf("project %s has the tag %s: %v", project, tag, err)
		}
		seen[tag] = true
	}
}

func TestDefinitionsOfTwoReleasesOfCompose(t *testing.T) {
	const byCompose2 = `{"command": null, "environment": {"A": ""}, "volumes": [{"source": "/a", "bind": {"create_host_path": true}}]}`

	for other, want := range map[string]bool{
		`{"environment": {"A": ""}, "volumes": [{"source": "/a", "bind": {}}]}`:                true,
		`{"environment": {}, "volumes": [{"source": "/a", "bind": {}}]}`:                       false,
		`{"command": [], "environment": {"A": ""}, "volumes": [{"source": "/a", "bind": {}}]}`: false,
		`{"environment": {"A": ""}, "volumes": [{"source": "/a", "bind": {"selinux": "z"}}]}`:  false,
	} {
		var first, second Definition
		if err := errors.Join(json.Unmarshal([]byte(byCompose2), &first), json.Unmarshal([]byte(other), &second)); err != nil {
			t.Fatal(err)
		}
		if first.IsEquivalent(second) != want {
			t.Errorf("%s should be equivalent: %t", other, want)
		}
	}
}
