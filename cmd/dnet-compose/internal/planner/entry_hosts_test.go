package planner

import (
	"fmt"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/httpapi"
)

// describeEntryHosts returns the refusal of a plan, or else the hosts of its reservations.
func describeEntryHosts(planned *plan.Plan) string {
	if err := planned.Err(); err != nil {
		return err.Error()
	}

	var hosts []string
	for _, action := range planned.Actions {
		reserve, _ := action.(plan.ReserveServices)
		for _, r := range reserve.Reservations {
			hosts = append(hosts, r.Hosts...)
		}
	}

	return fmt.Sprint(hosts)
}

func TestOnlyListedHostsPublish(t *testing.T) {
	const (
		withPort = `services: {web: {image: x, ports: ["80:80"]}}`
		refusal  = "the ports of web are open on c, which compose.hosts does not list, and to which clients may connect\n" +
			"to close them there, run: dnet compose up --close-ports\nto keep them open, add to compose.hosts:\ndeploy@c"
	)
	published := func(shown []string, reserved ...string) []httpapi.BalancedService {
		return []httpapi.BalancedService{{
			EndpointSummary: httpapi.EndpointSummary{Name: "web", Network: "app_default"},
			IngressPorts:    []httpapi.PortMapping{{HostPort: 80, ContainerPort: 80}}, IngressHosts: shown,
			Reservations: []httpapi.Reservation{{Owner: "compose.app", Hosts: reserved}},
		}}
	}
	two, three := []string{"a", "b"}, []string{"a", "b", "c"}

	for name, c := range map[string]struct {
		file, hosts    string
		before         []httpapi.BalancedService
		closes, isDown bool
		want           string
	}{
		"a new service":               {file: withPort, hosts: "a web;b web", want: "[a b]"},
		"an entry host is off":        {file: withPort, hosts: "a web;b web;c", want: "[a b c]"},
		"a new entry host":            {file: withPort, hosts: "a web;b web;c", before: published(two, two...), want: "[a b c]"},
		"no change":                   {file: withPort, hosts: "a web;b web", before: published(two, two...), want: "[]"},
		"open everywhere":             {file: withPort, hosts: "a web;b web", before: published(nil), want: refusal},
		"a line is gone":              {file: withPort, hosts: "a web;b web", before: published(three, three...), want: refusal},
		"the flag":                    {file: withPort, hosts: "a web;b web", before: published(nil), closes: true, want: "[a b]"},
		"the host is down":            {file: withPort, hosts: "a web;b web", before: published(nil), isDown: true, want: "[a b]"},
		"the user has named hosts":    {file: withPort, hosts: "a web;b web", before: published([]string{"c"}), want: "[a b]"},
		"old backends keep the limit": {file: "services: {web: {image: x}}", hosts: "a web;b web;c", before: published(two, two...), want: "[a b c]"},
	} {
		s := surveytest.NewSite()
		s.Cluster.Balanced = c.before
		s.Cluster.Hosts[2].Login = "deploy@c"
		if c.isDown {
			s.Cluster.Hosts[2].Status = httpapi.HostDown
		}

		p := surveytest.Place(t, projecttest.Load(t, c.file), c.hosts)
		projecttest.Prints(t, name, describeEntryHosts(Up(p, s.Survey, plan.Request{Services: p.All(), ClosePorts: c.closes})), c.want)
	}
}
