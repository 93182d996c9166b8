package systemd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestUpgradeFromLaptop upgrades three etcd members of the previous release with dnet cluster upgrade. The daemon of the
// second host does not start at first.
func TestUpgradeFromLaptop(t *testing.T) {
	c, own := newPreviousCluster(t)
	first, second, third := c.hosts[0], c.hosts[1], c.hosts[2]
	first.Run(t, "dnet network create --driver overlay app; dnet cluster wait")
	first.Await(t, `[ "$(dnet cluster ls --format '{{.Status}}' | xargs)" = "up up up" ]`)

	out, _ := own.try("dnet --host ssh://host1 cluster add --package bin")
	_, advice, _ := strings.Cut(out, "to upgrade it, run: ")
	advice, _, _ = strings.Cut(advice, "\n")
	t.Log(own.run(t, advice))
	first.requireDaemon(t, "LIBNETWORK_DEB")

	const (
		fault   = "/etc/systemd/system/dnet.service.d/fault.conf"
		upgrade = "dnet cluster upgrade --package bin host1 host2 host3"
	)
	second.Run(t, `mkdir -p $(dirname `+fault+`); printf '[Service]\nExecStartPre=/bin/false\n' >`+fault)
	if out, err := own.try(upgrade); err == nil || !strings.Contains(out, "this run has not changed host3") {
		t.Fatalf("with a daemon that does not start: %v\n%s", err, out)
	}
	third.requireDaemon(t, "LIBNETWORK_PREVIOUS_DEB")

	second.Run(t, "rm "+fault)
	t.Log(own.run(t, upgrade))
	for _, h := range c.hosts {
		h.requireDaemon(t, "LIBNETWORK_DEB")
	}

	before := c.processes(t)
	if out := own.run(t, upgrade); strings.Count(out, "nothing to change") != 3 || c.processes(t) != before {
		t.Errorf("another run has changed something:\n%s", out)
	}
}

// TestUpgradeWithBothClients deploys a project and its staging target from a laptop with the previous release. Under load, it
// upgrades the hosts with dnet cluster upgrade, and downgrades them again. At each stage, the clients of both releases deploy and
// roll back in turn. No connection may be refused, the VIP may not change, and neither the moved database nor staging may ever
// restart.
func TestUpgradeWithBothClients(t *testing.T) {
	const (
		databaseStart = "docker inspect --format '{{.State.StartedAt}}' blog-db-1"
		findVIP       = "dnet service inspect --format '{{index .Addresses 0}}' web.blog_default | cut -d / -f 1"
	)

	c, own := newPreviousCluster(t)
	first, second := c.hosts[0], c.hosts[1]
	c.useRepository(t, "LIBNETWORK_PREVIOUS_DEB")
	// Each host has built its own nginx, so give them all the same one.
	first.Run(t, "for host in host2 host3; do docker save nginx | ssh $host docker load; done")
	for _, h := range c.hosts {
		h.Run(t, "dnet setup docker --restart; docker tag nginx admin; apt-get update")
	}
	previous, current := own.checkOutBlog(t, c)
	previous.deployWithHistory(t)
	previous.deployStaging(t)

	started, vip := first.Run(t, databaseStart), first.Run(t, findVIP)
	key := second.Run(t, "{ dnet container create load; dnet network connect blog_default load; } >/dev/null; dnet sandbox key load")
	ways := []way{{address: first.address + ":8080"}, {filepath.Join("/proc", second.init, "root", key), vip + ":80"}}
	ways = append(ways, way{address: second.address + ":9080"})
	underLoad := func(name string, run func(t *testing.T)) {
		stage(t, name, func(t *testing.T) {
			l := c.startLoad(t, ways)
			run(t)
			c.requireNoRestart(t, func() { current.run(t, "dnet compose --target staging up") })
			l.judgeLossless(t)

			first.requireOutput(t, findVIP, vip)
			first.requireOutput(t, databaseStart, started)
		})
	}

	underLoad("one host is upgraded", func(t *testing.T) {
		c.requireNoRestart(t, func() {
			t.Log(own.run(t, "dnet cluster upgrade --yes --package bin host1"))
			current.run(t, "dnet compose up")
		})
		first.requireDaemon(t, "LIBNETWORK_DEB")

		current.run(t, "dnet compose rollback") // this undoes the last deployment from before the upgrade
		c.requireMountedFile(t, "first")
		previous.deployMountedFile(t, "one host is upgraded")
	})
	underLoad("all hosts are upgraded", func(t *testing.T) {
		c.requireNoRestart(t, func() { t.Log(own.run(t, "dnet cluster upgrade --yes --package bin host1 host2 host3")) })
		for _, h := range c.hosts {
			h.requireDaemon(t, "LIBNETWORK_DEB")
		}
		deployInTurn(t, current, previous, "one host is upgraded")
		current.deployMountedFile(t, "all hosts are upgraded")
	})
	underLoad("all hosts are downgraded", func(t *testing.T) {
		c.requireNoRestart(t, func() {
			for _, h := range c.hosts {
				c.changeRelease(t, h, "Roll back", "LIBNETWORK_PREVIOUS_DEB")
			}
		})
		deployInTurn(t, previous, current, "all hosts are upgraded")
	})

	check(t, blogServes(t, c.hosts, c.hosts))
	c.hosts[2].Run(t, "docker run --rm --network blog_default redis redis-cli -h db get greeting | grep -x hello-again")
}

// deployStaging deploys a second target of upgradedProject on host2, at ports of its own.
func (b blogCheckout) deployStaging(t *testing.T) {
	b.write(t, "compose.staging.yaml", `services:
  web: {ports: !override ["9080:80"], volumes: !reset []}
  admin: {ports: !reset []}
`)
	b.write(t, "compose.staging.hosts", `project: name blog-staging
project: directory /srv/blog-staging
project: file compose.yaml
project: file compose.staging.yaml
host2 web admin db
`)
	b.run(t, "dnet compose --target staging up")
}

// deployInTurn has one client deploy a change, and the other roll that back to the deployed contents of the mounted file.
// Neither may replace a container that is up to date, or start the database on its superseded copy.
func deployInTurn(t *testing.T, deployer, undoer blogCheckout, deployed string) {
	for _, client := range []blogCheckout{deployer, undoer} {
		client.requireNoRestart(t, func() { client.run(t, "dnet compose up") })
		client.requireOldDataRefused(t)
	}

	deployer.deployMountedFile(t, "to be rolled back")
	undoer.run(t, "dnet compose rollback")
	undoer.requireMountedFile(t, deployed)
}

// newPreviousCluster starts three etcd members of the previous release, and a laptop with this release's client and package.
func newPreviousCluster(t *testing.T) (*cluster, laptop) {
	c := newCluster(t, "LIBNETWORK_PREVIOUS_DEB", "docker", "docker", "docker")
	c.installSSH(t)
	for _, h := range c.hosts {
		h.Run(t, "dpkg --install libnetwork-dnet_test.deb")
	}

	join := c.hosts[0].Run(t, "dnet cluster init 2>/dev/null")
	for _, h := range c.hosts[1:] {
		h.Run(t, join)
	}

	own := c.newLaptop(t, 5)
	own.run(t, installClient)
	c.awaitMembers(t)

	return c, own
}

// checkOutBlog returns one directory on the laptop, as the previous release's client and as this one's use it.
func (l laptop) checkOutBlog(t *testing.T, c *cluster) (previous, current blogCheckout) {
	copyFiles(t, os.Getenv("LIBNETWORK_PREVIOUS_DEB"), l.host.file("/opt/previous.deb"))
	l.run(t, `mkdir blog previous; dpkg-deb --extract /opt/previous.deb unpacked
		cp unpacked/usr/bin/dnet unpacked/usr/libexec/dnet/dnet-compose previous`)

	withClient := func(directory string) blogCheckout {
		return blogCheckout{
			cluster:  c,
			settings: "project: directory /srv/blog\n",
			try: func(script string) (string, error) {
				return l.try("PATH=~/" + directory + ":/usr/bin; cd blog\n" + script)
			},
		}
	}
	return withClient("previous"), withClient(".local/bin")
}

// requireDaemon ends the test unless the host's daemon is that of the package that a variable names.
func (h *host) requireDaemon(t *testing.T, variable string) {
	t.Helper()
	if got, want := h.Run(t, "dnet version --format '{{.Daemon}}'"), versionOf(t, variable); got != want {
		t.Fatalf("%s runs %s, want %s", h.name, got, want)
	}
}
