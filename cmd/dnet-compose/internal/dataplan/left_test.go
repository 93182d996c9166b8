package dataplan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

const (
	withoutMounts = `{db: {image: x}}`
	onlyReading   = `{db: {image: x, volumes: ["data:/data:ro"]}}`
	// leavesA is the refusal that offers a move, and inDoubt the one that offers a choice.
	leavesA = "refused:...would leave its data on a: volume data; to start it...--move-data db"
	inDoubt = "refused:...cannot tell which copy"
)

func TestDataWithoutARecord(t *testing.T) {
	runChecks(t, []checkCase{
		{"one copy", scene{"", "a;b db", "a has data"}, "", leavesA},
		{"a measured one", scene{"", "a;b db", "a fills data"}, "", leavesA},
		{"an empty one", scene{"", "a;b db", "a empties data"}, "", ""},
		{"two copies", scene{"", "a;b db", "a fills data; b has data"}, "", inDoubt + "...a has 1B...db=a...b cannot be measured...--leave-data db"},
		{"the new host's is empty", scene{"", "a;b db", "a has data; b empties data"}, "", leavesA},
		{"the new host's is marked", scene{"", "a;b db", "a has data; b marks data"}, "", leavesA},
		{"the record knows the old one", scene{"", "a;b db", "a live db data; a has data; b has data"}, "", leavesA},
		{"the record knows the new one", scene{"", "a;b db", "b live db data; b has data; a has data"}, "", ""},
		{"its host runs another service", scene{"", "a;b db", "a has data; a runs web"}, "", leavesA},
		{"another service's", scene{withReader, "a view;b db" + ownData, "a runs view data:ro"}, "", ""},
		{"either service's", scene{withReader, "a view;b db", "a has data"}, "", leavesA},
		{"each service has one", scene{withReader, "a view;b db", "a has data; b has data"}, "", ""},
		{"another host's directory", scene{withPath, "a db;b", "b has /srv/app/data"}, "", "refused:...on b: directory"},
		{"the project's own directory", scene{withPath, "a;b db", "a has /srv/app/data"}, "", ""},
	})

	p, s := scene{"", "a;b db", "a has data; b has data"}.build(t)
	projecttest.Prints(t, "to measure", ListPathsToDescribe(p, s.Survey, requestFor("")), "map[a:[/volumes/data] b:[/volumes/data]]")
}

func TestContainerOnTheOldHost(t *testing.T) {
	const hasMoved = "has moved, so its old container on a is removed"
	const old = "a runs db data; a superseded db data; b live db data; b has data"
	const both = "a runs db data; b runs db data"

	runChecks(t, []checkCase{
		{"its successor runs", scene{"", "a;b db", old + "; b runs db data"}, "", hasMoved},
		{"a move has stopped it", scene{"", "a;b db", old + "; a suspends"}, "", hasMoved},
		{"plain Compose has started it", scene{"", "a;b db", old}, "", inDoubt + "...the copy on b...the copy on a"},
		{"both are as old", scene{"", "a;b db", both}, "", inDoubt},
		{"the new host's is newer", scene{"", "a;b db", both + "; b renews"}, "", hasMoved},
		{"the old host's is newer", scene{"", "a;b db", both + "; a renews"}, "", inDoubt},
		{"the record has both", scene{"", "a;b db", both + "; b renews; a live db data; b live db data"}, "", inDoubt},
		{"the old one is a replica", scene{"", "a;b db", both + "; b renews; a balances"}, "", "refused:...keep it on that host"},
		{"the new one is a replica", scene{"", "a;b db", both + "; b renews; b balances"}, "", "refused:...keep it on that host"},
		{"a placeholder has it", scene{withoutMounts, "a;b db", "a runs db " + anonymous + "; a awaits"}, "", `refused:...the volume at "/data"`},
		{"a namesake has it", scene{"", "a;b db", "a runs db data; a lends"}, "", ""},
		{"a namesake has another volume", scene{"", "a;b db", "a runs db other; a lends; a has data"}, "", leavesA},
		{"another project's reader has it", scene{"", "a;b db", "a runs view data:ro; a lends"}, "", leavesA},
		{"no data", scene{withoutMounts, "a;b db", "a runs db"}, "", ""},
		{"a mount that the file lacks", scene{withoutMounts, "a;b db", "a runs db other"}, "", "refused:...on a: volume other"},
		{"an anonymous volume", scene{withoutMounts, "a;b db", "a runs db " + anonymous}, "", `refused:...the volume at "/data"`},
		{"shared storage", scene{`{db: {image: x, volumes: ["nfs:/data"]}}`, "a;b db", "a runs db nfs"}, "", ""},
		{"beside shared storage", scene{`{db: {image: x, volumes: ["nfs:/x"]}}`, "a;b db", "a runs db other"}, "", "refused:...volume other"},
		{"a path of the system", scene{withoutMounts, "a;b db", "a runs db /run/x"}, "", ""},
		{"a setting of the host", scene{withoutMounts, "a;b db", "a runs db /etc/localtime"}, "", ""},
		{"a path that it only reads", scene{withoutMounts, "a;b db", "a runs db /srv/x:ro"}, "", ""},
		{"a replica's host is gone", scene{"", "b db;d db", "d live db data"}, "", "refused:...on d"},
		{"start ignores a new mount", scene{"", "a;b db", "b runs db other; b superseded db data; b has data"}, "start", ""},
		{"start ignores other services", scene{withReader, "a db view;b", "a runs view; b live view data; b has data"}, "start", ""},
		{"a live copy elsewhere lifts no mark", scene{"", "a;b db", "b marks data; c live db data"}, "", "refused:...would start on"},
		{"nor does other live data", scene{"", "a;b db", "b marks data; b live pg other /x"}, "", "refused:...would start on"},
	})
}

func TestVolumeThatIsOnlyRead(t *testing.T) {
	const onA = "a runs db data:ro"

	runChecks(t, []checkCase{
		{"it stays behind", scene{onlyReading, "a;b db", onA}, "", leavesA},
		{"after down", scene{onlyReading, "a;b db", "a live db data ro; a has data"}, "", leavesA},
		{"before the first start", scene{onlyReading, "a;b db", "a has data"}, "", leavesA},
		{"the new host has it", scene{onlyReading, "a;b db", onA + "; b has data"}, "", ""},
		{"but an old one", scene{onlyReading, "a;b db", onA + "; b has data; b superseded db data"}, "", leavesA},
		{"no host has it", scene{onlyReading, "a;b db", "a runs db"}, "", ""},
		{"the service stays", scene{onlyReading, "a;b db", "a has data; b runs db"}, "", ""},
		{"it has run elsewhere", scene{onlyReading, "a;b db", "a has data; b live db data ro"}, "", "warning:...deleted on b"},
		{"another service fills it", scene{withReader, "a db;b view" + ownData, "a runs db data; a runs view data:ro"}, "up view", ""},
	})
}

func TestWhatMoves(t *testing.T) {
	const twoServices = `{db: {image: x, volumes: ["data:/data"]}, view: {image: x, volumes: ["other:/data"]}}`
	const partlyAnonymous = `{db: {image: x, volumes: ["./data:/x", /data]}}`

	for _, test := range []checkCase{
		{"a volume", scene{"", "a;b db", "a runs db data"}, "move", "a>b [volume data] [db writes] []"},
		{"onto an old copy", scene{"", "a;b db", "a runs db data; b superseded db data; b has data"}, "move", "a>b [volume data] [db writes] []"},
		{"the chosen copy", scene{"", "a;b db", "a has data; b live db data; b has data"}, "move a", "a>b [volume data] [db writes] []"},
		{"the project's directory", scene{withPath, "a;b db", "a has /srv/app/data"}, "move", `a>b ["/srv/app/data"] [db writes] []`},
		{"a volume that it reads", scene{onlyReading, "a;b db", "a runs db data:ro"}, "move", "a>b [volume data] [db reads] []"},
		{"or has written until now", scene{onlyReading, "a;b db", "a runs db data"}, "move", "a>b [volume data] [db writes] []"},
		{"an anonymous volume", scene{partlyAnonymous, "a;b db", "a runs db " + anonymous}, "move", "a>b [volume " + anonymous + "] [db writes] [" + anonymous + "]"},
		{"two services", scene{twoServices, "a;b db view", "a runs db data; a runs view other"}, "move", "a>b [volume data volume other] [db writes view writes] []"},
		{"an exchange", scene{twoServices, "a view;b db", "a runs db data; b runs view other"}, "move", "a>b [volume data] [db writes] []; b>a [volume other] [view writes] []"},
		{"a volume with options", scene{"", "a;b db", "a shares data; a runs db data"}, "move", "not a plain local volume"},
		{"one that is no longer mounted", scene{withPath, "a;b db", "a runs db other"}, "move", "no longer mounts volume other"},
		{"one that a worker passes off as anonymous", scene{withoutMounts, "a;b db", "a runs db etc; a unlabels"}, "move", "no longer mounts"},
		{"a writer of its parent directory", scene{"", "a;b db", "a runs db data; a runs report /volumes"}, "move", "can write to volume data"},
		{"from its new host", scene{"", "a;b db", "a runs db data"}, "move b", "want a host that answers"},
		{"from a host with other data", scene{"", "a;b db", "a superseded pg other; b superseded db other"}, "move a", "has no data of the service"},
	} {
		p, s := test.build(t)
		r := requestFor(test.command)
		r.Services = p.All()
		r.MoveData = p.All()

		planner := New(p, s.Survey, r)
		planned := planner.CheckData()
		planned.Include(planner.PlanMoveChecks())

		if err := planned.Err(); err != nil {
			projecttest.Contains(t, test.name, err.Error(), test.want)
		} else {
			projecttest.Prints(t, test.name, strings.Join(lists.Map(planner.Moves, describeMove), "; "), test.want)
		}
	}
}

func describeMove(move *plan.MoveData) string {
	uses := lists.Map(move.Uses, func(use plan.DataUse) string {
		return use.Service + map[bool]string{true: " reads", false: " writes"}[use.IsReadOnly]
	})
	held := lists.FlatMap(move.Placeholders, func(p plan.Placeholder) []string {
		return lists.Map(p.Mounts, func(m survey.Mount) string { return m.Name })
	})

	return fmt.Sprintf("%s>%s %v %v %v", move.From, move.To, move.Data, uses, held)
}

func TestHostsLeftBehind(t *testing.T) {
	for _, test := range []checkCase{
		{"it stays", scene{"", "a;b db", "b live db data; c live db data; a runs db data"}, "", "[]"},
		{"old copies", scene{"", "a;b db", "a superseded db data; b superseded db data; c superseded pg other"}, "", "[a]"},
		{"a move", scene{"", "a;b db", "a runs db data; c live db data"}, "move", "[a c]"},
		{"--leave-data", scene{"", "a;b db", "c live db data"}, "leave", "[c]"},
		{"without a record", scene{"", "a;b db", "a runs db data"}, "leave", "[a]"},
		{"replicas", scene{"", "a db;b db", "c superseded db data"}, "", "[]"},
	} {
		p, s := test.build(t)
		planner := New(p, s.Survey, requestFor(test.command))
		planner.CheckData()
		projecttest.Prints(t, test.name, planner.ListHostsLeftBehind("db"), test.want)
	}

	p, s := scene{"", "a;b db", "b live db data"}.build(t)
	s.Record.SetStamp(versions.StampKey("b", ""), 2)
	s.Record.MarkReverted(versions.HostStamp{HostID: "b", Stamp: 1}, nil)
	projecttest.Prints(t, "a return to a snapshot", New(p, s.Survey, requestFor("leave")).ListHostsLeftBehind("db"), "[]")
}

func TestHeirsOfARemovedService(t *testing.T) {
	for _, test := range []checkCase{
		{"the writer", scene{withReader, "a db view", "a live pg data"}, "", "[db]"},
		{"a reader, if there is no writer", scene{onlyReading, "a db", "a live pg data"}, "", "[db]"},
		{"despite other data", scene{"", "a db", "a live pg data; a live db other"}, "", "[db db]"},
		{"but not with its own entry", scene{"", "a db", "a live pg data; b live db data"}, "", "[db pg]"},
	} {
		p, s := test.build(t)
		owners := lists.Map(readCopies(p, s.Record), func(entry versions.Copy) string { return entry.Service })
		projecttest.Prints(t, test.name, slices.Sorted(slices.Values(owners)), test.want)
	}
}

func TestAnonymousVolumeGoesWithItsContainer(t *testing.T) {
	for facts, want := range map[string]int{
		"a runs db " + anonymous:                                1,
		"a has " + anonymous + "; a live db " + anonymous:       0,
		"a has " + anonymous + "; a unfinished db " + anonymous: 1,
		"c live db " + anonymous:                                1,
	} {
		p, s := scene{withoutMounts, "a db", facts}.build(t)
		projecttest.Prints(t, facts, len(Observe(p, s.Survey)), fmt.Sprint(want))
	}
}

func TestWhatIsATask(t *testing.T) {
	for _, test := range []checkCase{
		{"a profile", scene{withBackup, "a;b db", "a runs backup"}, "backup", "true"},
		{"a placed one", scene{withBackup, "a backup;b db", ""}, "backup", "true"},
		{"a deployed one", scene{withBackup, "a backup;b db", "a runs backup"}, "backup", "false"},
		{"from a second file", scene{withReader, "a;b db", ""}, "view", "true"},
		{"a service of the first host", scene{withReader, "a;b db", "a runs view"}, "view", "false"},
		{"a placed service", scene{withReader, "a;b db", ""}, "db", "false"},
	} {
		p, s := test.build(t)
		projecttest.Prints(t, test.name, IsTask(p, s.Survey, test.command), test.want)
	}

	for mount, want := range map[string]string{"data:/x:ro": "true", "./data:/x:ro": "true", "nfs:/x": "false", "/x": "false"} {
		p, _ := scene{`{db: {image: x, volumes: ["` + mount + `"]}}`, "a", ""}.build(t)
		projecttest.Prints(t, mount, MountsData(p, "db"), want)
	}

	runChecks(t, []checkCase{
		{"a task's run checks the services too", scene{withBackup, "a;b db", "a live db data; a has data"}, "run backup a", leavesA},
	})
}

func TestWhatTheRecordKnowsOfAbsentHosts(t *testing.T) {
	for facts, want := range map[string]string{"c superseded db data": "false false", "b live db data": "true false", "c live db data": "true true"} {
		p, s := scene{"", "a;b db", facts}.build(t)
		planner := New(p, s.Survey, requestFor(""))
		projecttest.Prints(t, facts, fmt.Sprint(planner.HasLiveCopy("db"), planner.HasDataOnAbsentHost("db")), want)
	}
}

// A worker could claim that a volume binds any path, which the move would then write on the new host.
func TestOldHostCannotChooseTheTarget(t *testing.T) {
	p, s := scene{"", "a;b db", "a runs db data"}.build(t)
	s.A.Volumes[0].Options = map[string]string{"o": "bind", "device": "/etc/cron.d"}

	wantMessages(t, "a move", New(p, s.Survey, requestFor("move")).CheckData(), "refused:...no longer mounts volume data")
}

// Otherwise Docker would give the placeholder an empty volume for a VOLUME of the image, and Compose would pass that on.
func TestPlaceholderMountsAllMovedData(t *testing.T) {
	p, s := scene{`{db: {image: x, volumes: ["./data:/x", "./conf:/conf:ro", /data]}}`, "a;b db", "a runs db " + anonymous}.build(t)
	s.A.Containers[0].Mounts = append(s.A.Containers[0].Mounts,
		survey.Mount{Type: "bind", Source: "/srv/app/data", Destination: "/x", RW: true},
		survey.Mount{Type: "bind", Source: "/srv/app/conf", Destination: "/conf"},
		survey.Mount{Type: "volume", Name: "other", Destination: "/other"})
	addData(s.A, "other")

	planner := New(p, s.Survey, requestFor("move"))
	planner.CheckData()

	targets := lists.Map(planner.FindDataMove("db").Placeholders[0].Mounts, func(m survey.Mount) string { return m.Destination })
	projecttest.Prints(t, "its mounts", targets, "[/data /x]")
}
