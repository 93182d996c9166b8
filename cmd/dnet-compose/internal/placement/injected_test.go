package placement

import (
	"strings"
	"testing"
)

const withInjected = `
services:
  web: {image: x, secrets: [token, {source: token, target: copy}], configs: [motd, {source: motd, target: /etc/motd}]}
secrets: {token: {environment: SECRET}}
configs: {motd: {content: hello}}`

func TestInjectedFiles(t *testing.T) {
	p := place(t, load(t, withInjected), "a web")
	prints(t, "the files", p.InjectedFiles("web"), "map[/etc/motd:hello /motd:hello /run/secrets/copy:hunter2 /run/secrets/token:hunter2]")

	p = place(t, load(t, strings.Replace(withInjected, "SECRET", "UNSET", 1)), "a web")
	prints(t, "without the variable", p.InjectedFiles("web"), "map[]")
}

func TestInjectedValuesChangeTheLabel(t *testing.T) {
	s := newSite()
	s.a.Mounts.EngineID = "engine"
	chooseLabel := func(file string, services ...string) string {
		p := place(t, load(t, file), "a web")
		p.LearnMounts(s.Survey, Request{Services: services})
		return p.mountLabels[Replica{Host: "a", Service: "web"}]
	}
	changed := strings.Replace(withInjected, "hello", "goodbye", 1)

	first := chooseLabel(withInjected, "web")
	if first == "" || strings.Contains(first, "hunter2") {
		t.Fatalf("a new container gets the label %q", first)
	}

	container := s.a.start("web")
	s.a.Containers[0].ID = "c1"
	prints(t, "a container of an earlier release", chooseLabel(withInjected, "web"), "")

	s.a.Mounts.OldInjected = map[string]bool{"c1": true}
	prints(t, "the same, with another value", chooseLabel(withInjected, "web"), first)

	s.a.Mounts.OldInjected = nil
	container.Labels[LabelMounts] = first
	prints(t, "the same values", chooseLabel(withInjected, "web"), first)
	prints(t, "a service that the command leaves out", chooseLabel(changed), first)
	prints(t, "a new value changes the label", chooseLabel(changed, "web") != first, "true")

	s.a.Containers = nil
	s.a.Mounts.EngineID = "another engine"
	prints(t, "the checksum has a key", chooseLabel(withInjected, "web") != first, "true")
}
