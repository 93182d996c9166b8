package planner

import (
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

func TestHookImagesArePulledLikeTheirService(t *testing.T) {
	const file = "services: {web: {image: x, pre_start: [{command: [a]}, {image: migrate}]}}"
	p := surveytest.Place(t, projecttest.Load(t, file), "a;b web")
	projecttest.Prints(t, "the images", p.Images(p.All()), "[migrate:latest x:latest]")

	s := surveytest.NewSite()
	projecttest.Contains(t, "a missing image", outline(Up(p, s.Survey, plan.Request{Services: p.All()})), "b pull image migrate")

	s.A.Images = surveytest.WithImage("migrate")
	planned := outline(Up(p, s.Survey, plan.Request{Services: p.All()}))
	projecttest.Contains(t, "an image on the local host", planned, "b get image migrate from a")

	planned = outline(Up(p, s.Survey, plan.Request{Services: p.All(), Pull: "always"}))
	projecttest.Contains(t, "--pull always", planned, "b pull image migrate", "b pull image x")
}

func TestStopHookOutweighsStartFirst(t *testing.T) {
	p := surveytest.Place(t, projecttest.Load(t, "services: {web: {image: x, pre_stop: [{command: [a]}]}}"), "a web;service web: start-first")

	for version, stopsFirst := range map[string]bool{"2.40.3": false, "5.7.1": false, "5.8.0": true, "dev": true} {
		s := surveytest.NewSite()
		s.ComposeVersion = version
		surveytest.StartContainer(s.A, "web")
		planned := Up(p, s.Survey, plan.Request{Services: p.All()})

		keepsOld := slices.ContainsFunc(planned.Actions, func(action plan.Action) bool {
			step, _ := action.(plan.Start)
			return step.KeepOld
		})
		warns := strings.Contains(lists.Join(planned.Warnings), "stops before its new container starts, because it has a pre_stop hook")
		if keepsOld == stopsFirst || warns != stopsFirst {
			t.Errorf("with Compose %s, the old container is kept: %t; with a warning: %t", version, keepsOld, warns)
		}
	}
}

func TestKeysOfAHook(t *testing.T) {
	model := projecttest.Load(t, `
services:
  db: {image: x}
  web: {image: x, pre_start: [{volumes: ["./sql:/sql:ro"], network_mode: "service:db"}]}`)

	projecttest.Prints(t, "the copied mounts", surveytest.Place(t, model, "a;b web db").WatchedMounts("web"), "[/srv/app/sql]")

	_, err := project.New(model, "a db\nb web")
	projecttest.Prints(t, "a partner elsewhere", err != nil && strings.Contains(err.Error(), "a pre_start hook of service"), "true")
}
