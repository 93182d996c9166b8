package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/dotenv"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/deploy/story"
)

// TestGeneratedHistories runs histories on simulated hosts.
func TestGeneratedHistories(t *testing.T) {
	const events = 6

	tally := story.Tally{}
	kerneltest.PlayStories(t, listSeeds(3, 30), func(t *testing.T, seed uint64) {
		withSite(t, func(s *fakeSite) { story.RunHistory(s.t, s, s, seed, events, tally) })
	})
	t.Log(tally)
}

func TestHostsKeepOnlyTheirOwnVariables(t *testing.T) {
	const file = `
x-shared: &shared {PASSWORD: of-db}
services:
  web: {image: app, environment: {PASSWORD: of-web}, labels: {auth: label-of-web}}
  db: {image: app, environment: *shared, command: [command-of-db], volumes: ["share:/share"]}
  mail: {image: app, environment: {PASSWORD: of-mail}}
volumes: {share: {driver_opts: {type: cifs, o: password=option-of-db}}}`

	withSite(t, func(s *fakeSite) {
		s.host("host3").worker = true
		s.Image("host1", "app", "1")
		s.place(file, "host1 web;host2 db;host3 mail")
		s.succeeds("up")

		for host, want := range map[string]string{"host1": "of-web label-of-web of-mail", "host2": "of-db command-of-db option-of-db"} {
			for _, secret := range strings.Fields("of-web label-of-web of-db command-of-db option-of-db of-mail") {
				if has := strings.Contains(s.readPart(host), secret); has != strings.Contains(want, secret) {
					s.t.Errorf("that the part of %s has %q is %t", host, secret, has)
				}
			}
		}
		if part := s.readPart("host3"); part != "" {
			s.t.Errorf("the worker has %s", part)
		}
	})
}

func TestWorkerCannotForgeTheRecord(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.host("host2").worker = true
		s.releaseVersions(replicas, "1", "2")

		forged := strings.ReplaceAll(s.readPart("host1"), `"VERSION":"1"`, `"VERSION":"forged"`)
		forged = strings.Replace(forged, `"clock":{`, `"clock":{"host2":99999999999999,`, 1)
		s.must(s.newAgent(s.host("host2")).store.WriteBlob(story.Name, versions.PartBlob, []byte(forged)))

		s.succeeds("rollback")
		s.runsVersions("1/1/1 1/1/1")
	})
}

func TestRollbackWithoutFilesOrTheDeployingHost(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.commit = "0123456789abcdef"
		s.releaseVersions("host1 web;host2 web;host3 web", "1", "2")
		s.Power("host1", false)

		s.via("host3", func() {
			s.fails("rollback", "run: dnet --host ssh://host3 compose --project-name=app rollback --without host1 web\n")
			s.succeeds("rollback --without host1", "undoing the deployment of 20", "(commit 0123456789ab)")
			s.fails("up", "needs the project's files")
		})
		s.runsVersions("2/2/2 1/1/1 1/1/1")

		// The part of host1 is merely older.
		s.Power("host1", true)
		s.succeeds("rollback")
		s.runsVersions("1/1/1 1/1/1 1/1/1")
	})
}

func TestCommandsWithoutFilesUseTheLatestOutline(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.releaseVersions(replicas, "1")
		s.Power("host2", false)
		s.prepareVersion("2", "", "host1 web;host2 web;host3 web")
		s.succeeds("up --without host2")
		s.Power("host2", true)

		s.via("host2", func() {
			s.succeeds("stop")
			s.runsVersions("")
			s.succeeds("start", `container "app-web-1" on host2 is not allowed to serve`)
			s.succeeds("down")
			s.succeeds("down") // the outline outlasts it
		})
		for _, h := range s.hosts {
			if len(h.containers) > 0 {
				s.t.Errorf("%s still has %d containers", h.name, len(h.containers))
			}
		}
	})
}

func TestRollbackWithoutFilesKeepsPolicyLabelsAndSharers(t *testing.T) {
	const file = `
services:
  vpn: {image: vpn, labels: {%s}}
  client: {image: client, network_mode: 'service:vpn', environment: {VERSION: own}}
networks: {default: {x-dnet: {policies: {vpn: {to: %s, from: none}}}}}`

	withSite(t, func(s *fakeSite) {
		s.Image("host1", "client", "client")
		for i, labels := range []string{"note: old", "note: new, tier: closed"} {
			s.Image("host1", "vpn", fmt.Sprint(i))
			s.place(fmt.Sprintf(file, labels, []string{"note=old", "tier=closed"}[i]), "host1;host2 vpn client")
			s.succeeds("up")
		}

		for range 2 {
			s.via("host1", func() { s.succeeds("rollback") })
			for _, c := range s.hosts[1].containers {
				isRight := c.image == "0" && c.Labels["note"] == "old" && c.Labels["tier"] == "closed"
				if c.service() == "client" {
					isRight = c.image == "client" && c.version == "own"
				}
				if !isRight {
					s.t.Errorf("%s runs %s/%s with the labels %v", c.service(), c.image, c.version, c.Labels)
				}
			}
		}
	})
}

func TestSecretsFromVariablesSurviveTheEnvironmentFile(t *testing.T) {
	secrets := map[string]string{"A": "a'b\"c\\", "B": "$HOME ${X} $$ # no comment", "C": "one\r\ntwo\\n\n", "D": ""}

	path := filepath.Join(t.TempDir(), "outline.env")
	if err := writeVariables(path, versions.Outline{}, secrets); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	read, err := dotenv.UnmarshalBytesWithLookup(text, nil)
	for name, want := range secrets {
		if got, has := read[project.SecretVariable(name)]; err != nil || !has || got != want {
			t.Errorf("%s is %q, want %q: %v", name, got, want, err)
		}
	}
}

func TestRollbackRefusesDivergedParts(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		const lines = "host2 web;host3 web"
		s.useLaptop("alice")
		release := func(version, flags string) {
			s.publish("app", version)
			s.place("services: {web: {image: app, "+checked+"}}", lines)
			s.succeeds("up --pull=always " + flags)
		}

		release("1", "")
		release("2", "--without host2")
		release("3", "--without host3")
		s.fails("rollback", "its last deployment is unknown")

		release("4", "")
		release("5", "")
		s.succeeds("rollback")
		s.runsImages("|4|4")
	})
}

// The failed command has changed only a secret, which does not go back.
func TestRollbackDoesNotUndoTheReleaseBeforeAFailure(t *testing.T) {
	const file = `
services:
  web: {image: app, environment: {VERSION: '%d'}}
  mail: {image: app, volumes: ["./key:/secret:ro"], secrets: [key], ` + checked + `}
secrets: {key: {file: ./key}}`

	for _, verb := range []string{"up", "restart mail"} {
		for _, lines := range []string{"host1 web mail", "host1 web;host2 mail"} {
			withSite(t, func(s *fakeSite) {
				s.Image("host1", "app", "1")
				s.Write("host1", "key", "good")
				for version := range 2 {
					s.place(fmt.Sprintf(file, version), lines)
					s.succeeds("up")
				}

				advanceClock(time.Second)
				s.Write("host1", "key", story.Bad)
				s.fails(verb)

				s.fails("rollback", "mail stays as it is", "nothing that can be rolled back")
				s.did("")
				s.succeeds("rollback web")
			})
		}
	}
}

func TestStoppingStartingAndScalingAreNoChange(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place("services: {web: {image: app, "+checked+"}}", replicas)
		s.releaseImages("v1", "v2")

		for _, line := range []string{"stop", "start", "restart", "up --force-recreate"} {
			s.succeeds(line)
		}
		s.place("services: {web: {image: app, scale: 2, "+checked+"}}", "host1 web;host2 web;host3 web")
		s.succeeds("up")

		s.succeeds("rollback")
		s.runsImages("v1|v1|v1")
	})
}

func TestCommandsThatChangeNothingLeaveTheRecordAlone(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.releaseVersions(replicas, "1")
		before := s.readPart("host2")

		for _, line := range []string{"restart", "stop", "start", "run web", "up --dry-run"} {
			s.succeeds(line)
			if s.readPart("host2") != before {
				s.t.Fatalf("%s has written the record", line)
			}
		}
	})
}

func TestStoppedVersionIsTheWayBack(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.releaseVersions(replicas, "1", "2")
		s.succeeds("stop")
		s.releaseVersions(replicas, "3")

		s.succeeds("rollback")
		s.runsVersions("2/2/2 2/2/2")
	})
}

func TestCrashingVersionIsNoWayBack(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place("services: {web: {image: app}}", "host2 web")
		s.releaseImages("v1")

		s.Image("host1", "app", crashesLate)
		_, _ = s.run("up") // it may seem ready
		advanceClock(time.Minute)
		s.releaseImages("v3")

		s.succeeds("rollback")
		s.runsImages("|v1|")
	})
}

func TestServerThatExitsWithZero(t *testing.T) {
	for _, test := range []struct {
		keys, first string
		fails       bool
	}{{"ports: ['80:80']", deaf, true}, {checked, deaf, true}, {"user: nobody", "v1", true}, {"user: nobody", deaf, false}} {
		withSite(t, func(s *fakeSite) {
			s.place("services: {web: {image: app, "+pauses+", "+test.keys+"}}", "host2 web")
			s.releaseImages(test.first)

			s.Image("host1", "app", completes)
			if !test.fails {
				s.succeeds("up")
				s.fails("rollback", "it is a job", "run: dnet compose rollback web")
				s.succeeds("rollback web")
				s.runsImages("|" + test.first + "|")
				return
			}

			for range 2 {
				s.fails("up --wait-timeout=9", "has exited with code 0", "run: dnet compose rollback\n")
			}
			s.succeeds("rollback")
			s.runsImages("|" + test.first + "|")
		})
	}
}

func TestRollbackRestartsDependents(t *testing.T) {
	const file = "services: {api: {image: app}, proxy: {image: proxy, depends_on: {api: {condition: service_started, restart: true}}}}"

	withSite(t, func(s *fakeSite) {
		s.Image("host1", "proxy", "proxy")
		s.place(file, "host1 proxy;host2 api")
		s.releaseImages("v1", "v2")

		for _, want := range []bool{true, false} {
			started := s.hosts[0].containers[0].started
			s.succeeds("rollback")
			if isRestarted := s.hosts[0].containers[0].started != started; isRestarted != want {
				s.t.Errorf("that the proxy is restarted is %t, want %t", isRestarted, want)
			}
		}
	})
}

func TestRollbackFindsItsImageWithoutATag(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place("services: {web: {image: app}}", replicas)
		s.releaseImages("v1", "v2")

		s.Prune("host2")
		for _, image := range s.hosts[0].images.list {
			image.RepoTags = nil
		}
		s.succeeds("rollback", "host2: get image")
		s.runsImages("v1|v1|")
	})

	withSite(t, func(s *fakeSite) {
		s.place("services: {web: {image: app, pull_policy: always}}", replicas)
		for _, version := range []string{"v1", "v2"} {
			s.publish("app", version)
			s.succeeds("up")
		}

		s.Prune("host1")
		s.Prune("host2")
		s.succeeds("rollback")
		s.runsImages("v1|v1|")
	})

	withSite(t, func(s *fakeSite) {
		s.place("services: {web: {image: app}}", replicas)
		s.releaseImages("v1", "v2")

		s.Prune("host1")
		s.Prune("host2")
		s.fails("rollback", "no host that answers has its earlier image")
		s.did("")
	})
}

func TestKilledReleaseKeepsTheWayBack(t *testing.T) {
	for request, finished := 1, false; !finished && !t.Failed(); request += requestStride() {
		withSite(t, func(s *fakeSite) {
			s.releaseVersions(replicas, "1", "2")
			s.prepareVersion("3", "", replicas)

			s.fault = story.Kill
			s.faultAt = request
			_, _ = s.run("up")
			finished = s.changes < request
			s.fault = ""
			advanceClock(fleet.MarkTime)

			s.succeeds("up")
			s.via("host2", func() { s.succeeds("rollback") })
			s.runsVersions("2/2/2 2/2/2")
		})
	}
}
