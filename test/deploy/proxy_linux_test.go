package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

const (
	edgeFile = `
services:
  traefik:
    image: traefik
    command: [traefik, --providers.docker.exposedbydefault=false, --providers.docker.network=proxy, "--entrypoints.web.address=:80"]
    ports: ["8080:80"]
    volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"]
networks: {default: {name: proxy}}`

	// siteFile has an app whose page names its project and, for each of ten requests, the project of the db that answers.
	siteFile = `
services:
  app:
    image: box
    stop_signal: SIGKILL
    command:
      - sh
      - -c
      - >-
        mkdir -p /tmp/cgi-bin; cd /tmp/cgi-bin;
        printf '#!/bin/sh\necho\necho %[1]s $$(for i in $$(seq 10); do wget -qO- db | cut -d/ -f1; done | sort -u)' >db;
        chmod +x db; exec httpd -f -p 80 -h /tmp
    networks: [default, proxy]
    expose: [80]
    labels: {traefik.enable: "true", traefik.http.routers.%[1]s.rule: "Host(` + "`%[1]s`" + `)"}
  db: {image: box, environment: {VERSION: %[1]s}, networks: [default, proxy]}
networks: {proxy: {external: true}}`
)

// proxyImage creates an image with Caddy or Traefik, which need only the C library.
func proxyImage(t *testing.T, h *host, name string) {
	cache, err := os.UserCacheDir()
	check(t, err)
	program, err := os.ReadFile(filepath.Join(cache, "libnetwork-conda/https/bin", name))
	if err != nil {
		t.Fatalf("needs scripts/install-conda https, which make long runs: %v", err)
	}

	check(t, os.WriteFile(filepath.Join(h.Dir, name), program, 0o755))
	h.Run(t, imageScript+"name="+name+`; mv /var/lib/$name /run/box/bin
		for library in $(ldd /run/box/bin/$name /bin/true | grep -o '/lib[^ ]*[.]so[^ ]*'); do cp --parents "$library" /run/box; done
		image $name 1; rm /run/box/bin/$name`)
}

// TestProjectsBehindOneTraefik deploys three projects with the same services, all of which are on the proxy's network too.
func TestProjectsBehindOneTraefik(t *testing.T) {
	kerneltest.NeedLong(t)

	f := newFleet(t, 1)
	image(t, f[0], "box", "1")
	proxyImage(t, f[0], "traefik")

	deploy := func(name, file string) string {
		replaceFile(t, f[0], name+"/compose.yaml", file)
		p := project{fleet: f, t: t, name: name}
		p.place("host1")

		output := p.run("dnet compose up </dev/null")
		if strings.Contains(output, "warning") {
			t.Errorf("project %s gets a warning:\n%s", name, output)
		}
		return output
	}

	sites := []string{"wiki", "blog", "shop"}
	deploy("edge", edgeFile)
	for i, name := range sites {
		if output := deploy(name, fmt.Sprintf(siteFile, name)); strings.Contains(output, `reaches this project's service as "`+name+`-app"`) != (i > 0) {
			t.Errorf("project %s is told the wrong name:\n%s", name, output)
		}
	}

	for _, name := range sites {
		f[0].Await(t, fmt.Sprintf(`test "$(busybox wget -qO- --header 'Host: %s' http://127.0.0.1:8080/cgi-bin/db)" = '%[1]s %[1]s'`, name))
	}
	if got := f[0].Run(t, "docker exec edge-traefik-1 sh -c 'for name in app blog-app shop-app; do wget -qO- $name/cgi-bin/db; done' | xargs"); got != "wiki wiki blog blog shop shop" {
		t.Errorf("by their names, the proxy reaches: %s", got)
	}
}
