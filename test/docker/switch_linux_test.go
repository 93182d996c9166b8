package docker

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// iptables runs the program on the host.
func (s *site) iptables(arguments ...string) {
	s.t.Helper()
	ok(s.t, kerneltest.Do(s.Host, func() error { return exec.Command("iptables", arguments...).Run() }))
}

// TestSwitch changes from the engine that is installed to one with this library, on the same data, and back.
func TestSwitch(t *testing.T) {
	s := newBuiltHost(t)
	ours := s.daemon
	s.daemon = "dockerd"
	s.startEngine()
	s.importImage()
	for _, network := range []string{
		"--subnet 10.70.0.0/24 --gateway 10.70.0.254 --ip-range 10.70.0.64/26 --aux-address a=10.70.0.65 --ipv6 --subnet fd70::/64 --label a=b --attachable -o com.docker.network.bridge.name=web0 web",
		"plain", "--internal -o com.docker.network.driver.mtu=1400 inside", "gone",
		"--config-only --subnet 192.0.2.0/24 --gateway " + kerneltest.NeighborIPv4 + " --ip-range 192.0.2.64/27 -o parent=" + kerneltest.LanLink + " settings",
		"-d macvlan --config-from settings lan",
	} {
		s.dockerDo(append([]string{"network", "create"}, strings.Fields(network)...)...)
	}
	networks := []string{"web", "plain", "inside", "settings", "lan"}
	shown := func() string {
		t.Helper()
		const format = "{{.Name}} {{.Id}} {{.Driver}} {{.Scope}} {{json .IPAM}} {{.EnableIPv6}} {{.Internal}} {{.Attachable}} {{json .Labels}} {{json .Options}} {{.ConfigOnly}} {{.ConfigFrom.Network}}"
		return s.dockerDo(append([]string{"network", "inspect", "--format", format}, networks...)...)
	}
	before := shown()
	s.run("www", "--restart", "always", "--publish", "8080:80", "--publish", "8081:80")
	s.run("db", "--network", "web", "--ip", "10.70.0.7", "--network-alias", "first", "--publish", "8082:80")
	s.run("peer", "--network", "plain")
	s.dockerDo("stop", "peer")
	s.iptables("--insert", "DOCKER-USER", "--protocol", "tcp", "--match", "conntrack", "--ctorigdstport", "8081", "--jump", "DROP")
	look := func() {
		t.Helper()
		s.wantWeb(s.Neighbor, webAddress, "www")
		s.wantNoWeb(s.Neighbor, kerneltest.HostIPv4+":8081")
		s.ping("www", kerneltest.NeighborIPv4)
	}
	look()

	s.end(&s.engine, syscall.SIGKILL) // its rules and links stay
	s.daemon = ours
	s.startEngine()
	look()
	s.wantText("the networks", shown(), before)
	s.dockerDo("network", "connect", "web", "peer")
	s.dockerDo("start", "db", "peer")
	s.wantText("the address of a container that was made before", s.addressOf("db", "web"), "10.70.0.7")
	s.ping("peer", "first")
	s.wantWeb(s.Neighbor, kerneltest.HostIPv4+":8082", "db")
	s.run("far", "--network", "lan")
	s.ping("far", kerneltest.NeighborIPv4)
	s.dockerDo("rm", "--force", "far", "db", "peer")
	s.dockerDo("network", "rm", "gone", "plain")

	s.end(&s.engine, syscall.SIGTERM)
	s.startEngine()
	look()
	for _, name := range []string{"gone", "plain"} {
		if _, err := s.tryDocker("network", "inspect", name); err == nil {
			t.Errorf("network %q, which was removed, is back", name)
		}
	}
	ok(t, kerneltest.Do(s.Host, func() error {
		bridges, err := exec.Command("ip", "-brief", "link", "show", "type", "bridge").Output()
		if names := strings.Count(string(bridges), "\n"); names != 3 { // docker0, web0, and that of "inside"
			t.Errorf("the host has the bridges\n%s", bridges)
		}
		return err
	}))

	for _, s.daemon = range []string{"dockerd", ours} {
		s.end(&s.engine, syscall.SIGTERM)
		for _, arguments := range []string{"--policy FORWARD ACCEPT", "--flush", "--table nat --flush"} { // as a boot does
			s.iptables(strings.Fields(arguments)...)
		}
		s.startEngine()
		s.wantWeb(s.Neighbor, webAddress, "www")
		s.ping("www", kerneltest.NeighborIPv4)
	}
}
