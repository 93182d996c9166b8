package systemd

import (
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/test/fixture/testhost"
)

const (
	failoverPage = "docs/guides/failover.md"

	inPostgres = "docker exec failover-postgres-1 "
	// askSentinel, followed by a subcommand, asks a host's Sentinel.
	askSentinel = "docker exec failover-sentinel-1 redis-cli -p 26379 --raw sentinel "
)

// failoverSite is examples/failover on three hosts, each of which also runs a client.
type failoverSite struct{ reader }

// TestFailover types the guide. It then cuts each host's power while that host has PostgreSQL's primary, cuts the primary off, and
// updates PostgreSQL. All clients must recover each time, and no acknowledged row may be lost. It logs the times without service.
func TestFailover(t *testing.T) {
	s := newFailoverSite(t)

	stage(t, "deploy", func(t *testing.T) {
		s.followPage(t, failoverPage, "Deploy it")
		s.awaitRedundancy(t)
		s.followPage(t, failoverPage, "Try it")
		s.startClients(t)
	})

	for _, h := range s.hosts {
		stage(t, h.name+" loses power", func(t *testing.T) {
			s.makePrimary(t, h)
			s.observe(t, s.hostsExcept(h), func() { h.cutPower(t) })
		})
		stage(t, h.name+" returns", func(t *testing.T) {
			s.observe(t, s.hostsExcept(h), func() {
				h.powerOn(t)
				s.awaitRedundancy(t)
			})
			s.observe(t, s.hosts, func() {})
		})
	}

	primary := s.hosts[0]
	stage(t, "the primary is cut off", func(t *testing.T) {
		s.makePrimary(t, primary)
		s.observe(t, s.hostsExcept(primary), func() { testhost.IP(t, "link", "set", "vb-"+primary.name, "nomaster") })
	})
	stage(t, "the partition heals", func(t *testing.T) {
		s.observe(t, s.hostsExcept(primary), func() {
			testhost.IP(t, "link", "set", "vb-"+primary.name, "master", "lan")
			s.awaitRedundancy(t)
		})
		s.observe(t, s.hosts, func() {})
	})

	stage(t, "update", func(t *testing.T) {
		s.makePrimary(t, primary)
		s.observe(t, s.hosts, func() {
			s.followPage(t, failoverPage, "Update PostgreSQL")
			s.awaitRedundancy(t)
		})
		for _, h := range s.hosts {
			h.requireOutput(t, inPostgres+"cat /version", "17.7")
		}
	})
}

// newFailoverSite returns a cluster whose first host has the example, and the images to build it.
func newFailoverSite(t *testing.T) failoverSite {
	c := newCluster(t, "LIBNETWORK_DEB", "docker", "docker", "docker")
	c.installSSH(t)
	c.follow(t, "Install")
	c.follow(t, "Create the cluster")
	for _, h := range c.hosts {
		h.Run(t, "dnet setup docker --restart")
	}

	c.hosts[0].pullExampleImages(t, "python debian patroni redis haproxy")
	copyFiles(t, "../../examples/failover", c.hosts[0].file("/srv"))

	s := failoverSite{newReader(t, c)}
	t.Cleanup(func() {
		if t.Failed() {
			s.logContainers(t)
		}
	})
	return s
}

func (s failoverSite) logContainers(t *testing.T) {
	for _, h := range s.hosts {
		if h.nspawn != nil {
			out, _ := h.try(`for name in $(docker ps --all --format '{{.Names}}'); do echo "== $name"; docker logs --tail 30 $name; done`)
			t.Logf("%s:\n%s", h.name, out)
		}
	}
}

func (s failoverSite) hostsExcept(h *host) []*host {
	return slices.DeleteFunc(slices.Clone(s.hosts), func(other *host) bool { return other == h })
}

// awaitRedundancy waits until the site and dnet's cluster can lose any host.
func (s failoverSite) awaitRedundancy(t *testing.T) {
	t.Helper()

	for _, h := range s.hosts {
		h.Await(t, `docker ps --filter name=failover- --format '{{.Names}} {{.Status}}' | tee /run/state
			test "$(grep -c '(healthy)' /run/state)" = 5`)
		h.Await(t, askSentinel+`ckquorum notes | grep 'OK 3 usable'`)
		h.Await(t, askSentinel+`replicas notes | grep -A 1 -x flags | tee /run/state; test "$(grep -cx slave /run/state)" = 2`)
	}

	first := s.hosts[0]
	first.Await(t, inPostgres+`patronictl list | tee /run/state; test "$(grep -c 'Quorum Standby | streaming' /run/state)" = 2`)
	first.Await(t, `docker exec failover-redis-1 redis-cli -h proxy info replication | grep connected_slaves:2`)
	s.awaitMembers(t)
}

// makePrimary moves PostgreSQL's primary to a host, and waits until all clients use it.
func (s failoverSite) makePrimary(t *testing.T, h *host) {
	t.Helper()

	isPrimary := inPostgres + `psql -Atc 'SELECT pg_is_in_recovery()' | grep -x f`
	if _, err := h.try(isPrimary); err != nil {
		h.Run(t, inPostgres+"patronictl switchover --force --candidate postgres-"+h.name)
		h.Await(t, isPrimary)
		s.awaitRedundancy(t)
	}
	awaitClients(t, s.hosts)

	t.Log("Redis's master is", strings.Fields(h.Run(t, askSentinel+"get-master-addr-by-name notes"))[0])
}
