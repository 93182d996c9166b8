package planner

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

func TestRefusedNamedReplicas(t *testing.T) {
	for _, test := range []struct{ keys, hosts, want string }{
		{"hostname: db", "a etcd", "it has a hostname"},
		{"network_mode: host", "a etcd", "it has a network_mode"},
		{"uts: host", "a etcd", "it has the key uts"},
		{"", "a etcd\nservice etcd: start-first", "it has start-first"},
		{"", "a etcd\nbackup etcd", `service "etcd-backup" has the name etcd-backup too`},
		{"", "h:22 etcd\nh:2222 etcd", `the replica of "etcd" on h:22 has the name etcd-h too`},
		{"", strings.Repeat("h", 59) + " etcd", "has more than 63 characters"},
	} {
		model := projecttest.Load(t, "services: {etcd-backup: {image: x}, etcd: {image: x, "+test.keys+"}}")
		if _, err := project.New(model, test.hosts+"\nservice etcd: named"); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s, %q: got %v, want %q", test.keys, test.hosts, err, test.want)
		}
	}

	scaled := surveytest.Place(t, projecttest.Load(t, "services: {web: {image: x, scale: 2}}"), twoReplicas+";service web: named")
	wantVerdict(t, "scale", scaled, surveytest.NewSite(), `refuse service "web" has the option named, so it can have only one container on each host`)
}

func TestNamedReplicasHaveTheirOwnData(t *testing.T) {
	model := projecttest.Load(t, `{services: {web: {image: x, volumes: ["data:/data"]}}, volumes: {data: {}}}`)

	wantVerdict(t, "plain replicas", surveytest.Place(t, model, twoReplicas), surveytest.NewSite(), "each of a, b would have a separate copy")
	wantVerdict(t, "named replicas", surveytest.Place(t, model, twoReplicas+";service web: named;service web: named"), surveytest.NewSite(), "")
}
