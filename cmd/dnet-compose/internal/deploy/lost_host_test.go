package deploy

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// wantRunning checks which services have a running container on a host.
func (s *fakeSite) wantRunning(host, want string) {
	s.t.Helper()

	var running []string
	for _, c := range s.host(host).containers {
		if !c.started.IsZero() {
			running = append(running, c.service())
		}
	}
	if got := strings.Join(lists.SortUnique(running), " "); got != want {
		s.t.Errorf("%s runs %q, want %q", host, got, want)
	}
}

// followSteps runs the deployments among the numbered steps of a refusal, and returns their number.
func (s *fakeSite) followSteps(refusal string) int {
	s.t.Helper()

	steps := regexp.MustCompile(`(?m)^\d\. dnet compose (.*)$`).FindAllStringSubmatch(refusal, -1)
	for _, step := range steps {
		s.succeeds(step[1])
	}

	return len(steps)
}

func TestLeftOutHostRunsOnlyWhatIsCurrent(t *testing.T) {
	const (
		file   = "services: {web: {image: app}, cron: {image: fixed}, cache: {image: fixed}, etcd: {image: app}, solo: {image: app}}"
		others = ";service etcd: named;host3 web cache etcd solo"
	)

	// A host that is only cut off keeps its containers running.
	for _, isShutDown := range []bool{true, false} {
		withSite(t, func(s *fakeSite) {
			s.Image("host1", "fixed", "1")
			s.place(file, "host1 web cache etcd"+others+" cron")
			s.releaseImages("1")

			s.Power("host3", !isShutDown)
			s.succeeds("up --without host3")
			s.wantSuperseded("")

			s.Image("host1", "app", "2")
			s.place(file, "host1 web cache etcd cron"+others)
			s.succeeds("up --without host3 --dry-run", "would keep the old container of web on host3 from running")
			s.succeeds("up --without host3")
			s.didInOrder("superseded: [cron@host3]", "host1 starts cron", "superseded: [cron@host3 web@host3]")

			s.Power("host3", true)
			s.wantRunning("host3", "cache etcd solo")
			s.succeeds("ps", `container "app-web-1" on host3 is not allowed to serve`)

			s.succeeds("up cache")
			s.wantSuperseded("cron@host3 web@host3")
			s.succeeds("up")
			s.wantSuperseded("")
			s.wantRunning("host3", "cache etcd solo web")
		})
	}
}

func TestOldReplicaStaysUnlessTheReleaseSucceeds(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place(withPort("80"), replicas)
		s.releaseImages("1")

		s.Image("host1", "app", crashesLate)
		for range 2 { // each attempt is rolled back
			s.fails("up --without host2")
			s.wantRunning("host2", "web")
		}

		s.Image("host1", "app", "2")
		s.succeeds("up --without host2")
		s.wantRunning("host2", "")

		s.succeeds("rollback")
		s.wantRunning("host2", "web")
	})
}

func TestRenamedServiceDoesNotReturn(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place("services: {web: {image: app}, cron: {image: app}}", "host1 web;host2 cron")
		s.releaseImages("1")

		s.Power("host2", false)
		s.place("services: {web: {image: app}, beat: {image: app}}", "host1 web beat;host2")
		s.succeeds("up --without host2 --remove-orphans")
		s.Power("host2", true)
		s.wantRunning("host2", "")

		s.succeeds("up --remove-orphans")
		s.wantSuperseded("")
	})
}

func TestServiceWithoutOverlayMovesOnlyFromARemovedHost(t *testing.T) {
	const file = `services: {web: {image: app}, cron: {image: app, network_mode: host}, metrics: {image: app, network_mode: host},
		sidecar: {image: app, network_mode: "service:web"}}`

	withSite(t, func(s *fakeSite) {
		s.place(file, "host1 metrics;host3 web cron metrics sidecar")
		s.releaseImages("1")
		s.Power("host3", false)

		s.fails("up", "1. dnet cluster rm --force host3\n2. in compose.hosts, move cron, sidecar, web to the line of another host")

		s.place(file, "host1 web cron metrics sidecar;host3")
		refusal := s.fails("up --without host3 --yes", `service "cron" is on no overlay network`,
			"if host3 is lost for good:\n1. dnet cluster rm --force host3\n2. dnet compose up --without host3")
		s.did("")

		s.place(file, "host1 web metrics sidecar;host3 cron")
		if output := s.succeeds("up --without host3", `warning: service "metrics" is on no overlay network`); strings.Contains(output, `"sidecar" is on no`) {
			t.Errorf("the sidecar cannot start without web, but up prints:\n%s", output)
		}

		s.hosts = s.hosts[:2]
		s.place(file, "host1 web cron metrics sidecar;host3")
		s.followSteps(refusal)
		s.wantRunning("host1", "cron metrics sidecar web")
	})
}

const withTwoVolumes = `{services: {web: {image: app}, db: {image: app, volumes: ["data:/data"], environment: {PASSWORD: hunter2}},
	uploads: {image: app, volumes: ["files:/files"]}}, volumes: {data: {}, files: {}}}`

func TestFirstRefusalHasAllStepsAfterTheLossOfAServer(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.useLaptop("alice")
		s.publish("app", "1")
		s.place(withTwoVolumes, "host1 web db uploads;host2 web")
		s.succeeds("up")

		s.Power("host1", false)
		s.lacksQuorum = true
		refusal := s.fails("up", "if host1 is lost for good:\n"+
			"1. dnet --host ssh://host2 cluster recover\n"+
			"2. in compose.hosts, move db, uploads to the line of another host, and keep the lost host's line\n"+
			"3. dnet compose up --without host1 --leave-data db --leave-data uploads db uploads\n"+
			"4. restore your backup with the service's own tool, as in: dnet compose exec -T db TOOL <BACKUP\n"+
			"5. dnet compose up --without host1\n")

		s.place(withTwoVolumes, "host1 web;host2 web db uploads")
		s.fails("up --without host1", "1. dnet --host ssh://host2 cluster recover\n2. dnet compose up --without host1 --leave-data db --leave-data uploads db uploads\n")
		s.fails("up --without host1 --leave-data db --leave-data uploads", "no quorum", "1. dnet --host ssh://host2 cluster recover\n")
		s.did("")

		s.lacksQuorum = false
		if output := s.fails("up --without host1"); strings.Count(output, "dnet compose up --") != 2 || strings.Contains(output, "recover") {
			t.Errorf("with quorum, the refusal is:\n%s", output)
		}
		s.followSteps(refusal)
		s.wantRunning("host2", "db uploads web")
	})
}

func TestRestoreComesBeforeTheClientsOfTheData(t *testing.T) {
	const file = `{services: {proxy: {image: app, volumes: ["cache:/cache"], depends_on: [web]}, web: {image: app, depends_on: [db]},
		db: {image: app, volumes: ["data:/data"], depends_on: [vault]}, vault: {image: app}}, volumes: {data: {}, cache: {}}}`

	withSite(t, func(s *fakeSite) {
		s.useLaptop("alice")
		s.publish("app", "1")
		s.place(file, "host2 db proxy vault web")
		s.succeeds("up")

		s.Reinstall("host2")
		refusal := s.fails("up", "1. dnet compose up --leave-data db db\n", "3. dnet compose up --leave-data proxy\n", "files of proxy")
		s.followSteps(refusal)
		s.wantRunning("host2", "db proxy vault web")
	})
}

func TestOnlyAChangeOfTheClusterNeedsQuorum(t *testing.T) {
	const file = "services: {web: {image: app}, own: {image: own}%s}"

	withSite(t, func(s *fakeSite) {
		s.Image("host1", "own", "1")
		s.place(fmt.Sprintf(file, ""), "host1 web own;host2 web")
		s.releaseImages("1")
		s.Power("host2", false)
		s.lacksQuorum = true

		s.Image("host1", "own", "2")
		s.succeeds("up --without host2")

		s.place(fmt.Sprintf(file, ", added: {image: app}"), "host1 web own;host2 web")
		s.fails("up --without host2", "1. dnet cluster recover\n2. dnet compose up --without host2\n")

		s.place(fmt.Sprintf(file, ""), "host1 web own;host2 web")
		s.Image("host1", "app", "2")
		s.fails("up --without host2", "no quorum")
		s.did("")
	})
}

// deployOnOneServer deploys withTwoVolumes from a laptop to host1.
func (s *fakeSite) deployOnOneServer() {
	s.useLaptop("alice")
	s.publish("app", "1")
	s.place(withTwoVolumes, "host1")
	s.succeeds("up")
}

func TestLaptopRemembersTheDataOfTheOnlyServer(t *testing.T) {
	for name, change := range map[string]func(*fakeSite){
		"the same name":  func(*fakeSite) {},
		"another name":   func(s *fakeSite) { s.place(withTwoVolumes, "host2") },
		"a second clone": func(s *fakeSite) { s.laptop.directory += "-again" },
	} {
		withSite(t, func(s *fakeSite) {
			s.deployOnOneServer()
			if paths := s.findOnHost(s.laptop.fakeHost, "hunter2"); len(paths) > 0 {
				t.Errorf("%s: the laptop keeps a secret in %s", name, paths)
			}

			s.Power("host1", false)
			s.fails("up", "with the data of db, uploads", "2. dnet --host ssh://host1 cluster add\n", "3. dnet compose up --leave-data db --leave-data uploads db uploads\n")

			s.Reinstall("host1")
			change(s)
			s.fails("run db")
			refusal := s.fails("up --yes", `service "db" would leave its data on host1`, `service "uploads" would leave`)

			s.succeeds("up --leave-data db db")
			s.fails("up", `service "uploads" would leave`)
			if count := s.followSteps(refusal); count != 2 {
				t.Errorf("%s: the refusal has %d deployments:\n%s", name, count, refusal)
			}

			s.succeeds("down")
			s.succeeds("up")
		})
	}
}

func TestMemoryStopsNoOtherDeployment(t *testing.T) {
	for name, change := range map[string]func(*fakeSite){
		"the volumes were deleted": func(s *fakeSite) {
			s.succeeds("down --volumes")
			s.Reinstall("host1")
		},
		"a namesake on another server": func(s *fakeSite) {
			s.Reinstall("host1")
			s.laptop.directory += "-other"
			s.place(withTwoVolumes, "host2")
		},
		"a colleague has restored the data": func(s *fakeSite) {
			s.Reinstall("host1")
			s.useLaptop("bob")
			s.succeeds("up")
			s.succeeds("down")
			s.useLaptop("alice")
		},
	} {
		withSite(t, func(s *fakeSite) {
			s.deployOnOneServer()
			change(s)

			if output := s.succeeds("up --yes"); strings.Contains(output, "its data") {
				t.Errorf("%s: up prints:\n%s", name, output)
			}
		})
	}
}
