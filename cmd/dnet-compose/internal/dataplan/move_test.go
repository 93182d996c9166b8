package dataplan

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

// addEmptyHostC lets the host that a scene leaves out answer.
func addEmptyHostC(s *surveytest.Site) {
	s.Hosts = append(s.Hosts, &survey.Facts{Name: "c", ID: "c", SSH: []string{"c"}})
}

func TestEachPairOfHostsHasItsOwnMove(t *testing.T) {
	const services = `{db: {image: x, volumes: ["data:/data"]}, view: {image: x, volumes: ["other:/data"]}}`

	for _, test := range []struct {
		name string
		scene
		want string
	}{
		{"from one host", scene{services, "a;b db;c view", "a runs db data; a runs view other"}, "a>b [volume data] [db writes] []; a>c [volume other] [view writes] []"},
		{"to one host", scene{services, "a;b;c db view", "a runs db data; b runs view other"}, "a>c [volume data] [db writes] []; b>c [volume other] [view writes] []"},
	} {
		p, s := test.build(t)
		addEmptyHostC(s)

		r := requestFor("move")
		r.Services = p.All()
		r.MoveData = p.All()

		planner := New(p, s.Survey, r)
		wantMessages(t, test.name, planner.CheckData(), "")
		projecttest.Prints(t, test.name, strings.Join(lists.Map(planner.Moves, describeMove), "; "), test.want)
	}
}

func TestMoveOfADirectorySparesOtherUsers(t *testing.T) {
	const onA = "a runs db /srv/app/data; "

	runChecks(t, []checkCase{
		{"no other user", scene{withPath, "a;b db", onA + "a runs report other"}, "move", ""},
		{"a reader of a part", scene{withPath, "a;b db", onA + "a runs report /srv/app/data/logs:ro"}, "move", "refused: a: container app-report-1 also mounts"},
		{"a writer of its parent", scene{withPath, "a;b db", onA + "a runs report /srv"}, "move", "refused: a: container app-report-1 can write"},
		{"a writer on the new host", scene{withPath, "a;b db", onA + "b runs report /srv/app/data"}, "move", "refused: b: container app-report-1 can write"},
	})
}
