package faults

import (
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// setUp is a configuration that is unusual, but not faulty.
type setUp struct {
	name     string
	do, undo action
}

func healthySetUps() []setUp {
	onBoth := func(script string) action { return inOrder(on(1, script), on(2, script)) }
	offline, online := onBoth("ip route delete default"), inOrder(onBoth("ip route add default via "+testhost.Router), useNameServer(testhost.Router))
	start := func(flags, script string) action {
		return on(1, "dnet run -d --name odd "+flags+" -- busybox httpd -f; dnet exec odd -- "+script)
	}
	remove := on(1, "dnet container rm --force odd")
	return []setUp{
		{"no internet, and a name server on the LAN", offline, online},
		{
			"no internet, and no name server", inOrder(offline, onBoth(": >/etc/resolv.conf")),
			inOrder(online, on(2, "echo nameserver "+testhost.Router+" >/etc/resolv.conf")),
		},
		{
			"no internet, and a local forwarder that gets no answers",
			inOrder(offline, useNameServer("127.0.0.2"), on(1, "dnsmasq --conf-file=/dev/null --user=root --pid-file=/run/dnsmasq.pid -R -h -z -a 127.0.0.2 --server 192.0.2.250")),
			inOrder(online, on(1, "kill $(cat /run/dnsmasq.pid)")),
		},
		{"an internal network", inOrder(on(1, "dnet network create --internal vault"), start("--network vault", "true")), remove},
		{
			"an egress policy", inOrder(start("--network shop", "true"), on(1, "dnet policy create jail.shop --egress --for name=odd --allow none")),
			inOrder(remove, on(1, "dnet policy rm jail.shop")),
		},
		{
			"a container that filters its own output",
			start("--network shop", "nft 'table inet vpn { chain out { type filter hook output priority 0; udp dport 53 drop; }; }'"), remove,
		},
		{"a policy for a job that runs at night", on(1, "dnet policy create night.shop --to job=backup --from job=cron"), on(1, "dnet policy rm night.shop")},
		{"a port that is published ahead of its use", start("--network shop --publish 8090:80 --publish 8443:443", "true"), remove},
		{"a provider that drops ICMP", provider("ip protocol icmp drop"), noProvider()},
		{
			"a default route in a table of its own",
			inOrder(useNameServer(internet), on(1, "ip route add default via 192.0.2.254 table 7; ip rule add pref 40000 lookup 7; ip route delete default")),
			inOrder(useNameServer(testhost.Router), on(1, "ip route add default via 192.0.2.254; ip rule delete pref 40000")),
		},
		{
			"a second link on the LAN, which answers ARP too",
			inOrder(on(1, "ip link add second link eth0 up type macvlan; ip address add 192.0.2.11/32 dev second"), on(0, "bridge link set dev host1 hairpin on")),
			inOrder(on(0, "bridge link set dev host1 hairpin off"), on(1, "ip link delete second"), on(2, "ip neighbour flush dev eth0")),
		},
		{
			"a ban of a stranger", firewall("ip saddr 192.0.2.77 reject"), noFirewall(),
		},
	}
}

// TestHealthySetUps checks that doctor reports no warning for any of these configurations, even on its first run.
func TestHealthySetUps(t *testing.T) {
	kerneltest.NeedLong(t)
	testhost.UseDocker(t)
	testhost.Reserve(t, 2)
	s := &site{layout: layout{hosts: 2, docker: true}}
	defer s.close(t)
	s.open(t)
	s.awaitHealth(t)
	for _, c := range healthySetUps() {
		t.Run(c.name, func(t *testing.T) {
			c.do(t, s)
			defer c.undo(t, s)
			s.hosts[1].Run(t, "dnet cluster wait")
			check(t, testhost.Together(s.hosts[1:], func(h *host) error { return h.healthy() }))
		})
	}
}

// BenchmarkGoalDoctor compares doctor's median time on a healthy cluster of three with that of the previous release.
func BenchmarkGoalDoctor(b *testing.B) {
	kerneltest.RequireRoot(b)
	median := func(programs string) time.Duration {
		s := &site{layout: layout{hosts: 3, programs: programs}}
		defer s.close(b)
		s.open(b)
		s.awaitHealth(b)
		times := make([]time.Duration, 9)
		for i := range times {
			<-time.After(1200 * time.Millisecond) // other hosts keep their reports for a second
			start := time.Now()
			check(b, s.hosts[1].healthy())
			times[i] = time.Since(start)
		}
		slices.Sort(times)
		return times[len(times)/2]
	}
	before, now := median(binaries.Previous(b)), median(binaries.Dir(b))
	b.ReportMetric(before.Seconds(), "s-previous")
	b.ReportMetric(now.Seconds(), "s-now")
	if now > before+time.Second {
		b.Errorf("doctor takes %s, and took %s; the goal is at most 1 s more", now, before)
	}
}
