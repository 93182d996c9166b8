package planner

import (
	"slices"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
)

func TestStatusNotesAHostThatIsDown(t *testing.T) {
	p, err := project.New(&types.Project{Name: "app"}, "host1\nhost2\nhost3")
	if err != nil {
		t.Fatal(err)
	}

	notes := Status(p, survey.Survey{
		Hosts: []*survey.Facts{{Name: "host1", ID: "1"}, {Name: "host2", ID: "2"}, {Name: "host3", ID: "3"}},
		Cluster: survey.Cluster{Hosts: []httpapi.Host{
			{ID: "1", Name: "host1", Self: true, Status: httpapi.HostUp},
			{ID: "2", Name: "host2", Status: httpapi.HostDown},
			{ID: "3", Name: "host3"},
			{ID: "4", Name: "unlisted", Status: httpapi.HostDown},
		}},
	}, plan.Request{})

	want := []string{"host2 is down in the cluster, so containers on host1 cannot reach it; for the cause, run on both hosts: dnet doctor"}
	if !slices.Equal(notes, want) {
		t.Errorf("got %q, want %q", notes, want)
	}
}
