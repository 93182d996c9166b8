package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/deploy/story"
)

func (s *site) Run(fault story.Fault, verb string, words ...string) (string, bool) {
	return s.runWithFault(verb, fault, words)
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

// TestGeneratedHistories runs generated histories on real hosts. To repeat one, pass its subtest's name to -run.
func TestGeneratedHistories(t *testing.T) {
	kerneltest.NeedLong(t)
	const seeds, events = 3, 4

	tally := story.Tally{}
	for seed := uint64(1); seed <= seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := &site{project{newFleet(t, 3), t, story.Name}, map[string]time.Time{}}
			for _, h := range s.fleet {
				s.observed[h.Name] = time.Now()
			}
			s.fleet[0].Await(t, `test "$(dnet cluster ls --format json | grep -c '"etcd": *"running"')" = 3`)
			story.RunHistory(t, s, s, seed, events, tally)
		})
	}
	t.Log(tally)
}

// TestRollbackAfterUpgradeFromAnotherHost deploys twice with the previous release, and once without a change after the
// upgrade. The deploying host then loses its power, and another host, which has no files, rolls back.
func TestRollbackAfterUpgradeFromAnotherHost(t *testing.T) {
	kerneltest.NeedLong(t)
	const showVersion = "docker exec store-web-1 cat /version /motd"

	p := deployedByPrevious(t)
	first := p.fleet[0]
	before := strings.Fields(p.fleet[1].Run(t, showVersion))

	image(t, first, "box:1", "two")
	p.run("echo second >motd; dnet compose up")
	p.each(showVersion, "second two|second two|second two")

	upgrade(t, p.fleet...)
	first.Await(t, `test "$(dnet cluster ls --format json | grep -c '"etcd": *"running"')" = 3`)
	p.run("dnet compose up", "changed: none;")
	p.run("test ! -e /var/lib/dnet-compose/projects/store/state/versions")

	check(t, first.PowerOff())
	third := p.fleet[2]
	third.Await(t, "dnet cluster wait")
	t.Log(third.Run(t, withoutFiles("store", "rollback --without host1 web")))
	for _, h := range p.fleet[1:] {
		if now := strings.Fields(h.Run(t, showVersion)); strings.Join(now, " ") != strings.Join(before, " ") {
			t.Errorf("%s runs %q, want %q", h.Name, now, before)
		}
	}

	// The previous release can still deploy the project, and the record follows it.
	check(t, first.PowerOn())
	check(t, first.AwaitDocker())
	first.Await(t, "dnet cluster wait")

	previous := "PATH=" + binaries.Previous(t) + ":$PATH; "
	for _, version := range []string{"three", "four"} {
		image(t, first, "box:1", version)
		p.run(previous + "dnet compose up")
	}
	p.each(showVersion, "four second|four second|four second")

	p.run("dnet compose rollback web")
	p.each(showVersion, "second three|second three|second three")
}
