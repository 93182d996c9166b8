package dataplan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// scene describes a project and its hosts. The command runs on host a. Host c is left out, and host d has left the cluster.
type scene struct {
	// services is the value of that key in the Compose file. By default, db mounts the volume "data" at /data.
	services string
	// hosts has the lines of compose.hosts, and facts some statements; ";" separates both. A source is a volume's name or a path:
	//
	//	HOST has SOURCE                  HOST lacks PATH                   HOST links PATH PATH
	//	HOST marks SOURCE [PROJECT]      HOST runs SERVICE [SOURCE[:ro]]   HOST shares VOLUME
	//	HOST fills SOURCE                HOST empties SOURCE               HOST unlabels (its volume)
	//	HOST renews (its container)      HOST balances (likewise)          HOST suspends (likewise, as a move does)
	//	HOST awaits (its container is a placeholder)                       HOST lends (its container is another project's)
	//	HOST STATE SERVICE SOURCE [TARGET|ro|-] [unseen]
	//
	// The last is an entry of the record. Its target is /data by default, and "-" is none, as release 0.9.0 writes it.
	hosts, facts string
}

const (
	anonymous = "0123456789012345678901234567890123456789012345678901234567890123"

	ownData = ";service db: own-data=/data"

	withPath   = `{db: {image: x, volumes: ["./data:/data"]}}`
	withBackup = `{db: {image: x, volumes: ["data:/data"]}, backup: {image: x, profiles: [tools], volumes: ["data:/in:ro"]}}`
	withReader = `{db: {image: x, volumes: ["data:/data"]}, view: {image: x, volumes: ["data:/data:ro"]}}`
)

func locate(source string) versions.Location {
	if strings.HasPrefix(source, "/") {
		return versions.Location{Path: source}
	}

	return versions.Location{Volume: source}
}

func (c scene) build(t *testing.T) (*project.Project, *surveytest.Site) {
	t.Helper()

	s := surveytest.NewSite()
	s.Record = versions.NewRecord()
	s.Record.Outline = &versions.Outline{Directory: "/old"}
	for _, h := range s.Hosts {
		h.Storage.Places = map[string]datamove.Place{}
		h.Data = map[string]datamove.Info{}
	}

	for fact := range strings.SplitSeq(c.facts, ";") {
		if words := strings.Fields(fact); len(words) > 0 {
			addFact(s, words[0], words[1], append(words[2:], "", ""))
		}
	}

	services := cmp.Or(c.services, `{db: {image: x, volumes: ["data:/data"]}}`)
	volumes := "{data: {name: data}, other: {name: other}, nfs: {name: nfs, driver_opts: {type: nfs}}}"

	return surveytest.Place(t, projecttest.Load(t, fmt.Sprintf("{services: %s, volumes: %s}", services, volumes)), c.hosts), s
}

func addFact(s *surveytest.Site, host, verb string, words []string) {
	h := s.FindHost(host)

	switch verb {
	case "has":
		addData(h, words[0])
	case "lacks":
		h.Storage.Places[words[0]] = datamove.Place{}
	case "links":
		h.Storage.Places[words[0]] = datamove.Place{Exists: true, Resolved: words[1]}
	case "shares":
		h.Volumes = append(h.Volumes, survey.Volume{Name: words[0], Driver: "local", Mountpoint: "/nfs", Options: map[string]string{"type": "nfs"}})
	case "marks":
		mark := &datamove.Mark{Project: cmp.Or(words[1], "app"), Time: time.Now().Add(-time.Hour), Successor: "c"}
		h.Storage.Places[addData(h, words[0])] = datamove.Place{Exists: true, Mark: mark}
	case "fills", "empties":
		h.Data[addData(h, words[0])] = datamove.Info{IsVacant: verb == "empties", Bytes: 1}
	case "unlabels":
		h.Volumes[0].Labels = nil
	case "renews":
		h.Containers[0].Created++
	case "balances":
		h.Containers[0].Labels[project.LabelService] = "db"
	case "suspends":
		h.Containers[0].Names[0] = survey.MovingName(h.Containers[0].Names[0], survey.RestartPolicy{})
	case "awaits":
		h.Containers[0].Labels[project.LabelHash] = survey.PlaceholderHash
	case "lends":
		h.Containers[0].Labels[project.LabelProject] = "staging"
	case "runs":
		addContainer(h, words[0], words[1])
	default:
		entry := versions.Copy{Service: words[0], Location: locate(words[1]), HostID: host, Host: host, State: versions.State(verb), Successor: "c"}
		if entry.Volume == anonymous {
			entry.Target = "/data"
		}
		entry.IsReadOnly = words[2] == "ro"
		if !entry.IsReadOnly && words[2] != "-" {
			entry.Mount = cmp.Or(words[2], "/data")
		}
		if !slices.Contains(words, "unseen") {
			entry.Seen = time.Now()
		}
		s.Record.Data.Set(entry)
	}
}

// addData gives a host a volume or a directory, and returns its path.
func addData(h *survey.Facts, source string) string {
	path := source
	if locate(source).Volume != "" {
		path = "/volumes/" + source
	}
	if path != source && h.FindVolume(source) == nil {
		volume := survey.Volume{Name: source, Driver: "local", Mountpoint: path}
		if source != anonymous {
			volume.Labels = map[string]string{project.LabelProject: "app"}
		}
		h.Volumes = append(h.Volumes, volume)
	}
	if !h.Storage.Places[path].Exists {
		h.Storage.Places[path] = datamove.Place{Exists: true, Resolved: path}
	}

	return path
}

func addContainer(h *survey.Facts, service, mount string) {
	if mount == "" {
		surveytest.StartContainer(h, service)
		return
	}

	source, isReadOnly := strings.CutSuffix(mount, ":ro")
	m := survey.Mount{Type: "bind", Name: locate(source).Volume, Source: addData(h, source), Destination: "/data", RW: !isReadOnly}
	if m.Name != "" {
		m.Type = "volume"
	}
	surveytest.StartContainer(h, service, m)
}

// requestFor returns the request of "up [SERVICE]", "start", "create", "rollback", "run SERVICE HOST", "leave" or "move [HOST]".
func requestFor(command string) plan.Request {
	words := append(strings.Fields(cmp.Or(command, "up")), "")
	r := plan.Request{Kind: plan.KindOf(words[0]), Services: []string{"db"}}

	switch words[0] {
	case "up":
		r.Services = []string{cmp.Or(words[1], "db")}
	case "run":
		r.Services = words[1:2]
		r.IsOneOff = true
		r.OneOff = project.Replica{Service: words[1], Host: words[2]}
	case "create":
		r.Kind = plan.Deploy
		r.NoStart = true
	case "leave":
		r.Kind = plan.Deploy
		r.LeaveData = r.Services
	case "move":
		r.Kind = plan.Deploy
		r.MoveData = r.Services
		r.MoveFrom = map[string]string{"db": words[1]}
	}

	return r
}

// checkCase is a command in a scene. want has parts of its messages, which "..." separates. It is empty if there is none.
type checkCase struct {
	name string
	scene
	command, want string
}

func wantMessages(t *testing.T, name string, planned plan.Plan, want string) {
	t.Helper()

	got := strings.Join(slices.Concat(lists.Map(planned.Warnings, func(text string) string { return "warning: " + text }), planned.Notes), "\n")
	if err := planned.Err(); err != nil {
		got = "refused: " + err.Error() + "\n" + got
	}

	rest := got
	isMatch := (got == "") == (want == "") && strings.HasPrefix(got, "refused") == strings.HasPrefix(want, "refused")
	for part := range strings.SplitSeq(want, "...") {
		var isFound bool
		_, rest, isFound = strings.Cut(rest, part)
		isMatch = isMatch && isFound
	}
	if !isMatch {
		t.Errorf("%s: got %q, want %q", name, got, want)
	}
}

func runChecks(t *testing.T, cases []checkCase) {
	t.Helper()

	for _, c := range cases {
		p, s := c.build(t)
		planner := New(p, s.Survey, requestFor(c.command))

		planned := planner.CheckData()
		planned.Include(planner.PlanMoveChecks())
		wantMessages(t, c.name, planned, c.want)
	}
}

func TestMountGetsAnotherSource(t *testing.T) {
	const moved = `refused: service "db" has its data in "/old/data" on b, and would get "/srv/app/data"...move the data...up --leave-data db`
	const afterDown = "b live db /old/data; b has /old/data"
	const renamed = `{db: {image: x, volumes: ["other:/data"]}}`
	const onNFS = `{db: {image: x, volumes: ["nfs:/data"]}}`

	runChecks(t, []checkCase{
		{"after down", scene{withPath, "a;b db", afterDown}, "", moved},
		{"--leave-data", scene{withPath, "a;b db", afterDown}, "leave", ""},
		{"run", scene{withPath, "a;b db", afterDown}, "run db b", moved},
		{"run beside a container", scene{withPath, "a;b db", afterDown + "; b runs db /old/data"}, "run db b", moved},
		{"no record", scene{withPath, "a;b db", "b runs db /old/data"}, "", moved},
		{"a record of 0.9.0", scene{withPath, "a;b db", "b live db /old/data -; b has /old/data"}, "", moved},
		{"a mount that 0.9.0 has removed", scene{withPath, "a;b db", "b live db /old/x -; b has /old/x; b runs db"}, "", ""},
		{"the new path exists too", scene{withPath, "a;b db", afterDown + "; b has /srv/app/data"}, "", moved},
		{"plain Compose has the new path", scene{withPath, "a;b db", afterDown + "; b runs db /srv/app/data"}, "", moved},
		{"and start", scene{withPath, "a;b db", afterDown + "; b runs db /srv/app/data"}, "start", moved},
		{"start keeps the old path", scene{withPath, "a;b db", afterDown + "; b runs db /old/data"}, "start", ""},
		{"the data has followed", scene{withPath, "a;b db", "b live db /old/data; b lacks /old/data; b has /srv/app/data"}, "", ""},
		{"both paths are links", scene{withPath, "a;b db", "b live db /old/data; b links /old/data /x; b links /srv/app/data /x"}, "", ""},
		{"it is deleted", scene{withPath, "a;b db", "b live db /old/data; b lacks /old/data"}, "", `warning:..."/old/data" has been deleted on b`},
		{"it is renamed while in use", scene{withPath, "a;b db", "b runs db /old/data; b lacks /old/data"}, "", moved},
		{"its host is left out", scene{withPath, "a db;b", "c live db /old/data"}, "", `refused:..."/old/data" on c`},
		{"only a replica is behind", scene{withPath, "a db;c db", "c live db /old/data; a live db /srv/app/data; a runs db /srv/app/data"}, "", ""},
		{"a renamed service", scene{withPath, "a;b db", "b live pg /old/data; b has /old/data"}, "", moved},
		{"an unrelated service", scene{withPath, "a;b db", "b live pg /old/rows; b has /old/rows"}, "", ""},
		{"another service's target", scene{withPath, "a;b db", "b live pg /old/data /x; b has /old/data"}, "", ""},
		{"another target too", scene{withPath, "a;b db", "b live db /old/data /x; b has /old/data"}, "", moved},
		{"only another target", scene{withPath, "a;b db", "b live db /srv/app/data /x; b has /srv/app/data"}, "", ""},
		{"a removed mount", scene{"", "a;b db", "b live db data; b has data; b live db other /x; b has other"}, "", ""},
		{"a second mount", scene{`{db: {image: x, volumes: ["data:/data", "other:/x"]}}`, "a;b db", "b live db data; b has data"}, "", ""},
		{"another volume", scene{renamed, "a;b db", "b live db data; b has data"}, "", "refused:...in volume data on b, and would get volume other...copy the data"},
		{"to shared storage", scene{onNFS, "a;b db", "b live db data; b has data"}, "", "refused:...in volume data on b, and would get volume nfs...--leave-data db"},
		{"with --leave-data", scene{onNFS, "a;b db", "b live db data; b has data"}, "leave", ""},
		{"the data is on shared storage", scene{onNFS, "a;b db", "b live db data; b shares nfs"}, "", ""},
		{"a removed mount beside shared storage", scene{onNFS, "a;b db", "b live db other /x; b has other; b shares nfs"}, "", ""},
		{"from shared storage", scene{"", "a;b db", "b shares nfs; b runs db nfs"}, "", ""},
		{"from an anonymous volume", scene{"", "a;b db", "b runs db " + anonymous}, "", ""},
		{"from a volume that it only read", scene{"", "a;b db", "b live db other ro; b has other"}, "", ""},
	})
}

func TestCopyOfTheSameName(t *testing.T) {
	const stale = "refused:...would start on volume data on b, which the copy on c superseded"

	runChecks(t, []checkCase{
		{"a restore on an intact host", scene{"", "a;b db", "b live db data; b has data"}, "", ""},
		{"a deleted volume", scene{"", "a;b db", "b live db data"}, "", "warning:...has been deleted on b"},
		{"deleted on the old host", scene{"", "a db;b", "b live db data"}, "", "warning:...has been deleted on b"},
		{"its host is gone", scene{"", "a;b db", "d live db data; b has data"}, "", "refused:...on d, which is not in the cluster"},
		{"a container proves nothing", scene{"", "a;b db", "d live db data; b runs db data"}, "", "refused:...on d"},
		{"nor for start", scene{"", "a;b db", "d live db data; b runs db data"}, "start", "refused:...on d"},
		{"nor for a rollback", scene{"", "a;b db", "d live db data; b runs db data"}, "rollback", "refused:...on d"},
		{"an older copy is named", scene{"", "a;b db", "d live db data; a superseded db data; a has data"}, "", "refused:...a still has the copy"},
		{"plain Compose's empty copy", scene{"", "a db;b", "b live db data; b has data; a runs db data"}, "", "refused:...the copy on b...there used it...the copy on a"},
		{"down has recorded it", scene{"", "a db;b", "b live db data; b has data; a live db data; a runs db data"}, "", "refused:...cannot tell"},
		{"and the other is deleted", scene{"", "a db;b", "b live db data; a live db data; a runs db data"}, "", ""},
		{"two live copies", scene{"", "a db;b", "b live db data; b has data; a live db data; a has data"}, "", "refused:...cannot tell"},
		{"a lost replica", scene{"", "a db;b db" + ownData, "d live db data; a live db data; a has data"}, "", "warning:...another replica still has its own"},
		{"a left-out replica", scene{"", "a db;c db" + ownData, "c live db data"}, "", ""},
		{"a dropped replica", scene{"", "a;b db", "a runs db data; a live db data; b runs db data; b live db data"}, "", "refused:...would leave its data on a"},
		{"start drops none", scene{"", "a;b db", "a runs db data; a live db data; b runs db data; b live db data"}, "start", ""},
		{"an old replica", scene{"", "a db;b db" + ownData, "a live db data; a has data; b superseded db data; b has data"}, "", "another replica has newer data"},
		{"start on an old copy", scene{"", "a;b db", "b superseded db data; b runs db data"}, "start", stale + "...run: dnet compose up --leave-data db"},
		{"create on an old copy", scene{"", "a;b db", "b superseded db data; b has data"}, "create", stale + "...run: dnet compose up --leave-data db"},
		{"start without a container", scene{"", "a;b db", "b superseded db data; b has data"}, "start", ""},
		{"start of a reader", scene{withReader, "a;b db", "b superseded db data; b runs db data:ro"}, "start", stale},
		{"after down --volumes", scene{"", "a;b db", "b superseded db data; b has data"}, "", stale + "...add --leave-data db...docker volume rm data"},
		{"an unfinished copy", scene{"", "a;b db", "b unfinished db data; b has data"}, "", "refused:...interrupted move"},
		{"a service that is new to an old copy", scene{withReader, "a db;b view", "b superseded db data; b has data; a live db data; a has data"}, "up view", stale},
		{"another service leaves its data", scene{withReader, "a db view;b", "b live db data; b has data"}, "up view", "refused:...would leave its data on b"},

		{"a rollback starts no other service", scene{withReader, "a db view;b", "b runs view other"}, "rollback", ""},
		{"its only host is left out", scene{"", "a;c db", "a runs db data"}, "", ""},

		{"a mark", scene{"", "a;b db", "b marks data"}, "", stale},
		{"a mark under a container", scene{"", "a;b db", "b marks data; b runs db data"}, "start", stale},
		{"a mark that the record has missed", scene{"", "a;b db", "b marks data; b live db data /data unseen"}, "", stale},
		{"a mark for a task too", scene{withBackup, "a;b db", "b marks data; b live db data /data unseen"}, "", stale},
		{"in use since the mark", scene{"", "a;b db", "b marks data; b live db data"}, "", ""},
		{"in use despite the mark", scene{"", "a;b db", "b marks data; b live db data /data unseen; b runs db data"}, "", ""},
		{"a marked copy is left", scene{"", "a db;b", "b marks data"}, "", ""},
		{"a marked copy is not moved", scene{"", "a db;b", "b marks data"}, "move", "has no data to move"},
		{"an unmarked one is not left", scene{"", "a db;b", "b has data"}, "", "refused:...would leave its data on b"},
	})
}

func TestOnlyAGivenUpCopyMayBeDeleted(t *testing.T) {
	for _, facts := range []string{"b superseded db data; b has data; c live db data", "b marks data", "b unfinished db data; b has data"} {
		p, s := scene{"", "a;b db", facts}.build(t)

		planned := New(p, s.Survey, requestFor("")).CheckData()
		if err := planned.Err(); err == nil || strings.Contains(err.Error(), "volume rm") {
			t.Errorf("%s: got %v", facts, err)
		}
	}
}

func TestTaskGetsTheLiveCopy(t *testing.T) {
	const onB = "b live db data; b runs db data"
	const paths = `{db: {image: x, volumes: ["./data:/data"]}, backup: {image: x, profiles: [tools], volumes: ["./data/dumps:/in:ro"]}}`
	const samePath = `{db: {image: x, volumes: ["./data:/data"]}, backup: {image: x, profiles: [tools], volumes: ["./data:/in:ro"]}}`
	const both = `{db: {image: x, volumes: ["data:/data"]}, backup: {image: x, profiles: [tools], volumes: ["data:/in:ro", "other:/out"]}}`

	for _, test := range []struct {
		name string
		scene
		// complete has the hosts with all of the task's data. onA and onB are the messages of a run there.
		complete, onA, onB string
	}{
		{"no data yet", scene{withBackup, "a;b db", ""}, "[]", "", ""},
		{"the writer's host", scene{withBackup, "a;b db", onB}, "[b]", "refused:...volume data, which is on b...--on b", ""},
		{"its own empty copy", scene{withBackup, "a;b db", onB + "; a live backup data; a runs backup data"}, "[b]", "refused:...is on b", ""},
		{"a reader's copy", scene{withBackup, "a;b db", onB + "; a live view data ro; a has data"}, "[b]", "refused:...is on b", ""},
		{"the original", scene{withBackup, "a;b db", onB + "; a superseded db data; a has data"}, "[b]", "refused:...is on b", ""},
		{"only an original", scene{withBackup, "a;b db", "a marks data"}, "[]", "refused:...superseded", ""},
		{"a line in compose.hosts", scene{withBackup, "a backup;b db", onB}, "[b]", "refused:...that host's line", ""},
		{"replicas", scene{withBackup, "a db;b db", onB + "; a live db data; a runs db data"}, "[a b]", "", ""},
		{"no record", scene{withBackup, "a;b db", "b runs db data"}, "[b]", "warning:...does not get the copy of volume data on b", ""},
		{"a lost host", scene{withBackup, "a;b db", "d live db data"}, "[]", "refused:...d, which is not in...up --leave-data db", "refused:...on d"},
		{"a deleted volume", scene{withBackup, "a;b db", "b live db data"}, "[b]", "refused:", "warning:...deleted on b"},
		{"a part of a directory", scene{paths, "a;b db", "b live db /srv/app/data; b runs db /srv/app/data"}, "[b]", "refused:...is on b", ""},
		{"a path without a record", scene{samePath, "a;b db", "b runs db /srv/app/data"}, "[b]", "warning:...on b", ""},
		{"the project's own files", scene{paths, "a;b db", "b live web /srv/app; b has /srv/app"}, "[]", "", ""},
		{"another directory", scene{paths, "a;b db", "b live db /old/data; b runs db /old/data"}, "[b]", "refused:", `refused:..."/old/data" on b, and would get`},
		{"a third directory", scene{samePath, "a;b db", "b live db /x/data; b runs db /x/data"}, "[]", `refused:..."/x/data"`, `refused:..."/x/data"`},
		{"its own volume elsewhere", scene{both, "a;b db", onB + "; a has other"}, "[b]", "refused:...is on b", "warning:...volume other on a"},
		{"a host with only a part", scene{both, "a;b db", onB + "; a live web other; a has other; b live web other; b has other"}, "[b]", "refused:...is on b", ""},
		{"no host has all", scene{both, "a;b db", onB + "; a live web other; a has other"}, "[]", "warning:...volume data on b", "warning:...volume other on a"},
	} {
		p, s := test.build(t)
		projecttest.Prints(t, test.name, FindTaskHosts(p, s.Survey, []string{"backup"}).Complete, test.complete)
		runChecks(t, []checkCase{{test.name + ", on a", test.scene, "run backup a", test.onA}, {test.name + ", on b", test.scene, "run backup b", test.onB}})
	}
}

func TestMoveSparesOtherUsers(t *testing.T) {
	const onA = "a live db data; a runs db data; "

	runChecks(t, []checkCase{
		{"no other user", scene{"", "a;b db", onA + "a runs report other"}, "move", ""},
		{"a reader", scene{"", "a;b db", onA + "a runs report data:ro"}, "move", "refused: a: container app-report-1 also mounts volume data...docker rm --force app-report-1"},
		{"a writer", scene{"", "a;b db", onA + "a runs report data"}, "move", "refused:...can write to volume data"},
		{"a writer on the new host", scene{"", "a;b db", onA + "b runs report data"}, "move", "refused: b:...can write to volume data"},
		{"a host without the data", scene{"", "a;b db", ""}, "move a", "refused:...has no data of the service"},
		{"a finished move", scene{"", "a;b db", "a superseded db data; a has data; b live db data; b runs db data"}, "move a", "has no data to move"},
	})

	for facts, want := range map[string]string{
		"b has data":                       "[]",
		"b superseded db data; b has data": "[/volumes/data]",
		"b superseded db data; b has data; b runs report /volumes/data/sub:ro": "[]",
		"b superseded db data; b has data; b runs report other":                "[/volumes/data]",
		"b superseded db data; b runs report data:ro":                          "[]",
		"b superseded db data; b has data; b live view data":                   "[]", // view is stopped and removed
		"b superseded db data; b has data; b superseded view data":             "[/volumes/data]",
		"b superseded db data; b has data; b live view other":                  "[/volumes/data]",
		"b superseded db data; b has data; a live view data":                   "[/volumes/data]",
	} {
		p, s := scene{withReader, "a;b db view", onA + facts}.build(t)
		planner := New(p, s.Survey, requestFor("move"))
		planner.CheckData()
		planner.PlanMoveChecks()

		projecttest.Prints(t, facts, planner.FindDataMove("db").Replaceable, want)
	}
}
