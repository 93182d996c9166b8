package placement

import (
	"slices"
	"strings"
	"testing"
)

func TestHookImagesArePulledLikeTheirService(t *testing.T) {
	const file = "services: {web: {image: x, pre_start: [{command: [a]}, {image: migrate}]}}"
	p := place(t, load(t, file), "a;b web")
	prints(t, "the images", p.Images(p.All()), "[migrate:latest x:latest]")

	s := newSite()
	contains(t, "a missing image", outline(p.Up(s.Survey, Request{Services: p.All()})), "b pull image migrate")

	s.a.Images = withImage("migrate")
	plan := outline(p.Up(s.Survey, Request{Services: p.All()}))
	contains(t, "an image on the local host", plan, "b get image migrate from a")

	plan = outline(p.Up(s.Survey, Request{Services: p.All(), Pull: "always"}))
	contains(t, "--pull always", plan, "b pull image migrate", "b pull image x")
}

func TestStopHookOutweighsStartFirst(t *testing.T) {
	p := place(t, load(t, "services: {web: {image: x, pre_stop: [{command: [a]}]}}"), "a web;service web: start-first")

	for version, stopsFirst := range map[string]bool{"2.40.3": false, "5.7.1": false, "5.8.0": true, "dev": true} {
		s := newSite()
		s.ComposeVersion = version
		s.a.start("web")
		plan := p.Up(s.Survey, Request{Services: p.All()})

		keepsOld := slices.ContainsFunc(plan.Actions, func(action Action) bool {
			step, _ := action.(Start)
			return step.KeepOld
		})
		warns := strings.Contains(joinWithCommas(plan.Warnings), "stops before its new container starts, because it has a pre_stop hook")
		if keepsOld == stopsFirst || warns != stopsFirst {
			t.Errorf("with Compose %s, the old container is kept: %t; with a warning: %t", version, keepsOld, warns)
		}
	}
}

func TestKeysOfAHook(t *testing.T) {
	project := load(t, `
services:
  db: {image: x}
  web: {image: x, pre_start: [{volumes: ["./sql:/sql:ro"], network_mode: "service:db"}]}`)

	prints(t, "the copied mounts", place(t, project, "a;b web db").WatchedMounts("web"), "[/srv/app/sql]")

	_, err := New(project, "a db\nb web")
	prints(t, "a partner elsewhere", err != nil && strings.Contains(err.Error(), "a pre_start hook of service"), "true")
}
