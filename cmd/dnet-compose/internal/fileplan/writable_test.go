package fileplan

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

func TestWritableConfigurationThatDiffers(t *testing.T) {
	const root = "/srv/app/conf"

	withSum := func(sum string) *mounted.Report {
		file := mounted.Entry{Kind: mounted.File, Sum: sum}
		entries := map[string]mounted.Entry{".": {Kind: mounted.Directory}, "site.conf": file, "cache": file}

		return &mounted.Report{Trees: map[string]mounted.Tree{root: {Real: root, Entries: entries}}}
	}

	s := surveytest.NewSite()
	s.Files = withSum("new")
	s.B.Files = withSum("old")
	s.TrackedFiles = map[string][]string{root: {"site.conf"}}

	placed := surveytest.Place(t, projecttest.Load(t, `services: {web: {image: x, volumes: ["./conf:/conf"]}}`), "a;b web")
	planner := New(placed, s.Survey, plan.Request{})

	const want = `[b keeps its own version of /srv/app/conf/site.conf, because service "web" may write there; ` +
		"if that is configuration, add :ro to the mount]"
	projecttest.Prints(t, "the compared mounts", s.FileQuery(placed, s.B, []string{"web"}).Compared, "["+root+"]")
	projecttest.Prints(t, "the warnings of up", planner.PlanFiles([]string{"web"}).Warnings, want)
	projecttest.Prints(t, "the notes of ps", planner.NoteKeptFiles("web").Notes, want)
}
