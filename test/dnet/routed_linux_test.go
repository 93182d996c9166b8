package dnet

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

const (
	routed4, routed6 = "203.0.113.10", "2001:db8:7::10"
	// far4 and far6 are the addresses of a client beyond a router.
	far4, far6 = "198.18.0.9", "2001:db8:9::9"
)

// beyond returns a client behind a router. The router drops spoofed sources.
func beyond(t testing.TB, router string) (client string) {
	t.Helper()
	client = kerneltest.NewNamespace(t)
	run(t, router, "sh", "-ec", `sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv4.conf.all.rp_filter=1 net.ipv6.conf.default.accept_dad=0
		ip link add far up type veth peer name eth0 netns `+client+`; ip address add 198.18.0.1/24 dev far; ip address add 2001:db8:9::1/64 dev far`)
	run(t, client, "sh", "-ec", `ip link set eth0 up; ip address add `+far4+`/24 dev eth0; ip address add `+far6+`/64 dev eth0 nodad
		ip route add default via 198.18.0.1; ip route add default via 2001:db8:9::1`)
	return client
}

// routedSite is three hosts behind a router that moves a route when a host's command calls it. Each host has a backend of the service
// "web", which is published at port 443 of the routed addresses.
type routedSite struct {
	t           testing.TB
	hosts       []*machine
	client, dir string
}

// moveScript logs each attempt, and fails or hangs if a file with the host's name says so.
const moveScript = `#!/bin/sh
dir=$(dirname "$0")
echo "$DNET_FLOATING_HOST" >>"$dir/attempts"
case $(cat "$dir/$DNET_FLOATING_HOST" 2>/dev/null) in
fail) echo "quota exceeded" >&2; exit 7 ;;
hang) sleep 600 ;;
esac
case $DNET_FLOATING_ADDRESS in *:*) via=2001:db8:: ;; *) via=192.0.2. ;; esac
exec nsenter --net="$1" ip route replace "$DNET_FLOATING_ADDRESS" via "$via${DNET_FLOATING_HOST#rack}"
`

func newRoutedSite(t testing.TB, addresses ...string) *routedSite {
	t.Helper()
	s, router := &routedSite{t: t, dir: t.TempDir()}, kerneltest.NewNamespace(t)
	if err := os.WriteFile(filepath.Join(s.dir, "move"), []byte(moveScript), 0o700); err != nil {
		t.Fatal(err)
	}
	create := []string{"service", "create", "--floating", "web.app"}
	var settings string
	for _, address := range addresses {
		settings += fmt.Sprintf("[[dnet.floating]]\naddress = %q\ncommand = [%q, %q]\ntimeout = \"2s\"\n", address, filepath.Join(s.dir, "move"), router)
		create = append(create, "-p", hostPort(address, 443)+":80", "-p", hostPort(address, 443)+":80/udp")
	}
	s.hosts = newHosts(t, 3, func(m *machine) {
		m.settings = settings
		run(t, m.host, "ip", "route", "add", "default", "via", "2001:db8::254")
	})
	first := s.hosts[0]
	run(t, first.segment, "sh", "-ec", "ip link add router up master segment type veth peer name eth0 netns "+router)
	run(t, router, "sh", "-ec", "ip link set eth0 up; ip address add 192.0.2.254/24 dev eth0; ip address add 2001:db8::254/64 dev eth0 nodad")
	s.client = beyond(t, router)
	line := joinLine(t, first.dnet("cluster", "init"))
	for _, m := range s.hosts[1:] {
		m.dnet(line...)
	}
	first.dnet("network", "create", "--driver", "overlay", "-o", "encrypted=false", "--ipv6", "app")
	first.dnet(create...)
	for i, m := range s.hosts {
		member := fmt.Sprint("member", i+1)
		m.connect("app", member, "--service", "web")
		kerneltest.Serve(t, m.dnet("sandbox", "key", member), member, 80)
	}
	for _, m := range s.hosts {
		m.keep(3)
	}
	return s
}

func (s *routedSite) attempts() []string {
	text, _ := os.ReadFile(filepath.Join(s.dir, "attempts")) // there may be none yet
	return strings.Fields(string(text))
}

// holder returns the index of the host that a host names as the holder of the IPv4 address.
func (s *routedSite) holder(asked *machine) int {
	s.t.Helper()
	asked.says(routed4+" on rack", "service", "ls")
	_, rest, _ := strings.Cut(asked.dnet("service", "ls"), routed4+" on rack")
	return int(rest[0] - '1')
}

func (s *routedSite) except(i int) []*machine { return slices.Delete(slices.Clone(s.hosts), i, i+1) }

// behave makes a host's command "fail" or "hang".
func (s *routedSite) behave(host, how string) {
	file := filepath.Join(s.dir, host)
	if err := errors.Join(os.WriteFile(file+".new", []byte(how), 0o600), os.Rename(file+".new", file)); err != nil {
		s.t.Fatal(err)
	}
}

// defaultRoutes adds or deletes the default routes of hosts.
func (s *routedSite) defaultRoutes(verb string, hosts ...*machine) {
	s.t.Helper()
	for _, m := range hosts {
		run(s.t, m.host, "sh", "-ec", fmt.Sprintf("ip route %[1]s default via 192.0.2.254; ip route %[1]s default via 2001:db8::254", verb))
	}
}

// wantServed waits until the client reaches the backends of all hosts but one at both addresses, and they see its address.
func (s *routedSite) wantServed(without int) {
	s.t.Helper()
	members := slices.DeleteFunc([]string{"member1", "member2", "member3"}, func(name string) bool { return name == fmt.Sprint("member", without+1) })
	m := s.hosts[(without+1)%3]
	for address, own := range map[string]string{routed4: far4, routed6: far6} {
		for _, protocol := range []string{"tcp", "udp"} {
			m.await("the backends", func() error { return allMembers(s.client, protocol, hostPort(address, 443), own, members...) }, m.daemon.log)
		}
	}
}

// A routed address must follow its holder. A command that fails or hangs is retried and reported, a host that is cut off
// does not start its command, and a holder without a default route is replaced.
func TestRoutedAddress(t *testing.T) {
	kerneltest.NeedLong(t)
	beside(t, 3)
	s := newRoutedSite(t, routed4, routed6)
	s.wantServed(-1)
	first := s.holder(s.hosts[0])
	holder, standby, name := s.hosts[first], s.except(first)[0], fmt.Sprint("rack", first+1)
	holder.says("arrives", "why", "outside", routed4+":443")
	standby.says(fmt.Sprintf("host %q holds it, whose firewall", name), "why", "outside", routed4+":443")
	standby.says("answers its own clients", "why", "host", routed4+":443")
	run(t, standby.host, "ip", "address", "delete", routed4+"/32", "dev", "lo")
	kerneltest.Serve(t, holder.host, "program", 22)
	if answer, err := kerneltest.Ask(s.client, "tcp", routed4+":22", 200*time.Millisecond); err == nil {
		t.Errorf("%q answers at a port that is not published", answer)
	}
	for _, m := range s.hosts {
		m.await("the address", func() error { return onlyAnswers(m.host, routed4+":443", time.Second, "member1", "member2", "member3") }, m.daemon.log)
		m.answeredBy(m.host, hostPort(routed6, 443), "member1", "member2", "member3")
		m.says(fmt.Sprintf("host %q holds the floating address %s", name, routed4), "doctor")
		if !m.holds(routed4) {
			t.Error("a host that names the address does not have it")
		}
	}

	s.defaultRoutes("delete", s.except(first)...) // or they would relieve the holder
	holder.says("has an unfit standby", "doctor")
	s.behave(name, "fail")
	holder.stop(syscall.SIGTERM)
	holder.start() // it runs its command again
	standby.says(routed4+" on "+name+" (command failed: exit status 7: quota exceeded)", "service", "ls")
	standby.says("its command fails: exit status 7: quota exceeded", "doctor")
	standby.wantMetrics(fmt.Sprintf(`cluster_floating_command_failing{address=%q,error="exit status 7",holder=%q} 1`, routed4, name))
	if out := holder.dnet("why", "outside", routed4+":443"); !strings.Contains(out, "its command fails") || strings.Contains(out, "arrives") {
		t.Errorf("why says\n%s", out)
	}
	s.behave(name, "hang")
	standby.says(routed4+" on "+name+" (command failed: timed out after 2s)", "service", "ls")

	// The holder is cut off with attempts to come, and its command could still reach the router.
	s.defaultRoutes("add", s.except(first)...)
	holder.unplug(fmt.Sprint("port", first+1), true)
	s.wantServed(first)
	before, second := len(s.attempts()), s.holder(standby)
	log := s.hosts[second].daemon.log
	standby.await("the repeated command", func() error {
		if count := len(regexp.MustCompile("has routed .* address="+routed4).FindAllString(log.String(), -1)); count != 2 {
			return fmt.Errorf("it has succeeded %d times", count)
		}
		return nil
	}, log)
	holder.awaitLog("the cluster store does not answer", func() {})
	holder.says("this host has no quorum", "doctor")
	holder.unplug(fmt.Sprint("port", first+1), false)
	holder.says(fmt.Sprint(routed4, " on rack", second+1, ","), "service", "ls")
	s.wantServed(-1)
	if later := s.attempts()[before:]; slices.Contains(later, name) {
		t.Errorf("%s was cut off, and the attempts since are by %v", name, later)
	}

	// The holder loses its default route. While no other host has one, it must stay the holder, and report the problem.
	s.behave(name, "")
	s.defaultRoutes("delete", append(s.except(second), s.hosts[second])...)
	s.hosts[second].says("cannot answer outside clients: it has no default route", "why", "outside", routed4+":443")
	standby.says(fmt.Sprintf(`its holder, host "rack%d", cannot answer outside clients`, second+1), "doctor")
	s.defaultRoutes("add", s.except(second)...)
	s.wantServed(-1)
}

// BenchmarkGoalRoutedAddress measures for how long a client beyond a router is not served when the holder of a routed address loses power,
// and with it one of three etcd members and one of three backends.
func BenchmarkGoalRoutedAddress(b *testing.B) {
	const limit = 5 * time.Second
	var longest time.Duration
	for b.Loop() {
		s := newRoutedSite(b, routed4)
		s.hosts[0].answeredBy(s.client, routed4+":443", "member1", "member2", "member3")
		first := s.holder(s.hosts[0])
		outage := watchOutage(b, s.client, routed4+":443")
		<-time.After(5*time.Second + rand.N(3*time.Second)) // so that probes are answered, and the fault comes at any time between two reads of the store
		s.hosts[first].unplug(fmt.Sprint("port", first+1), true)
		s.hosts[first].stop(syscall.SIGKILL)
		<-time.After(time.Second) // until the connections that were under way have ended
		took := outage()
		longest = max(longest, took)
		if took > limit {
			b.Errorf("the client was not served for %v; want at most %v\n%s", took, limit, s.except(first)[0].daemon.log)
		}
		for _, m := range s.except(first) {
			m.stop(syscall.SIGKILL) // or it waits for the store when it leaves
		}
	}
	b.ReportMetric(longest.Seconds(), "s")
}

// A host with a second uplink routes by source address. The replies of another host's backend take the uplink that was addressed, and
// those to the host's own containers do not.
func TestRemoteBackendAnswersByTheUplinkAsked(t *testing.T) {
	kerneltest.NeedLong(t)
	beside(t, 2)
	hosts := newCluster(t, 2)
	front, router := hosts[0], kerneltest.NewNamespace(t)
	client := beyond(t, router)
	run(t, front.host, "sh", "-ec", `ip link add eth1 up type veth peer name eth0 netns `+router+`
		ip address add 198.51.100.1/24 dev eth1; ip address add 2001:db8:5::1/64 dev eth1 nodad`)
	run(t, router, "sh", "-ec", "ip link set eth0 up; ip address add 198.51.100.254/24 dev eth0; ip address add 2001:db8:5::254/64 dev eth0 nodad")
	run(t, front.host, "sh", "-ec", `ip route add default via 198.51.100.254 table 100; ip rule add from 198.51.100.1 lookup 100
		ip -6 route add default via 2001:db8:5::254 table 100; ip -6 rule add from 2001:db8:5::1 lookup 100
		nft 'table inet strict { chain in { type filter hook prerouting priority 10; iifname "vx-*" meta nfproto ipv6 fib saddr . iif oif missing drop; }; }'`)
	// The backend's host has the same rules, as all candidates for a floating address do. Its replies must still take the tunnel.
	run(t, hosts[1].host, "sh", "-ec", `ip route add default via 192.0.2.254 table 100; ip rule add from 198.51.100.1 lookup 100
		ip -6 route add default via 2001:db8::254 table 100; ip -6 rule add from 2001:db8:5::1 lookup 100`)
	front.dnet("network", "create", "--driver", "overlay", "-o", "encrypted=false", "--ipv6", "app")
	hosts[1].connect("app", "member", "--service", "web", "--publish-service", "8080:80", "--publish-service", "8080:80/udp")
	kerneltest.Serve(t, hosts[1].dnet("sandbox", "key", "member"), "member", 80)
	for address, own := range map[string]string{"198.51.100.1": far4, "2001:db8:5::1": far6} {
		for _, protocol := range []string{"tcp", "udp"} {
			front.await("the backend", func() error { return allMembers(client, protocol, hostPort(address, 8080), own, "member") }, front.daemon.log)
		}
	}
	front.connect("app", "inside")
	front.answeredBy(front.dnet("sandbox", "key", "inside"), "198.51.100.1:8080", "member")
}
