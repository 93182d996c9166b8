package placement

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
)

// outline returns the refusals of a plan, or else its questions, warnings and actions.
func outline(r *Plan) string {
	if err := r.Err(); err != nil {
		return "refused: " + err.Error()
	}
	lines := append(r.Questions, r.Warnings...)
	for _, action := range r.Actions {
		host, phrases := action.Describe()
		for _, phrase := range phrases {
			phrase, _, _ = strings.Cut(phrase, ": ") // without the reason
			lines = append(lines, strings.TrimSpace(host+" "+phrase))
		}
	}
	return strings.Join(lines, "; ")
}

func contains(t *testing.T, what, got string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(got, text) {
			t.Errorf("%s: got %s\nwant %s", what, got, text)
		}
	}
}

func TestSubnets(t *testing.T) {
	p := place(t, load(t, "services: {web: {image: x}}\nnetworks: {default: {ipam: {config: [{subnet: 172.19.0.0/16}]}}}"), "a web;b web")
	bridge := func(name, subnet string) Network {
		return Network{ID: name, Name: name, Driver: "bridge", IPAM: IPAM{[]Pool{{subnet}}}}
	}
	route := func(prefix, link string, connected bool) func(*site) {
		return func(s *site) {
			s.b.Routes = []Route{{Prefix: netip.MustParsePrefix(prefix), Link: link, Connected: connected}}
		}
	}
	const moves = "a create network docker_gwbridge; b create network docker_gwbridge; a stop web; a remove the bridge network app_default; create network app_default; a recreate web"
	for _, test := range []struct {
		name   string
		change func(*site)
		want   string
	}{
		{"its own bridge", func(*site) {}, moves},
		{"a wider route", route("172.16.0.0/12", "wg0", false), moves},
		{"dnet0", route("172.19.0.0/16", "dnet0", true), `refused: network "default": b already reaches 172.19.0.0/16 by its link dnet0;`},
		{"a wider LAN", route("172.16.0.0/12", "eth0", true), "b already reaches 172.16.0.0/12 by its link eth0"},
		{"another project", func(s *site) { s.b.Networks = []Network{bridge("wiki_default", "172.19.0.0/24")} }, "(Docker's network wiki_default)"},
		{"another overlay", func(s *site) {
			s.Cluster.Networks = []httpapi.Network{{Name: "shop", Subnets: []httpapi.Subnet{{Pool: netip.MustParsePrefix("172.19.5.0/24")}}}}
		}, "overlaps that of dnet's network shop"},
		{"no quorum", func(s *site) { s.Cluster.Hosts[0].Status = httpapi.HostNoQuorum }, "refused: network app_default cannot be created"},
		{"another subnet before", func(s *site) { s.a.Networks[0].IPAM.Config[0].Subnet = "172.20.0.0/16" }, "create network app_default; a create network docker_gwbridge"},
	} {
		s := newSite()
		s.a.Networks = []Network{bridge("app_default", "172.19.0.0/16")}
		s.a.start("web")
		test.change(s)
		contains(t, test.name, outline(p.Up(s.Survey, Request{Services: p.All()})), test.want)
	}
}

func TestWayBack(t *testing.T) {
	p := place(t, load(t, "services: {db: {image: x}}"), "a")
	p.ComposeFiles = []string{"/srv/app/compose.yaml"}
	s, request := newSite(), Request{Services: p.All(), Selectors: []string{"--project-name=app"}}
	s.Hosts, s.a.Networks = s.Hosts[:1], []Network{{Name: "app_default", Driver: "bridge"}}
	prints(t, "the way back", p.Up(s.Survey, request).WayBack, "[dnet compose --project-name=app down docker compose --project-name=app up --detach]")
	s.a.start("db", Mount{Type: "volume", Name: "0123", RW: true})
	prints(t, "the way back that keeps an anonymous volume", p.Up(s.Survey, request).WayBack, "[dnet compose --project-name=app stop docker network rm --force app_default "+
		"docker compose --project-name app --file /srv/app/compose.yaml up --detach --force-recreate]")
}

// The project must return to the hosts that have its volumes, wherever the command runs.
func TestWayBackToOtherHosts(t *testing.T) {
	p := place(t, load(t, "services: {db: {image: x}}"), "a db;b db")
	p.ComposeFiles = []string{"c.yaml"}
	s, request := newSite(), Request{Services: p.All()}
	s.b.Networks = []Network{{Name: "app_default", Driver: "bridge"}}
	prints(t, "one host", p.Up(s.Survey, request).WayBack, "[dnet compose down docker --host=ssh://b compose up --detach]")
	s.a.Networks = s.b.Networks
	s.b.start("db", Mount{Type: "volume", Name: "0123", RW: true})
	const remove, up = "docker network rm --force app_default", "compose --project-name app --file c.yaml up --detach --force-recreate"
	prints(t, "two hosts", p.Up(s.Survey, request).WayBack, "[dnet compose stop "+remove+" docker "+up+" ssh -T -o RemoteCommand=none b '"+remove+"' docker --host=ssh://b "+up+"]")
}

func TestAdviceStopsBeforeItCopies(t *testing.T) {
	project := load(t, `
services: {db: {image: x, volumes: ["data:/data", "./dir:/dir", "./db.sqlite:/db"]}}
volumes: {data: }`)
	s := newSite()
	s.a.Volumes = []Volume{{Name: "app_data", Driver: "local", Mountpoint: "/v", Labels: map[string]string{LabelProject: "app"}}}
	s.a.Paths["/srv/app/dir"], s.a.Paths["/srv/app/db.sqlite"], s.b.Paths["/srv/app/dir"], s.b.Paths["/srv/app/db.sqlite"] = Directory, File, Missing, Missing
	s.a.start("db", Mount{Type: "volume", Name: "app_data", Destination: "/data", RW: true},
		Mount{Type: "bind", Source: "/srv/app/dir", Destination: "/dir", RW: true}, Mount{Type: "bind", Source: "/srv/app/db.sqlite", Destination: "/db", RW: true})
	prints(t, "a move", outline(place(t, project, "a;b db").Up(s.Survey, Request{Services: []string{"db"}})),
		`refused: service "db" would leave its data on a: directory "/srv/app/dir", file "/srv/app/db.sqlite", volume app_data; to start it without that data, add --leave-data db
to stop db, copy the data and start on the new host, run: dnet compose up --move-data db`)

	second := place(t, project, "a db;b db")
	contains(t, "a second host", outline(second.Up(s.Survey, Request{Services: []string{"db"}})), "1. dnet compose stop db\n2. tar ")
	s.b.Paths["/srv/app/dir"], s.b.Paths["/srv/app/db.sqlite"] = Directory, File
	for terminal, questions := range map[bool]int{false: 0, true: 2} {
		r := second.Up(s.Survey, Request{Services: []string{"db"}, Terminal: terminal})
		prints(t, fmt.Sprint("the questions and warnings on a terminal: ", terminal), fmt.Sprint(len(r.Questions), len(r.Warnings)), fmt.Sprint(questions, 3))
	}
}

func TestPortPassesToDocker(t *testing.T) {
	s := newSite()
	for _, h := range s.Hosts {
		h.start("web").Labels[LabelPublish] = "8080-8090:80-90/tcp"
	}
	both := place(t, load(t, `services: {proxy: {image: x, ports: ["8085:80"]}, web: {image: x}}`), "a proxy web;b web")
	prints(t, "a proxy in front", outline(both.Up(s.Survey, Request{Services: both.All()})), "b may recreate web; a may recreate web; a create proxy")
	renamed := place(t, load(t, `services: {site: {image: x, ports: ["8080:80"]}}`), "a site;b")
	contains(t, "an orphan", outline(renamed.Up(s.Survey, Request{Services: renamed.All()})), "add --remove-orphans")
	contains(t, "an orphan that goes", outline(renamed.Up(s.Survey, Request{Services: renamed.All(), RemoveOrphans: true})),
		"a remove container app-web-1; b remove container app-web-1; a create site")
}

func TestWarningsAboutKeys(t *testing.T) {
	const first = "deploy: {update_config: {order: start-first}}, "
	for keys, want := range map[string]string{
		first + `ports: ["80:80"]`:                                 "a create web",
		first + `volumes: ["./files:/files"]`:                      "because it has a writable volume; a create web",
		first + "container_name: www":                              "because it has a container_name",
		first + "ports: [{target: 80, published: 80, mode: host}]": "mode: host",
		first + "networks: {default: {ipv4_address: 10.0.0.5}}":    "because it has a fixed address",
		"deploy: {mode: global, update_config: {delay: 5s}}":       "these keys of deploy have no effect outside Swarm: mode, update_config.delay",
	} {
		s, p := newSite(), place(t, load(t, "services: {web: {image: x, "+keys+"}}"), "a;b")
		s.a.Version = "0.7.0"
		contains(t, keys, outline(p.Up(s.Survey, Request{Services: p.All()})), want)
	}
}

func TestProxyWithDockersSocket(t *testing.T) {
	project := load(t, `
services:
  proxy: {image: traefik, volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"]}
  web: {image: x, labels: {traefik.enable: "true"}}`)
	for hosts, want := range map[string]string{"a;b web": `does not see the labels of web on other hosts`, "a;b": "", "a;b web;service proxy: dockerapi": ""} {
		s, p := newSite(), place(t, project, hosts)
		s.a.start("proxy")
		s.a.DockerAPI, s.b.DockerAPI = dockerAPISocket, dockerAPISocket
		if got := fmt.Sprint(p.Up(s.Survey, Request{Services: p.All()}).Warnings); !strings.Contains(got, want) || (want == "" && got != "[]") {
			t.Errorf("%s: the warnings are %s", hosts, got)
		}
	}
}

// Compose removes orphans only on the hosts on which it starts a service.
func TestOrphansOnAHostWithoutAStep(t *testing.T) {
	p := place(t, load(t, "services: {web: {image: x}, tool: {image: x, profiles: [tools]}}"), "a web;b")
	for _, named := range [][]string{nil, {"web"}} {
		s := newSite()
		s.b.start("tool")
		s.b.start("old")
		request := Request{Named: named, Services: []string{"web"}, RemoveOrphans: true}
		contains(t, fmt.Sprint("up ", named), outline(p.Up(s.Survey, request)), "b remove container app-old-1")
	}
}

// The cluster still lists the former installation of b, with its containers.
func TestReinstalledHostIsNoStray(t *testing.T) {
	p := place(t, load(t, "services: {web: {image: x}}"), "a web;b web")
	s := newSite()
	s.b.ID = "new"
	s.Cluster.Endpoints = []httpapi.Endpoint{{
		EndpointSummary: httpapi.EndpointSummary{Network: "app_default"}, HostID: "b", ContainerName: "app-web-1",
	}}

	prints(t, "the refusal", p.Up(s.Survey, Request{Services: p.All()}).Err(), "b is not in this host's cluster; to add it, run: dnet cluster add b")
}
