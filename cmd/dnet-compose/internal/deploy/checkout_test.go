package deploy

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/test/deploy/story"
)

const shop = `
services:
  web: {image: app, volumes: ["./conf:/conf:ro"], secrets: [token]}
  db: {image: app, volumes: ["./data:/data"], environment: {PASSWORD: hunter2}}
secrets: {token: {file: token}}`

// withShop runs a test on a site whose hosts can pull the image of shop, and on which Alice has a checkout of it.
func withShop(t *testing.T, test func(*fakeSite)) {
	withSite(t, func(s *fakeSite) {
		s.publish("app", "1")
		s.place(shop, "host1 web;host2 web;host3 db")
		s.cloneShop("alice", "first token")
		test(s)
	})
}

func (s *fakeSite) cloneShop(user, token string) {
	s.useLaptop(user)
	s.writeInCheckout("conf/page", "page", 0o644)
	s.writeInCheckout("token", token, 0o644)
}

// keepsContainers runs a function, and checks that no host's containers change meanwhile.
func (s *fakeSite) keepsContainers(what string, do func()) {
	s.t.Helper()
	list := func() (containers []story.Container) {
		for _, h := range s.hosts {
			containers = append(containers, s.Observe(h.name).Containers...)
		}
		return containers
	}

	before := list()
	do()
	if after := list(); len(before) == 0 || !reflect.DeepEqual(before, after) {
		s.t.Errorf("%s has changed the containers from\n%v\nto\n%v", what, before, after)
	}
}

func (s *fakeSite) hasMode(host, name string, want fs.FileMode) {
	s.t.Helper()
	info, err := os.Stat(filepath.Join(s.host(host).root, fakeDirectory, name))
	if err != nil || info.Mode().Perm() != want {
		s.t.Errorf("%s: %s is %v, %v; want the mode %v", host, name, info, err, want)
	}
}

func TestDeployFromLaptop(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.succeeds("up")

		for _, h := range s.hosts {
			for _, m := range h.containers[0].Mounts {
				if !strings.HasPrefix(m.Source, fakeDirectory+"/") {
					s.t.Errorf("%s mounts %s", h.name, m.Source)
				}
			}

			hasToken := len(s.findOnHost(h, "first token")) > 0
			if hasToken != (h.name != "host3") {
				s.t.Errorf("%s has the secret of web: %t", h.name, hasToken)
			}
			if paths := s.findOnHost(h, "hunter2"); h.name != "host3" && len(paths) > 0 {
				s.t.Errorf("%s has the variable of db in %v", h.name, paths)
			}
		}
		s.hasMode("host2", ".", 0o700)

		want := []string{"/home/alice/app/conf/page", "/home/alice/app/token", "/state/projects@any/app/state/data"}
		if paths := s.findOnHost(s.laptop.fakeHost, "e"); !slices.Equal(paths, want) {
			s.t.Errorf("the laptop has the files %v", paths)
		}

		s.cloneShop("bob", "first token")
		s.writeInCheckout("conf/page", "page", 0o664) // he has another umask
		s.writeInCheckout("conf/.DS_Store", "his Finder", 0o644)
		s.keepsContainers("a colleague's up", func() { s.succeeds("up") })
		s.hasMode("host1", "conf/page", 0o644)
		if paths := s.findOnHost(s.host("host1"), "his Finder"); len(paths) > 0 {
			s.t.Errorf("host1 has %v", paths)
		}
	})
}

func TestTakeOverFromHost(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.laptop = nil
		s.Write("host1", "conf/page", "page")
		s.Write("host1", "token", "first token")
		s.succeeds("up")

		s.useLaptop("alice")
		s.keepsContainers("the takeover", func() { s.succeeds("up") })
	})
}

func TestOtherDirectoryIsRefused(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.succeeds("up")

		s.lines += "\nproject: directory /srv/typo"
		s.keepsContainers("a mistaken directory", func() {
			s.fails("up --yes", `service "db" has its data in "/srv/app/data" on host3`, "up --leave-data db")
		})
		s.succeeds("up --yes --leave-data db")
	})
}

func TestDevelopersOverride(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.laptop.files = append(s.laptop.files, "compose.override.yaml")

		for _, line := range []string{"up", "create", "run web", "build"} {
			s.fails(line)
			s.did("")
		}
		s.fails("run web", "--file compose.yaml")
		s.succeeds("up --dry-run", "would ask: compose.override.yaml often has settings for development")
		s.writeInCheckout("compose.override.yaml", "services: {}", 0o644)
		s.succeeds("up --yes")
		for _, line := range []string{"restart", "up", "run web", "build"} {
			s.succeeds(line)
		}

		s.writeInCheckout("compose.override.yaml", "services: {web: {ports: ['9229:9229']}}", 0o644)
		s.fails("up", "--yes")
		s.fails("run web", "--file compose.yaml")
	})
}

func TestNamedCheckout(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.t.Setenv(fleet.EnvCheckout, "ci")
		s.succeeds("up")

		s.cloneShop("second runner", "second token")
		s.succeeds("up")
		if token := s.Observe("host2").Files["token"]; token != "second token" {
			s.t.Errorf("the token is %q", token)
		}

		s.t.Setenv(fleet.EnvCheckout, "")
		s.useLaptop("alice")
		s.fails("up --yes", "files from another checkout", "--overwrite-files")
	})
}

func TestMountOfWholeCheckout(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.place(`
services:
  web: {image: app, volumes: [".:/app:ro"]}
  db: {image: app, env_file: [{path: db.env, required: false}], secrets: [token]}
secrets: {token: {file: token}}`, "host1 web;host2 db;host3 web db")
		for _, name := range []string{".env", "db.env", "compose.yaml"} {
			s.writeInCheckout(name, "private", 0o644)
		}
		s.Track("conf")

		for range 2 { // the second command must not delete the secret that host3 has got by its name
			s.succeeds("up", "the mount of the whole project leaves out .env compose.yaml db.env token;")
		}

		for host, want := range map[string]string{"host1": "conf/page", "host2": "token", "host3": "conf/page token"} {
			if got := strings.Join(slices.Sorted(maps.Keys(s.Observe(host).Files)), " "); got != want {
				s.t.Errorf("%s has %s, want %s", host, got, want)
			}
		}
		s.hasMode("host3", ".", 0o700)
	})
}

func TestPrivateFileOfAnotherUser(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		const warning = "may be unable to read"

		s.writeInCheckout("token", "token", 0o600)
		if output := s.succeeds("up"); strings.Contains(output, warning) {
			s.t.Errorf("a service that runs as root gets a warning:\n%s", output)
		}

		s.place(strings.Replace(shop, "secrets: [token]", `secrets: [token], user: "54321"`, 1), s.lines)
		s.succeeds("up", warning+` "/srv/app/token"`, "chmod -R a+rX /home/alice/app/token")

		s.writeInCheckout("token", "token", 0o644)
		if output := s.succeeds("up"); strings.Contains(output, warning) {
			s.t.Errorf("the warning stays after its remedy:\n%s", output)
		}
		s.hasMode("host2", "token", 0o644)
	})
}

func TestPathFromLaptopsHome(t *testing.T) {
	loaded := &source{Project: &composefile.Project{Project: &types.Project{WorkingDir: "/home/alice/code/app"}}}
	loaded.Sources = []string{filepath.Join(t.TempDir(), "compose.yaml")}

	const text = `services: {web: {image: app, volumes: ["~/site:/a:ro", "../shared:/b", "/home/alice/literal:/c", "/srv/data:/d"]}}`
	t.Setenv("HOME", "/home/alice")

	model, err := loader.LoadWithContext(t.Context(), types.ConfigDetails{
		WorkingDir: loaded.WorkingDir, ConfigFiles: []types.ConfigFile{{Filename: "compose.yaml", Content: []byte("name: app\n" + text)}},
	})
	if err == nil {
		loaded.placed, err = project.New(model, "host1 web")
	}
	if err := errors.Join(err, os.WriteFile(loaded.Sources[0], []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}

	if got, want := loaded.listPersonalPaths(), []string{"/home/alice/code/shared", "/home/alice/site"}; !slices.Equal(got, want) {
		t.Errorf("the personal paths are %v, want %v", got, want)
	}
}

func TestRunVolumeFromLaptop(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.succeeds("up")
		s.writeInCheckout("seed.sql", "rows", 0o644)

		s.succeeds("run --volume=/home/alice/app/seed.sql:/seed.sql:ro db")
		if got := s.Observe("host3").Files["seed.sql"]; got != "rows" {
			s.t.Errorf("the host has %q", got)
		}
		s.fails("run --volume=/home/alice/app/seed.sql:/seed.sql db", "the mount is writable")
	})
}

func TestLocalImagesFromLaptop(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.succeeds("up")

		advanceClock(time.Minute)
		s.laptop.buildImage("app", "unfinished")
		s.keepsContainers("a local build", func() { s.succeeds("up") })

		s.succeeds("up --local-images web")
		if image := s.Observe("host2").Containers[0].Image; image != "unfinished" {
			s.t.Errorf("with --local-images, web runs %q", image)
		}
		if networks := s.laptop.networks; len(networks) > 0 {
			s.t.Errorf("the laptop's Docker has got the networks %v", networks)
		}
	})
}

func TestPushFromTheBuilder(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.place("services: {web: {build: ., image: own}, db: {image: app}}", "host1 db;host2 web;host3 web")
		s.succeeds("build", "host2: build web")

		s.succeeds("push")
		s.did("host2 pushes own")
	})
}

func TestAdviceFromLaptopNamesAHost(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.host("host1").worker = true
		s.succeeds("up")

		s.lines = "host1 web\nhost2 web db"
		s.fails("up", "dnet --host ssh://host2 cluster rm host3")
	})
}

func TestMoveVolumeFlag(t *testing.T) {
	here := t.TempDir()
	t.Chdir(here)

	for value, want := range map[string]string{
		"./seed:/seed:ro": "/srv/app/seed:/seed:ro",
		here + ":/app":    "/srv/app:/app",
		"../seed:/seed":   "../seed:/seed",
		"data:/data":      "data:/data",
		here:              here, // an anonymous volume
	} {
		if got := moveVolumeFlag(value, here, "/srv/app"); got != want {
			t.Errorf("%s becomes %s, want %s", value, got, want)
		}
	}
}
