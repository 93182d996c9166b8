package planner

import (
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/httpapi"
)

func TestWhichForeignProxiesMissAService(t *testing.T) {
	const refuses = `refuse service "web": the proxy on a mounts docker.sock`
	const labels, custom = "labels: {traefik.enable: 'true'}", "/run/labels.sock"

	for _, test := range []struct{ name, keys, running, socket, network, want string }{
		{"a new host", labels, "", "", "front", refuses},
		{"it runs there already", labels, "b web", "", "front", `refuse <nil>, warn [service "web": the proxy on a`},
		{"no labels", "", "", "", "front", ""},
		{"a proxy of another network", labels, "", "", "other", ""},
		{"another container has dnet's socket", labels, "", custom, "front", ""},
		{"another container has a volume", labels, "", "/data", "front", refuses},
	} {
		s := siteRunning(test.running)
		s.Cluster.Networks, s.A.DockerAPI = []httpapi.Network{{Name: "front", Type: "overlay"}}, custom

		proxy := surveytest.StartContainer(s.A, "traefik", survey.Mount{Source: "/var/run/docker.sock"}, survey.Mount{Source: test.socket})
		proxy.Labels[project.LabelProject] = "edge"
		proxy.NetworkSettings.Networks[test.network] = survey.Addresses{}

		model := projecttest.Load(t, "services: {web: {image: x, networks: [front], "+test.keys+"}}\nnetworks: {front: {external: true}}")
		wantVerdict(t, test.name, surveytest.Place(t, model, "a;b web"), s, test.want)
	}
}

// A rollback must get through: the proxy has missed those labels before.
func TestUnseenLabelsDoNotRefuseARollback(t *testing.T) {
	p := "proxy: {image: x, volumes: ['/var/run/docker.sock:/var/run/docker.sock']}, web: {image: x, labels: {traefik.enable: 'true'}}"

	for _, hosts := range []string{"a proxy;b web", "a proxy;b web;service proxy: dockerapi"} {
		for kind, refuses := range map[plan.Kind]bool{plan.Deploy: true, plan.Restore: false} {
			s := siteRunning("a proxy")
			s.A.DockerAPI = project.DockerAPISocket

			planned := Up(placeServices(t, p, hosts), s.Survey, plan.Request{Kind: kind, Services: []string{"proxy", "web"}})
			if (planned.Err() != nil) != refuses {
				t.Errorf("%s, kind %d: %s", hosts, kind, outline(planned))
			}
		}
	}
}

func TestLogsMustReachTheirCollector(t *testing.T) {
	const (
		collector = "logs: {image: x, ports: ['127.0.0.1:24224:24224']}, "
		problem   = `service "web" logs to port 24224/tcp on loopback`
	)

	for _, test := range []struct{ name, options, hosts, running, named, want string }{
		{"an address with a scheme", "fluentd-address: 'tcp://127.0.0.1:24224'", "a logs;b web", "", "", "refused: " + problem},
		{"only the collector moves", "", "a logs;b web", "b logs web", "logs", problem},
		{"a VIP publishes the port only on its host", "", "a logs;b web;service logs: start-first", "", "", "refused: " + problem},
	} {
		p := placeServices(t, collector+"web: {image: x, logging: {driver: fluentd, options: {"+test.options+"}}}", test.hosts)
		projecttest.Contains(t, test.name, outline(Up(p, siteRunning(test.running).Survey, requestNaming(p, test.named))), test.want)
	}
}

func TestLinksOnTheDefaultBridgeStayLocal(t *testing.T) {
	for mode, want := range map[string]string{"network_mode: default": "on Docker's default bridge", "": "refuse <nil>"} {
		wantVerdict(t, mode, placeServices(t, "db: {image: x}, web: {image: x, links: [db], "+mode+"}", "a db;b web"), surveytest.NewSite(), want)
	}
}

func TestRecreationNeedsNoRightOfAnImage(t *testing.T) {
	p := placeServices(t, "web: {image: x}", "a;b")

	for running, want := range map[string]string{"a web": `refuse service "web": policy db.app_default allows it`, "a web=": "refuse <nil>"} {
		s := siteRunning(running)
		s.AddEndpoint("a", "app_default", "app", "web").ImageRights = []httpapi.ImageRight{{Policy: "db.app_default", Labels: "role=web"}}

		wantVerdict(t, running, p, s, want)
	}
}

// With other files, Compose would start the project without its data.
func TestWayBackUsesTheFilesOfEachHost(t *testing.T) {
	p := placeServices(t, "db: {image: x, volumes: ['db:/data']}", "a;b")
	p.ComposeFiles, p.Checkout.Directory = []string{"c.yaml"}, "/srv/app"
	request := plan.Request{Services: p.All(), Selectors: []string{"--file=c.yaml", "--env-file=prod.env"}}

	s := siteRunning("a db@")
	s.A.Networks = []survey.Network{{Name: "app_default", Driver: "bridge"}}
	s.A.Containers = append(s.A.Containers, survey.Container{ID: "foreign", Mounts: []survey.Mount{{Type: "volume", Name: "0123"}}})
	describe := func() string { return strings.Join(Up(p, s.Survey, request).ReturnToBridge, "; ") }

	const dnet = "dnet compose --file=c.yaml --env-file=prod.env "
	projecttest.Prints(t, "a named volume", describe(), dnet+"down; docker compose --file=c.yaml --env-file=prod.env up --detach")

	db := &s.A.Containers[0]
	db.Mounts = append(db.Mounts, survey.Mount{Type: "volume", Name: "4567"})
	projecttest.Prints(t, "an anonymous volume", describe(), dnet+"stop; docker network rm --force app_default; "+
		"docker --host=ssh://b compose --project-name app --file c.yaml --env-file=prod.env down; dnet network rm app_default; "+
		"docker compose --project-name app --file c.yaml --env-file=prod.env up --detach --force-recreate")

	db.Labels[project.LabelWorkingDir], db.Labels[project.LabelProject+".config_files"] = "/opt/app", "/opt/app/1.yaml,/opt/app/2.yaml"
	projecttest.Contains(t, "another directory", describe(), "--project-directory /opt/app --file /opt/app/1.yaml --file /opt/app/2.yaml up")
}

func TestWayBackClearsTheHostsOfTheFailedMove(t *testing.T) {
	for line, clears := range map[string]bool{"one_interface": true, "two_interfaces": false} {
		p := placeServices(t, "db: {image: x}, web: {image: x}", "a web;b db;network default: "+line)
		s := siteRunning("b db")
		s.B.Networks = []survey.Network{{Name: "app_default", Driver: "bridge"}}
		s.B.Containers[0].Mounts = []survey.Mount{{Type: "volume", Name: "0123"}}

		commands := Up(p, s.Survey, requestNaming(p, "")).ReturnToBridge
		if slices.Contains(commands, "docker compose --project-name app down") != clears {
			t.Errorf("%s: %q", line, commands)
		}
	}
}

func TestWayBackReachesTheFirstHost(t *testing.T) {
	p, s := placeServices(t, "db: {image: x}", "b db;a"), surveytest.NewSite()
	s.B.Networks = []survey.Network{{Name: "app_default", Driver: "bridge"}}

	projecttest.Prints(t, "the commands", Up(p, s.Survey, requestNaming(p, "")).ReturnToBridge, "[dnet compose down docker --host=ssh://b compose up --detach]")
}
