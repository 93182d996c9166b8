package placement

import (
	"testing"
)

func TestSeparateVolumes(t *testing.T) {
	const unfilled = `service "job" fills volume app_static only on a, so the containers on b do not see its files`
	fresh := func(*site) {}
	deployed := func(s *site) {
		for _, h := range s.Hosts {
			h.start("web", Mount{Type: "volume", Name: "app_static"}).Labels[LabelService] = "web"
		}
	}
	afterDown := func(s *site) {
		for _, h := range s.Hosts {
			h.Volumes = []Volume{{Name: "app_static", Driver: "local"}}
		}
	}

	for name, test := range map[string]struct {
		mode, hosts string
		change      func(*site)
		want        string
	}{
		"job on one host":   {"ro", "a web job;b web", fresh, unfilled},
		"still on one host": {"ro", "a web job;b web", deployed, unfilled},
		"reader without ro": {"rw", "a web job;b web", fresh, unfilled},
		"first copies":      {"ro", "a web job;b web job", fresh, "each of a, b has its own"},
		"the same copies":   {"ro", "a web job;b web job", deployed, ""},
		"copies after down": {"ro", "a web job;b web job", afterDown, ""},
	} {
		project := load(t, `
services:
  job: {image: x, volumes: ["static:/out"]}
  web: {image: x, volumes: ["static:/www:`+test.mode+`"], depends_on: {job: {condition: service_completed_successfully}}}
volumes: {static: }`)
		s := newSite()
		test.change(s)
		wantVerdict(t, name, place(t, project, test.hosts), s, test.want)
	}
}

func TestTwoKeysOfOneVolume(t *testing.T) {
	project := load(t, `
services:
  one: {image: x, volumes: ["first:/data"]}
  two: {image: x, volumes: ["second:/data"]}
volumes: {first: {name: shared}, second: {name: shared}}`)

	wantVerdict(t, "on two hosts", place(t, project, "a one;b two"), newSite(), "volume shared, and each of a, b has its own")
}
