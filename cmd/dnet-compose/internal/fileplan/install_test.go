package fileplan

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/override"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

var (
	webOnB        = project.Step{Host: "b", Services: []string{"web"}}
	writableMount = survey.Mount{Source: sitePath, RW: true}
)

// newWritableSite returns a site on whose host "b" a container of "web" can write to a file that the checkout has changed.
func newWritableSite(t *testing.T, model *types.Project, hosts string) *fileSite {
	t.Helper()

	s := newFileSite(t, model, hosts)
	s.setFiles(sitePath, contents{"index": "2"}, contents{"index": "1"})
	s.track(sitePath)
	s.startWeb(s.B, 1, writableMount)

	return s
}

func withSameIndex(s *fileSite) { s.Files.Trees[sitePath].Entries["index"] = newFileEntry("1") }

func TestStepInstallsItsStagedFiles(t *testing.T) {
	model := loadMounts(t, "./site:/site:ro")

	for _, test := range []struct {
		name, want, changed string
		files               contents
		change              func(*fileSite)
		keptIn, setAsideIn  string
	}{
		{name: "unchanged", files: contents{"index": "1", "style": "1"}},
		{name: "edited", files: contents{"index": "2", "style": "1"}, want: "copy index", changed: "web"},
		{name: "deleted", files: contents{"index": "1"}, want: "delete style", changed: "web", keptIn: "/state/deleted"},
		{
			name: "withheld", files: contents{"index": "1"}, want: "delete style", changed: "web",
			change: func(s *fileSite) {
				changeTree(s.Files, sitePath, func(tree *mounted.Tree) { tree.Withheld = []string{"style"} })
			},
		},
		{
			name: "overwritten", files: contents{"index": "2", "style": "1"}, want: "copy index", changed: "web", setAsideIn: "/state/overwritten",
			change: func(s *fileSite) { s.B.Files.Trees[sitePath].Entries["index"] = newFileEntry("saved") },
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newFileSite(t, model, "a;b web")
			s.setFiles(sitePath, test.files, contents{"index": "1", "style": "1"})
			s.request.OverwriteFiles = true
			if test.change != nil {
				test.change(s)
			}

			planner, _ := s.stageFiles()
			install := planOneInstall(t, planner, webOnB)
			projecttest.Prints(t, "what b gets", describeChanges(install.Changes), test.want)
			projecttest.Prints(t, "the changed service", strings.Join(install.Changed, " "), test.changed)
			projecttest.Prints(t, "the place of deleted files", filepath.Dir(install.KeptIn), filepath.Clean(test.keptIn))
			projecttest.Prints(t, "the place of the host's versions", filepath.Dir(install.SetAsideIn), filepath.Clean(test.setAsideIn))
		})
	}
}

func planOneInstall(t *testing.T, planner *Planner, step project.Step) plan.InstallFiles {
	t.Helper()

	installs := selectActions[plan.InstallFiles](planner.PlanInstallFiles(step))
	if len(installs) != 1 {
		t.Fatalf("the step has the installations %v, want one", installs)
	}

	return installs[0]
}

func TestCheckoutHostRecordsItsEditsInItsStep(t *testing.T) {
	step := project.Step{Host: "a", Services: []string{"web"}}

	s := newFileSite(t, loadMounts(t, "./site:/site:ro"), "a web")
	projecttest.Prints(t, "the mounts", planOneInstall(t, s.newPlanner(), step).Roots, "[/srv/app/site]")

	s.Files = nil
	projecttest.Prints(t, "the actions without the project's files", s.newPlanner().PlanInstallFiles(step), "[]")
}

func TestRollbackRestoresFilesWithoutTheCheckout(t *testing.T) {
	s := newWritableSite(t, loadMounts(t, "./site:/site"), "a;b web")
	changes := mounted.Compare(s.Files, s.B.Files, sitePath).Changes
	restored := map[string]project.RestoredMount{sitePath: {Host: s.B.Files, Changes: changes}}
	s.placed = s.placed.WithRollback(project.Rollback{Files: map[string]map[string]project.RestoredMount{"b": restored}})
	s.request.Kind = plan.Restore
	s.Files, s.B.Files = nil, nil

	planner, _ := s.stageFiles()
	projecttest.Prints(t, "what b gets", describeChanges(planOneInstall(t, planner, webOnB).Changes), "copy index")

	if ChooseMountLabels(s.placed, s.Survey, s.request)[project.Replica{Host: "b", Service: "web"}] == "" {
		t.Error("the container that has read the newer file keeps its label")
	}
}

func TestWriterStopsBeforeItsFilesAreReplaced(t *testing.T) {
	model, unmounted := loadMounts(t, "./site:/site"), loadMounts(t, "")
	setMount := func(m survey.Mount) func(*fileSite) {
		return func(s *fileSite) { s.B.Containers[0].Mounts = []survey.Mount{m} }
	}

	for _, test := range []struct {
		name, verb, left string
		model            *types.Project
		change           func(*fileSite)
		outcome          plan.Outcome
		stopsFirst       bool
	}{
		{name: "a file changes", stopsFirst: true},
		{name: "a file changes at a restart", verb: "restart", outcome: plan.Restarted, stopsFirst: true},
		{name: "a volume binds the path", change: setMount(survey.Mount{Name: "site", Source: "/var/lib/docker/volumes/site", RW: true}), stopsFirst: true},
		{name: "no file changes", change: withSameIndex},
		{name: "the container stays", outcome: plan.Kept},
		{name: "it has stopped", change: func(s *fileSite) { stopContainer(s.B, &s.B.Containers[0]) }},
		{name: "it only reads", change: setMount(survey.Mount{Source: sitePath})},
		{name: "it writes elsewhere", change: setMount(survey.Mount{Source: "/srv/app/db", RW: true})},
		{name: "it loses the mount", model: unmounted, stopsFirst: true, left: sitePath},
		{name: "a restart keeps the mount", model: unmounted, verb: "restart", outcome: plan.Restarted},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newWritableSite(t, cmp.Or(test.model, model), "a;b web")
			if test.change != nil {
				test.change(s)
			}

			start := plan.Start{Step: webOnB, Verb: cmp.Or(test.verb, "up"), Forecasts: []plan.Forecast{
				{Service: "web", Outcome: cmp.Or(test.outcome, plan.Recreated)},
				{Service: "db", Outcome: plan.Recreated},
			}}
			planner, _ := s.stageFiles()
			for _, install := range selectActions[plan.InstallFiles](planner.PlanStepFiles(&start)) {
				projecttest.Prints(t, "whether the files wait", install.AwaitsStop, fmt.Sprint(test.stopsFirst))
			}

			projecttest.Prints(t, "whether it stops first", slices.Contains(start.StopsFirst, "web"), fmt.Sprint(test.stopsFirst))
			projecttest.Prints(t, "the mount to check", strings.Join(start.Left, " "), test.left)
		})
	}
}

func TestMountsThatAServiceLeaves(t *testing.T) {
	model := loadMounts(t, "./site:/site")

	for _, test := range []struct {
		name, hosts, want string
		leaveData         []string
	}{
		{name: "it stays", hosts: "a;b web", want: "[]"},
		{name: "it moves", hosts: "a web;b", want: "[/srv/app/site]"},
		{name: "it moves with --leave-data", hosts: "a web;b", leaveData: []string{"web"}, want: "[]"},
	} {
		s := newWritableSite(t, model, test.hosts)
		s.request.LeaveData = test.leaveData
		projecttest.Prints(t, "when "+test.name+", the list", s.newPlanner().ListLeftMounts(s.B, []string{"web"}), test.want)
	}
}

func TestLateWritesAreChecked(t *testing.T) {
	const none, ofHeldFiles = "[]", "[{b [] true}]"

	model := loadMounts(t, "./site:/site")
	withHeldFiles := func(s *fileSite) { s.B.Files.HoldsFiles = true }
	withoutWeb := func(s *fileSite) { s.request.Services = nil }
	withReader := func(s *fileSite) { s.B.Containers[0].Mounts[0].RW = false }
	withReadOnlyMount := func(s *fileSite) {
		changeTree(s.Files, sitePath, func(tree *mounted.Tree) { tree.IsShared = false })
	}
	withNewFile := func(s *fileSite) { s.Files.Trees[sitePath].Entries["style"] = newFileEntry("1") }

	type steps []func(*fileSite)
	for _, test := range []struct {
		name, want string
		model      *types.Project
		steps      steps
	}{
		{name: "a writable file is replaced", want: ofHeldFiles},
		{name: "a read-only file is replaced", steps: steps{withReadOnlyMount}, want: none},
		{name: "a file is added", steps: steps{withSameIndex, withNewFile}, want: none},
		{name: "an earlier command has replaced a file", steps: steps{withSameIndex, withHeldFiles}, want: ofHeldFiles},
		{name: "the command leaves out a writer", steps: steps{withHeldFiles, withoutWeb}, want: none},
		{name: "it leaves out a reader", steps: steps{withHeldFiles, withoutWeb, withReader}, want: ofHeldFiles},
		{name: "--no-recreate keeps a writer", steps: steps{func(s *fileSite) { s.request.NoRecreate = true }}, want: none},
		{name: "the old container has a mount that the new one lacks", model: loadMounts(t, ""), want: "[{b [/srv/app/site] false}]"},
	} {
		s := newWritableSite(t, cmp.Or(test.model, model), "a;b web")
		for _, step := range test.steps {
			step(s)
		}

		planner, _ := s.stageFiles()
		planner.PlanStepFiles(&plan.Start{Step: webOnB, Verb: "up", KeepOld: true, Forecasts: []plan.Forecast{{Service: "web", Outcome: plan.Recreated}}})
		projecttest.Prints(t, "when "+test.name+", the check", planner.PlanLateChecks(), test.want)
	}
}

func TestServicesWithNewFiles(t *testing.T) {
	model := loadMounts(t, "./site:/site:ro")

	for _, test := range []struct {
		name, want string
		changed    []string
		replaced   map[mounted.Use]mounted.Entry
	}{
		{name: "nothing changes", want: "[]"},
		{name: "the plan copies a file", changed: []string{"web"}, want: "[web]"},
		{name: "the user has replaced a file", replaced: map[mounted.Use]mounted.Entry{{ContainerID: "c1", Root: sitePath}: newFileEntry("1")}, want: "[web]"},
	} {
		s := newFileSite(t, model, "a;b web")
		s.startWeb(s.B, 1, survey.Mount{Source: sitePath})
		s.B.Mounts.Entries[sitePath] = newFileEntry("2")
		s.B.Mounts.Replaced = test.replaced

		planned := plan.Plan{Overrides: override.NewSet(s.placed, s.Survey, nil)}
		planned.Add(plan.InstallFiles{Step: webOnB, Changed: test.changed})
		projecttest.Prints(t, "when "+test.name+", the list", ListServicesWithNewFiles(s.placed, s.Survey, &planned), test.want)
	}
}
