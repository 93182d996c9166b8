package deploy

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/test/deploy/story"
)

// prepareVersion gives the service web a new image, environment and mounted file. more has further keys for it.
func (s *fakeSite) prepareVersion(version, more, lines string) {
	s.Image("host1", "app", version)
	s.Write("host1", "secret", version)
	s.place(fmt.Sprintf("services: {web: {image: app, environment: {VERSION: '%s'}, volumes: ['./secret:/secret:ro'], %s, %s}}",
		version, checked, more), lines)
}

func (s *fakeSite) releaseVersions(lines string, numbers ...string) {
	s.t.Helper()
	for _, version := range numbers {
		s.prepareVersion(version, "", lines)
		s.succeeds("up")
	}
}

// runsVersions checks the image, the environment and the mounted file of all containers, as in "1/1/1 2/2/2".
func (s *fakeSite) runsVersions(want string) {
	s.t.Helper()

	var got []string
	for _, h := range s.hosts {
		for _, c := range h.containers {
			if !c.started.IsZero() {
				got = append(got, c.image+"/"+c.version+"/"+c.secret)
			}
		}
	}
	if strings.Join(got, " ") != want {
		s.t.Errorf("the hosts run %s, want %s", got, want)
	}
}

func TestRollback(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.releaseVersions(replicas, "1", "2", "3")
		s.succeeds("up")

		s.succeeds("rollback --dry-run", "host2: would recreate web")
		s.runsVersions("3/3/3 3/3/3")

		s.succeeds("rollback", "the next up deploys them again")
		s.runsVersions("2/2/2 2/2/2")
		s.succeeds("ps", `service "web" is rolled back`)

		s.succeeds("rollback")
		s.cycled("")

		s.succeeds("up")
		s.runsVersions("3/3/3 3/3/3")

		pins, _ := filepath.Glob(s.stateOf(s.hosts[1]) + "/projects*/app/pinned/*")
		if len(pins) != 2 || len(s.hosts[1].images.list) != 2 {
			s.t.Errorf("host2 keeps %v and %d images", pins, len(s.hosts[1].images.list))
		}
	})
}

// Only the hosts of a service store its definitions, and two versions that differ in their files and scale have one checksum.
func TestRollbackOfFilesAndScaleOnEitherHost(t *testing.T) {
	for _, lines := range []string{"host1 web;host2 db", "host1 db;host2 web"} {
		withSite(t, func(s *fakeSite) {
			s.Image("host1", "app", "1")
			for _, scale := range []string{"1", "2"} {
				s.Write("host1", "secret", scale)
				s.place("services: {db: {image: app}, web: {image: app, volumes: ['./secret:/secret:ro'], scale: "+scale+"}}", lines)
				s.succeeds("up")
			}

			s.succeeds("rollback")
			if count := s.countRunning("web"); count != 1 {
				s.t.Errorf("with %s, web has %d replicas after the rollback, want 1", lines, count)
			}
			for _, h := range s.hosts {
				for _, c := range h.containers {
					if c.service() == "web" && c.secret != "1" {
						s.t.Errorf("with %s, web has the file %q after the rollback, want 1", lines, c.secret)
					}
				}
			}
		})
	}
}

func TestFailedUpGoesBackUnlessItPauses(t *testing.T) {
	tests := []struct{ keys, lines, prints, runs string }{
		{prints: "web is rolled back", runs: "1/1/1 1/1/1"},
		{keys: pauses, prints: "run: dnet compose rollback\n", runs: "bad/bad/bad 1/1/1"},
		{keys: "deploy: {update_config: {failure_action: rollback}}", prints: "web is rolled back", runs: "1/1/1 1/1/1"},
		{lines: ";service web: rollback", prints: "web is rolled back", runs: "1/1/1 1/1/1"},
	}

	for _, test := range tests {
		withSite(t, func(s *fakeSite) {
			s.releaseVersions(replicas, "1")
			unreached := s.hosts[1].containers[0]

			s.prepareVersion(story.Bad, test.keys, replicas+test.lines)
			s.fails("up", "log of bad", test.prints)
			s.runsVersions(test.runs)

			s.succeeds("rollback")
			s.runsVersions("1/1/1 1/1/1")
			if s.hosts[1].containers[0] != unreached {
				s.t.Error("a replica that the update had not reached was recreated")
			}
		})
	}
}

func TestFailedStartFirstKeepsTheOldFiles(t *testing.T) {
	for _, lines := range []string{"host1 web", "host2 web", "host2 web;host1 web"} {
		withSite(t, func(s *fakeSite) {
			s.prepareVersion("1", pauses, lines+";service web: start-first")
			s.succeeds("up")

			s.Write("host1", "secret", story.Bad)
			s.fails("up", "has its old files again")
			s.fails("up")

			s.succeeds("restart")
			s.runsVersions(strings.TrimSpace(strings.Repeat("1/1/1 ", strings.Count(lines, "web"))))
		})
	}
}

func TestRollbackSurvivesAKillAtAnyRequest(t *testing.T) {
	for verb, want := range map[string]string{"rollback": "1/1/1 1/1/1", "up": "2/2/2 2/2/2"} {
		for request, finished := 1, false; !finished && !t.Failed(); request += requestStride() {
			withSite(t, func(s *fakeSite) {
				s.releaseVersions(replicas, "1", "2")

				s.fault = story.Kill
				s.faultAt = request
				_, _ = s.run("rollback")
				finished = s.changes < request
				s.fault = ""
				advanceClock(fleet.MarkTime)

				s.succeeds(verb)
				s.runsVersions(want)
			})
		}
	}
}

func TestWhatDoesNotGoBack(t *testing.T) {
	const data = "volumes: ['data:/data']"

	tests := []struct {
		before, after, image string
		refusal              string
		goesBackByName       bool
	}{
		{before: data, after: data + ", environment: {VERSION: b}", refusal: "may have converted its data", goesBackByName: true},
		{after: "command: b", image: "volume", refusal: "may have converted its data", goesBackByName: true},
		{before: "volumes: ['data:/old']", after: data, refusal: "writable mount app_data:/data"},
		{before: "ports: ['80:80']", after: "ports: ['127.0.0.1:80:80']", refusal: "would open port 80/tcp on all addresses"},
		{after: "command: b", image: completes, refusal: "it is a job"},
	}

	for _, test := range tests {
		withSite(t, func(s *fakeSite) {
			s.Image("host1", "app", cmp.Or(test.image, "1"))
			for _, keys := range []string{test.before, test.after} {
				s.place("{services: {db: {image: app, "+keys+"}}, volumes: {data: {}}}", "host2 db")
				s.succeeds("up")
			}

			if h := s.host("host2"); test.image == "volume" { // Docker mounts an anonymous volume for the image's VOLUME
				h.volumes["anonymous"] = &fakeVolume{Volume: survey.Volume{Name: "anonymous", Driver: "local"}}
				h.containers[0].Mounts = []survey.Mount{{Type: "volume", Name: "anonymous", Source: mountpointOf("anonymous"), RW: true}}
			}

			s.writeAllVolumes()
			s.fails("rollback", test.refusal)
			s.cycled("")
			s.outcome(test.goesBackByName, "rollback db", nil)
		})
	}
}

func TestRollbackKeepsSecretsAndPolicyLabels(t *testing.T) {
	const file = `
services: {web: {image: app, labels: {%s}, volumes: ["./conf:/conf:ro", "./conf/key:/secret:ro"], secrets: [key]}}
secrets: {key: {file: ./conf/key}}
networks: {default: {x-dnet: {policies: {web: {to: %s, from: none}}}}}`

	withSite(t, func(s *fakeSite) {
		for i, labels := range []string{"note: old", "note: new, tier: closed"} {
			s.Image("host1", "app", fmt.Sprint(i))
			s.Write("host1", "conf/page", fmt.Sprint(i))
			s.Write("host1", "conf/key", fmt.Sprint("key", i))
			s.place(fmt.Sprintf(file, labels, []string{"note=old", "tier=closed"}[i]), "host2 web")
			s.succeeds("up")
		}

		s.succeeds("rollback")
		s.runsVersions("0//key1")

		c := s.hosts[1].containers[0]
		sources := map[string]string{}
		for _, m := range c.Mounts {
			sources[m.Destination] = m.Source
		}

		kept, err := os.ReadFile(s.hosts[1].root + sources["/conf"] + "/key")
		if err != nil || len(kept) > 0 || sources["/conf/key"] != fakeDirectory+"/conf/key" {
			s.t.Errorf("the kept directory has the key %q (%v), and the mounts are %v", kept, err, sources)
		}
		if c.Labels["note"] != "old" || c.Labels["tier"] != "closed" {
			s.t.Errorf("the labels are %v", c.Labels)
		}
	})
}

func TestRollbackUndoesOnlyTheLastDeployment(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		for _, pair := range []string{"aa", "ba", "bb"} {
			s.place(fmt.Sprintf("services: {api: {image: app, environment: {VERSION: %c}}, web: {image: app, environment: {VERSION: %c}}}",
				pair[0], pair[1]), "host1 api;host2 web")
			s.succeeds("up")
		}

		s.succeeds("rollback")
		s.runsVersions("1/b/ 1/a/")
		s.succeeds("rollback api")
		s.runsVersions("1/a/ 1/a/")
	})
}

func TestRollbackAfterADeploymentFromElsewhere(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.releaseVersions(replicas, "1", "2")
		s.hosts[1].containers[0].Labels[labelConfigHash] = "of plain Compose"

		s.fails("rollback", "has been deployed from elsewhere")
		s.succeeds("up", "have recorded no healthy version of web")
		s.fails("rollback web", "no earlier version")
	})
}

func TestRollbackRecreatesSharersOfANamespace(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "client", "client")
		s.place("services: {vpn: {image: vpn}, client: {image: client, network_mode: 'service:vpn'}}", "host2 vpn client")
		for _, version := range []string{"1", "2"} {
			s.Image("host1", "vpn", version)
			s.succeeds("up")
		}

		s.succeeds("rollback", "host2: up vpn client")
	})
}

// A replica that the failed update has not reached still mounts the usual path.
func TestOnlyUpUndoesARollback(t *testing.T) {
	for _, line := range []string{"restart", "start", "run --on=host2 web"} {
		withSite(t, func(s *fakeSite) {
			s.releaseVersions(replicas, "1")
			s.prepareVersion(story.Bad, "", replicas+";service web: rollback")
			s.fails("up", "web is rolled back")

			s.succeeds(line, "host2 keeps files that a rolled-back service mounts")
			s.runsVersions("1/1/1 1/1/1")
			if got := s.Observe("host2").Files["secret"]; got != "1" {
				s.t.Errorf("%s gives host2 the file %q", line, got)
			}
		})
	}
}

func TestRollbackOfAServiceWithoutContainers(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place("services: {web: {image: app}, shell: {image: app, scale: 0}}", replicas)
		s.releaseImages("v1", "v2")

		s.succeeds("rollback")
		s.runsImages("v1|v1|")
	})
}

func TestRunIsNoDeploymentFromElsewhere(t *testing.T) {
	const file = `
services:
  web: {image: app}
  browser: {image: app, profiles: [test]}
  check: {image: app, profiles: [test], depends_on: [browser]}`

	withSite(t, func(s *fakeSite) {
		s.place(file, "host1;host2 web")
		s.releaseImages("v1", "v2")
		s.succeeds("run check")

		s.succeeds("rollback")
		s.runsImages("v2|v1|")
	})
}

func TestRollbackBesideAPendingMove(t *testing.T) {
	const file = "services: {web: {image: app, " + checked + "}, db: {image: db, volumes: [/data]}}"

	withSite(t, func(s *fakeSite) {
		s.Image("host1", "db", "db")
		s.place(file, "host1 web;host2 web db;host3")
		s.releaseImages("v1")

		s.Image("host1", "app", story.Bad)
		s.place(file, "host1 web;host2 web;host3 db;service web: rollback")
		s.fails("up --move-data db", "web is rolled back")
		s.runsImages("v1|db v1|")
	})
}

func TestStartFirstThatCreatesNothingKeepsTheOldFiles(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		const lines = "host2 web;service web: start-first"
		s.releaseVersions(lines, "1")

		s.prepareVersion("2", "runtime: missing, "+pauses, lines)
		s.fails("up", "has its old files again")
		s.succeeds("restart")
		s.runsVersions("1/1/1")
	})
}

func TestPreferLocalStaysAsTheFilesSay(t *testing.T) {
	const preferring = replicas + ";service web: prefer-local"

	for before, after := range map[string]string{replicas: preferring, preferring: replicas} {
		withSite(t, func(s *fakeSite) {
			s.host("host2").worker = true
			s.releaseVersions(before, "1")
			s.releaseVersions(after, "2")

			s.succeeds("rollback")
			s.runsVersions("1/1/1 1/1/1")
			for _, h := range s.hosts[:2] {
				if labels := h.containers[0].Labels; (labels["dnet.service.prefer-local"] == "true") != (after == preferring) {
					s.t.Errorf("with %s, %s has the labels %v", after, h.name, labels)
				}
			}
		})
	}
}

// The tags for a rollback reset the time by which Docker tells an image's age.
func TestReleasesDoNotPostponeAPull(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		for i, want := range []string{"0||", "0||", "2||", "2||"} {
			s.publish("app", fmt.Sprint(i))
			s.place(fmt.Sprintf("services: {web: {image: app, pull_policy: daily, environment: {VERSION: v%d}}}", i), "host1")
			s.succeeds("up")
			s.runsImages(want)
			advanceClock(15 * time.Hour)
		}
	})
}

func TestRefusedRollbackAdvisesNoDeployment(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.releaseVersions(replicas, "1", "2")
		s.Power("host2", false)

		s.fails("rollback", "run: dnet compose rollback --without host2 web\n")
		s.succeeds("rollback --without host2 web", "when it is back, run: dnet compose rollback web\n")

		s.Power("host2", true)
		s.succeeds("rollback web")
		s.runsVersions("1/1/1 1/1/1")
	})
}
