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
// updates PostgreSQL. Last, a host returns too late for its standby, and is then replaced.
// All clients must recover each time, and no acknowledged row may be lost. It logs the times without service.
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

	stage(t, "a host returns after hours", s.returnLate)
	stage(t, "a host is replaced", s.replaceHost)
}

// returnLate keeps the third host off until the primary has dropped the WAL that its standby needs. Patroni's limit for an
// absent member's replication slot is lowered to zero, which stands in for the hours.
func (s failoverSite) returnLate(t *testing.T) {
	primary, absent := s.hosts[0], s.hosts[2]
	s.makePrimary(t, primary)
	primary.Run(t, inPostgres+"patronictl edit-config --force --set member_slots_ttl=0")

	s.observe(t, s.hostsExcept(absent), func() {
		absent.cutPower(t)
		primary.Await(t, inPostgres+`psql -Atc 'SELECT slot_name FROM pg_replication_slots' | xargs | grep -x postgres_host2`)
		primary.Run(t, `for segment in $(seq 12); do `+inPostgres+`psql -c 'CREATE TABLE filler ()' -c 'DROP TABLE filler' -c 'SELECT pg_switch_wal()'; done
			`+inPostgres+`psql -c CHECKPOINT -c CHECKPOINT`)

		absent.powerOn(t)
		absent.Await(t, "docker logs failover-postgres-1 >/run/state 2>&1; grep 'has already been removed' /run/state")
		primary.Await(t, inPostgres+"patronictl list | grep 'postgres-host3.* running'")

		s.followPage(t, failoverPage, "When the host returns")
		s.awaitRedundancy(t)
	})
}

// replaceHost puts a new server with an empty disk in the place of the third host. The site must then survive the loss of
// its primary, which needs the new members of etcd and Sentinel for quorum.
func (s failoverSite) replaceHost(t *testing.T) {
	replaced := s.hosts[2]
	s.observe(t, s.hostsExcept(replaced), func() { replaced.cutPower(t) })

	replaced.wipe(t)
	replaced.powerOn(t)
	replaced.Run(t, "systemctl is-system-running --wait; "+addSudoLogin)
	replaced.installSSH(t, s.sshFiles)

	s.observe(t, s.hostsExcept(replaced), func() {
		s.followPage(t, failoverPage, "Replace a host")
		s.awaitRedundancy(t)
	})
	s.observe(t, s.hosts[1:2], func() { s.hosts[0].cutPower(t) })
}

// newFailoverSite returns a cluster whose first host has the images to build the example, and a laptop with the example.
func newFailoverSite(t *testing.T) failoverSite {
	c := newCluster(t, "LIBNETWORK_DEB", "docker", "docker", "docker")
	c.installSSH(t)
	c.hosts[0].pullExampleImages(t, "python debian patroni redis haproxy")

	s := failoverSite{newExampleReader(t, c)}
	s.directories["client"] = "libnetwork/examples/failover"
	s.runInExample(t, `make -C ../.. install-client deb
		dnet --host ssh://deploy@host1 cluster add --yes --package ../../bin deploy@host2 deploy@host3`)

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
