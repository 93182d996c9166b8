package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/test/deploy/story"
)

// withDeployedSite runs a test on a site that has a replica of web on two hosts, and db on the second.
func withDeployedSite(t *testing.T, test func(*fakeSite)) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		s.place("services: {web: {image: app}, db: {image: app}}", "host1 web;host2 web db")
		s.succeeds("up", "will run in the background")
		test(s)
	})
}

func TestRunWaitsForADeployment(t *testing.T) {
	withDeployedSite(t, func(s *fakeSite) {
		other := s.newAgent(s.hosts[1])
		s.must(other.Lock(s.t.Context(), story.Name))
		s.fails("rm db", "holds its lock")

		began := time.Now()
		time.AfterFunc(5*time.Minute, other.close)
		s.succeeds("run db", "waiting for another command")
		s.did("host2 runs db")
		s.took(began, 5*time.Minute, 5*time.Minute+time.Second)
	})
}

// Docker Compose refuses no command because of another, so a script may stop a project while its "up" is still watching it.
func TestDropInWaitsForADeployment(t *testing.T) {
	for _, verb := range []string{"stop", "down", "restart web", "up"} {
		t.Run(verb, func(t *testing.T) {
			withDeployedSite(t, func(s *fakeSite) {
				other := s.newAgent(s.hosts[1])
				s.must(other.Lock(s.t.Context(), story.Name))
				s.fails(verb, "holds its lock")

				s.isDropIn = true
				time.AfterFunc(time.Minute, other.close)
				s.succeeds(verb, "waiting for another command")
			})
		})
	}
}

func TestRunMountsTheUsersFiles(t *testing.T) {
	withDeployedSite(t, func(s *fakeSite) {
		s.Write("host1", "dump", "new")
		s.fails("run --volume=/srv/app:/backup db", `"/srv/app"`, "writable", "--on host2")
		s.fails("run --volume=/backups:/backup:ro db", `"/backups"`, "is not copied")
		s.succeeds("run --volume=/srv/app:/backup web")
		s.succeeds("run --volume=/srv/app:/backup --on=host2 db")
		s.succeeds("run --volume=named:/backup --volume=/etc/localtime:/etc/localtime:ro db", `"/etc/localtime" of that host`)

		s.succeeds("run --volume=/srv/app/dump:/dump:ro db")
		if got := s.Observe("host2").Files["dump"]; got != "new" {
			s.t.Errorf("the container gets %q", got)
		}

		s.Write("host2", "dump", "older")
		s.fails("run --volume=/srv/app/dump:/dump:ro db", "other contents")
		s.did("")
	})
}

func TestExecAsksOnlyTheHostThatItNeeds(t *testing.T) {
	withDeployedSite(t, func(s *fakeSite) {
		s.place("services: {web: {image: app}, db: {image: app}}", "host1 web db;host2;host3")
		s.hosts[2].off = true
		if output := s.fails("exec --on=host1 db true"); strings.Contains(output, "host3") {
			s.t.Errorf("exec has tried another host:\n%s", output)
		}

		// Until the next up, db is still on its old host.
		s.succeeds("exec db true")
		s.did("host2 execs db")

		s.hosts[1].worker = true
		s.fails("exec db true", `host2 is not a host of service "db"`)
		s.succeeds("exec --on=host2 db true")
	})
}

func TestExecFindsAOneOffContainer(t *testing.T) {
	withDeployedSite(t, func(s *fakeSite) {
		for _, c := range s.hosts[1].containers {
			c.Labels["com.docker.compose.oneoff"] = "True"
		}
		s.succeeds("exec db true")
		s.did("host2 execs db")
	})
}

func TestBackendIsWithdrawnBeforeASignal(t *testing.T) {
	withDeployedSite(t, func(s *fakeSite) {
		s.succeeds("kill -sHUP web")
		s.did("kill of a ready backend; kill of a ready backend")

		s.succeeds("pause web")
		s.did("")
		s.succeeds("unpause web")
		if !s.isReady(s.hosts[0].containers[0]) {
			s.t.Error("the backend stays withdrawn after unpause")
		}

		s.succeeds("kill web")
		s.did("")
	})
}

func TestSilentHostHidesNoOther(t *testing.T) {
	withDeployedSite(t, func(s *fakeSite) {
		s.hosts[1].off = true
		s.fails("down", "host2")
		s.did("")
		s.fails("kill -sHUP web", "host2 does not answer")
		s.did("kill of a ready backend")
		s.fails("stop", "host2")
		s.did("host1 stops web")
	})
}

func TestDownChangesNothingBeforeItIsSure(t *testing.T) {
	withDeployedSite(t, func(s *fakeSite) {
		s.fails("down --rmi=some", "want local or all")
		s.did("")
		s.succeeds("stop --dry-run", "would stop container app-db-1 on host2", "last backend of service web")
		s.did("")
		s.succeeds("down --dry-run", "host2: would remove container app-db-1", "cluster: would remove network app_default")
		s.did("")
	})
}

func TestOrphansAreRemovedByTheVariable(t *testing.T) {
	withDeployedSite(t, func(s *fakeSite) {
		s.place("services: {web: {image: app}, new: {image: app}}", "host1 web;host2 web")
		s.succeeds("restart new")
		s.did("")

		s.project.Environment = map[string]string{"COMPOSE_REMOVE_ORPHANS": "1"}
		s.succeeds("scale new=1")
		s.did("host1 starts new")
		s.succeeds("up new")
		s.did("host2 stops db")
	})
}

func TestWhichCommandsHaveProjectFiles(t *testing.T) {
	tests := []struct {
		verb, files string
		want        bool
	}{
		{verb: "ps"},
		{verb: "ps", files: "compose.yaml", want: true},
		{verb: "ls", files: "compose.yaml"},
		{verb: "ls", files: "compose.yaml compose.hosts", want: true},
	}

	for _, test := range tests {
		call := command.ComposeCall{Verb: test.verb, Directory: t.TempDir()}
		for name := range strings.FieldsSeq(test.files) {
			if err := os.WriteFile(filepath.Join(call.Directory, name), []byte("services: {}"), 0o600); err != nil {
				t.Fatal(err)
			}
		}

		if got := hasProjectFiles(call); got != test.want {
			t.Errorf("%s with %q: got %t", test.verb, test.files, got)
		}
	}
}
