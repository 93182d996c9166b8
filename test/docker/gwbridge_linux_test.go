package docker

import (
	"errors"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/runtimes/docker/gwbridge"
)

const bridgeSysctls = "net.bridge.bridge-nf-call-iptables net.bridge.bridge-nf-call-ip6tables"

func (s *firewallSite) setBridgeNetfilter(value string) {
	s.sh(s.Host, "for key in "+bridgeSysctls+"; do sysctl -qew $key="+value+"; done")
}

// gatewayAddress returns a container's IPv4 address on docker_gwbridge.
func (s *firewallSite) gatewayAddress(container string) string {
	s.t.Helper()
	return regexp.MustCompile(`src (\S+)`).FindStringSubmatch(s.inside(container, "ip", "route", "get", kerneltest.NeighborIPv4))[1]
}

// wantApart checks that the container "other" reaches "www" only through its service, and that br_netfilter is off.
func (s *firewallSite) wantApart() {
	s.t.Helper()
	s.await("the service", func() error {
		_, err := s.tryDocker("exec", "other", "wget", "-qO-", "http://"+servicePort)
		return err
	})
	s.noPing("other", s.gatewayAddress("www"))

	if values := s.sh(s.Host, "sysctl -en "+bridgeSysctls); strings.Contains(values, "1") {
		s.t.Errorf("br_netfilter is on: %s", values)
	}
}

func TestGatewayNetworkIsIsolatedWithoutBridgeNetfilter(t *testing.T) {
	s := newFirewallSite(t)
	s.setBridgeNetfilter("0")
	s.startDaemon("--plugin", "cluster")
	s.startEngine()
	s.publish()
	s.dockerDo("network", "create", "-d", "cluster", "--ipam-driver", "null", "-o", "network=wiki", "-o", "driver=overlay", "wiki")
	s.run("other", "--network", "wiki", "--cap-add", "NET_ADMIN")
	s.wantApart()

	www := s.gatewayAddress("www")
	if out, _ := s.tryDnet("why", "--format", "{{.Outcome}}", "other", www+":80"); strings.Contains(out, "arrives") {
		t.Errorf("why says that it %s", out)
	}

	// The host as a router, in both directions.
	const throughHost = `set -- $(ip route | grep ^default); ip route add "$0" via $3`
	s.inside("other", "sh", "-c", throughHost, www)
	s.dockerDo("run", "--rm", "--network", "container:www", "--cap-add", "NET_ADMIN", image, "sh", "-c", throughHost, s.gatewayAddress("other"))
	s.noPing("other", www)

	// The rules are what keeps the containers apart, and a daemon installs them before it answers.
	const deleteRules = "nft delete table inet libnetwork-gwbridge; nft delete table bridge libnetwork-gwbridge || true"
	s.end(&s.dnetd, syscall.SIGTERM)
	s.sh(s.Host, deleteRules)
	s.ping("other", www)
	s.startDaemon("--plugin", "cluster")
	s.await("the rules", s.hasIsolation)
	s.noPing("other", www)

	s.sh(s.Host, deleteRules)
	s.await("the repair", s.hasIsolation)
	s.noPing("other", www)

	// Docker accepts the command that the daemon advises if it cannot isolate the network.
	s.dockerDo("kill", "www", "other")
	for command := range strings.SplitSeq(gwbridge.RestoreCommand, " && ") {
		s.dockerDo(strings.Fields(strings.TrimPrefix(command, "docker"))...)
	}
}

func (s *firewallSite) hasIsolation() error {
	if !strings.Contains(s.sh(s.Host, "nft list tables"), "inet libnetwork-gwbridge") {
		return errors.New("the table is missing")
	}
	return nil
}

// After a boot, Docker creates the bridge again, and may start containers of which dnet is not told.
func TestGatewayNetworkIsIsolatedAfterBoot(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newFirewallSite(t)
	s.setBridgeNetfilter("0")
	s.startDaemon("--plugin", "cluster")
	s.startEngine()
	s.publish()
	s.dockerDo("kill", "www")
	for _, name := range []string{"one", "two"} {
		s.dockerDo("run", "--detach", "--name", name, "--network", "docker_gwbridge", "--restart", "always", "--stop-signal", "KILL", image, "sleep", "999")
	}
	s.dockerDo("rm", "www")

	s.end(&s.engine, syscall.SIGTERM)
	s.end(&s.dnetd, syscall.SIGTERM)
	s.sh(s.Host, "nft flush ruleset; ip link delete docker_gwbridge")
	s.startDaemon("--plugin", "cluster")
	s.startEngine()
	s.await("the containers", func() error {
		_, one := s.tryDocker("exec", "one", "echo")
		_, two := s.tryDocker("exec", "two", "echo")
		return errors.Join(one, two)
	})
	s.noPing("one", s.gatewayAddress("two"))
	s.ping("one", kerneltest.NeighborIPv4)
}

// Docker would take its first free subnet, because the host has no route to an overlay.
func TestGatewayNetworkAvoidsOverlays(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newFirewallSite(t)
	s.startDaemon("--no-default-network", "--plugin", "cluster")
	s.startEngine()
	s.importImage()
	s.dnetDo("cluster", "init")
	s.dockerDo("network", "create", "-d", "cluster", "--ipam-driver", "null", "-o", "network=shop", "-o", "driver=overlay", "-o", "subnet=172.18.0.0/16", "shop")
	s.run("www", "--network", "shop")

	if address := s.gatewayAddress("www"); !strings.HasPrefix(address, "172.31.") {
		t.Errorf("the container has %s on the gateway network", address)
	}
	s.ping("www", kerneltest.NeighborIPv4)
}
