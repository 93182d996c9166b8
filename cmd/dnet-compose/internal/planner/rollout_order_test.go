package planner

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

// describeRolloutOrder lists the actions of a plan that start, move, remove or wait for containers.
func describeRolloutOrder(planned *plan.Plan) string {
	if err := planned.Err(); err != nil {
		return "refused: " + err.Error()
	}

	var lines []string
	add := func(words ...any) { lines = append(lines, strings.TrimSpace(fmt.Sprintln(words...))) }

	for _, action := range planned.Actions {
		switch a := action.(type) {
		case plan.Start:
			add(a.Host, a.Verb, a.Services)
			if a.KeepOld {
				lines[len(lines)-1] += " first"
			}
			if a.RunsWithNext {
				lines[len(lines)-1] += " &"
			}
		case plan.AwaitHealth:
			add("await", a.Services)
			if len(a.MustRecover) > 0 {
				add("require", a.MustRecover)
			}
		case plan.AwaitDependencies:
			for _, d := range a.Dependencies {
				add(d.Dependent, "awaits", d.Service, d.Hosts)
			}
		case plan.MoveData:
			add("move", a.Services, a.From, a.To)
		case plan.Remove:
			add(a.Host, "remove", a.Services)
		case plan.RemoveOrphans:
			add(a.Host, "remove orphans for", a.Successors)
		case plan.Clear:
			add(a.Host, "clear")
		}
	}

	return strings.Join(lines, "; ")
}

// siteRunning returns a site with the containers of a text such as "a web db;b web". The last character of a service makes its
// container a backend (+), stopped (-), newer than the others (^) or up to date (=), or gives it a volume (@) or port 80 (#).
func siteRunning(containers string) *surveytest.Site {
	s := surveytest.NewSite()

	for line := range strings.SplitSeq(containers, ";") {
		host, services, _ := strings.Cut(line, " ")
		if host == "c" {
			c := surveytest.NewSite().B
			c.Name, c.ID = "c", "c"
			s.Hosts = append(s.Hosts, c)
		}

		for word := range strings.FieldsSeq(services) {
			addMarkedContainer(s.FindHost(host), word)
		}
	}

	return s
}

func addMarkedContainer(h *survey.Facts, word string) {
	service := strings.TrimRight(word, "+-^=@#")
	surveytest.StartContainer(h, service)
	c := &h.Containers[len(h.Containers)-1]
	c.ID = h.Name + "-" + service

	for _, mark := range word[len(service):] {
		switch mark {
		case '+':
			c.Labels[project.LabelService] = service
		case '-':
			c.State = "exited"
		case '^':
			c.Created = 1
		case '=':
			if h.Hashes == nil {
				h.Hashes = map[string]string{}
			}
			h.Hashes[service] = c.Hash()
		case '@':
			volume := survey.Volume{Name: "app_" + service, Driver: "local", Mountpoint: "/v/" + service, Labels: map[string]string{project.LabelProject: "app"}}
			h.Volumes = append(h.Volumes, volume)
			c.Mounts = []survey.Mount{{Type: "volume", Name: volume.Name, Destination: "/data", RW: true}}
		case '#':
			c.Ports = []survey.Port{{IP: "0.0.0.0", Type: "tcp", PublicPort: 80}}
		}
	}
}

// placeServices places a project whose services are the entries of a YAML mapping. It declares the volumes db and kv.
func placeServices(t *testing.T, services, hosts string) *project.Project {
	t.Helper()
	return surveytest.Place(t, projecttest.Load(t, "services: {"+services+"}\nvolumes: {db: , kv: }"), hosts)
}

type rolloutOrderTest struct {
	name, services, hosts, running string
	request                        plan.Request
	want                           string
}

func runRolloutOrderTests(t *testing.T, tests []rolloutOrderTest) {
	t.Helper()

	for _, test := range tests {
		p := placeServices(t, test.services, test.hosts)
		if test.request.Services == nil {
			test.request.Services = p.All()
		}

		projecttest.Prints(t, test.name, describeRolloutOrder(Up(p, siteRunning(test.running).Survey, test.request)), test.want)
	}
}

func TestWhenAServiceLeavesItsHost(t *testing.T) {
	const (
		web      = "web: {image: x}"
		afterJob = "job: {image: x}, web: {image: x, depends_on: {job: {condition: service_completed_successfully}}"
		proxy    = "proxy: {image: x, ports: ['80:80']}, "
	)

	runRolloutOrderTests(t, []rolloutOrderTest{
		{name: "a single container never runs twice", services: web, hosts: "a;b web", running: "a web", want: "a remove [web]; b up [web]"},
		{name: "nor does one with a VIP", services: web, hosts: "a;b web", running: "a web+", want: "a remove [web]; b up [web]"},
		{name: "replicas leave last", services: web, hosts: "a;b web", running: "a web+;b web+", want: "b up [web]; await [web]; a remove [web]"},
		{name: "start-first", services: web, hosts: "a;b web;service web: start-first", running: "a web+", want: "b up [web] first; await [web]; a remove [web]"},
		{
			name: "it serves until its job has succeeded", services: afterJob + "}", hosts: "a;b web job", running: "a web",
			want: "b up [job]; web awaits job [b]; a remove [web]; b up [web]",
		},
		{
			name: "also with a port of its own", services: afterJob + ", ports: ['80:80']}", hosts: "a;b web job", running: "a web#",
			want: "b up [job]; web awaits job [b]; a remove [web]; b up [web]",
		},
		{
			name: "but not with a port that another service gets", services: proxy + afterJob + "}", hosts: "a proxy;b web job", running: "a web#",
			want: "a remove [web]; a up [proxy]; b up [job]; web awaits job [b]; b up [web]",
		},
		{
			name: "a dependency that is no job", services: "api: {image: x}, web: {image: x, depends_on: [api]}", hosts: "a api;b web", running: "a web",
			want: "a remove [web]; a up [api]; b up [web]",
		},
	})
}

func TestDataMovesOnceBeforeItsServiceStarts(t *testing.T) {
	const (
		db = "db: {image: x, volumes: ['db:/data']}"
		kv = "kv: {image: x, volumes: ['kv:/data']}"
	)
	one, both := plan.Request{MoveData: []string{"db"}}, plan.Request{MoveData: []string{"db", "kv"}}

	runRolloutOrderTests(t, []rolloutOrderTest{
		{
			name: "it serves until its own step", services: db + ", web: {image: x}", hosts: "a web;b db", running: "a db@", request: one,
			want: "a up [web]; move [db] a b; a remove [db]; b up [db]",
		},
		{
			name: "from one host to two", services: db + ", " + kv, hosts: "a;b db;c kv", running: "a db@ kv@;c", request: both,
			want: "move [db] a b; a remove [db]; b up [db]; move [kv] a c; a remove [kv]; c up [kv]",
		},
		{
			name: "from two hosts to one", services: db + ", " + kv, hosts: "a;b db kv;c", running: "a db@;c kv@", request: both,
			want: "move [db] a b; a remove [db]; b up [db]; move [kv] c b; c remove [kv]; b up [kv]",
		},
		{
			name: "two services on one way", services: db + ", " + kv, hosts: "a;b db kv", running: "a db@ kv@", request: both,
			want: "move [db kv] a b; a remove [db]; b up [db]; a remove [kv]; b up [kv]",
		},
	})
}

func TestStepsWaitForEarlierContainers(t *testing.T) {
	const (
		web   = "web: {image: x}"
		peers = "db1: {image: x}, db2: {image: x}"
		apart = "a db1;b db2"
	)

	runRolloutOrderTests(t, []rolloutOrderTest{
		{name: "replicas", services: web, hosts: "a web;b web", running: "a web+;b web+", want: "a up [web]; await [web]; b up [web]"},
		{name: "new replicas", services: web, hosts: "a web;b web", want: "a up [web]; b up [web]"},
		{name: "a replaced peer", services: peers, hosts: apart, running: "a db1;b db2", want: "a up [db1]; await [db1]; b up [db2]"},
		{name: "an unchanged peer", services: peers, hosts: apart, running: "a db1=;b db2", want: "a up [db1]; b up [db2]"},
		{name: "a peer that an earlier command has replaced", services: peers, hosts: apart, running: "a db1=^;b db2", want: "a up [db1]; await [db1]; require [db1]; b up [db2]"},
		{name: "a peer that moves", services: peers, hosts: apart, running: "b db1 db2", want: "b remove [db1]; a up [db1]; await [db1]; b up [db2]"},
		{
			name: "a condition on another host", services: "db: {image: x}, web: {image: x, depends_on: {db: {condition: service_healthy}}}", hosts: "a web;b db",
			want: "b up [db]; web awaits db [b]; a up [web]",
		},
		{
			name: "groups", services: web, hosts: "a web;b web;c web;service web: start-first parallelism=2", running: "a web+;b web+;c web+",
			want: "a up [web] first &; b up [web] first; await [web]; c up [web] first",
		},
		{
			name: "one host at a time by default", services: web, hosts: "a web;b web;service web: start-first", running: "a web+;b web+",
			want: "a up [web] first; await [web]; b up [web] first",
		},
		{
			name: "parallelism without start-first", services: "web: {image: x, deploy: {update_config: {parallelism: 2}}}", hosts: "a web;b web", running: "a web+;b web+",
			want: "a up [web]; await [web]; b up [web]",
		},
		{
			name: "an orphan may have been renamed", services: "api: {image: x}, " + web, hosts: "a api web;b", running: "a api;b old", request: plan.Request{RemoveOrphans: true},
			want: "a up [api web]; await [web]; b remove orphans for [web]",
		},
	})
}

func TestWhichServicesShareARunOfCompose(t *testing.T) {
	const chain = "db: {image: x}, api: {image: x, depends_on: {db: {condition: service_started, restart: %t}}}, web: {image: x, depends_on: [api]}"
	restarts, stays := fmt.Sprintf(chain, true), fmt.Sprintf(chain, false)

	runRolloutOrderTests(t, []rolloutOrderTest{
		{name: "Compose restarts the dependent", services: restarts, hosts: "a;b", want: "a up [db api web]"},
		{name: "dnet restarts it first", services: restarts, hosts: "a api web;b db", running: "a api=;b db", want: "b up [db]; await [db]; a up [api]; a up [web]"},
		{name: "running services go ahead", services: stays, hosts: "a;b", running: "a db api web", want: "a up [db]; a up [api]; a up [web]"},
		{
			name: "a unit goes ahead whole", services: "a: {image: x}, b: {image: x, depends_on: [z]}, c: {image: x}, z: {image: x, network_mode: 'service:a', depends_on: [c]}",
			hosts: "a;b", running: "a a b c z", want: "a up [c]; a up [a z]; a up [b]",
		},
		{name: "nothing restarts", services: stays, hosts: "a api web;b db", want: "b up [db]; a up [api web]"},
		{name: "a named service", services: stays, hosts: "a;b", request: plan.Request{Named: []string{"web"}}, want: "a up [db api web]"},
		{
			name: "--force-recreate spares the dependencies", services: stays, hosts: "a;b", request: plan.Request{Named: []string{"web"}, ForceRecreate: true},
			want: "a up [db api]; a up [web]",
		},
	})
}

func TestStartAndRestartWaitForConditions(t *testing.T) {
	for _, test := range []struct {
		verb     string
		restarts bool
		running  string
		want     string
	}{
		{"start", false, "a web;b db", "b start [db]; web awaits db [b]; a start [web]"},
		{"restart", true, "a web;b db", "b restart [db]; web awaits db [b]; a restart [web]"},
		{"restart", false, "a web;b db", "b restart [db]; a restart [web]"},
		{"restart", false, "b db", "b restart [db]"},
		{"restart", false, "", ""},
		{"start", false, "a web", `refused: service "web" depends on "db", which has no container; create it: dnet compose up db`},
		{"start", false, "", "refused: these services have no containers on their hosts; create them: dnet compose up"},
	} {
		p := placeServices(t, fmt.Sprintf("db: {image: postgres}, web: {image: x, depends_on: {db: {condition: service_healthy, restart: %t}}}", test.restarts), "a web;b db")
		planned := Restart(p, siteRunning(test.running).Survey, plan.Request{Kind: plan.DeliverFiles, Services: p.All()}, test.verb)
		projecttest.Prints(t, test.verb+" with "+test.running, describeRolloutOrder(planned), test.want)
	}
}

func TestRestartNeverStartsFirst(t *testing.T) {
	p := placeServices(t, "web: {image: x}", "a;b;service web: start-first")
	planned := Restart(p, siteRunning("a web+").Survey, plan.Request{Kind: plan.DeliverFiles, Services: p.All()}, "restart")

	projecttest.Prints(t, "restart", describeRolloutOrder(planned), "a restart [web]")
}

func TestRunLeavesMovesToUp(t *testing.T) {
	p := placeServices(t, "db: {image: x}, web: {image: x, depends_on: [db]}", "a web;b db")
	request := plan.Request{Kind: plan.DeliverFiles, Services: p.All()}

	projecttest.Prints(t, "run", describeRolloutOrder(Run(p, siteRunning("").Survey, request, "a", "web")), "b up [db]")
	projecttest.Contains(t, "a dependency on another host", describeRolloutOrder(Run(p, siteRunning("a db").Survey, request, "a", "web")),
		"refused: the project does not run as compose.hosts says")
}

func TestRollbackRestartsRunningDependents(t *testing.T) {
	const follows = "{image: x, depends_on: {%s: {condition: service_started, restart: true}}}"
	p := placeServices(t, fmt.Sprintf("db: {image: x}, kv: {image: x}, web: "+follows+", worker: "+follows, "db", "kv"), "a db kv;b web worker")

	for _, test := range []struct{ running, want string }{
		{"a db kv=;b web worker", "a up [db kv]; await [db]; await [db]; b restart [web]"},
		{"a db kv=;b web- worker", "a up [db kv]"},
		{"a db= kv=;b web worker", "a up [db kv]"},
	} {
		planned := Up(p, siteRunning(test.running).Survey, plan.Request{Kind: plan.Restore, Services: []string{"db", "kv"}})
		projecttest.Prints(t, test.running, describeRolloutOrder(planned), test.want)

		if len(findPlannedActions[plan.WriteOverride](planned)) > 0 {
			t.Errorf("%s: the rollback replaces the saved override", test.running)
		}
	}
}

func TestOnlyARetiredHostLosesItsNetworks(t *testing.T) {
	const services = "web: {image: x}, tool: {image: x, profiles: [tools]}"

	for _, test := range []struct {
		name, hosts, running string
		request              plan.Request
		want                 bool
	}{
		{"retired", "a web tool;b", "", plan.Request{}, true},
		{"its last service leaves", "a web tool;b", "b web", plan.Request{}, true},
		{"its orphan is removed", "a web tool;b", "b old", plan.Request{RemoveOrphans: true}, true},
		{"its orphan stays", "a web tool;b", "b old", plan.Request{}, false},
		{"a container of another profile stays", "a web tool;b", "b tool", plan.Request{RemoveOrphans: true}, false},
		{"it is the host of another profile", "a web;b tool", "", plan.Request{}, false},
		{"the command names a service", "a web tool;b", "", plan.Request{Named: []string{"web"}}, false},
	} {
		model, err := projecttest.Load(t, "services: {"+services+"}").WithProfiles([]string{"tools"})
		if err != nil {
			t.Fatal(err)
		}

		s := siteRunning(test.running)
		addOwnOverlay(s, "app_default")
		test.request.Services = []string{"web"}

		got := describeRolloutOrder(Up(surveytest.Place(t, model, test.hosts), s.Survey, test.request))
		if strings.Contains(got, "b clear") != test.want || strings.Contains(got, "refused") {
			t.Errorf("%s: %s", test.name, got)
		}
	}
}

func TestWhatKeepsAServiceFromStartingFirst(t *testing.T) {
	const hosts = "a web;b;service web: start-first"

	for _, test := range []struct {
		name, keys, option string
		mount              survey.Mount
		want               string
	}{
		{name: "nothing", want: "a up [web] first"},
		{name: "a volume of its image", mount: survey.Mount{Type: "volume", Name: "0123", Destination: "/data", RW: true}, want: "a up [web]"},
		{name: "a tmpfs", mount: survey.Mount{Type: "tmpfs", Destination: "/data", RW: true}, want: "a up [web] first"},
		{
			name: "plain data", keys: "volumes: ['db:/data']", option: " plain-data=/data",
			mount: survey.Mount{Type: "volume", Name: "app_db", Destination: "/data", RW: true}, want: "a up [web] first",
		},
		{name: "a hook that would shut the old container down", keys: "pre_stop: [{command: quit}]", want: "a up [web]"},
	} {
		s := siteRunning("a web+")
		s.A.Containers[0].Mounts = []survey.Mount{test.mount}

		p := placeServices(t, "web: {image: x, "+test.keys+"}", hosts+test.option)
		projecttest.Prints(t, test.name, describeRolloutOrder(Up(p, s.Survey, plan.Request{Services: p.All()})), test.want)
	}
}

func TestWhereConnectionsWaitForASuccessor(t *testing.T) {
	const file = "services: {web: {image: x, networks: [back, front], ports: ['80:80', '53:53/udp']}}\nnetworks: {back: {internal: true}, front: }"

	for hosts, want := range map[string]string{
		"a web;b":                          "[0.0.0.0:80] on [a], own true",
		"a web;b;service web: start-first": "[0.0.0.0:80] on [a], own false",
		"a web;b web;c":                    "[0.0.0.0:80] on [a b c], own false",
	} {
		s := siteRunning("")
		if strings.HasSuffix(hosts, ";c") {
			s = siteRunning("c")
		}

		p := surveytest.Place(t, projecttest.Load(t, file), hosts)
		got := Up(p, s.Survey, plan.Request{Services: p.All()}).Successions["web"]
		projecttest.Prints(t, hosts, fmt.Sprintf("%v on %v, own %t", got.Published, got.Publishers, got.HasOwnPorts), want)

		if !got.HasOwnPorts {
			projecttest.Prints(t, hosts+": the network that holds the ports", got.Networks[0].Name, "app_front")
		}
	}
}
