package dataplan

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plantest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

func TestCheckMoves(t *testing.T) {
	volume := survey.Volume{Name: "app_data", Driver: "local", Mountpoint: "/v", Labels: map[string]string{project.LabelProject: "app"}}
	runsOnA := func(s *surveytest.Site) {
		s.A.Volumes = []survey.Volume{volume}
		surveytest.StartContainer(s.A, "db", survey.Mount{Type: "volume", Name: volume.Name, Destination: "/data", RW: true})
	}
	recorded := func(host string, state versions.State) func(*surveytest.Site) {
		return func(s *surveytest.Site) {
			if h := s.FindHost(host); h != nil {
				h.Volumes = []survey.Volume{volume}
			}

			s.Record = versions.NewRecord()
			s.Record.Data.Set(versions.Copy{
				Service: "db", Location: versions.Location{Volume: volume.Name}, HostID: host, Host: host, State: state, Successor: "c",
			})
		}
	}

	for _, test := range []struct {
		name, hosts string
		change      func(*surveytest.Site)
		request     plan.Request
		// want is the start of the plan. moves is the number of planned moves.
		want  string
		moves int
	}{
		{name: "a first deployment", hosts: "a;b db", change: func(*surveytest.Site) {}},
		{name: "it stays", hosts: "a db;b", change: runsOnA},
		{name: "it leaves its container", hosts: "a;b db", change: runsOnA, want: `refused: service "db" would leave its data on a: volume app_data`},
		{name: "--leave-data", hosts: "a;b db", change: runsOnA, request: plan.Request{LeaveData: []string{"db"}}},
		{name: "--move-data", hosts: "a;b db", change: runsOnA, request: plan.Request{MoveData: []string{"db"}}, moves: 1},
		{name: "it leaves after down", hosts: "a;b db", change: recorded("a", versions.Live), want: `refused: service "db" would leave its data on a:`},
		{name: "its host is left out", hosts: "a;b db", change: recorded("c", versions.Live), want: `refused: service "db" would leave its data on c, which is left out`},
		{name: "its host is gone", hosts: "a;b db", change: recorded("d", versions.Live), want: `refused: service "db" would leave its data on d, which is not in the cluster`},
		{name: "an old copy", hosts: "a;b db", change: recorded("b", versions.Superseded), want: `refused: service "db" would start on volume app_data on b, which the copy on c`},
	} {
		s := surveytest.NewSite()
		test.change(s)
		test.request.Services = []string{"db"}

		p := surveytest.Place(t, projecttest.Load(t, `{services: {db: {image: x, volumes: ["data:/data"]}}, volumes: {data: }}`), test.hosts)
		planner := New(p, s.Survey, test.request)
		got := plantest.Describe(planner.CheckData())

		if !strings.HasPrefix(got, test.want) || (test.want == "" && got != "") || len(planner.Moves) != test.moves {
			t.Errorf("%s: got %q with %d moves, want %q with %d", test.name, got, len(planner.Moves), test.want, test.moves)
		}
	}
}
