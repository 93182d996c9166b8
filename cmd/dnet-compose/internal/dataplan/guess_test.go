package dataplan

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

func TestUnrecordedDataOfATaskOrProfile(t *testing.T) {
	const optional = `{db: {image: x, profiles: [tools], volumes: ["./data:/data"]}}`

	runChecks(t, []checkCase{
		{"up of a service with a profile", scene{optional, "a db;b", "b has /srv/app/data"}, "", "refused:...would leave its data on b"},
		{"a task finds only an old copy", scene{withBackup, "a;b db", "a superseded db data; a has data"}, "run backup a", "refused:...superseded"},
	})
}

func TestPathOfANamesake(t *testing.T) {
	runChecks(t, []checkCase{
		{"it mounts the path", scene{withPath, "a db;b", "b runs db /srv/app/data; b lends"}, "", ""},
		{"it mounts another", scene{withPath, "a db;b", "b runs db /srv/x; b lends; b has /srv/app/data"}, "", "refused:...would leave its data on b"},
	})
}

// A renamed project must not leave its data behind as if that were another project's.
func TestDataInAnotherProjectsRecord(t *testing.T) {
	for _, test := range []struct {
		name string
		// The project "shop" has its directory there, and its service has the volume on host a.
		directory, service string
		// takeOver is the value of --take-over, and takenOver that of an earlier command.
		takeOver, takenOver string
		want                string
	}{
		{"a namesake", "/srv/shop", "db", "", "", ""},
		{"another service", "/srv/shop", "web", "", "", leavesA},
		{"the same directory", "/srv/app", "db", "", "", leavesA},
		{"--take-over", "/srv/shop", "db", "shop", "", leavesA},
		{"an earlier --take-over", "/srv/shop", "db", "", "shop", leavesA},
		{"a third project is taken over", "/srv/shop", "db", "blog", "wiki", ""},
	} {
		p, s := scene{"", "a;b db", "a has data"}.build(t)
		s.Record.TakenOver = map[string]time.Time{test.takenOver: time.Now()}

		other := versions.NewRecord()
		other.Outline = &versions.Outline{Project: "shop", Directory: test.directory}
		other.Data.MakeLive(versions.Copy{Service: test.service, Location: locate("data"), HostID: "a", Host: "a"})
		s.Others = []*versions.Record{other}

		r := requestFor("")
		r.TakeOver = test.takeOver
		wantMessages(t, test.name, New(p, s.Survey, r).CheckData(), test.want)
	}
}

func TestOnlyExistingCopiesAreOffered(t *testing.T) {
	p, s := scene{"", "a;b;c db", "a has data; b has data"}.build(t)
	addEmptyHostC(s)

	planned := New(p, s.Survey, requestFor("")).CheckData()
	wantMessages(t, "two old hosts", planned, inDoubt+"...--move-data db=a...--move-data db=b")

	if err := planned.Err(); err != nil && strings.Contains(err.Error(), "the copy on c") {
		t.Errorf("the refusal offers a copy on a host that has none: %v", err)
	}
}
