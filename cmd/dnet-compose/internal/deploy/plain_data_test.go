package deploy

import (
	"strings"
	"testing"
)

const withUploads = `
services:
  web: {image: app, volumes: ["uploads:/app/uploads"], environment: {VERSION: one}, healthcheck: {test: ["CMD", "true"]}}
volumes: {uploads: {}}`

func TestPlainDataStartsFirstAndGoesBack(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		const suggestion = "never for a database, which it would corrupt: "

		s.place(withUploads, "host1 web;host2;service web: start-first")
		output := s.succeeds("up", "because it has a writable volume", suggestion+"service web: plain-data=/app/uploads")
		s.SetVolume("host1", "app_uploads", "photos")
		s.edit("one", "two")
		s.succeeds("up")
		s.writeAllVolumes()
		s.fails("rollback", "may have converted its data", suggestion)

		_, line, _ := strings.Cut(output, suggestion)
		line, _, _ = strings.Cut(line, "\n")
		s.lines += "\n" + line
		s.succeeds("up") // the service gets its VIP

		startsFirst := func(command string) {
			s.t.Helper()

			s.Observe("host1")
			s.succeeds(command)
			if events := s.Observe("host1").Events; len(events) != 2 || !events[0].Start {
				s.t.Errorf("%s has caused %+v", command, events)
			}
		}

		s.edit("two", "three")
		startsFirst("up")
		s.via("host2", func() { startsFirst("rollback") })

		if s.containerOf("web").Version != "two" || s.Observe("host1").Volumes["app_uploads"] != "photos" {
			s.t.Errorf("after the rollback, the host has %+v", s.Observe("host1"))
		}

		s.lines = strings.Replace(s.lines, "host1 web\nhost2", "host1\nhost2 web", 1)
		s.fails("up --yes", "--move-data web")
	})
}

func TestPlainDataMustCoverAllData(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.place(strings.Replace(withUploads, `"uploads:`, `"/db", "uploads:`, 1), "host1 web;service web: start-first plain-data=/app/uploads/")
		s.succeeds("up", "because it has a writable volume", "service web: plain-data=/db\n")
		s.edit("one", "two")
		s.succeeds("up")
		s.writeAllVolumes()
		s.fails("rollback", "may have converted its data")

		s.lines = "host1 web\nservice web: plain-data=/app/upload"
		s.fails("up", `compose.hosts:2: service "web" has no writable mount at "/app/upload"`)
		s.lines = "host1 web\nservice web: plain-data=uploads"
		s.fails("up", "want the path of a mount in the container")
	})
}
