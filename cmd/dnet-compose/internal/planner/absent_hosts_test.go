package planner

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/httpapi"
)

// outage describes a project in a cluster whose hosts a and b answer, and whose hosts c and d do not.
type outage struct {
	// services is the value of that key in the Compose file. By default, it has only web.
	services string
	// hosts has the lines of compose.hosts, and facts some statements; ";" separates both:
	//
	//	HOST runs SERVICE [NETWORK]   HOST hosts CONTAINER   HOST ran SERVICE (by the record)   HOST is LINE (likewise)
	//	HOST excused (by --without)   HOST bars SERVICE (in the network's list)   HOST keeps SERVICE (a superseded copy of its data)
	//	a works (as a worker)         a isolated (without quorum)
	hosts, facts string
}

const outageWithData = `{web: {image: x}, db: {image: x, volumes: ["data:/data"]}}`

func (o outage) build(t *testing.T) (*project.Project, survey.Survey, plan.Request) {
	t.Helper()

	file := fmt.Sprintf("{services: %s, volumes: {data: }, networks: {back: }}", cmp.Or(o.services, "{web: {image: x}}"))
	p := surveytest.Place(t, projecttest.Load(t, file), o.hosts)
	r := plan.Request{Services: p.All()}

	s := surveytest.NewSite()
	s.Cluster.Hosts = append(s.Cluster.Hosts, httpapi.Host{ID: "d", Name: "d", Release: s.Cluster.Hosts[0].Release})
	s.Cluster.Networks = []httpapi.Network{{Name: "app_default", Type: "overlay"}, {Name: "app_back", Type: "overlay"}}
	s.Record = versions.NewRecord()
	s.Record.Outline = &versions.Outline{Project: "app", Directory: "/srv/app", Members: map[string]versions.Member{}}

	s.Unreachable = map[string]error{}
	for _, line := range p.Hosts {
		if s.FindHost(line.Name) == nil {
			s.Unreachable[line.Name] = errors.New(line.Name + " is silent")
		}
	}

	for fact := range strings.SplitSeq(o.facts, ";") {
		words := append(strings.Fields(fact), "", "", "", "")
		host, name := words[0], words[2]

		switch words[1] {
		case "runs":
			if h := s.FindHost(host); h != nil {
				surveytest.StartContainer(h, name)
			} else {
				s.AddEndpoint(host, cmp.Or(words[3], "app_default"), "app", name)
			}
		case "hosts":
			s.AddEndpoint(host, "app_default", "", "").ContainerName = name
		case "ran":
			s.Record.Hosts[host] = versions.Containers{name: {"1"}}
		case "is":
			s.Record.Outline.Members[name] = versions.Member{ID: host, Name: host}
		case "excused":
			r.Without = append(r.Without, host)
		case "bars":
			labels := map[string]string{project.LabelProject: "app", project.LabelComposeService: name}
			s.Cluster.Networks[0].Superseded = append(s.Cluster.Networks[0].Superseded, httpapi.Supersession{Owner: p.PolicyOwner(), Host: host, Labels: labels})
		case "keeps":
			s.Record.Data.Set(versions.Copy{Service: name, Location: versions.Location{Volume: "app_data"}, HostID: host, Host: host, State: versions.Superseded})
		case "works":
			s.Cluster.Hosts[0].Worker = true
		case "isolated":
			s.Cluster.Hosts[0].Status = httpapi.HostNoQuorum
		}
	}

	return p, s.Survey, r
}

func TestUpWithAbsentHosts(t *testing.T) {
	const (
		mayHaveData = `service "db" has no container yet, and may have its data on c`
		moved       = "a web;b db;c"
	)

	for _, test := range []struct {
		name string
		outage
		// want is a part of the refusal, or empty if the command goes on.
		want string
	}{
		{"a silent host without services", outage{"", "a web;c", ""}, ""},
		{"it still runs one", outage{"", "a web;c", "c runs web"}, "c is silent"},
		{"it should run one", outage{"", "a web;c web", ""}, "c is silent"},
		{"its line is an SSH alias", outage{"", "a web;alias", "c runs web"}, "alias is silent"},
		{"--without names its member", outage{"", "a web;c.example.org web", "c excused"}, ""},
		{"--without names this host", outage{"", "a web;b web", "a excused"}, "that is this host"},

		{"an unlisted host", outage{"", "a web", "c runs web"}, "has containers on c (app-web-1)"},
		{"with a container_name", outage{"{web: {image: x, container_name: www}}", "a web", "c hosts www"}, "has containers on c (www)"},
		{"that is left out", outage{"", "a web", "c runs web; c excused"}, ""},
		{"with a namesake on another network", outage{"", "a web", "c runs web other"}, ""},

		{"a first deployment", outage{outageWithData, moved, ""}, ""},
		{"a later one", outage{outageWithData, moved, "a runs web"}, mayHaveData},
		{"an endpoint without a name", outage{outageWithData, moved, "c hosts; c excused"}, mayHaveData},
		{"the service ran there", outage{outageWithData, moved, "c runs db; c excused"}, `service "db" would leave its data on c`},
		{"perhaps under another name", outage{outageWithData, moved, "c runs pg; c excused"}, mayHaveData},
		{"only another service did", outage{outageWithData, moved, "c runs web; c excused"}, ""},
		{"the service has a container", outage{outageWithData, moved, "b runs db; c excused"}, ""},
		{"a replica stays there", outage{outageWithData, "a web;b db;c db;service db: own-data=/data", "c excused"}, ""},
		{"the service does not start", outage{outageWithData, "a web;c;d db", "c excused; d excused"}, ""},

		{"a new container without quorum", outage{"", "a web", "a isolated"}, "no quorum"},
		{"a worker cannot bar the old container", outage{"", "a web;c", "c runs web; c excused; a works"}, "only an administrator host"},
		{"but deploys if there is none", outage{"", "a web", "a works"}, ""},
	} {
		err := Up(test.build(t)).Err()

		if (err == nil) != (test.want == "") || !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: got %v, want %q", test.name, err, test.want)
		}
	}
}

// listBarred returns the entries that the networks have after some actions, as "SERVICE@HOST", and as "back:SERVICE@HOST" for that
// network. An entry ends with "?" if it depends on the outcome of the rollout.
func listBarred(s survey.Survey, actions []plan.Action) string {
	latest := map[string]plan.SetSuperseded{}
	for _, n := range s.Cluster.Networks {
		latest[n.Name] = plan.SetSuperseded{Superseded: n.Superseded}
	}
	for _, action := range actions {
		if set, isSet := action.(plan.SetSuperseded); isSet {
			latest[set.Network] = set
		}
	}

	var barred []string
	for network, prefix := range map[string]string{"app_default": "", "app_back": "back:"} {
		for _, entry := range latest[network].Superseded {
			barred = append(barred, prefix+serviceOf(entry)+"@"+entry.Host)
		}
		for _, outdated := range latest[network].IfOutdated {
			barred = append(barred, prefix+serviceOf(outdated.Entry)+"@"+outdated.Entry.Host+"?")
		}
	}

	return strings.Join(lists.SortUnique(barred), " ")
}

func TestContainersThatUpLeavesBehind(t *testing.T) {
	const (
		twoNetworks = "{web: {image: x}, api: {image: x, networks: [back]}}"
		twoServices = "{web: {image: x}, api: {image: x}}"
		withJob     = "{web: {image: x, depends_on: {init: {condition: service_completed_successfully}}}, init: {image: x}}"
		fromC       = "c runs web; c excused"
	)

	for _, test := range []struct {
		name string
		outage
		// atStart has the entries when the first container starts, and atEnd those after the command.
		atStart, atEnd string
	}{
		{"a service moves", outage{"", "a web;c", fromC}, "web@c", "web@c"},
		{"only the record knows", outage{"", "a web;c", "c ran web; c excused"}, "web@c", "web@c"},
		{"only the cluster knows", outage{"", "a web;c", fromC + "; a runs web"}, "web@c", "web@c"},
		{"nothing is known of the host", outage{"", "a web", "c excused"}, "web@c", "web@c"},
		{"it ran another service", outage{"", "a web;c", "c ran old; c excused"}, "", ""},
		{"two services move", outage{twoServices, "a web api;c", fromC + "; c runs api"}, "api@c web@c", "api@c web@c"},
		{"on two networks", outage{twoNetworks, "a web api;c", fromC + "; c runs api app_back"}, "back:api@c web@c", "back:api@c web@c"},
		{"replicas leave last", outage{"", "a web;b web;c", fromC}, "", "web@c"},
		{"a job has ended", outage{withJob, "a web init;c", "c ran init; c excused"}, "", ""},

		{"a replica is left out", outage{"", "a web;c web", fromC}, "", "web@c?"},
		{"a named one", outage{"", "a web;c web;service web: named", fromC}, "", ""},
		{"under an SSH alias", outage{"", "a web;alias web;d", "c ran web; alias excused"}, "", "web@c?"},
		{"the record tells aliases apart", outage{"", "a web;x web;y", "c is x; d is y; d ran web; x excused; y excused"}, "", "web@c? web@d"},
		{"a service that is not deployed", outage{twoServices, "a api;c;d web", "c ran web; d ran web; c excused; d excused"}, "", ""},

		{"a service returns to one host", outage{"", "a web;b", "a bars web; b bars web"}, "web@b", ""},
		{"another has its data elsewhere", outage{outageWithData, "a web;b db", "a bars db"}, "db@a", "db@a"},
		{"a former replica with data", outage{outageWithData, "a web;b db;c db;service db: own-data=/data", "a bars db; c ran db; c excused"}, "db@a", "db@c?"},
		{"an old copy of data that is no longer mounted", outage{"", "a web;b", "b bars web; b keeps web"}, "web@b", "web@b"},
		{"an old container that stays", outage{twoServices, "a api;b;c web", "b bars web; c ran web; c excused"}, "web@b", "web@b"},
	} {
		p, s, r := test.build(t)
		planned := Up(p, s, r)
		if err := planned.Err(); err != nil {
			t.Errorf("%s: %v", test.name, err)
			continue
		}

		first := slices.IndexFunc(planned.Actions, func(action plan.Action) bool {
			_, isStart := action.(plan.Start)
			return isStart
		})
		projecttest.Prints(t, test.name+", at the start", listBarred(s, planned.Actions[:first]), test.atStart)
		projecttest.Prints(t, test.name+", at the end", listBarred(s, planned.Actions), test.atEnd)
	}
}

func TestWorkerCannotOutdateAnAbsentReplica(t *testing.T) {
	p, s, r := outage{"", "a web;c web", "a runs web; c runs web; c excused; a works"}.build(t)
	r.ForceRecreate = true

	projecttest.Contains(t, "up", outline(Up(p, s, r)), "refused: the command must keep the old container of web on c from running")
}

func TestStartFailsIfAllContainersAreLeftBehind(t *testing.T) {
	p, s, r := outage{"", "a;b web", "b runs web; b bars web"}.build(t)
	r.Kind = plan.KindOf("start")

	projecttest.Contains(t, "start", outline(Restart(p, s, r, "start")), "refused:", "dnet compose up")
}

// An external network outlasts the project, and its entries would bar the containers of the next deployment.
func TestDownEmptiesTheListOfLeftContainers(t *testing.T) {
	p, s, r := outage{"", "a web", "a runs web; c bars web"}.build(t)
	r.Kind = plan.KindOf("down")

	projecttest.Prints(t, "the list", listBarred(s, Down(p, s, r, Removal{}).Actions), "")
}
