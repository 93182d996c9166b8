package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/deploy/story"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

const (
	// addLoginScript adds the user "deploy", and allowSocketsScript lets it use Docker and dnet.
	addLoginScript = `echo 'deploy:*:1000:1000::/var/lib/deploy:/bin/sh' >>/etc/passwd
		echo "127.0.0.1 $(hostname)" >>/etc/hosts
		install -d -o 1000 -g 1000 /var/lib/deploy /var/lib/deploy/.ssh
		install -o 1000 -m 600 /etc/ssh/key /var/lib/deploy/.ssh/key
		echo 'IdentityFile ~/.ssh/key' >/var/lib/deploy/.ssh/config
		printf 'Defaults !pam_acct_mgmt, !pam_session, !syslog\nroot ALL=(ALL) ALL\n' >/etc/sudoers
		`
	allowSocketsScript = `chmod a+x /run/libnetwork
		chgrp 1000 /run/docker.sock /run/libnetwork/dnet.sock; chmod g+rw /run/libnetwork/dnet.sock
		`
	allowSudoScript = "echo 'deploy ALL=(ALL) NOPASSWD:ALL' >>/etc/sudoers\n"
	asLogin         = "setpriv --reuid 1000 --regid 1000 --clear-groups env HOME=/var/lib/deploy "
)

// newFleetWithLogins starts hosts that have the user "deploy", without any rights. Such a user can run the programs,
// wherever the test has found them.
func newFleetWithLogins(t *testing.T, size int, changes ...func(*host)) fleet {
	kerneltest.NeedLong(t)
	if _, err := exec.LookPath("sudo"); err != nil {
		t.Skip("needs sudo")
	}

	f := newFleet(t, size, append(changes, func(h *host) { install(t, h, h.Programs) })...)
	for _, h := range f {
		h.Run(t, addLoginScript+`install "$(command -v docker)" `+testhost.ProgramsDir+`
			cd /var/lib/client/cli-plugins; install docker-compose copy; mv copy docker-compose`)
	}
	return f
}

// TestLoginsWithSudo deploys root's checkout, with a secret that only root can read, to and from a user with sudo.
func TestLoginsWithSudo(t *testing.T) {
	p := project{newFleetWithLogins(t, 2), t, "site"}
	p.fleet[0].Run(t, allowSudoScript+allowSocketsScript)
	p.fleet[1].Run(t, allowSudoScript)
	image(t, p.fleet[0], "box", "one")
	const show = "docker exec site-web-1 sh -c 'cat /run/secrets/key; stat -c %a:%u /run/secrets/key; ls /conf'"

	p.place("host1 web db", "deploy@host2 web")
	p.fleet[1].Run(t, "busybox httpd -f -p 8080 >/dev/null 2>&1 & echo $! >/run/holder")
	p.fleet[1].Await(t, "grep -q :1F90 /proc/net/tcp*")
	p.fails("dnet compose up", `process "busybox"`)
	p.fleet[1].Run(t, "kill $(cat /run/holder)")

	p.run("echo first >key; chmod 600 key; echo retired >conf/extra; dnet compose up")
	p.each(show, "600:0 extra first motd|600:0 extra first motd")

	p.place("host1 web db", "root@host2 web")
	p.run("echo second >key; touch -d 2020-01-01 key; rm conf/extra; "+asLogin+"dnet compose up",
		"days in /var/lib/dnet-compose/", "unchanged: none")
	p.each(show, "600:0 motd second|600:0 motd second")

	const kept = " /var/lib/dnet-compose/projects/site/deleted/*/conf/extra"
	p.fleet[1].Run(t, "grep retired"+kept+" && ! "+asLogin+"cat"+kept)
}

// TestSquashedRoot gives sudo no power over the login's files, as on NFS with root_squash.
func TestSquashedRoot(t *testing.T) {
	p := project{newFleetWithLogins(t, 2), t, "site"}
	p.fleet[1].Run(t, allowSudoScript+allowSocketsScript+`
		chmod 700 /var/lib/deploy; install -d -o 1000 -g 1000 '/var/lib/my projects'
		printf '#!/bin/sh\nshift; exec %s -n setpriv --bounding-set -dac_override,-dac_read_search "$@"\n' "$(command -v sudo)" >/run/weak
		install /run/weak `+testhost.ProgramsDir+`/sudo`)
	image(t, p.fleet[0], "box", "one")
	p.place("host1 web db", "deploy@host2 web")

	for _, text := range []string{"first", "second"} {
		p.run("echo " + text + " >key; chmod 600 key; chown -R 1000:1000 .; dnet compose up")
		p.each("docker exec site-web-1 cat /run/secrets/key", text+"|"+text)
	}
	p.fleet[1].Run(t, "test -d /var/lib/dnet-compose")
}

// TestLoginWithoutSudo follows the advice of the refusals.
func TestLoginWithoutSudo(t *testing.T) {
	p := project{newFleetWithLogins(t, 2), t, "site"}
	p.fleet[1].Run(t, allowSocketsScript)
	image(t, p.fleet[0], "box", "one")
	p.place("host1 web db", "deploy@host2 web")

	refusal := p.fails("echo first >key; dnet compose up", "may not write to the directory", "the owner and group")
	for _, advice := range regexp.MustCompile(`run (t?here): (.*)`).FindAllStringSubmatch(refusal, -1) {
		if advice[1] == "here" {
			p.run(advice[2])
		} else {
			p.fleet[1].Run(t, advice[2])
		}
	}

	p.run("dnet compose up")
	p.run("echo second >key; dnet compose up")
	p.each("docker exec site-web-1 cat /run/secrets/key", "second|second")
	p.fleet[1].Run(t, "grep -rx first /var/lib/deploy/.local/state/dnet/compose")
}

// checkoutSite implements story.CheckoutSite with real hosts.
type checkoutSite struct {
	*site
	from  string
	login int
}

func (s *checkoutSite) DeployFrom(host string, login int) {
	s.from = host
	s.login = login
}

func (s *checkoutSite) Directories(host string) (project, state string) {
	return s.directory(host), filepath.Join(s.host(host).Dir, "dnet-compose")
}

// Up deploys from the chosen host. The second login reaches the other hosts as a user with sudo.
func (s *checkoutSite) Up(fault story.Fault, flags ...string) (string, bool) {
	from := s.host(s.from)
	settings, err := os.ReadFile(filepath.Join(from.Dir, "etc/ssh/ssh_config"))
	check(s.t, err)
	usual, _, _ := strings.Cut(string(settings), "User ")
	check(s.t, from.Write("etc/ssh/ssh_config", usual+"User "+[]string{"root", "deploy"}[s.login]+"\n"))

	return s.runWithFault(project{fleet{from}, s.t, s.name}, "up", fault, flags)
}

// TestGeneratedCheckouts runs stories about mounted files on real hosts.
func TestGeneratedCheckouts(t *testing.T) {
	const edits = 6
	tally := story.Tally{}

	kerneltest.PlayStories(t, kerneltest.FirstSeeds(1), func(t *testing.T, seed uint64) {
		s := &checkoutSite{site: &site{project: project{newFleetWithLogins(t, 3), t, story.Name}, recorded: map[string]history{}}}
		for _, h := range s.fleet {
			h.Run(t, allowSudoScript)
		}
		story.RunCheckouts(t, s, seed, edits, tally)
	})
	t.Log(tally)
}
