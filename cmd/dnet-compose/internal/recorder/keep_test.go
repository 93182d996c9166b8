package recorder

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

func TestHostsKeepTheLastTwoVersions(t *testing.T) {
	s := newSite(t, webFile, "a;b web")
	for _, release := range []string{"1", "2", "3", "3"} {
		s.deploy(release)
	}

	projecttest.Prints(t, "the versions", s.describeVersions("web"), "[commit3 commit2]")
	projecttest.Prints(t, "what the service's host keeps", s.b.listKept(), "[[image2 image3] [files2 files3]]")
	projecttest.Prints(t, "what the local host keeps", s.a.listKept(), "[[] [files2 files3]]")
	projecttest.Prints(t, "the output", s.takeOutput(), "")
}

func TestAddedHostKeepsTheUnchangedVersion(t *testing.T) {
	s := newSite(t, webFile, "a web;b")
	s.deploy("1")

	s.place(webFile, "a web;b web")
	s.deploy("1")

	projecttest.Prints(t, "what the added host keeps", s.b.listKept(), "[[image1] [files1]]")
}

func TestHostDropsTheFilesOfARemovedService(t *testing.T) {
	s := newSite(t, webFile, "a;b web")
	s.deploy("1")

	s.place("services: {other: {image: x}}", "a other;b")
	s.deploy("2")

	projecttest.Prints(t, "the pins", s.b.pins, "map[]")
}

func TestRunningVersionIsKeptBeforeAnythingChanges(t *testing.T) {
	for name, test := range map[string]struct {
		isDryRun          bool
		filesOnHost, want string
	}{
		"intact files": {filesOnHost: "files1", want: "[[image1] [files1]]"},
		"edited files": {filesOnHost: "edited", want: "[[image1] []]"},
		"a dry run":    {filesOnHost: "edited", isDryRun: true, want: "[[] []]"},
	} {
		s := newSite(t, webFile, "a;b web")
		s.newCommand(plan.Deploy).begin().replaceContainers() // it is killed before the host keeps anything
		s.b.files = test.filesOnHost

		s.checkOut("2")
		c := s.newCommand(plan.Deploy)
		c.IsDryRun = test.isDryRun
		c.begin()

		projecttest.Prints(t, name+": what the host keeps", s.b.listKept(), test.want)
	}
}

func TestFailedUpdateKeepsNothingUnderTheWrongVersion(t *testing.T) {
	s := newSite(t, webFile, "a;b web")
	s.deploy("1")

	s.checkOut("2")
	s.newCommand(plan.Deploy).begin().fail()

	projecttest.Prints(t, "the versions", s.describeVersions("web"), "[commit2 commit1]")
	projecttest.Prints(t, "what the host keeps", s.b.listKept(), "[[image1] [files1]]")
}

func TestEachServiceKeepsItsImage(t *testing.T) {
	s := newSite(t, "services: {one: {image: x}, other: {image: x}, third: {image: x}}", "a one;b other third")
	s.deploy("1")
	projecttest.Prints(t, "what host b keeps", s.b.listKept(), "[[image1 image1] []]")

	delete(s.b.tags, s.readRecord().Of("third").Current.KeptTag("app", "third"))
	c := s.newCommand(plan.Deploy)
	c.fleet.FindHost("b").Images.Find(s.image).RepoTags = []string{c.store.Record.Of("other").Current.KeptTag("app", "other")}
	c.begin()

	projecttest.Prints(t, "after a prune, what host b keeps", s.b.listKept(), "[[image1 image1] []]")
}

func TestUserLearnsWhatAHostCouldNotKeep(t *testing.T) {
	for _, test := range []struct{ host, failing string }{
		{"a", "pin"}, {"b", "pin"}, {"b", "write record"}, {"b", "POST /images"}, {"b", "GET /images/json"},
	} {
		s := newSite(t, webFile, "a;b web")
		s.host(test.host).failing = test.failing
		s.deploy("1")

		projecttest.Contains(t, test.host+" "+test.failing, s.takeOutput(), "a rollback may not be possible")
	}
}
