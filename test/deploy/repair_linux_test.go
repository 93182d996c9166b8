package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// reinstall deletes all data of dnet and Docker on a host. The programs and /etc stay.
func reinstall(t testing.TB, h *host) {
	t.Helper()
	check(t, h.PowerOff())
	for _, name := range []string{"libnetwork", "dnet-compose", "docker"} {
		check(t, os.RemoveAll(filepath.Join(h.Dir, name)))
	}
	check(t, h.PowerOn())
	check(t, h.AwaitDocker())
}

// printedCommand returns the first command of a message that begins with the given words.
func printedCommand(t *testing.T, message, start string) string {
	t.Helper()
	command := regexp.MustCompile(regexp.QuoteMeta(start) + `[^\n;"]*`).FindString(message)
	if command == "" {
		t.Fatalf("the message does not advise %q:\n%s", start, message)
	}
	return command
}

// refusalOf returns the output of a command that must fail.
func refusalOf(t *testing.T, h *host, command string) string {
	t.Helper()
	return h.Run(t, "if "+command+" 2>&1 </dev/null; then exit 1; fi")
}

// wantHealthyCluster checks that the cluster has exactly the given hosts, and that doctor finds no fault in it.
func wantHealthyCluster(t *testing.T, hosts ...*host) {
	t.Helper()
	for _, h := range hosts {
		h.Await(t, fmt.Sprintf("dnet cluster wait && test $(dnet cluster ls --format {{.ID}} | wc -l) = %d", len(hosts)))
		h.Await(t, "dnet doctor >/run/findings && ! grep -E '^warning +(peer|cluster|quorum|store)' /run/findings")
	}
}

// survivor is the host with the last replica of a service.
type survivor struct {
	*host
	t *testing.T
	// replica identifies the process of that replica.
	replica string
}

const showReplica = "docker inspect --format '{{.Id}} {{.State.StartedAt}}' $(docker ps --quiet)"

// deployFrom runs a replica on each of two hosts, and returns h as the one that will survive.
func deployFrom(t *testing.T, h *host) survivor {
	t.Helper()
	check(t, h.Write("site/compose.yaml", "services:\n  web: {image: box, ports: ['8080:80']}\n"))
	check(t, h.Write("site/compose.hosts", "host1 web\nhost2 web\n"))
	h.Run(t, "cd /var/lib/site; HOME=/var/lib dnet compose up --yes")
	return survivor{host: h, t: t, replica: h.Run(t, showReplica)}
}

// runOn runs a command on a host, and checks that the last replica has not stopped and serves the published port.
func (s survivor) runOn(h *host, command string) string {
	s.t.Helper()
	out := h.Run(s.t, command+" 2>&1")
	s.t.Logf("%s$ %s\n%s", h.Name, command, out)

	if now := s.Run(s.t, showReplica); now != s.replica {
		s.t.Fatalf("after %q the replica is %q, want %q", command, now, s.replica)
	}
	if _, err := testhost.Get(s.Address(), 8080); err != nil {
		s.t.Fatalf("after %q: %v", command, err)
	}
	return out
}

// awaitLoss waits until the survivor has noticed that the other host is gone.
func (s survivor) awaitLoss() { s.Await(s.t, "dnet cluster ls --format {{.Status}} | grep -x down") }

// TestMessagesRepairAReinstall reinstalls each of two hosts in turn, and runs the commands that dnet prints.
func TestMessagesRepairAReinstall(t *testing.T) {
	kerneltest.NeedLong(t)
	f := newFleet(t, 2)
	one := f[0]
	two := f[1]
	image(t, two, "box", "one")

	// The etcd member is reinstalled, and the operator asks the survivor.
	s := deployFrom(t, two)
	reinstall(t, one)
	s.awaitLoss()
	two.Await(t, "dnet cluster ls | grep 'no quorum'")
	fixes := refusalOf(t, two, `dnet doctor --format '{{if eq .Level "error"}}{{.Fix}}{{end}}'`)
	add := printedCommand(t, fixes, "dnet cluster add")
	s.runOn(two, add+" "+printedCommand(t, refusalOf(t, two, add), "--yes"))
	wantHealthyCluster(t, f...)
	deployFrom(t, two)

	// The new etcd member is reinstalled, and the operator asks that host.
	s = deployFrom(t, one)
	reinstall(t, two)
	s.awaitLoss()
	add = printedCommand(t, refusalOf(t, two, "dnet cluster recover"), "dnet cluster add")
	s.runOn(two, strings.Replace(add, "SURVIVING-HOST", one.Name, 1)+" --yes")
	wantHealthyCluster(t, f...)

	// The host without a member is reinstalled, and the operator deploys.
	s = deployFrom(t, one)
	reinstall(t, two)
	s.awaitLoss()
	refusal := refusalOf(t, one, "cd /var/lib/site; HOME=/var/lib dnet compose up")
	s.runOn(one, printedCommand(t, refusal, "dnet cluster add")+" --yes")
	wantHealthyCluster(t, f...)
	deployFrom(t, one)
}

// TestMessagesRetireAHost retires each of two hosts in turn, with the commands that dnet prints.
func TestMessagesRetireAHost(t *testing.T) {
	kerneltest.NeedLong(t)
	f := newFleet(t, 2)
	one := f[0]
	two := f[1]
	image(t, two, "box", "one")
	const drain = "docker rm --force $(docker ps --quiet); docker network rm site_default; dnet cluster wait"

	// First the etcd member.
	s := deployFrom(t, two)
	s.runOn(one, drain)
	leave := printedCommand(t, refusalOf(t, two, "dnet cluster rm --force host1"), "dnet cluster leave")
	steps := s.runOn(one, printedCommand(t, refusalOf(t, one, leave), "dnet cluster leave"))
	s.runOn(two, printedCommand(t, steps, "dnet cluster recover"))
	s.runOn(two, printedCommand(t, steps, "dnet cluster rm"))
	wantHealthyCluster(t, two)

	// It returns as the host without a member.
	s.runOn(two, "dnet cluster add host1")
	s = deployFrom(t, two)
	s.runOn(one, drain)
	s.runOn(one, leave)
	wantHealthyCluster(t, two)
}

// TestAddToClosedFirewall reinstalls one of three etcd members from an image whose INPUT chain ends in REJECT.
func TestAddToClosedFirewall(t *testing.T) {
	kerneltest.NeedLong(t)
	f := newFleet(t, 3)
	const threeMembers = "test $(dnet cluster ls --format {{.Store}} | grep -c true) = 3"
	for _, h := range f {
		h.Await(t, threeMembers)
	}

	closed := f[2]
	closed.Run(t, `mkdir -p /etc/iptables; printf '%s\n' '*filter' '-A INPUT -i lo -j ACCEPT' \
		'-A INPUT -m state --state RELATED,ESTABLISHED -j ACCEPT' '-A INPUT -p tcp --dport 22 -j ACCEPT' \
		'-A INPUT -j REJECT --reject-with icmp-host-prohibited' COMMIT >/etc/iptables/rules.v4`)
	closed.BootScript += "\niptables-restore /etc/iptables/rules.v4"
	reinstall(t, closed)
	t.Log(f[1].Run(t, "dnet cluster add --yes host3 2>&1"))
	closed.Await(t, threeMembers)

	check(t, closed.Reboot())
	check(t, closed.AwaitDocker())
	wantHealthyCluster(t, f...)
	f[1].Run(t, "dnet cluster add host3") // it has nothing to ask
	rules := closed.Run(t, "iptables -S INPUT")
	if strings.Count(rules, "-s 192.0.2.") != 4 || strings.Count(rules, "--dport") != 5 {
		t.Errorf("want SSH, and two rules for each other host:\n%s", rules)
	}
}

// TestAddBehindNAT adds a host that has only a private address and a closed nftables firewall, by its public address.
func TestAddBehindNAT(t *testing.T) {
	kerneltest.NeedLong(t)
	router, err := testhost.BootRouter()
	check(t, err)
	t.Cleanup(func() { check(t, router.PowerOff()) })
	check(t, router.Shell(`ip address add 10.0.0.254/24 dev lan
		sysctl -q net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.lan.send_redirects=0
		iptables -t nat -A PREROUTING -d 203.0.113.2 -j DNAT --to 10.0.0.2
		iptables -t nat -A POSTROUTING -s 10.0.0.2 -j SNAT --to 203.0.113.2`))

	f := newFleet(t, 2, func(h *host) { h.Router = router })
	f[1].Run(t, `dnet cluster leave
		ip address flush dev eth0; ip address add 10.0.0.2/24 dev eth0; ip route add default via 10.0.0.254
		nft 'table inet own { chain in { type filter hook input priority 0
			iifname lo accept; ct state established accept; tcp dport 22 accept; reject; }; }'`)

	out := f[0].Run(t, "dnet cluster add --yes 203.0.113.2 2>&1")
	t.Log(out)
	for _, want := range []string{"join as 203.0.113.2", "a reboot closes the ports again", "its tunnels carry traffic"} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q", want)
		}
	}
	wantHealthyCluster(t, f...)
}
