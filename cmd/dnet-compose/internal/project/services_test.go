package project

import (
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

func TestWhereEachImageComesFrom(t *testing.T) {
	p := mustPlace(t, projecttest.Load(t, `
services:
  built: {build: ., image: shop}
  pulled: {image: redis}
  always: {image: redis, pull_policy: always}
  never: {image: redis, pull_policy: never}`), "a")

	projecttest.Prints(t, "the pulled services", lists.Filter(p.All(), p.AlwaysPulls), "[always pulled]")
	projecttest.Prints(t, "the built images", lists.Filter([]string{"shop:latest", "shop:1", "redis"}, p.Builds), "[shop:latest]")

	s := p.Services["pulled"]
	s.PreStart = []types.PreStartHook{{}, {}, {}}
	s.PreStart[1].Image, s.PreStart[2].Image = "redis:latest", "busybox"
	p.Services["pulled"] = s

	hookImages := lists.Map(p.HookImageUses("pulled"), func(use ImageUse) string { return use.Name })
	projecttest.Prints(t, "the hooks' own images", hookImages, "[busybox]")
}

func TestPeersShareARepositoryAndKeepRunning(t *testing.T) {
	p := mustPlace(t, projecttest.Load(t, `
services:
  db1: {image: "postgres:17"}
  db2: {image: "postgres:18"}
  migrate: {image: "postgres:18"}
  web: {image: shop, depends_on: {migrate: {condition: service_completed_successfully}}}`), "a")

	for service, want := range map[string]string{"db1": "[db2]", "db2": "[db1]", "migrate": "[]", "web": "[]"} {
		peers := lists.Filter(p.All(), func(other string) bool { return p.ArePeers(service, other) })
		projecttest.Prints(t, "the peers of "+service, peers, want)
	}
}

func TestRelationsBetweenServices(t *testing.T) {
	p := mustPlace(t, projecttest.Load(t, `
services:
  proxy: {image: x, depends_on: [web]}
  web:
    image: x
    depends_on: {db: {condition: service_started, restart: true}, debug: {condition: service_started, required: false}}
  db: {image: x}
  backup: {image: x, volumes_from: [db]}
  debug: {image: x, profiles: [tools]}`), "a proxy web db backup;b db backup;c web")

	needed := lists.Filter(p.All(), func(other string) bool { return p.DependsOn("proxy", other) })
	projecttest.Prints(t, "the dependencies of proxy", needed, "[db web]")

	projecttest.Prints(t, "the services with sharers", lists.Filter(p.All(), p.HasSharers), "[db]")
	projecttest.Prints(t, "the services with partners", lists.Filter(p.All(), p.HasPartners), "[backup]")

	for pair, want := range map[[2]Replica]bool{
		{{Host: "a", Service: "web"}, {Host: "a", Service: "db"}}:    true,
		{{Host: "a", Service: "web"}, {Host: "b", Service: "db"}}:    false,
		{{Host: "c", Service: "web"}, {Host: "b", Service: "db"}}:    true,
		{{Host: "a", Service: "proxy"}, {Host: "a", Service: "web"}}: false,
	} {
		if got := p.RestartsAfter(pair[0], pair[1]); got != want {
			t.Errorf("%v restarts after %v: %t", pair[0], pair[1], got)
		}
	}
}

// A command that took a part for the whole project would remove the rest as orphans, and record the part.
func TestFilesThatLackAServiceOrANetworkArePartial(t *testing.T) {
	model := projecttest.Load(t, "services: {task: {image: x}}")

	for lines, want := range map[string]bool{
		"a task":                             false,
		"a web task":                         true,
		"a task\nnetwork back: local":        true,
		"a web task\nnetwork default: local": true,
	} {
		if p, err := (File{Text: lines}).PlacePartial(model); err != nil || p == nil || p.Partial != want {
			t.Errorf("%q: want a project that is partial: %t, and got %v", lines, want, err)
		}
	}

	if _, err := (File{Text: "a task task"}).PlacePartial(model); err == nil {
		t.Error("a service is named twice")
	}
}

func TestOutlineKeepsWhatFindsTheContainersAndTheirData(t *testing.T) {
	p := mustPlace(t, projecttest.Load(t, `
services:
  web: {image: x, volumes: ["share:/share"]}
  deployed: {image: x, profiles: [tools]}
  idle: {image: x, profiles: [tools]}
  model: {provider: {type: model}}
volumes: {share: {driver_opts: {type: cifs, o: "password=hunter2"}}}`), "a")

	outline, err := p.Outline([]string{"deployed"})
	if err != nil {
		t.Fatal(err)
	}

	loaded := projecttest.Load(t, outline.Compose)
	withContainers := lists.Filter(loaded.ServiceNames(), func(name string) bool { return new(loaded.Services[name]).GetScale() > 0 })
	projecttest.Prints(t, "the services with containers", withContainers, "[deployed web]")
	projecttest.Prints(t, "the volume's options", loaded.Volumes["share"].DriverOpts, "map[type:cifs]")
	projecttest.Prints(t, "the names are those of Compose 1", outline.Compatible, "false")

	s := p.Services["web"]
	s.Volumes = nil
	p.Services["web"] = s
	projecttest.Prints(t, "the unchanged services", p.ListOutlined(outline), "[deployed idle model]")
}

func TestUserFilesLackThePathsFile(t *testing.T) {
	p := mustPlace(t, projecttest.Load(t, "services: {web: {image: x}}"), "a").WithFiles([]string{"compose.yaml"}, false)
	projecttest.Prints(t, "the files in place", p.UserFiles(), "[compose.yaml]")

	p = p.WithCheckout("/srv/shop", Checkout{ComposeFiles: p.ComposeFiles}).WithFiles([]string{"compose.yaml", "paths.yaml"}, false)
	projecttest.Prints(t, "the files of a checkout", p.UserFiles(), "[compose.yaml]")
}

func TestSelectorLinesOfDifferentKindsAddUp(t *testing.T) {
	for _, text := range []string{"project: file a.yaml\nproject: env-file a.env", "project: file a.yaml\nproject: profile tools"} {
		if selectors, err := (File{Text: text}).ParseSelectors(); err != nil || selectors.IsEmpty() {
			t.Errorf("%q gives %+v, %v", text, selectors, err)
		}
	}
}
