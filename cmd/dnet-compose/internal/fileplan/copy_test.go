package fileplan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

func TestMovedMountGetsOnlyTheCheckoutsChanges(t *testing.T) {
	const everything = "copy site, copy index, copy style"

	model := loadMounts(t, "./site:/site")
	site := []plan.Data{{Path: sitePath}}
	old := newTreeReport(newDeployedTree(sitePath, contents{"index": "1", "style": "1"}))

	for _, test := range []struct {
		name, to, want string
		data           []plan.Data
		source         *mounted.Report
	}{
		{name: "the mount moves", to: "b", data: site, source: old, want: "copy index"},
		{name: "it moves to another host", to: "c", data: site, source: old, want: everything},
		{name: "another path moves", to: "b", data: []plan.Data{{Path: "/srv/app/db"}}, source: old, want: everything},
		{name: "a volume moves", to: "b", data: []plan.Data{{Volume: &survey.Volume{Name: "db"}}}, source: old, want: everything},
		{name: "the old host was not scanned", to: "b", data: site, want: everything},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newFileSite(t, model, "a;b web")
			s.setFiles(sitePath, contents{"index": "2", "style": "1"}, nil)
			s.track(sitePath)
			s.Listings[sitePath] = mounted.Listing{IsKnown: true}
			s.relocate()
			s.A.Files = test.source

			planner, planned := s.stageFiles(&plan.MoveData{From: "a", To: test.to, Data: test.data})
			checkRefusal(t, planned, "")
			projecttest.Prints(t, "what b gets", describeChanges(planner.FileChangesOf(s.B, "web")), test.want)
		})
	}
}

func TestMovedMountIsNotExposed(t *testing.T) {
	model := loadMounts(t, "./site:/site")

	for name, test := range map[string]struct {
		directory mounted.Entry
		refusal   string
	}{
		"an open directory":   {mounted.Entry{Kind: mounted.Directory, Mode: 0o755}, `b would let other users read "/srv/app/site/index"`},
		"a closed directory":  {directory: mounted.Entry{Kind: mounted.Directory, Mode: 0o700}},
		"a missing directory": {},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFileSite(t, model, "a;b web")
			s.setFiles(sitePath, contents{"index": "1"}, nil)
			s.track(sitePath)
			s.Listings[sitePath] = mounted.Listing{IsKnown: true}
			s.relocate()
			s.A.Files = newTreeReport(newDeployedTree(sitePath, contents{"index": "1"}))
			s.B.Files.Parents["/srv/app"] = test.directory

			_, planned := s.stageFiles(&plan.MoveData{From: "a", To: "b", Data: []plan.Data{{Path: sitePath}}})
			checkRefusal(t, planned, test.refusal)
			if len(planned.Warnings) > 0 {
				t.Errorf("got the warnings %q", planned.Warnings)
			}
		})
	}
}

func TestEmptyDirectoryIsCreatedOrRefused(t *testing.T) {
	model := loadMounts(t, "./site:/site")

	for _, test := range []struct {
		name          string
		change        func(*fileSite)
		moves         []*plan.MoveData
		want, refusal string
	}{
		{name: "the host lacks it", want: "copy site"},
		{name: "a move brings it", moves: []*plan.MoveData{{From: "a", To: "b", Data: []plan.Data{{Path: sitePath}}}}},
		{
			name:    "a link leads out of the project",
			change:  func(s *fileSite) { s.B.Files.Trees[sitePath] = newTree("/mnt/site", nil) },
			refusal: "b lacks files",
		},
		{name: "the checkout's was not scanned", change: func(s *fileSite) { clear(s.Files.Trees) }, refusal: "b lacks files"},
		{name: "the host was not scanned", change: func(s *fileSite) { s.B.Files = nil }, refusal: "b lacks files"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newFileSite(t, model, "a;b web")
			s.setFiles(sitePath, contents{}, nil)
			s.Listings[sitePath] = mounted.Listing{Empty: []string{"."}}
			s.LocalPaths[sitePath] = survey.Directory
			s.B.Paths[sitePath] = survey.Missing
			if test.change != nil {
				test.change(s)
			}

			planner, _ := s.stageFiles(test.moves...)
			projecttest.Prints(t, "what b gets", describeChanges(planner.FileChangesOf(s.B, "web")), test.want)

			moving := lists.Map(test.moves, func(move *plan.MoveData) string { return move.Data[0].Path })
			checkRefusal(t, planner.CheckPaths(s.B, []string{"web"}, moving), test.refusal)
		})
	}
}

func TestMountThatIsMissingInTheCheckout(t *testing.T) {
	model := loadMounts(t, "./site:/site:ro")

	for hosts, refusal := range map[string]string{"a;b web": "", "a web;b web": "a would mount an empty directory"} {
		s := newFileSite(t, model, hosts)
		s.setFiles(sitePath, nil, contents{"index": "1"})

		planner, planned := s.stageFiles()
		checkRefusal(t, planned, refusal)
		projecttest.Prints(t, "what b gets", describeChanges(planner.FileChangesOf(s.B, "web")), "")
	}
}

func TestMountWithTooManyFilesIsRefused(t *testing.T) {
	s := newFileSite(t, loadMounts(t, "./site:/site:ro"), "a;b web")
	s.setFiles(sitePath, contents{}, nil)
	changeTree(s.Files, sitePath, func(tree *mounted.Tree) { tree.TooLarge = true })

	_, planned := s.stageFiles()
	checkRefusal(t, planned, "has more than 100000 files")
}

func TestRolledBackServiceKeepsItsFiles(t *testing.T) {
	model := loadMounts(t, "./site:/site:ro")

	for label, want := range map[string]string{"": "copy index", "yesterday": ""} {
		s := newFileSite(t, model, "a;b web")
		s.setFiles(sitePath, contents{"index": "2"}, contents{"index": "1"})
		s.startWeb(s.B, 1, survey.Mount{Source: sitePath}).Labels[versions.LabelRolledBack] = label

		planner := s.newPlanner()
		planner.FreezeRolledBackFiles()
		planner.PlanFiles([]string{"web"})
		projecttest.Prints(t, "with the label "+label+", what b gets", describeChanges(planner.FileChangesOf(s.B, "web")), want)
	}
}

func TestRemedyForPrivateFilesOpensNothingElse(t *testing.T) {
	for _, test := range []struct{ volume, root, want string }{
		{"./site:/site:ro", sitePath, "[chmod -R a+rX /home/alice/app/site/key]"},
		{".:/app:ro", "/srv/app", "[ssh -T -o RemoteCommand=none b 'chmod a+rx /srv/app']"},
	} {
		s := newFileSite(t, loadMounts(t, test.volume), "a;b web")
		s.setFiles(test.root, contents{"index": "1"}, nil)
		s.Files.Trees[test.root].Entries["key"] = mounted.Entry{Kind: mounted.File, Mode: 0o600}
		s.relocate()

		_, planned := s.stageFiles()
		remedies := lists.FlatMap(selectActions[plan.CheckReaders](planned.Actions), func(check plan.CheckReaders) []string {
			return lists.Map(check.Files, func(file plan.PrivateFile) string { return file.Remedy })
		})
		projecttest.Prints(t, "the remedy for "+test.volume, remedies, test.want)
	}
}

func TestAdviceForUncopiedPaths(t *testing.T) {
	for _, test := range []struct {
		path, want string
		copies     int
	}{
		{sitePath, "tar -C /home/alice/app -cf - ./site |", 1},
		{"/opt/site", "tar -C / -cf - ./opt/site |", 1},
		{"/dev/fuse", "create it there", 0},
	} {
		s := newFileSite(t, loadMounts(t, test.path+":/site"), "a;b web")
		s.relocate()
		s.LocalPaths[test.path] = survey.Directory
		s.B.Paths[test.path] = survey.Missing

		checked := s.newPlanner().CheckPaths(s.B, []string{"web"}, nil)
		checkRefusal(t, checked, test.want)
		if got := strings.Count(fmt.Sprint(checked.Err()), " -cf "); got != test.copies {
			t.Errorf("the refusal has %d copies, want %d: %v", got, test.copies, checked.Err())
		}
	}
}
