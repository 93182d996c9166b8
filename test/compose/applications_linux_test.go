package compose

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/test/fixture/testhost"
)

// checkAll checks every application. Each waits only until its programs have found each other.
func (s *site) checkAll(t *testing.T) {
	t.Run("proxy", s.checkProxy)
	t.Run("names", s.checkNames)
	t.Run("database", s.checkDatabase)
	t.Run("own db", s.checkOwnDatabases)
	t.Run("redis", s.checkRedis)
	t.Run("alertmanager", s.checkAlertmanagers)
	t.Run("discovery", s.checkDiscovery)
	t.Run("shared namespace", s.checkSharedNamespace)
	t.Run("masquerading router", s.checkRouter)
}

// webs returns a field of each running container of the service web, sorted.
func (s *site) webs(t *testing.T, format string) (out []string) {
	t.Helper()
	for _, h := range s.hosts {
		out = append(out, strings.Fields(h.Run(t, "docker ps --quiet --filter label=com.docker.compose.service=web --filter status=running | "+
			"xargs --no-run-if-empty docker inspect --format '"+format+"'"))...)
	}
	return slices.Sorted(slices.Values(out))
}

// pages returns the answers of the running containers of the service web.
func (s *site) pages(t *testing.T) []string {
	t.Helper()
	return s.webs(t, fmt.Sprintf("%d/{{.Config.Hostname}}", s.version))
}

// balanced returns an error unless each of many requests to a published port succeeds, and they get all these pages and no others.
func (s *site) balanced(name string, port int, want []string) error {
	var got []string
	for range 60 {
		page, err := s.get(name, port)
		if err != nil {
			return err
		}
		got = append(got, page)
	}
	if got = slices.Compact(slices.Sorted(slices.Values(got))); !slices.Equal(got, want) {
		return fmt.Errorf("port %d answers %q, want %q", port, got, want)
	}
	return nil
}

func (s *site) checkProxy(t *testing.T) {
	await(t, "all replicas to run", func() error {
		if pages := s.pages(t); len(pages) != len(s.service("web").hosts) {
			return fmt.Errorf("these run: %q", pages)
		}
		return nil
	})
	want := s.pages(t)
	await(t, "Caddy", func() error { return s.balanced("proxy", 8080, want) })
	await(t, "nginx in front of Caddy", func() error { return s.balanced("admin", 8081, want) })
}

func (s *site) checkNames(t *testing.T) {
	const addresses = "getent ahostsv4 %s | cut -d ' ' -f 1 | sort -u"
	front := strings.Join(s.webs(t, "{{.NetworkSettings.Networks.shop_front.IPAddress}}"), "\n")
	back := strings.Join(s.webs(t, "{{.NetworkSettings.Networks.shop_back.IPAddress}}"), "\n")
	web := "web"
	if s.unchanged { // the replicas are a service, whose own name is its VIP
		web = "tasks.web"
	}
	await(t, "the names of all replicas", func() error {
		return errors.Join(
			s.says("proxy", fmt.Sprintf(addresses, web), front),
			s.says("admin", fmt.Sprintf(addresses, "www"), front),
			s.says("db", fmt.Sprintf(addresses, web), back),
			s.says("web", fmt.Sprintf(addresses, "shop-replica-1"), s.address(t, "replica", "back")),
		)
	})
	// Other networks are closed, by name and by address, and an internal one has no way out.
	check(t, errors.Join(
		s.unknown("proxy", "db"),
		s.says("admin", "pg_isready --quiet --timeout 1 --host "+s.address(t, "db", "back")+" || echo closed", "closed"),
		s.says("db", "ping -c 1 -W 1 "+testhost.Router+" >/dev/null || echo closed", "closed"),
		s.says("web", "ping -c 1 -W 5 "+testhost.Router+" >/dev/null && echo open", "open"),
	))
}

// checkDatabase writes a row that needs many packets, and reads all rows so far from the replica.
func (s *site) checkDatabase(t *testing.T) {
	const psql = `PGCONNECT_TIMEOUT=2 psql --quiet --no-align --tuples-only --username postgres --host %s --command "%s"`
	await(t, "the primary", func() error { return s.says("web", fmt.Sprintf(psql, "db", "select 1"), "1") })
	check(t, s.says("web", fmt.Sprintf(psql, "db", "create table if not exists orders (note text); "+
		"insert into orders select string_agg(md5(n::text), chr(32)) from generate_series(1, 10000) n"), ""))
	s.rows++
	await(t, "the replica", func() error {
		return s.says("web", fmt.Sprintf(psql, "replica", "select note from orders")+" | wc -w", fmt.Sprint(10000*s.rows))
	})
	check(t, s.says("web", fmt.Sprintf(psql, "db", "select distinct client_addr from pg_stat_replication order by 1")+" | grep -Fx "+s.address(t, "replica", "back"),
		s.address(t, "replica", "back")))
}

// checkOwnDatabases has two projects behind one proxy each reach their own service db.
func (s *site) checkOwnDatabases(t *testing.T) {
	await(t, "the wiki", func() error { return s.balanced("edge", 8083, []string{"wiki"}) })
	await(t, "the blog", func() error { return s.balanced("edge", 8082, []string{"blog"}) })
}

// rabbitMQ forms a cluster whose nodes find each other by host name. It is removed afterwards, since it is slow to start.
func (s *site) rabbitMQ(t *testing.T) {
	// rabbitmqctl would start another Erlang runtime for each question.
	const call = "erl_call -c twin -sname rabbit -a '%s'"
	s.up(t, "queue", "")
	for _, node := range []string{"mq1", "mq2", "mq3"} {
		check(t, testhost.Await(5*limit, node+" to start", func() error { return s.says(node, fmt.Sprintf(call, "rabbit is_running []"), "true") }))
	}
	for _, node := range []string{"mq1", "mq2", "mq3"} {
		await(t, node+" to have its peers", func() error {
			return s.says(node, fmt.Sprintf(call, "rabbit_nodes list_running []")+" | grep -o 'rabbit[0-9]' | sort | xargs", "rabbit1 rabbit2 rabbit3")
		})
	}
	s.remove(t, "queue")
}

// formRedisCluster gives each node a third of the slots.
func (s *site) formRedisCluster(t *testing.T) {
	for i, slots := range []string{"0 5460", "5461 10922", "10923 16383"} {
		await(t, "redis", func() error {
			return s.says("redis1", fmt.Sprintf("redis-cli -h redis%d cluster addslotsrange %s", i+1, slots), "OK")
		})
	}
}

// checkRedis introduces the nodes, whose addresses may all have changed, and uses a key of each through each.
func (s *site) checkRedis(t *testing.T) {
	const script = `nodes="redis1 redis2 redis3"
		for node in $nodes; do for peer in $nodes; do
			redis-cli -t 2 -h $node cluster meet $(getent ahostsv4 $peer | awk '{print $1; exit}') 6379 >/dev/null
		done; done
		for key in a b c; do
			redis-cli -t 2 -c -h redis1 set $key $key$$ >/dev/null
			for node in $nodes; do [ "$(redis-cli -t 2 -c -h $node get $key)" = $key$$ ]; done
		done
		redis-cli cluster nodes | awk '{sub(":.*", "", $2); print $2}' | sort`
	var want []string
	for _, node := range []string{"redis1", "redis2", "redis3"} {
		want = append(want, s.address(t, node, "default"))
	}
	slices.Sort(want)
	await(t, "the Redis Cluster", func() error { return s.says("redis2", script, strings.Join(want, "\n")) })
}

func (s *site) checkDiscovery(t *testing.T) {
	await(t, "mDNS", func() error {
		return s.says("laptop", "getent hosts inkjet.local | cut -d ' ' -f 1", s.address(t, "printer", "default"))
	})
	// Neither side names an interface.
	await(t, "multicast", func() error {
		return s.says("laptop", "echo who | socat - UDP4-DATAGRAM:239.255.255.250:1900", "inkjet")
	})
}

func (s *site) checkSharedNamespace(t *testing.T) {
	await(t, "the panel", func() error { return s.says("laptop", "wget -q -O - http://printer/", "panel") })
	check(t, s.says("panel", "getent hosts laptop | cut -d ' ' -f 1", s.address(t, "laptop", "default")))
}

// checkRouter has the meter reach the printer, by a router that masquerades it as a VPN gateway does.
func (s *site) checkRouter(t *testing.T) {
	printer := s.address(t, "printer", "default")
	check(t, s.says("router", "nft 'table ip vpn; delete table ip vpn; table ip vpn { chain out { type nat hook postrouting priority 100; ip daddr "+printer+" masquerade; }; }'", ""))
	check(t, s.says("meter", "ip route replace "+printer+" via "+s.address(t, "router", "lab")+"; wget -q -O - http://"+printer+"/", "panel"))
}
