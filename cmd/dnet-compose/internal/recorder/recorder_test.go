package recorder

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

func TestPartOfAProjectIsNotRecorded(t *testing.T) {
	c := newSite(t, webFile, "a;b web").newCommand(plan.Deploy)
	c.Project.Partial = true

	if New(c.store, c.fleet, c.Deployment) != nil {
		t.Error("the command would drop the versions of the other services")
	}
}

func TestOnlyAWorkingVersionBecomesTheRollbackTarget(t *testing.T) {
	const works, isBroken = "[commit3 commit2]", "[commit3 commit1]"
	restarted := func(at int64) fleet.Details {
		return fleet.Details{State: survey.State{Status: "running", StartedAt: time.Unix(at, 0)}, RestartCount: 1}
	}
	makeBackend := func(s *site) {
		s.b.containers[0].Labels[project.LabelService] = "web"
		s.b.containers[0].NetworkSettings.Networks = nil // outside the overlays, no balancer must list it
	}

	for name, test := range map[string]struct {
		prepare func(*site)
		// hasWorked is true if the deployment of the second release has succeeded.
		hasWorked bool
		want      string
	}{
		"running":               {func(*site) {}, false, works},
		"healthy":               {func(s *site) { s.b.inspected.State.Health.Status = "healthy" }, false, works},
		"unhealthy":             {func(s *site) { s.b.inspected.State.Health.Status = "unhealthy" }, true, isBroken},
		"crashed":               {func(s *site) { s.b.inspected.State = survey.State{Status: "exited", ExitCode: 1} }, true, isBroken},
		"stopped":               {func(s *site) { s.b.inspected.State.Status = "exited" }, true, works},
		"stopped, never worked": {func(s *site) { s.b.inspected.State.Status = "exited" }, false, isBroken},
		"just started":          {func(s *site) { s.b.inspected.State.StartedAt = time.Unix(999, 0) }, false, works},
		"just restarted":        {func(s *site) { s.b.inspected = restarted(999) }, true, isBroken},
		"restarted earlier":     {func(s *site) { s.b.inspected = restarted(990) }, true, works},
		"not inspected":         {func(s *site) { s.b.failing = "GET /containers/web" }, true, isBroken},
		"no daemon":             {func(s *site) { s.daemon.failing = "GET" }, true, works},
		"a backend":             {makeBackend, true, works},
		"no daemon, a backend": {func(s *site) {
			s.daemon.failing = "GET"
			makeBackend(s)
		}, true, isBroken},
	} {
		s := newSite(t, webFile, "a;b web")
		s.deploy("1")
		s.checkOut("2")
		second := s.newCommand(plan.Deploy).begin().replaceContainers()
		if test.hasWorked {
			second.succeed()
		} else {
			second.fail()
		}

		test.prepare(s)
		s.deploy("3")
		projecttest.Prints(t, name, s.describeVersions("web"), test.want)
	}
}

func TestRollbackTargetOutlastsASecondFailure(t *testing.T) {
	s := newSite(t, webFile, "a;b web")
	s.deploy("1")

	for _, release := range []string{"2", "3"} {
		s.checkOut(release)
		s.newCommand(plan.Deploy).begin().fail()
	}

	projecttest.Prints(t, "the versions", s.describeVersions("web"), "[commit3 commit1]")
}

func TestCommandThatKeepsTheContainersKeepsTheVersion(t *testing.T) {
	s := newSite(t, webFile, "a;b web")
	s.deploy("1")

	s.checkOut("2")
	c := s.newCommand(plan.Deploy)
	c.Request.NoRecreate = true
	c.begin().succeed()

	projecttest.Prints(t, "the versions", s.describeVersions("web"), "[commit1]")
}

func TestServiceWithoutAnImageKeepsItsVersion(t *testing.T) {
	s := newSite(t, webFile, "a;b web")
	s.deploy("1")

	s.checkOut("2")
	c := s.newCommand(plan.Deploy)
	c.fleet.FindHost("b").Images.Set("x", nil)
	c.begin().fail()

	projecttest.Prints(t, "the versions", s.describeVersions("web"), "[commit1]")
}

func TestRestartRecordsOnlyOtherFiles(t *testing.T) {
	s := newSite(t, webFile, "a;b web")
	mayChangeRecord := func(kind plan.Kind) bool {
		c := s.newCommand(kind)
		return New(c.store, c.fleet, c.Deployment).MayChangeRecord()
	}
	projecttest.Prints(t, "before a deployment, MayChangeRecord", mayChangeRecord(plan.DeliverFiles), "false")

	s.deploy("1")
	projecttest.Prints(t, "for up, MayChangeRecord", mayChangeRecord(plan.Deploy), "true")
	projecttest.Prints(t, "with the same files, MayChangeRecord", mayChangeRecord(plan.DeliverFiles), "false")

	s.checkOut("2")
	projecttest.Prints(t, "with other files, MayChangeRecord", mayChangeRecord(plan.DeliverFiles), "true")

	c := s.newCommand(plan.DeliverFiles).begin()
	s.b.files = s.a.files
	c.recorder.End(t.Context(), versions.Outcome{Succeeded: true, GotFiles: map[string][]string{"b": {"web"}}}, false)

	projecttest.Prints(t, "the versions", s.describeVersions("web"), "[commit2 commit1]")
	projecttest.Prints(t, "what the host keeps", s.b.listKept(), "[[image1 image1] [files1 files2]]")

	s.checkOut("3")
	s.b.containers[0].Labels[versions.LabelRolledBack] = "earlier"
	projecttest.Prints(t, "after a rollback, MayChangeRecord", mayChangeRecord(plan.DeliverFiles), "false")
}

func TestRollbackIsRecordedOrDoesNotBegin(t *testing.T) {
	s := newSite(t, webFile, "a;b web")
	s.deploy("1")
	s.deploy("2")

	newRollback := func() *command {
		c := s.newCommand(plan.Restore)
		c.Restored = map[string]*versions.Version{"web": c.store.Record.Of("web").Previous.Restored()}
		return c
	}

	s.b.failing = "write record"
	if newRollback().tryToBegin() == nil {
		t.Error("the rollback begins without its record")
	}

	s.b.failing = ""
	clear(s.b.pins)
	c := newRollback().begin()
	projecttest.Prints(t, "IsPending and HasNextVersion", []bool{c.recorder.IsPending(), c.recorder.HasNextVersion("web")}, "[true true]")

	s.image = "image1"
	c.replaceContainers().succeed()

	stored := s.readRecord()
	projecttest.Prints(t, "the versions", s.describeVersions("web"), "[commit1 commit2]")
	projecttest.Prints(t, "the source", stored.Source.Commit, "commit1")
	projecttest.Prints(t, "the last change", stored.LastDeployment.Commit, "commit2")
	projecttest.Prints(t, "the pins, while the host has the newer files", s.b.pins, "map[]")
}

func TestOnlyASuccessfulUpForgetsARemovedService(t *testing.T) {
	s := newSite(t, "services: {web: {image: x}, old: {image: x}}", "a web;b old")
	s.deploy("1")
	s.place("services: {web: {image: x}}", "a web;b")

	s.newCommand(plan.Deploy).begin().fail()
	s.newCommand(plan.DeliverFiles).begin().succeed()
	projecttest.Prints(t, "the services", s.readRecord().ListServices(), "[old web]")

	s.deploy("2")
	projecttest.Prints(t, "the services", s.readRecord().ListServices(), "[web]")
}

func TestUpRecordsWhatACommandWithoutFilesNeeds(t *testing.T) {
	s := newSite(t, "services: {web: {image: x, labels: {tier: front}}}", "a;b web")
	s.deploy("1")

	stored := s.readRecord()
	if stored.Outline == nil || stored.Details["web"].Labels["tier"] != "front" || stored.FindUnseen("web", "a") != nil {
		t.Errorf("the record is %+v", stored)
	}
}

func TestUserLearnsThatARollbackWouldFail(t *testing.T) {
	const (
		plain    = "services: {web: {image: x, deploy: {update_config: {failure_action: rollback}}}}"
		withData = "services: {web: {image: x, deploy: {update_config: {failure_action: rollback}}, volumes: ['./data:/data']}}"
	)

	for name, test := range map[string]struct {
		first, second, want string
	}{
		"no obstacle": {first: plain, second: plain},
		"data":        {first: withData, second: withData},
		"a new mount": {first: plain, second: withData, want: "but that would change its writable mount"},
	} {
		s := newSite(t, test.first, "a;b web")
		s.deploy("1")
		s.takeOutput()

		s.place(test.second, "a;b web")
		s.newCommand(plan.Deploy).begin()

		if output := s.takeOutput(); !strings.Contains(output, test.want) || (output == "") != (test.want == "") {
			t.Errorf("%s: got %q, want %q", name, output, test.want)
		}
	}

	s := newSite(t, webFile, "a;b web")
	s.newCommand(plan.Deploy).replaceContainers() // as plain Compose does
	s.deploy("2")
	projecttest.Contains(t, "the output", s.takeOutput(), "no healthy version of web")
}

// hasSettings reports whether the record knows that the container of "web" on host b has the project's settings.
func (c *command) hasSettings() bool {
	h := c.Survey.FindHost("b")
	settings, err := c.Plan.Overrides.DescribeSettings(h, "web")
	c.check(err)

	return c.store.Record.HasSettings("web", h.Containers[0].Hash(), settings)
}

func TestSettingsAreRecordedOnlyForContainersThatHaveThem(t *testing.T) {
	for name, test := range map[string]struct {
		run  func(*command)
		want bool
	}{
		"a new container":       {func(c *command) { c.replaceContainers().fail() }, true},
		"a killed command":      {func(c *command) { c.replaceContainers() }, true},
		"an up-to-date one":     {func(c *command) { c.succeed() }, true},
		"an old container":      {func(c *command) { c.fail() }, false},
		"files edited meantime": {func(c *command) { c.replaceContainers().recorder.End(t.Context(), versions.Outcome{}, true) }, false},
	} {
		s := newSite(t, webFile, "a;b web")
		s.deploy("1")

		s.checkOut("2")
		s.place("services: {web: {image: x, command: other}}", "a;b web")
		test.run(s.newCommand(plan.Deploy).begin())

		projecttest.Prints(t, name, s.newCommand(plan.Deploy).hasSettings(), fmt.Sprint(test.want))
	}
}

func TestSettingsAreAdoptedOnlyFromAnUnchangedProject(t *testing.T) {
	const file = "services: {app: {image: x}, web: {image: x, command: one}}"

	for name, test := range map[string]struct {
		file    string
		prepare func(*command)
		want    bool
	}{
		"unchanged":             {file, func(*command) {}, true},
		"the same hash":         {file, func(c *command) { c.Survey.FindHost("b").Hashes = map[string]string{"web": "hash-image1"} }, true},
		"no version of another": {file, func(c *command) { c.store.Record.Forget([]string{"app"}) }, true},
		"another command":       {strings.Replace(file, "one", "other", 1), func(*command) {}, false},
		"another hash":          {file, func(c *command) { c.Survey.FindHost("b").Hashes = map[string]string{"web": "other"} }, false},
		"another container":     {file, func(c *command) { c.store.Record.Of("web").Current.Replicas = nil }, false},
		"a rolled-back version": {file, func(c *command) { c.store.Record.Of("web").Current.IsRestored = true }, false},
		"no outline":            {file, func(c *command) { c.store.Record.Outline = nil }, false},
		"adopted before":        {file, func(c *command) { c.store.Record.Settings = map[string]map[string]string{} }, false},
	} {
		s := newSite(t, file, "a app;b web")
		s.deploy("1")

		s.place(test.file, "a app;b web")
		c := s.newCommand(plan.Deploy)
		c.store.Record.Settings = nil
		test.prepare(c)
		AdoptSettings(c.Project, c.Survey, c.Plan.Overrides, false)

		projecttest.Prints(t, name, c.hasSettings(), fmt.Sprint(test.want))
	}
}
