package systemd

import (
	"strings"
	"testing"
)

const upgradedProject = `name: blog
services:
  web:
    image: nginx
    restart: always
    ports: ["8080:80"]
    healthcheck: {test: "wget -qO- 127.0.0.1", interval: 2s, timeout: 30s, retries: 30}
  admin:
    image: admin
    restart: always
    ports: ["8081:80"]
  db:
    image: redis
    restart: always
    volumes: ["data:/data"]
volumes:
  data:
`

// TestUpgradeWithProject takes a project of dnet compose from the previous release to this one and back, under load.
// No connection may be refused, and only an update may replace a container.
func TestUpgradeWithProject(t *testing.T) {
	c := newCluster(t, "LIBNETWORK_PREVIOUS_DEB", "docker", "docker", "docker")
	c.installSSH(t)
	c.useRepository(t, "LIBNETWORK_PREVIOUS_DEB")("LIBNETWORK_DEB")
	c.follow(t, "Install")
	c.follow(t, "Create the cluster")
	var ways []way
	first := c.hosts[0]
	// Each host has built its own nginx, and this release would replace the replicas that have an older one.
	first.Run(t, "for host in host2 host3; do docker save nginx | ssh $host docker load; done")
	for _, h := range c.hosts {
		h.Run(t, "dnet setup docker --restart; docker tag nginx admin")
		ways = append(ways, way{address: h.address + ":8080"})
	}
	const placement = "host1 web db\nhost2 web admin\nhost3 web\n"
	first.write(t, "compose.yaml", []byte(upgradedProject))
	first.write(t, "compose.hosts", []byte(placement))
	c.awaitMembers(t)
	first.Run(t, "dnet compose up; docker exec blog-db-1 redis-cli set greeting hello")
	await(t, "the site", func() error { return blogServes(t, c.hosts, c.hosts) })

	// After each host, up runs in a cluster of both releases. That of 0.6.0 refuses such a cluster, so it runs only at the end.
	change := func(t *testing.T, heading, variable string) {
		l, before := startLoad(t, ways), c.startTimes(t)
		for _, h := range c.hosts {
			c.changeRelease(t, h, heading, variable)
			if first.Run(t, "dnet version --format '{{.Daemon}}'") == versionOf(t, "LIBNETWORK_DEB") {
				first.Run(t, "dnet compose up")
			}
		}
		first.Run(t, "dnet compose up")
		l.judgeLossless(t)
		if after := c.startTimes(t); after != before {
			t.Errorf("containers have restarted; before:\n%s\nafter:\n%s", before, after)
		}
	}
	stage(t, "up", func(t *testing.T) { change(t, "Upgrade", "LIBNETWORK_DEB") })
	stage(t, "update", func(t *testing.T) {
		l := startLoad(t, ways)
		first.pullNginx(t)
		first.Run(t, "dnet compose up 2>&1 | grep 'changed: host1, host2, host3;'")
		l.judgeLossless(t)
	})
	stage(t, "start-first is removed", func(t *testing.T) {
		first.write(t, "compose.hosts", []byte(placement+"service admin: start-first\n"))
		first.Run(t, "dnet compose up")
		if out, err := c.hosts[1].try("dnet doctor --rollback"); err == nil || !strings.Contains(out, "start-first") {
			t.Errorf("doctor allows the rollback, or does not name the setting:\n%s", out)
		}
		first.write(t, "compose.hosts", []byte(placement))
		first.Run(t, "dnet compose up")
	})
	stage(t, "back", func(t *testing.T) {
		change(t, "Roll back", "LIBNETWORK_PREVIOUS_DEB")
		for _, h := range c.hosts {
			h.Run(t, `test -z "$(find /etc/systemd /usr/lib/systemd -name 'dnet-shutdown*')"; ! systemctl is-active dnet-shutdown.service`)
		}
	})
	check(t, blogServes(t, c.hosts, c.hosts))
	c.hosts[2].Run(t, "curl -fsS "+c.hosts[1].address+":8081")
	c.hosts[2].Run(t, "docker run --rm --network blog_default redis redis-cli -h db get greeting | grep hello")
}

// startTimes lists the containers of all hosts, with the time of their last start.
func (c *cluster) startTimes(t *testing.T) (out string) {
	for _, h := range c.hosts {
		out += h.Run(t, "docker ps -aq | xargs docker inspect --format '{{.Name}} {{.State.StartedAt}}' | sort") + "\n"
	}
	return out
}
