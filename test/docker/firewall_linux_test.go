package docker

import (
	"errors"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// firewallSite is a host with a daemon and a current Docker, which start in the order that a test chooses.
type firewallSite struct {
	*clusterSite
	dnetd *testhost.Process
}

const servicePort = kerneltest.HostIPv4 + ":8080"

// newFirewallSite uses the Docker in the directory $LIBNETWORK_DOCKER, or else that of scripts/install-runtime, or else the installed one.
func newFirewallSite(t testing.TB) *firewallSite {
	t.Helper()
	kerneltest.RequireRoot(t)
	path, directory := program(t), os.Getenv("LIBNETWORK_DOCKER")
	if directory == "" {
		out, err := exec.Command("sh", "../../scripts/install-runtime", "--cached", "docker").CombinedOutput()
		directory = strings.TrimSpace(string(out))
		if err != nil {
			t.Logf("using the installed Docker: %s", out)
			directory = "/usr/bin"
		}
	}
	t.Setenv("PATH", directory+":"+os.Getenv("PATH"))
	s := &firewallSite{clusterSite: &clusterSite{site: newHost(t)}}
	s.dnet, s.docker = path, "docker"
	t.Setenv("DNET_HOST", "unix://"+s.folder+"/dnet.sock")
	t.Cleanup(func() {
		s.removeAll() // while the plugin answers
		s.end(&s.dnetd, syscall.SIGTERM)
	})
	s.sh(s.Host, "sysctl -qw net.ipv4.ip_forward=0 net.ipv6.conf.all.forwarding=0")
	return s
}

func (s *firewallSite) sh(namespace, script string) string {
	s.t.Helper()
	return testhost.Run(s.t, namespace, "sh", "-ec", script)
}

func (s *firewallSite) startDaemon(flags ...string) {
	s.t.Helper()
	s.dnetd = s.start("daemon", "env", append([]string{"DOCKER_HOST=unix://" + s.folder + "/d.sock", s.dnet, "daemon", "--host", "unix://" + s.folder + "/dnet.sock",
		"--data-dir", s.folder + "/daemon", "--exec-root", s.folder + "/run", "--cfg-file", "/dev/null"}, flags...)...)
	s.await("the daemon", func() error { _, err := s.tryDnet("info"); return err })
}

// publish starts the backend "www" of a service on port 8080. It has no port of Docker's own, which would open the way.
// It returns the arguments that join another host to the cluster.
func (s *firewallSite) publish() (join string) {
	s.t.Helper()
	s.importImage()
	join = regexp.MustCompile(`cluster join .*`).FindString(s.dnetDo("cluster", "init"))
	s.dnetDo("network", "create", "--driver", "overlay", "shop")
	s.dockerDo("network", "create", "-d", "cluster", "--ipam-driver", "null", "-o", "network=shop", "shop")
	s.run("www", "--network", "shop", "--restart", "always", "--label", "dnet.service=web", "--label", "dnet.service.publish=8080:80")
	return join
}

// wantPrivate fails if the neighbor reaches a container's address on one of Docker's networks, directly or by another program's DNAT.
func (s *firewallSite) wantPrivate(container, network string) {
	s.t.Helper()
	address := s.addressOf(container, network)
	s.awaitWeb(s.Host, address+":80", container)
	s.sh(s.Neighbor, "ip route replace "+address+" via "+kerneltest.HostIPv4)
	s.sh(s.Host, "nft 'table ip other { chain in { type nat hook prerouting priority -100; tcp dport 8099 dnat to "+address+":80; }; }'")
	ok(s.t, errors.Join(closed(s.Neighbor, address+":80"), closed(s.Neighbor, kerneltest.HostIPv4+":8099")))
	s.sh(s.Host, "nft delete table ip other")
}

// checkWhy checks that dnet why agrees with real connections that pass Docker's rules, including one to a port that Docker
// publishes.
func (s *firewallSite) checkWhy() {
	s.t.Helper()
	ok(s.t, s.says("arrives", "why", "--format", "{{.Outcome}}", "outside", "host:8080"))
	for _, target := range []string{"DROP", "RETURN"} { // the effect of RETURN depends on whose rules come first in FORWARD
		rule := " DOCKER-USER -s " + kerneltest.NeighborIPv4 + " -j " + target
		s.sh(s.Host, "iptables -I"+rule)
		outcome := "dropped"
		if target == "DROP" {
			ok(s.t, closed(s.Neighbor, servicePort))
		} else if _, err := get(s.Neighbor, servicePort); err == nil {
			outcome = "arrives"
		}
		ok(s.t, s.says(outcome, "why", "--format", "{{.Outcome}}", kerneltest.NeighborIPv4, "host:8080"))
		s.sh(s.Host, "iptables -D"+rule)
	}

	s.run("proxy", "--network", "shop", "--publish", "8082:80")
	s.awaitWeb(s.Neighbor, kerneltest.HostIPv4+":8082", "proxy")
	// Docker's DNAT rule is in effect before Docker's API reports the container's published port.
	s.await("Docker to report the port", func() error { return s.says("8082->80", "ps") })
	for _, from := range []string{"outside", "host"} {
		ok(s.t, s.says("arrives", "why", "--format", "{{.Outcome}}", from, "host:8082"))
	}
	s.checkHairpin("www", "proxy")
	s.dockerDo("rm", "--force", "proxy")
}

// checkHairpin has the backend and another container call the service at their host's published port, with and without br_netfilter.
func (s *firewallSite) checkHairpin(clients ...string) {
	s.t.Helper()
	const key = "/proc/sys/net/bridge/bridge-nf-call-iptables"
	for _, bridged := range []string{"0", "1"} {
		before := s.sh(s.Host, "[ ! -e "+key+" ] || { cat "+key+"; echo "+bridged+" >"+key+"; }")
		for _, client := range clients {
			if got, err := s.tryDocker("exec", client, "busybox", "timeout", "20", "wget", "-qO-", "http://"+servicePort+"/"); err != nil || got != "www" {
				s.t.Errorf("bridge-nf-call-iptables=%s: %s gets %q from its host's port: %v", bridged, client, got, err)
			}
			ok(s.t, s.says("arrives", "why", "--format", "{{.Outcome}}", client, servicePort))
		}
		s.sh(s.Host, "[ ! -e "+key+" ] || echo "+strings.TrimSpace(before)+" >"+key)
	}
}

// checkSilentReplica starts a second backend that does not listen, and checks that it gets no connections.
func (s *firewallSite) checkSilentReplica() {
	s.t.Helper()
	s.dockerDo("run", "--detach", "--name", "slow", "--network", "shop", "--label", "dnet.service=web", image, "sleep", "1000")
	s.await("the second backend", func() error { return s.says("it does not listen yet", "service", "inspect", "web.shop") })
	s.dnetDo("cluster", "wait")
	for range 20 {
		s.wantWeb(s.Neighbor, servicePort, "www")
	}
	s.dockerDo("rm", "--force", "slow")
}

func TestPublishedServiceBesideDocker(t *testing.T) {
	s := newFirewallSite(t)
	s.startDaemon("--plugin", "cluster")
	s.startEngine()
	join := s.publish()
	s.awaitWeb(s.Neighbor, servicePort, "www")
	s.checkWhy()
	s.checkSilentReplica()

	// The second network takes over the default route, so the service leads to that bridge.
	s.dockerDo("network", "create", "-o", "com.docker.network.bridge.name=second0", "second")
	s.dockerDo("network", "connect", "second", "www")
	s.await("the service to follow", func() error { return s.says("second0", "why", "outside", "host:8080") })
	s.awaitWeb(s.Neighbor, servicePort, "www")
	s.checkHairpin("www")
	s.wantPrivate("www", "second")

	s.end(&s.dnetd, syscall.SIGTERM)
	s.awaitWeb(s.Neighbor, servicePort, "www")
	s.startDaemon("--plugin", "cluster")
	s.end(&s.engine, syscall.SIGTERM)
	s.startEngine()
	s.awaitWeb(s.Neighbor, servicePort, "www")
	s.wantPrivate("www", "second")

	other := &firewallSite{clusterSite: &clusterSite{site: s.neighbor()}}
	other.dnet = s.dnet
	t.Setenv("DNET_HOST", "unix://"+other.folder+"/dnet.sock")
	other.startDaemon("--no-default-network")
	defer other.end(&other.dnetd, syscall.SIGTERM)
	other.dnetDo(strings.Fields(join)...)
	t.Setenv("DNET_HOST", "unix://"+s.folder+"/dnet.sock")
	s.awaitWeb(s.Remote, kerneltest.NeighborIPv4+":8080", "www")
	if out, _ := s.tryDnet("doctor"); strings.Contains(out, "DOCKER-USER") {
		t.Errorf("doctor takes our rule for the operator's:\n%s", out)
	}

	s.dockerDo("rm", "--force", "www")
	s.await("the rule in DOCKER-USER to go", func() error {
		if rules := s.sh(s.Host, "iptables -S DOCKER-USER"); strings.Contains(rules, "libnetwork") {
			return errors.New(rules)
		}
		return nil
	})
}

// At boot the daemon starts first. Docker must still close the host, and the daemon's containers must still get out.
func TestDockerClosesForwardingAfterBoot(t *testing.T) {
	s := newFirewallSite(t)
	private := s.Uplink(t, "private0", []string{"203.0.113.1"}, []string{"203.0.113.2"})
	s.Route(t, private, "0.0.0.0/0", "203.0.113.1", "eth0")
	s.Route(t, s.Neighbor, "203.0.113.0/24", kerneltest.HostIPv4, "eth0")
	kerneltest.Serve(t, private, "private", 80)
	s.startDaemon()
	s.dnetDo("container", "create", "client")
	s.dnetDo("network", "connect", "bridge", "client")
	check := func(when string) {
		t.Helper()
		if _, err := kerneltest.Ask(s.field("client", "{{.Key}}"), "tcp", "203.0.113.2:80", kerneltest.Limit); err != nil {
			t.Errorf("%s, the container has no outbound connectivity: %v", when, err)
		}
		s.wantNoWeb(s.Neighbor, "203.0.113.2:80")
	}
	check("without Docker")

	s.startEngine()
	if rules := s.sh(s.Host, "iptables -S FORWARD"); !strings.Contains(rules, "-P FORWARD DROP") {
		t.Errorf("Docker has not set its policy:\n%s", rules)
	}
	check("with Docker")
	if out, _ := s.tryDnet("doctor"); strings.Contains(out, "drops forwarded traffic") {
		t.Errorf("doctor reports a policy that spares containers:\n%s", out)
	}
	s.importImage()
	s.run("hidden")
	s.wantPrivate("hidden", "bridge")
}

// startWithNFTables starts Docker with its nftables back end. For a Docker without one, it adds that back end's rules for the gateway bridge.
func (s *firewallSite) startWithNFTables(acceptMark bool) {
	s.t.Helper()
	flags, accept := []string{"--firewall-backend", "nftables"}, ""
	if acceptMark {
		value, mask, _ := strings.Cut(netstate.ServiceMarkText, "/")
		flags, accept = append(flags, "--bridge-accept-fwmark", netstate.ServiceMarkText), "meta mark and "+mask+" == "+value+" counter accept;"
	}
	if strings.Contains(s.sh(s.Host, "dockerd --help"), "--firewall-backend") {
		s.startEngine(flags...)
		return
	}
	s.startEngine("--iptables=false")
	s.sh(s.Host, `nft 'table ip docker-bridges; delete table ip docker-bridges; table ip docker-bridges {
		chain filter-forward-in__docker_gwbridge { ct state established,related accept; `+accept+` counter drop; }
		map filter-forward-in-jumps { type ifname : verdict; elements = { docker_gwbridge : jump filter-forward-in__docker_gwbridge }; }
		chain filter-FORWARD { type filter hook forward priority 0; oifname vmap @filter-forward-in-jumps; }
	}'`)
}

func TestPublishedServiceBesideDockerNFTables(t *testing.T) {
	s := newFirewallSite(t)
	s.sh(s.Host, "sysctl -qw net.ipv4.ip_forward=1") // that back end leaves it to the operator
	s.startDaemon("--plugin", "cluster")
	s.startWithNFTables(false)
	s.publish()
	for _, command := range [][]string{{"doctor"}, {"why", "outside", "host:8080"}} {
		s.await(command[0]+" to name the option", func() error { return s.says("bridge-accept-fwmark", command...) })
	}
	ok(t, closed(s.Neighbor, servicePort))

	s.end(&s.engine, syscall.SIGTERM)
	s.startWithNFTables(true)
	s.awaitWeb(s.Neighbor, servicePort, "www")
	ok(t, s.says("arrives", "why", "outside", "host:8080"))
	if s.says("bridge-accept-fwmark", "doctor") == nil {
		t.Error("doctor still asks for the option")
	}
}
