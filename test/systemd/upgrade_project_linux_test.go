package systemd

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/util/shellcmd"
)

const upgradedProject = `name: blog
services:
  web:
    image: nginx
    restart: always
    ports: ["8080:80"]
    volumes: ["./motd:/motd:ro"]
    healthcheck: {test: "wget -qO- 127.0.0.1", interval: 2s, timeout: 30s, retries: 30}
  admin:
    image: admin
    restart: always
    ports: ["8081:80"]
  db:
    image: redis
    restart: always
    working_dir: /data
    volumes: ["data:/data"]
volumes:
  data:
`

// The placements of upgradedProject, whose database moves from host3 to host1.
const (
	beforeMove = "host1 web\nhost2 web admin\nhost3 web db\nservice admin: start-first\n"
	afterMove  = "host1 web db\nhost2 web admin\nhost3 web\nservice admin: start-first\n"
)

// TestUpgradeWithProject takes a project of dnet compose from the previous release to this one and back, under load.
// The project has a moved database and a release to roll back, and is deployed while the hosts run different releases. No
// connection may be refused, and the database may never restart.
func TestUpgradeWithProject(t *testing.T) {
	c := newCluster(t, "LIBNETWORK_PREVIOUS_DEB", "docker", "docker", "docker")
	c.installSSH(t)
	c.useRepository(t, "LIBNETWORK_PREVIOUS_DEB")("LIBNETWORK_DEB")
	c.follow(t, "Install")
	c.follow(t, "Create the cluster")
	var ways []way
	first := c.hosts[0]
	// Each host has built its own nginx, so give them all the same one.
	first.Run(t, "for host in host2 host3; do docker save nginx | ssh $host docker load; done")
	for _, h := range c.hosts {
		h.Run(t, "dnet setup docker --restart; docker tag nginx admin")
		ways = append(ways, way{address: h.address + ":8080"})
	}
	c.awaitMembers(t)
	blog := blogCheckout{cluster: c, try: first.try}
	blog.deployWithHistory(t)

	const databaseStart = "docker inspect --format '{{.State.StartedAt}}' blog-db-1"
	started := first.Run(t, databaseStart)

	stage(t, "up", func(t *testing.T) {
		l := c.startLoad(t, ways)
		for _, h := range c.hosts {
			c.requireNoRestart(t, func() {
				c.changeRelease(t, h, "Upgrade", "LIBNETWORK_DEB")
				first.Run(t, "dnet compose up")
			})
			if h == first { // this undoes the last deployment of the previous release
				first.Run(t, "dnet compose rollback")
				c.requireMountedFile(t, "first")
			}
			blog.deployMountedFile(t, h.name+" is upgraded")
		}
		l.judgeLossless(t)
	})
	stage(t, "old data", blog.requireOldDataRefused)
	stage(t, "update", func(t *testing.T) {
		l := c.startLoad(t, ways)
		first.pullNginx(t)
		first.Run(t, "dnet compose up 2>&1 | grep 'changed: host1, host2, host3;'")
		l.judgeLossless(t)
	})
	stage(t, "back", func(t *testing.T) {
		l := c.startLoad(t, ways)
		for _, h := range c.hosts {
			c.requireNoRestart(t, func() { c.changeRelease(t, h, "Roll back", "LIBNETWORK_PREVIOUS_DEB") })

			c.requireNoRestart(t, func() { first.Run(t, "dnet compose up") })
			blog.deployMountedFile(t, h.name+" is downgraded")
		}
		c.requireNoRestart(t, func() { first.Run(t, "dnet compose up") })
		l.judgeLossless(t)
	})

	if now := first.Run(t, databaseStart); now != started {
		t.Errorf("the database started at %s, and again at %s", started, now)
	}
	check(t, blogServes(t, c.hosts, c.hosts))
	c.hosts[2].Run(t, "curl -fsS "+c.hosts[1].address+":8081")
	c.hosts[2].Run(t, "docker run --rm --network blog_default redis redis-cli -h db get greeting | grep -x hello-again")
}

// blogCheckout is a directory from which a client deploys upgradedProject.
type blogCheckout struct {
	*cluster
	// try runs a script in that directory.
	try func(script string) (string, error)
	// settings has the lines of compose.hosts that come before the placement.
	settings string
}

func (b blogCheckout) run(t *testing.T, script string) {
	t.Helper()
	_, err := b.try(script)
	check(t, err)
}

func (b blogCheckout) write(t *testing.T, name, contents string) {
	t.Helper()
	b.run(t, "printf %s "+shellcmd.Word(contents)+" >"+name)
}

// deployWithHistory deploys upgradedProject, moves its database between two writes, and releases a change.
func (b blogCheckout) deployWithHistory(t *testing.T) {
	b.write(t, "compose.yaml", upgradedProject)
	b.write(t, "motd", "first")

	b.write(t, "compose.hosts", b.settings+beforeMove)
	b.run(t, "dnet compose up; dnet compose exec -T db redis-cli set greeting hello")

	b.write(t, "compose.hosts", b.settings+afterMove)
	b.run(t, "dnet compose up --yes --move-data db")
	b.hosts[0].Run(t, "docker exec blog-db-1 redis-cli append greeting -again")

	b.deployMountedFile(t, "second")
	await(t, "the site", func() error { return blogServes(t, b.hosts, b.hosts) })
}

// requireOldDataRefused assigns the database to the host that it has left, which up must refuse.
func (b blogCheckout) requireOldDataRefused(t *testing.T) {
	b.write(t, "compose.hosts", b.settings+beforeMove)
	defer b.write(t, "compose.hosts", b.settings+afterMove)

	b.requireNoRestart(t, func() {
		if out, err := b.try("dnet compose up --yes"); err == nil || !strings.Contains(out, "--move-data db") {
			t.Errorf("up must refuse to start the database on the copy that it has left:\n%s", out)
		}
	})
}

// deployMountedFile deploys new contents of the project's mounted file, and checks that each replica sees them.
func (b blogCheckout) deployMountedFile(t *testing.T, contents string) {
	t.Helper()

	b.write(t, "motd", contents)
	b.run(t, "dnet compose up")
	b.requireMountedFile(t, contents)
}

func (c *cluster) requireMountedFile(t *testing.T, contents string) {
	t.Helper()

	for _, h := range c.hosts {
		if got := h.Run(t, "docker exec blog-web-1 cat /motd"); got != contents {
			t.Errorf("the replica on %s sees %q, want %q", h.name, got, contents)
		}
	}
}

// requireNoRestart fails the test if the action restarts or replaces a container.
func (c *cluster) requireNoRestart(t *testing.T, action func()) {
	t.Helper()

	before := c.startTimes(t)
	action()

	if after := c.startTimes(t); after != before {
		t.Errorf("containers have restarted; before:\n%s\nafter:\n%s", before, after)
	}
}

// startTimes lists the containers of all hosts, with the time of their last start.
func (c *cluster) startTimes(t *testing.T) (out string) {
	for _, h := range c.hosts {
		out += h.Run(t, "docker ps -aq | xargs docker inspect --format '{{.Name}} {{.State.StartedAt}}' | sort") + "\n"
	}
	return out
}
