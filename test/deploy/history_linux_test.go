package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/deploy/story"
)

func (s *site) Run(fault story.Fault, verb string, words ...string) (string, bool) {
	return s.runWithFault(s.project, verb, fault, words)
}

func (s *site) RunWithoutFiles(host, verb string, words ...string) (string, bool) {
	out, err := s.host(host).Try(withoutFiles(story.Name, verb+" "+strings.Join(words, " ")))
	return out, err == nil
}

func (s *site) Prune(host string) { s.host(host).Run(s.t, "docker system prune --all --force") }

func (s *site) Reinstall(host string) {
	reinstall(s.t, s.host(host))
	s.fleet[0].Await(s.t, "dnet cluster ls --format {{.Status}} | grep -x down")
	s.fleet[0].Run(s.t, "HOME=/var/lib dnet cluster add --yes "+host)
	s.fleet[0].Await(s.t, `dnet cluster wait && test "$(dnet cluster ls --format json | grep -c '"etcd": *"running"')" = 3`)
}

func (s *site) SetVolume(host, volume, content string) {
	if content == "" {
		s.host(host).Run(s.t, "docker volume rm "+volume)
		return
	}

	check(s.t, os.WriteFile(filepath.Join(s.host(host).Dir, "docker/volumes", volume, "_data/id"), []byte(content), 0o644))
}

// withoutFiles returns a script that runs dnet compose for a project, in a directory without its files.
func withoutFiles(project, arguments string) string {
	return "cd /; HOME=/var/lib dnet compose -p " + project + " " + arguments + " 2>&1"
}

// TestGeneratedHistories runs generated histories on real hosts.
func TestGeneratedHistories(t *testing.T) {
	kerneltest.NeedLong(t)
	const seeds, events = 3, 4

	tally := story.Tally{}
	kerneltest.PlayStories(t, kerneltest.FirstSeeds(seeds), func(t *testing.T, seed uint64) {
		s := newSite(t)
		story.RunHistory(t, s, s, seed, events, tally)
	})
	t.Log(tally)
}

// TestRollbackAfterUpgradeFromAnotherHost deploys twice with the previous release, stops all daemons for the upgrade, and
// deploys once without a change. The deploying host then loses its power, and another host, which has no files, rolls back.
func TestRollbackAfterUpgradeFromAnotherHost(t *testing.T) {
	kerneltest.NeedLong(t)
	const showVersion = "docker exec store-web-1 cat /version /motd"

	p := deployedBy(t, binaries.Previous(t))
	first := p.fleet[0]
	before := strings.Fields(p.fleet[1].Run(t, showVersion))

	image(t, first, "box:1", "two")
	p.run("echo second >motd; dnet compose up")
	p.each(showVersion, "second two|second two|second two")

	upgradeTogether(t, p.fleet)
	first.Await(t, `test "$(dnet cluster ls --format json | grep -c '"etcd": *"running"')" = 3`)
	p.run("dnet compose up", "changed: none;")

	check(t, first.PowerOff())
	third := p.fleet[2]
	third.Await(t, "dnet cluster wait")
	t.Log(third.Run(t, withoutFiles("store", "rollback --without host1 web")))
	for _, h := range p.fleet[1:] {
		if now := strings.Fields(h.Run(t, showVersion)); strings.Join(now, " ") != strings.Join(before, " ") {
			t.Errorf("%s runs %q, want %q", h.Name, now, before)
		}
	}
}

// TestLifeWithoutFiles rolls back, restarts and removes a project from a host that has none of its files. The project
// has what an outline omits or must keep exactly.
func TestLifeWithoutFiles(t *testing.T) {
	kerneltest.NeedLong(t)
	const file = `
services:
  web:
    image: box:1
    environment: {VERSION: "${VERSION}", PRICE: "5$$"}
    labels: {note: "${VERSION}"}
    ports: ["8080:80"]
    networks: {back: {aliases: [site]}}
    volumes: ["./conf:/conf:ro", "cache:/cache:ro"]
    secrets: [token, key]
    configs: [banner]
  tool: {image: "box:1", profiles: [tools]}
networks:
  back:
    labels: {tier: back}
    ipam: {config: [{subnet: 10.77.0.0/24}]}
    x-dnet: {policies: {web: {to: name=web, from: all}}}
volumes: {cache: {labels: {kind: cache}, driver_opts: {type: tmpfs, device: tmpfs, o: size=1m}}}
secrets: {token: {environment: TOKEN}, key: {file: ./key}}
configs: {banner: {environment: BANNER}}`
	const show = `docker exec site-web-1 sh -c 'echo $VERSION $PRICE; cat /conf/page /banner; echo; cat /run/secrets/token; echo; cat /run/secrets/key'`
	const showNetwork = "docker network inspect --format {{.Id}} site_back"

	p := project{newFleet(t, 2), t, "site"}
	second := p.fleet[1]
	check(t, p.fleet[0].Write("my projects/site/compose.yaml", file))
	p.place("host1 web", "host2 web")
	image(t, p.fleet[0], "box:1", "one")

	for _, n := range []string{"1", "2"} {
		p.run("n=" + n + `; mkdir -p conf; echo page$n >conf/page; echo key$n >key
			printf '%s\n' VERSION=v$n BANNER=banner$n "TOKEN='to\$ken$n'" >.env; dnet compose up`)
	}
	network := second.Run(t, showNetwork)

	out := second.Run(t, withoutFiles("site", "rollback"))
	p.each(show, "5$ banner1 key2 page1 to$ken2 v1|5$ banner1 key2 page1 to$ken2 v1")
	if strings.Contains(out, "warning") || second.Run(t, showNetwork) != network {
		t.Errorf("the rollback warns, or has replaced the network:\n%s", out)
	}

	for _, verb := range []string{"rollback", "stop", "start", "restart", "ps", "logs", "top", "exec -T web true"} {
		second.Run(t, withoutFiles("site", verb))
	}
	p.each(show, "5$ banner1 key2 page1 to$ken2 v1|5$ banner1 key2 page1 to$ken2 v1")

	second.Run(t, withoutFiles("site", "down"))
	second.Run(t, withoutFiles("site", "down --volumes"))
	p.each("{ docker ps --all; docker network ls; docker volume ls; dnet network ls; } | grep site || true", "|")
}

// TestDirectoryMovesBack moves a directory and a volume away and back, with down in between.
func TestDirectoryMovesBack(t *testing.T) {
	kerneltest.NeedLong(t)

	p := project{newFleet(t, 2), t, "site"}
	check(t, p.fleet[0].Write("my projects/site/compose.yaml",
		"{services: {db: {image: 'box:1', volumes: ['./files:/files', 'data:/data']}}, volumes: {data: {}}}"))
	image(t, p.fleet[0], "box:1", "one")

	for i, lines := range [][]string{{"host1 db", "host2"}, {"host1", "host2 db"}, {"host1 db", "host2"}} {
		p.place(lines...)
		out := p.run(fmt.Sprintf("dnet compose up --move-data db; dnet compose exec -T db sh -c 'echo %d | tee -a /files/rows >>/data/rows'", i))
		if count := strings.Count(out, "is set aside as"); count != i/2*2 {
			t.Errorf("move %d sets %d copies aside:\n%s", i, count, out)
		}
		p.run("dnet compose down")
	}

	p.run("dnet compose up; dnet compose exec -T db cat /files/rows /data/rows | xargs", "0 1 2 0 1 2")
	p.run("dnet compose down --volumes; cat files-superseded-*/rows /var/lib/docker/volumes/site_data-superseded-*/_data/rows | xargs", "0 0")
}
