package deploy

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveyor"
)

func TestPsShowsTheLastOutputOfACrash(t *testing.T) {
	for image, want := range map[string]string{
		exitsWithError: `it exited with code 1; it has no restart policy; its last output was "log of ` + exitsWithError + `"`,
		crashesLate:    `); its last output was "log of ` + crashesLate + `"`, // Docker lists it as running
	} {
		withSite(t, func(s *fakeSite) {
			s.Image("host1", "app", image)
			s.place("services: {web: {image: app}}", "host1 web")
			s.succeeds("up --wait=false")
			advanceClock(surveyor.RecentRestart / 2)

			s.succeeds("ps", want)
		})
	}
}

func TestPsShowsTheCrashAtEachMomentOfALoop(t *testing.T) {
	for offset := time.Duration(0); offset < 3*time.Second; offset += 250 * time.Millisecond {
		withSite(t, func(s *fakeSite) {
			s.Image("host1", "app", crashesAfterGreeting)
			s.place("services: {web: {image: app}}", "host1 web")
			s.succeeds("up --wait=false")
			advanceClock(6*time.Second + offset)

			s.succeeds("ps", `its last output was "log of `+crashesAfterGreeting+`"`)
		})
	}
}

func TestPsForgetsAnOldCrash(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", retries)
		s.place("services: {web: {image: app}}", "host1 web")
		s.succeeds("up")
		advanceClock(2 * surveyor.RecentRestart)

		if out := s.succeeds("ps"); out != "" {
			t.Errorf("ps prints %s", out)
		}
	})
}

func TestPsNotesSeparateCopiesAndOrphans(t *testing.T) {
	const (
		web      = "web: {image: app, volumes: ['uploads:/uploads']}"
		volumes  = "\nvolumes: {uploads: {}}"
		separate = `service "web" writes to volume app_uploads, and each of host1, host2 has a separate copy; ` +
			"if that is intended, add to compose.hosts: service web: own-data=/uploads"
		orphan = `host2 still runs service "cron", which the Compose files no longer have; to remove it, run: dnet compose up --remove-orphans`
	)

	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		s.place("services: {"+web+", cron: {image: app}}"+volumes, "host1 web;host2 web cron;service web: own-data=/uploads")
		s.succeeds("up")

		s.place("services: {"+web+"}"+volumes, "host1 web;host2 web")
		s.succeeds("ps", separate, orphan)

		s.succeeds("up --remove-orphans")
		if out := s.succeeds("ps"); out != "note: "+separate+"\n" {
			t.Errorf("after its advice, ps prints %s", out)
		}
	})
}

func TestPsNotesAnOldNamespace(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		s.place("services: {vpn: {image: app}, web: {image: app, network_mode: 'service:vpn'}}", "host1 vpn web")
		s.succeeds("up")

		h := s.host("host1")
		for _, c := range h.containers {
			if c.service() == "vpn" {
				h.stop(c)
				h.start(c)
			}
		}
		s.succeeds("ps", `container "app-web-1" on host1 has no network, because "app-vpn-1" has restarted`, "dnet compose restart web")

		s.succeeds("restart web")
		if out := s.succeeds("ps"); strings.Contains(out, "no network") {
			t.Errorf("after its advice, ps prints %s", out)
		}
	})
}

func TestPsNotesWhatCutsOffARunningContainer(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		s.place("services: {web: {image: app}}", "host1 web;host2 web")
		s.succeeds("up")
		if out := s.succeeds("ps"); out != "" {
			t.Errorf("without a fault, ps prints %s", out)
		}

		for _, name := range []string{"host1", "host2"} {
			s.host(name).isDaemonStopped = true
			s.succeeds("ps", "dnet's daemon on "+name+" did not answer")
			s.host(name).isDaemonStopped = false
		}

		s.host("host2").containers[0].NetworkSettings.Networks = nil
		s.succeeds("ps", `container "app-web-1" on host2 is not connected to network "app_default" of its service`)
	})
}
