package docker

import (
	"errors"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

const hostIPv6 = "[" + kerneltest.HostIPv6 + "]"

// newGatewaySite returns a host whose Docker container "www" backs a published service through docker_gwbridge.
func newGatewaySite(t *testing.T) *firewallSite {
	t.Helper()
	kerneltest.NeedLong(t)
	s := newFirewallSite(t)
	s.startDaemon("--plugin", "cluster")
	s.startEngine()
	s.publish()
	s.awaitWeb(s.Neighbor, servicePort, "www")
	return s
}

func TestPoliciesCheckClientsOfProxies(t *testing.T) {
	s := newGatewaySite(t)
	s.dockerDo("network", "create", "--subnet", "172.30.0.0/24", "own")
	s.run("alone", "--network", "shop", "--label", "role=db", "--publish", "8081:80",
		"--label", "dnet.service=db", "--label", "dnet.service.publish=8084:80,[::]:8084:80")
	s.run("both", "--network", "shop", "--label", "role=db", "--publish", "8082:80", "--publish", hostIPv6+":8083:80")
	s.dockerDo("network", "connect", "own", "both")
	s.await("the second network", func() error { return s.says(`container "both"`, "why", "host", s.addressOf("both", "own")+":80") })
	ports := map[string]string{":8081": "alone", ":8082": "both", ":8083": "both", ":8084": "alone"}
	for port, name := range ports {
		s.awaitWeb(s.Neighbor, hostIPv6+port, name)
	}
	loopback := map[string]string{"127.0.0.1:8081": "alone", "[::1]:8081": "alone", "127.0.0.1:8082": "both", "[::1]:8082": "both"}

	s.dnetDo("policy", "create", "six.shop", "--to", "role=db", "--from", kerneltest.RemoteIPv6)
	for address := range loopback {
		if err := closed(s.Host, address); err != nil {
			t.Error(err)
		}
	}
	s.wantWeb(s.Remote, hostIPv6+":8082", "both")
	s.wantWeb(s.Remote, hostIPv6+":8084", "alone")
	s.wantWeb(s.Host, s.addressOf("both", "own")+":80", "both") // Docker's own network has no policies
	ok(t, errors.Join(closed(s.Remote, hostIPv6+":8081"), s.says(`"alone": the IPv6 clients that its policies allow`, "doctor")))

	s.dnetDo("policy", "create", "host.shop", "--to", "role=db", "--from", "172.16.0.0/12", "--from", kerneltest.HostIPv4)
	for address, name := range loopback {
		s.wantWeb(s.Host, address, name)
	}
	for port, name := range ports {
		s.wantWeb(s.Remote, hostIPv6+port, name)
		ok(t, errors.Join(closed(s.Neighbor, hostIPv6+port), s.says("do not allow the client", "why", kerneltest.NeighborIPv6, hostIPv6+port)))
	}
	s.dnetDo("repair", "--dry-run")

	s.dockerDo("rm", "--force", "both")
	s.run("next", "--publish", "8082:80")
	s.awaitWeb(s.Neighbor, hostIPv6+":8082", "next")
}

func TestVPNSparesDockersBridges(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newFirewallSite(t)
	s.startDaemon("--plugin", "cluster")
	s.startEngine()
	s.sh(s.Host, `ip link add vpn0 up type veth peer name vpn1; ip link set vpn1 up; ip address add 100.64.0.1/32 dev vpn0
		ip route add 172.16.0.0/12 dev vpn0 table 52; ip rule add pref 5270 lookup 52`)
	s.importImage()
	s.dnetDo("cluster", "init")
	s.dockerDo("network", "create", "-d", "cluster", "--ipam-driver", "null", "-o", "network=shop", "-o", "driver=overlay", "shop")
	s.run("plain", "--network", "shop", "--publish", "8081:80") // Docker creates its gateway bridge only now
	s.awaitWeb(s.Neighbor, kerneltest.HostIPv4+":8081", "plain")
	s.run("www", "--network", "shop", "--label", "dnet.service=web", "--label", "dnet.service.publish=8080:80")
	s.awaitWeb(s.Neighbor, servicePort, "www")

	s.dockerDo("network", "create", "--subnet", "172.30.0.0/24", "-o", "com.docker.network.bridge.name=own0", "own")
	s.dockerDo("network", "create", "--subnet", "172.31.0.0/24", "unrelated")
	s.dockerDo("network", "connect", "own", "www")
	s.await("the service to follow", func() error { return s.says("own0", "why", "outside", "host:8080") })
	s.awaitWeb(s.Neighbor, servicePort, "www")
	s.sh(s.Host, "ip route get 172.31.0.2 | grep vpn0")

	// dnet treats an ip rule for exactly the bridge's subnet as deliberate: it reports the problem, but does not override the rule.
	s.sh(s.Host, "ip rule add pref 50 to 172.30.0.0/24 lookup 52")
	const cause, cure = `by link "vpn0" instead of bridge "own0"`, "ip -4 rule add to 172.30.0.0/24 lookup main"
	ok(t, errors.Join(closed(s.Neighbor, servicePort), s.says(cause, "why", "outside", "host:8080"),
		s.says(cause, "why", "www", kerneltest.NeighborIPv4+":80"), s.says(cure, "doctor")))
	s.sh(s.Host, cure)
	s.wantWeb(s.Neighbor, servicePort, "www")
	ok(t, s.says("arrives", "why", "--format", "{{.Outcome}}", "outside", "host:8080"))
}

// wantUpload sends a request of several segments from the remote machine. The server answers only when it has all of them.
func (s *firewallSite) wantUpload(address string) {
	s.t.Helper()
	conn, err := connect(s.Remote, address, kerneltest.Limit)
	ok(s.t, err)
	defer conn.Close() //nolint:errcheck // only a probe
	ok(s.t, conn.SetDeadline(time.Now().Add(kerneltest.Limit)))
	_, err = io.WriteString(conn, "GET / HTTP/1.0\r\n"+strings.Repeat("Padding: 0123456789\r\n", 300)+"\r\n")
	ok(s.t, err)
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		s.t.Errorf("a long request to %s: %v", address, err)
	}
}

func TestMSSOnDockersBridges(t *testing.T) {
	s := newGatewaySite(t)
	s.run("plain", "--network", "shop", "--publish", "8081:80")
	s.awaitWeb(s.Remote, kerneltest.HostIPv4+":8081", "plain")
	s.sh(s.Host, "ip link set "+kerneltest.LanLink+" mtu 1450; ip route replace default via "+kerneltest.NeighborIPv4)
	s.sh(s.Neighbor, `ip link set eth0 mtu 1450
		nft 'table ip silent { chain out { type filter hook output priority 0; icmp type destination-unreachable drop; }; }'`)
	s.wantUpload(kerneltest.HostIPv4 + ":8081")
	s.wantUpload(servicePort)
	s.dockerDo("network", "connect", "bridge", "www")
	s.await("the service to follow", func() error { return s.says("docker0", "why", "outside", "host:8080") })
	s.awaitWeb(s.Remote, servicePort, "www")
	s.wantUpload(servicePort)
	const narrow = ` has an MTU of 1500, but uplink "lan0" has only 1450; `
	ok(t, errors.Join(s.says(`"docker_gwbridge"`+narrow+"TCP's MSS is lowered", "doctor"), s.says(`"docker0"`+narrow+"connections may stall", "doctor")))
}

func TestGatewayWithoutIPv6(t *testing.T) {
	s := newGatewaySite(t)
	const cause = "docker_gwbridge has no IPv6"
	if s.says(cause, "doctor") == nil {
		t.Error("doctor wants IPv6 for an IPv4 network")
	}
	for name, option := range map[string]string{"dual": "one_interface=false", "single": "one_interface=true"} {
		s.dnetDo("network", "create", "--driver", "overlay", "--ipv6", "--opt", option, name)
		s.dockerDo("network", "create", "-d", "cluster", "--ipam-driver", "null", "-o", "network="+name, name)
	}
	s.run("one", "--network", "single", "--label", "dnet.service=first", "--label", "dnet.service.publish=8081:80")
	s.run("two", "--network", "dual", "--label", "dnet.service=second", "--label", "dnet.service.publish=8082:80")
	s.awaitWeb(s.Neighbor, hostIPv6+":8081", "one")
	s.awaitWeb(s.Neighbor, kerneltest.HostIPv4+":8082", "two")
	ok(t, errors.Join(closed(s.Neighbor, hostIPv6+":8082"), s.says(cause, "doctor"),
		s.says("no ready backend with IPv6", "why", kerneltest.NeighborIPv6, hostIPv6+":8082"), s.says(cause, "why", "two", "["+kerneltest.NeighborIPv6+"]:80")))

	advice, _ := s.tryDnet("doctor")
	s.dockerDo("kill", "www", "two")
	for command := range strings.SplitSeq(regexp.MustCompile(`docker network rm .* && .*`).FindString(advice), " && ") {
		s.dockerDo(strings.Fields(strings.TrimPrefix(command, "docker"))...)
	}
	s.dockerDo("start", "two")
	s.awaitWeb(s.Neighbor, hostIPv6+":8082", "two")
	s.ping("two", kerneltest.NeighborIPv6)
	if s.says(cause, "doctor") == nil {
		t.Error("doctor still reports the gateway")
	}
}
