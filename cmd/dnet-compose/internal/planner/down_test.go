package planner

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/httpapi"
)

func TestDownNamesWhatItDeletes(t *testing.T) {
	p := surveytest.Place(t, projecttest.Load(t, `
services:
  web: {image: x, depends_on: [db]}
  db: {image: x, volumes: ["data:/data", "lent:/lent"]}
volumes: {data: , lent: {external: true}}`), "a web;b web db")

	s := surveytest.NewSite()
	surveytest.StartContainer(s.A, "web")
	surveytest.StartContainer(s.A, "gone")
	surveytest.StartContainer(s.B, "db", survey.Mount{Type: "volume", Name: "app_data"})
	s.A.Volumes = []survey.Volume{{Name: "app_data"}} // left behind by a move
	s.B.Volumes = []survey.Volume{{Name: "app_data"}, {Name: "lent"}}
	s.B.Networks = []survey.Network{{Name: "app_default", Labels: map[string]string{project.LabelProject: "app"}}}
	s.Cluster.Networks = []httpapi.Network{{ID: "1", Name: "app_default"}, {ID: "2", Name: "other"}}
	own := httpapi.PolicyRule{Labels: map[string]string{httpapi.LabelOwner: p.PolicyOwner()}}
	s.Cluster.Policies = []httpapi.Policy{{Name: "own", NetworkID: "1", PolicyRule: own}, {Name: "foreign", NetworkID: "2"}}
	web := httpapi.BalancedService{EndpointSummary: httpapi.EndpointSummary{Name: "web", Network: "app_default"}, NetworkID: "1"}
	s.Cluster.Balanced = []httpapi.BalancedService{web}
	removal := Removal{Volumes: true}

	everything := Down(p, s.Survey, plan.Request{Services: p.All(), RemoveOrphans: true}, removal)
	projecttest.Prints(t, "down", outline(everything), strings.Join([]string{
		"stop container app-web-1 on a", "stop container app-db-1 on b",
		"b remove container app-db-1", "b remove volume app_data", "b remove network app_default",
		"a stop container app-gone-1", "a remove container app-web-1", "a remove container app-gone-1",
		"remove service web.app_default", "remove policy own.app_default", "remove network app_default",
		"delete the record of versions for rollback",
	}, "; "))

	named := plan.Request{Named: []string{"web"}, Services: []string{"web"}}
	projecttest.Prints(t, "stop web", outline(Stop(p, s.Survey, named)), "stop container app-web-1 on a")
	projecttest.Prints(t, "down web", outline(Down(p, s.Survey, named, removal)),
		"stop container app-web-1 on a; a remove container app-web-1; remove service web.app_default")

	s.Cluster.Policies = append(s.Cluster.Policies, httpapi.Policy{Name: "by-hand", NetworkID: "1"})
	projecttest.Contains(t, "down with a policy that no up brings back", outline(Down(p, s.Survey, plan.Request{Services: p.All(), RemoveOrphans: true}, removal)),
		"refused: policy by-hand would be deleted with network app_default", "dnet policy rm by-hand.app_default")

	staging := Down(p, s.Survey, plan.Request{Services: p.All(), Selectors: []string{"--project-name=staging"}}, Removal{})
	projecttest.Contains(t, "down beside an orphan", outline(staging), "dnet compose --project-name=staging --profile '*' down --remove-orphans")
}
