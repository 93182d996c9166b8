package deploy

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

const waitsForJob = "depends_on: {job: {condition: service_completed_successfully}}"

// deployWithJob deploys a service web with a volume, and a job with some keys. It then gives both a new image.
func (s *fakeSite) deployWithJob(jobKeys, lines, nextJob string) {
	s.Image("host1", "job", completes)
	s.placeWithData(waitsForJob, ", job: {image: job, "+jobKeys+"}", lines)
	s.releaseImages("1")

	s.Image("host1", "job", nextJob)
	s.Image("host1", "app", "2")
}

func (s *fakeSite) wantImageOf(service, image string) {
	s.t.Helper()

	var running []string
	for _, c := range s.hosts[0].containers {
		if c.service() == service && !c.started.IsZero() {
			running = append(running, c.image)
		}
	}
	if got := strings.Join(running, " "); got != image {
		s.t.Errorf("%s runs the image %q, want %q", service, got, image)
	}
}

func TestOldVersionStopsBeforeAJobOnItsData(t *testing.T) {
	const stopsFirst, servesOn = "host1 stops web; host1 starts job; host1 starts web", "host1 starts job; host1 stops web; host1 starts web"

	for _, test := range []struct{ jobKeys, options, want string }{
		{jobKeys: "volumes: ['data:/data']", want: stopsFirst},
		{jobKeys: "volumes: ['data:/old:ro']", want: stopsFirst},
		{jobKeys: "volumes: ['data:/data']", options: ";service web: plain-data=/data", want: servesOn},
		{want: servesOn},
	} {
		withSite(t, func(s *fakeSite) {
			s.deployWithJob(test.jobKeys, "host1"+test.options, completes)
			s.succeeds("up")
			s.cycled(test.want)
			s.wantHeld("host1/web")

			s.succeeds("up")
			s.cycled("")
		})
	}
}

func TestOldVersionReturnsAfterAFailedJobOnlyOnUnchangedData(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.deployWithJob("volumes: ['data:/data']", "host1", exitsWithError)
		s.fails("up", "the old version of web runs again")
		s.wantImageOf("web", "1")
	})

	for job, line := range map[string]string{convertsAndFails: "up", slowJob: "up --wait-timeout=5"} {
		withSite(t, func(s *fakeSite) {
			s.deployWithJob("volumes: ['data:/data']", "host1", job)
			s.fails(line, "web stays stopped", "to start its old version anyway, run: dnet compose rollback web\n")
			s.wantImageOf("web", "")

			if job == convertsAndFails {
				s.fails("rollback", "may have converted its data")
			}
			s.succeeds("rollback web")
			s.wantImageOf("web", "1")
		})
	}
}

func TestGuardWaitsForTheJobAndChecksTheData(t *testing.T) {
	for _, isWritten := range []bool{false, true} {
		withSite(t, func(s *fakeSite) {
			s.deployWithJob("volumes: ['data:/data']", "host1", slowJob)
			s.after(10*time.Second, func() { s.signals.RequestAbort(errors.New("killed")) })
			if isWritten {
				s.after(50*time.Second, func() { s.hosts[0].volumes["app_data"].written = time.Now() })
			}

			began := time.Now()
			s.fails("up")
			s.runGuards()
			s.took(began, time.Minute, 65*time.Second)
			s.wantImageOf("web", map[bool]string{false: "1"}[isWritten])
		})
	}
}

func TestLeftOutJobKeepsItsServiceFromBeingReplaced(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "job", completes)
		s.place("services: {job: {image: job}, web: {image: app, "+waitsForJob+"}}", "host1 web;host2 job")
		s.releaseImages("1")
		s.Power("host2", false)
		s.succeeds("up --without host2")

		s.Image("host1", "app", "2")
		output := s.fails("up --without host2", `service "web" requires the job "job"`)
		s.cycled("")

		_, advice, _ := strings.Cut(output, "without the job, run: dnet compose ")
		s.succeeds(strings.Replace(slices.Collect(strings.Lines(advice))[0], "=", " ", 1))
		s.wantImageOf("web", "2")
	})
}
