package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// namedVolume is a project whose volume has the same name in every target.
const namedVolume = `{services: {db: {image: app, network_mode: none, volumes: ["data:/data"]}}, volumes: {data: {name: pgdata}}}`

// useTarget gives the following commands a Compose file, a project's name, and the directory of that name.
func (s *fakeSite) useTarget(name, file string, lines ...string) {
	s.otherDirectory = "/srv/" + name
	s.place(file, strings.Join(append(lines, "host1;host3 db;project: directory "+s.otherDirectory), ";"))
	s.rename(name)
}

func (s *fakeSite) wantVolume(exists bool) {
	s.t.Helper()
	if has := s.host("host3").volumes["pgdata"] != nil; has != exists {
		s.t.Errorf("the volume exists: %t", has)
	}
}

func TestTargetIsRefusedAnothersVolume(t *testing.T) {
	const refusal = `on host3, service "db" would write to volume pgdata, which service "db" of project app uses`

	withShop(t, func(s *fakeSite) {
		s.useTarget("app", namedVolume)
		s.succeeds("up")

		s.useTarget("staging", namedVolume)
		s.fails("up --yes", refusal, "external: true", "take that one down")
		s.fails("up --take-over=app", "project app still has containers")
		s.fails("up --take-over=ap", `did you mean "app"`)

		s.useTarget("app", namedVolume)
		s.succeeds("down")

		s.useTarget("staging", namedVolume)
		s.fails("up --yes --leave-data db", refusal, "--take-over app")
		s.fails("run db", refusal)
		s.succeeds("down --volumes", "host3 keeps volume pgdata, because project app uses it")
		s.wantVolume(true)

		s.useTarget("app", namedVolume)
		if output := s.succeeds("up"); strings.Contains(output, "warning") {
			s.t.Errorf("the owner gets a warning:\n%s", output)
		}
		s.succeeds("down --volumes")
		s.wantVolume(false)

		s.useTarget("staging", namedVolume)
		s.succeeds("up")
	})
}

func TestExternalVolumeIsShared(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.useTarget("app", namedVolume)
		s.succeeds("up")

		s.useTarget("staging", strings.Replace(namedVolume, "{name:", "{external: true, name:", 1))
		output := s.succeeds("up") + s.succeeds("down")

		s.useTarget("app", namedVolume)
		if output += s.succeeds("up"); strings.Contains(output, "warning") {
			s.t.Errorf("sharing on purpose gets a warning:\n%s", output)
		}
		s.succeeds("down --volumes", "because project staging uses it")
		s.wantVolume(true)
	})
}

func TestProjectsThatShareAVolumeCanPart(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.useTarget("app", namedVolume)
		s.succeeds("up")
		s.useTarget("staging", namedVolume, "service db: shared-data=/data")
		s.succeeds("up")

		s.useTarget("staging", namedVolume)
		s.succeeds("up", `warning: host3: service "db" shares volume pgdata with project app`, "--leave-data db")
		s.useTarget("app", namedVolume)
		s.succeeds("up", "shares volume pgdata with project staging")

		s.useTarget("staging", strings.NewReplacer("pgdata", "staging-data", "data:", "own:").Replace(namedVolume))
		s.succeeds("up --leave-data db")
		s.useTarget("app", namedVolume)
		if output := s.succeeds("up"); strings.Contains(output, "warning") {
			s.t.Errorf("the warning stays:\n%s", output)
		}
	})
}

func TestTargetIsRefusedAnothersPath(t *testing.T) {
	withMount := func(service, mount string) string {
		return "services: {db: {image: app, network_mode: none}, " + service + ": {image: app, network_mode: none, volumes: ['" + mount + "']}}"
	}

	for name, c := range map[string]struct {
		service, mount, line string
		isRefused            bool
	}{
		"the same path":    {service: "files", mount: "/data/files:/files", isRefused: true},
		"a path inside":    {service: "files", mount: "/data/files/staging:/files", isRefused: true},
		"another path":     {service: "files", mount: "/data/files-staging:/files"},
		"a reader":         {service: "files", mount: "/data/files:/files:ro"},
		"another service":  {service: "thumbs", mount: "/data/files:/files"},
		"shared by a line": {service: "files", mount: "/data/files:/files", line: "service files: shared-data=/files"},
	} {
		t.Run(name, func(t *testing.T) {
			withShop(t, func(s *fakeSite) {
				for _, path := range []string{"/data/files/staging", "/data/files-staging"} {
					s.must(os.MkdirAll(filepath.Join(s.host("host1").root, path), 0o755))
				}
				s.useTarget("app", withMount("files", "/data/files:/files"))
				s.succeeds("up")
				s.succeeds("down")

				s.useTarget("staging", withMount(c.service, c.mount), c.line)
				if c.isRefused {
					s.fails("up --yes", "of project app uses", "service files: shared-data=/files")
				} else {
					s.succeeds("up")
				}
			})
		})
	}
}

func TestRenamedProjectGetsTheData(t *testing.T) {
	for name, byFlag := range map[string]bool{"by the flag": true, "with the directory": false} {
		t.Run(name, func(t *testing.T) {
			file := strings.Replace(namedVolume, `["data:/data"]`, `["data:/data", "./conf:/conf:ro"]`, 1)

			withShop(t, func(s *fakeSite) {
				s.useTarget("app", file)
				s.succeeds("up")
				s.succeeds("down")

				if byFlag {
					s.useTarget("store", file)
					s.succeeds("up --take-over=app")
					s.succeeds("down")

					s.useTarget("app", file)
					s.fails("up --yes", "of project store uses")
					s.useTarget("store", file)
				} else {
					s.must(os.WriteFile(s.ownersFile(), []byte("store\n"), 0o644))
					s.rename("store")
				}

				if output := s.succeeds("up"); strings.Contains(output, "warning") {
					s.t.Errorf("the former name still counts:\n%s", output)
				}
				s.succeeds("down --volumes")
				s.wantVolume(false)
			})
		})
	}
}

func TestProjectBuildsATagThatAnotherHasBuilt(t *testing.T) {
	const built = "services: {db: {image: shop, build: ., network_mode: none}}"

	withShop(t, func(s *fakeSite) {
		s.useTarget("staging", built)
		s.succeeds("up")

		s.useTarget("app", built)
		s.succeeds("up")
		if staging, own := s.host("host3").containers[0], s.host("host3").containers[1]; staging.image == own.image {
			s.t.Errorf("both projects run the image %s", own.image)
		}

		s.publish("shop", "released")
		s.useTarget("third", strings.Replace(built, "build: .,", "", 1))
		s.succeeds("up")
		if image := s.host("host3").containers[2].image; image != "released" {
			s.t.Errorf("a project without a build runs the image %s", image)
		}
	})
}

func TestTakeOverStartsNoServiceWithoutItsData(t *testing.T) {
	const withMount = `{services: {db: {image: app, network_mode: none, volumes: ["data:/data", "%s:/more"]}}, volumes: {data: {name: pgdata}, more: {%s}}}`

	for name, c := range map[string]struct{ source, before, after, refusal string }{
		"a volume": {"more", "name: app_more", "name: store_more", "has its data in volume app_more on host3, and would get volume store_more"},
		"a path":   {"./more", "", "", `has its data in "/srv/app/more" on host3, and would get "/srv/store/more"`},
	} {
		t.Run(name, func(t *testing.T) {
			withShop(t, func(s *fakeSite) {
				s.must(os.MkdirAll(filepath.Join(s.host("host3").root, "/srv/app/more/rows"), 0o755))
				s.useTarget("app", fmt.Sprintf(withMount, c.source, c.before))
				s.succeeds("up")
				s.succeeds("down")

				s.useTarget("store", fmt.Sprintf(withMount, c.source, c.after))
				s.fails("up --yes --take-over=app", c.refusal, "up --leave-data db --take-over app")
				s.did("")

				s.succeeds("up --take-over=app --leave-data db")
				s.succeeds("up --take-over=app") // the former project's entries are adopted only once
			})
		})
	}
}
