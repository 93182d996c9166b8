package fileplan

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

const withInjected = `
services:
  web: {image: x, secrets: [token, {source: token, target: copy}], configs: [motd, {source: motd, target: /etc/motd}]}
secrets: {token: {environment: SECRET}}
configs: {motd: {content: hello}}`

func TestInjectedFiles(t *testing.T) {
	p := surveytest.Place(t, projecttest.Load(t, withInjected), "a web")
	projecttest.Prints(t, "the files", p.InjectedFiles("web"), "map[/etc/motd:hello /motd:hello /run/secrets/copy:hunter2 /run/secrets/token:hunter2]")

	p = surveytest.Place(t, projecttest.Load(t, strings.Replace(withInjected, "SECRET", "UNSET", 1)), "a web")
	projecttest.Prints(t, "without the variable", p.InjectedFiles("web"), "map[]")
}

func TestInjectedValuesChangeTheLabel(t *testing.T) {
	s := surveytest.NewSite()
	s.A.Mounts.EngineID = "engine"
	chooseLabel := func(file string, services ...string) string {
		p := surveytest.Place(t, projecttest.Load(t, file), "a web")
		return ChooseMountLabels(p, s.Survey, plan.Request{Services: services})[project.Replica{Host: "a", Service: "web"}]
	}
	changed := strings.Replace(withInjected, "hello", "goodbye", 1)

	first := chooseLabel(withInjected, "web")
	if first == "" || strings.Contains(first, "hunter2") {
		t.Fatalf("a new container gets the label %q", first)
	}

	container := surveytest.StartContainer(s.A, "web")
	s.A.Containers[0].ID = "c1"
	projecttest.Prints(t, "a container of an earlier release", chooseLabel(withInjected, "web"), "")

	s.A.Mounts.OldInjected = map[string]bool{"c1": true}
	projecttest.Prints(t, "the same, with another value", chooseLabel(withInjected, "web"), first)

	s.A.Mounts.OldInjected = nil
	container.Labels[project.LabelMounts] = first
	projecttest.Prints(t, "the same values", chooseLabel(withInjected, "web"), first)
	projecttest.Prints(t, "a service that the command leaves out", chooseLabel(changed), first)
	projecttest.Prints(t, "a new value changes the label", chooseLabel(changed, "web") != first, "true")

	s.A.Containers = nil
	s.A.Mounts.EngineID = "another engine"
	projecttest.Prints(t, "the checksum has a key", chooseLabel(withInjected, "web") != first, "true")
}
