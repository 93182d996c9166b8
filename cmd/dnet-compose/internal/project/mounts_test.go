package project

import (
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

func TestWhichMountsAreAServicesData(t *testing.T) {
	p := mustPlace(t, projecttest.Load(t, `
services:
  db:
    image: x
    volumes:
      - rows:/rows
      - seed:/seed:ro
      - /etc/letsencrypt:/certificates
      - /var/log/db:/log
      - /etc/localtime:/etc/localtime
      - ./conf:/conf:ro
      - nfs:/nfs
      - nfs:/nfs-ro:ro
      - plugin:/plugin-ro:ro
  web: {image: x, volumes: ["seed:/seed", "seed:/seed-ro:ro"]}
volumes: {rows: {}, seed: {}, nfs: {driver_opts: {type: nfs, device: ":/export"}}, plugin: {driver: other}}`), "a")
	db, web := p.Services["db"], p.Services["web"]

	projecttest.Prints(t, "the data of db", listTargets(p.ListDataMounts(db)), "[/rows /seed /certificates /log]")
	projecttest.Prints(t, "the users of rows", p.ListVolumeUsers("rows"), "[db]")

	rows, seed := DataLocation{Volume: "app_rows"}, DataLocation{Volume: "app_seed"}
	projecttest.Prints(t, "db only reads seed", p.OnlyReads(db, seed), "true")
	projecttest.Prints(t, "db only reads rows", p.OnlyReads(db, rows), "false")
	projecttest.Prints(t, "web only reads seed", p.OnlyReads(web, seed), "false")
	projecttest.Prints(t, "web only reads rows", p.OnlyReads(web, rows), "false")
}

func TestHostSpecificPaths(t *testing.T) {
	for path, want := range map[string]bool{"/proc": true, "/etc": true, "/etc/hostname": true, "/etc/nginx": false, "/srv/app": false} {
		if got := IsHostSpecificPath(path); got != want {
			t.Errorf("%s is specific to its host: %t", path, got)
		}
	}
}

func TestPathOverlapsWhatIsInsideIt(t *testing.T) {
	for other, want := range map[string]bool{"/srv": true, "/srv/app": true, "/srv/app/data": true, "/srv/app2": false} {
		if got := PathsOverlap("/srv/app", other); got != want {
			t.Errorf("/srv/app overlaps %s: %t", other, got)
		}
	}
}

func TestOnlyTheProjectsReadOnlyFilesAreCopied(t *testing.T) {
	p := mustPlace(t, projecttest.Load(t, `
services: {web: {image: x, volumes: ["./conf:/conf:ro", "./data:/data", "/home/me/.ssh:/ssh:ro", "disk:/disk:ro"]}}
volumes: {disk: {driver_opts: {type: ext4, device: /srv/app/disk.img}}}`), "a")
	projecttest.Prints(t, "the copied mounts", p.CopiedMounts(p.All()), "[/srv/app/conf]")

	withRun := p.WithRunMounts("web", []types.ServiceVolumeConfig{
		{Type: types.VolumeTypeBind, Source: "/srv/app/scripts", Target: "/scripts", ReadOnly: true},
		{Type: types.VolumeTypeBind, Source: "/srv/app/conf", Target: "/writable"},
		{Type: types.VolumeTypeBind, Source: "/home/me", Target: "/home", ReadOnly: true},
	})
	projecttest.Prints(t, "the mounts with those of run", listTargets(withRun.Services["web"].Volumes), "[/conf /data /ssh /disk /scripts]")
}

func TestDockerCreatesOnlyThePathsThatItMay(t *testing.T) {
	p := mustPlace(t, projecttest.Load(t, `
services:
  web:
    image: x
    volumes:
      - /srv/short:/short
      - {type: bind, source: /srv/long, target: /long}
      - {type: bind, source: /srv/strict, target: /strict, bind: {create_host_path: false}}`), "a")

	paths := p.MountedPaths(p.Services["web"])
	created := lists.Filter(lists.SortedKeys(paths), func(path string) bool { return paths[path].Created })
	projecttest.Prints(t, "the created paths", created, "[/srv/short]")
}

func TestMovedMountsKeepTheirOptions(t *testing.T) {
	const file = `
services: {web: {image: x, volumes: ["./conf:/conf:ro,z", "/var/rows:/rows", {type: bind, source: ./long, target: /long}]}}`

	text, err := mustPlace(t, projecttest.Load(t, file), "a;project: directory /opt/shop").PathsFile()
	if err != nil {
		t.Fatal(err)
	}

	projecttest.Contains(t, "the paths file", string(text), "/opt/shop/conf", "/opt/shop/long", "read_only: true", "selinux", "create_host_path: true")
	if strings.Contains(string(text), "/rows") {
		t.Errorf("a mount outside the project is overridden:\n%s", text)
	}
}

func TestRollbackKeepsNeitherSecretsNorData(t *testing.T) {
	p := mustPlace(t, projecttest.Load(t, `
services:
  web: {image: x, volumes: ["./conf:/conf:ro", "./key:/key:ro", "./data:/data", "./missing:/missing:ro", "/etc/ssl:/ssl:ro"]}
secrets: {key: {file: ./key}, token: {environment: SECRET}}`), "a")

	files := &mounted.Report{Trees: map[string]mounted.Tree{}}
	for _, root := range []string{"/srv/app/conf", "/srv/app/key", "/srv/app/data", "/etc/ssl"} {
		files.Trees[root] = mounted.Tree{Sum: "1"}
	}

	kept := lists.Map(p.TraitsOf("web", files).Mounts, func(m versions.Mount) string { return m.Root })
	projecttest.Prints(t, "the kept mounts", kept, "[/srv/app/conf]")
	projecttest.Prints(t, "the secrets' files", p.SecretPaths(), "[/srv/app/key]")
}

func TestTargetsEnvFilesReplaceOnlyTheDefault(t *testing.T) {
	p := mustPlace(t, projecttest.Load(t, `
services:
  web: {image: x, env_file: [{path: web.env, required: false}, {path: staging.env, required: false}, {path: .env, required: false}]}
  db: {image: x, env_file: [{path: db.env, required: false}]}`), "a")

	replacement := EnvReplacement{Defaults: []string{"/srv/app/.env"}}
	projecttest.Prints(t, "the services without files of the target", p.ListEnvReplaced(replacement), "[]")

	replacement.Own = []string{"/srv/app/staging.env"}
	projecttest.Prints(t, "the services", p.ListEnvReplaced(replacement), "[web]")

	text, err := p.EncodeEnvReplacement(replacement)
	if err != nil || strings.Count(string(text), "web.env") != 1 || strings.Count(string(text), "staging.env") != 1 {
		t.Errorf("want web.env and staging.env once each, and got %v:\n%s", err, text)
	}
}
