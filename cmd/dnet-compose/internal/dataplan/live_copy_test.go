package dataplan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// The cluster still lists the former installation, and compose.hosts still has its name, as for a replica that is left out.
func TestReinstalledHostLacksTheLiveCopy(t *testing.T) {
	p, s := scene{"", "a;b db", "b live db data; b has data"}.build(t)
	s.B.ID = "new"

	wantMessages(t, "up", New(p, s.Survey, requestFor("")).CheckData(), "refused:...would leave its data on b, which has been reinstalled")
}

func TestOldReplicaNeedsAPeerWithNewerData(t *testing.T) {
	const hosts, old = "a db;b db" + ownData, "b superseded db data; b has data"
	const stale = "refused:...would start on volume data on b"

	runChecks(t, []checkCase{
		{"no live copy", scene{"", hosts, old}, "", stale},
		{"a deleted one", scene{"", hosts, old + "; a live db data"}, "", stale},
	})
}

func TestSupersededDirectoryGetsNoAdviceToDelete(t *testing.T) {
	p, s := scene{withPath, "a;b db", "b superseded db /srv/app/data; b has /srv/app/data"}.build(t)

	planned := New(p, s.Survey, requestFor("")).CheckData()
	if err := planned.Err(); err == nil || strings.Contains(err.Error(), "delete") {
		t.Errorf("got %v, want a refusal without advice to delete", err)
	}
}

// The steps of a recovery pass --leave-data for the services whose data is lost.
func TestDataIsLostOnlyWithoutAnyCopyAtHand(t *testing.T) {
	const onC = "c live db data"

	for _, test := range []checkCase{
		{"its host is left out", scene{"", "a;b db", onC}, "", "true"},
		{"its host answers", scene{"", "a;b db", "a live db data; a has data"}, "", "false"},
		{"another replica has it", scene{"", "b db;c db", onC + "; b live db data; b has data"}, "", "false"},
		{"it has a container", scene{"", "a;b db", onC + "; b runs db data"}, "", "false"},
		{"--leave-data", scene{"", "a;b db", onC}, "leave", "false"},
	} {
		p, s := test.build(t)
		projecttest.Prints(t, test.name, New(p, s.Survey, requestFor(test.command)).HasLostData("db"), test.want)
	}
}

func TestOtherDataExcusesNoSeparateCopy(t *testing.T) {
	const (
		both, onA  = "a db;b db", "a live db data; a runs db data"
		replicas   = "refused:...and each of a, b would have a separate copy"
		pathReader = `{db: {image: x, volumes: ["./data:/data"]}, view: {image: x, volumes: ["./data:/data:ro"]}}`
	)

	runChecks(t, []checkCase{
		{"another volume of the service", scene{"", both, onA + "; b live db other /x; b has other"}, "", replicas},
		{"a former anonymous volume", scene{"", both, onA + "; b live db " + anonymous}, "", replicas},
		{"a superseded copy", scene{"", both, onA + "; b superseded db data; b has data"}, "", replicas},
		{"NFS on only one host", scene{"", both, "a shares data; a runs db data"}, "", replicas},
		{"a directory that no record knows", scene{pathReader, "a db;b view", "a has /srv/app/data; b has /srv/app/data"}, "up view", "refused:...view on b"},
		{"a task that up starts", scene{withBackup, "a;b db", "b live db data; b runs db data"}, "up backup", "refused:...backup on a do not see"},
		{"the only copy moves", scene{withReader, "a;b db;c view", onA}, "move", "refused:...view on c do not see"},
	})
}

func TestTaskFindsTheHostOfADirectory(t *testing.T) {
	for _, test := range []struct {
		name, path string
		change     func(*versions.Record)
	}{
		{"the host had another name", "/srv/app/data", func(r *versions.Record) { r.Data[0].Host = "former" }},
		{"the project was in the parent directory", "/srv/app/data", func(r *versions.Record) { r.Outline.Directory = "/srv" }},
		{"the record has no outline", "/mnt/data", func(r *versions.Record) { r.Outline = nil }},
	} {
		services := fmt.Sprintf(`{db: {image: x, volumes: ["%s:/data"]}, backup: {image: x, profiles: [tools], volumes: ["%[1]s:/in:ro"]}}`, test.path)
		p, s := scene{services, "a;b db", "b live db " + test.path + "; b has " + test.path}.build(t)
		test.change(s.Record)

		projecttest.Prints(t, test.name, FindTaskHosts(p, s.Survey, []string{"backup"}), "{[b] [b] true}")
		wantMessages(t, test.name, New(p, s.Survey, requestFor("run backup a")).CheckData(), "refused:...without the live copy...--on b")
	}
}

// The service already runs on b, and the Compose file now adds the mount.
func TestNewMountGetsTheLiveCopy(t *testing.T) {
	const onA = "a live db data; a has data; b runs db"

	runChecks(t, []checkCase{
		{"its former volume", scene{"", "a;b db", onA}, "", "refused:...would leave its data on a: volume data...--move-data db=a"},
		{"that of a removed service", scene{"", "a;b db", "a live pg data; a has data; b runs db"}, "", "refused:...would leave its data on a"},
		{"on a host that is left out", scene{"", "a;b db", "c live db data; b runs db"}, "", "refused:...on c, which is left out"},
		{"beside another service's copy", scene{withReader, "a;b db view", onA + "; b runs view data:ro"}, "", "refused:...would leave its data on a"},
		{"--leave-data", scene{"", "a;b db", onA}, "leave", ""},
		{"start adds no mount", scene{"", "a;b db", onA}, "start", ""},
		{"the copy is on its own host", scene{"", "a;b db", "b live db data; b has data; b runs db"}, "", ""},
		{"a new volume", scene{"", "a;b db", "b runs db"}, "", ""},
	})

	p, s := scene{"", "a;b db", onA}.build(t)
	planner := New(p, s.Survey, requestFor("move a"))
	wantMessages(t, "--move-data", planner.CheckData(), "")
	projecttest.Prints(t, "the moves", lists.Map(planner.Moves, describeMove), "[a>b [volume data] [db writes] []]")
}
