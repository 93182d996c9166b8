package systemd

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/docker/libnetwork/test/fixture/testhost"
)

// addSudoLogin is a script that creates the login "deploy", with passwordless sudo.
const addSudoLogin = `apt-get install -y /srv/sudo/*.deb; useradd --create-home --password '*' deploy; echo 'deploy ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/deploy`

// newServers boots three hosts that have only Docker, images and SSH keys. host1 has ufw, host2 firewalld, and host3 the
// login "deploy" with sudo.
func newServers(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, "LIBNETWORK_DEB", "docker", "docker", "docker")
	c.installSSH(t)
	for i, script := range []string{
		`apt-get install -y /srv/ufw/*.deb; sed -i 's/^IPT_SYSCTL=.*/IPT_SYSCTL=/' /etc/default/ufw; ufw allow 22/tcp; ufw --force enable`,
		`apt-get install -y /srv/firewalld/*.deb; systemctl start firewalld; systemctl restart docker`,
		addSudoLogin,
	} {
		c.hosts[i].Run(t, "rm libnetwork-dnet_test.deb; "+script)
	}
	return c
}

// readmeBlock returns the README's first code block that begins with some text.
func readmeBlock(t *testing.T, start string) string {
	t.Helper()
	return findBlock(t, "README.md", start)
}

// findBlock returns a page's first code block that begins with some text.
func findBlock(t *testing.T, name, start string) string {
	t.Helper()
	page, err := os.ReadFile("../../" + name)
	check(t, err)
	match := regexp.MustCompile("(?s)```\\w*\n *(" + regexp.QuoteMeta(start) + ".*?) *```").FindSubmatch(page)
	if match == nil {
		t.Fatalf("%s has no block that begins with %q", name, start)
	}
	return string(match[1])
}

// processes returns the PIDs of the hosts' daemons.
func (c *cluster) processes(t *testing.T) (pids string) {
	t.Helper()
	for _, h := range c.hosts {
		pids += h.Run(t, "systemctl show --property MainPID dnet docker") + "\n"
	}
	return pids
}

// TestAddServers sets up three servers with one command on a laptop, and deploys a project to them.
func TestAddServers(t *testing.T) {
	const (
		add    = "dnet --host ssh://host1 cluster add --package bin host2 deploy@host3"
		deploy = `printf '%s\n' 'project: directory /srv/blog' 'host1 proxy web db' 'host2 proxy web' 'deploy@host3 proxy web' >compose.hosts
			dnet compose up`
	)

	c := newServers(t)
	own := c.newLaptop(t, 5)
	c.stripServers(t)
	own.run(t, installClient)
	own.run(t, `mkdir blog; echo '{services: {
		db: {image: redis}, proxy: {image: nginx}, web: {image: nginx, ports: ["8080:80"]}}}' >blog/compose.yaml`)
	c.hosts[1].Run(t, "docker run -d --name old redis")
	const started = "docker inspect --format '{{.State.StartedAt}} {{.State.Running}}' old"
	old := c.hosts[1].Run(t, started)

	stage(t, "refusals", func(t *testing.T) {
		if out, _ := own.try(strings.Replace(add, "--host ssh://host1", "", 1)); !strings.Contains(out, "name the first host with --host") {
			t.Errorf("without --host:\n%s", out)
		}
		own.run(t, "mv .ssh/known_hosts .; echo StrictHostKeyChecking no >>.ssh/config")
		out, _ := own.try(add)
		own.run(t, "mv known_hosts .ssh")
		if strings.Count(out, "its host key is unknown") != 3 {
			t.Errorf("without host keys:\n%s", out)
		}
		if out, err := own.try(add); err == nil || !strings.Contains(out, "add --yes") {
			t.Errorf("without a terminal:\n%s", out)
		}
		c.hosts[1].Run(t, "test ! -e /usr/bin/dnet")
	})
	stage(t, "add", func(t *testing.T) {
		out := own.confirm(t, ".", add)
		if !strings.Contains(out, "3 hosts, and its tunnels carry traffic") || strings.Contains(out, "warning") {
			t.Error("want working tunnels, and no warning")
		}
		if now := c.hosts[1].Run(t, started); now != old {
			t.Errorf("a container from before was %q, and is %q", old, now)
		}
		c.hosts[2].Run(t, `journalctl >journal; grep -q 'deploy.*COMMAND=' journal; test "$(grep -c dnet-1- journal)" = 0`)
	})
	stage(t, "deploy", func(t *testing.T) {
		t.Log(own.run(t, "cd blog\n"+deploy))
		await(t, "the site", func() error { return blogServes(t, c.hosts, c.hosts) })
		c.hosts[2].Await(t, `docker exec blog-web-1 sh -c 'printf "PING\r\nQUIT\r\n" | timeout 10 nc db 6379' | grep -e PONG -e DENIED`)
		c.awaitMembers(t)
	})
	stage(t, "other commands", func(t *testing.T) {
		for _, login := range []string{"host1", "deploy@host3"} {
			out := own.run(t, "export DNET_HOST=ssh://"+login+`
				dnet doctor --fix; dnet cluster backup cluster.json; test -s cluster.json; dnet cluster ls; dnet why outside 192.0.2.1:8080`)
			if !strings.Contains(out, "host2") || !strings.Contains(out, "arrives") {
				t.Errorf("through %s:\n%s", login, out)
			}
		}
	})
	stage(t, "again", func(t *testing.T) {
		before := c.processes(t)
		if out := own.run(t, add); strings.Count(out, "nothing to change") != 3 || c.processes(t) != before {
			t.Errorf("a second run has changed something:\n%s", out)
		}
	})
	stage(t, "a provider's firewall", func(t *testing.T) {
		testhost.Run(t, "/proc/self/ns/net", "nft", `add table bridge provider; add chain bridge provider forward { type filter hook forward priority 0; };
			add rule bridge provider forward ip daddr 192.0.2.3 udp dport 4786-4787 drop`)
		defer testhost.Run(t, "/proc/self/ns/net", "nft", "delete table bridge provider") // later tests have their LAN in this namespace too
		if out, err := own.try(add); err == nil || !regexp.MustCompile(`UDP port 478[67] of host3 receives nothing`).MatchString(out) {
			t.Errorf("the port is not named:\n%s", out)
		}
	})
}

// TestAddKilled installs the tarball on all hosts with dnet cluster add. It kills each run as it begins its second step, and
// repeats the command until it succeeds.
func TestAddKilled(t *testing.T) {
	c := newServers(t)
	first := c.hosts[0]
	copyFiles(t, findBesideDeb(t, "dnet-*-linux-*.tar"), first.file("/srv"))
	first.Run(t, "tar -xf /srv/dnet-*.tar --strip-components=1 --wildcards '*/dnet'")
	const add = "./dnet cluster add --yes --package /srv host2 deploy@host3"
	const killed = `: >progress; %s 2>progress &
		while kill -0 $! 2>/dev/null && [ "$(grep -c -e '^[a-z@]*host[1-3]: ' -e ^checking progress)" -lt 2 ]; do sleep 0.05; done
		kill -KILL $! 2>/dev/null || wait $!
		cat progress`
	for run := 0; ; run++ {
		out := first.Run(t, fmt.Sprintf(killed, add))
		t.Log(out)
		if strings.Contains(out, "checking the tunnels") {
			break
		} else if run == 20 {
			t.Fatal("the runs make no progress")
		}
	}
	if out := first.Run(t, add); !strings.Contains(out, "3 hosts, and its tunnels carry traffic") {
		t.Errorf("the last run says:\n%s", out)
	}
	first.Run(t, "ssh deploy@host3 'docker ps && /usr/local/bin/dnet network ls' >networks; test $(grep -c dnet-cluster-add networks) = 0")
}
