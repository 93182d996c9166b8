package docker

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestDockerContainerSettings has Docker create an overlay network, and checks that what users tell Docker counts there.
func TestDockerContainerSettings(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newFirewallSite(t)
	s.startDaemon("--plugin", "cluster", "--no-default-network")
	s.startEngine()
	s.importImage()
	s.dnetDo("cluster", "init")
	s.dockerDo("network", "create", "-d", "cluster", "--ipam-driver", "null", "-o", "network=shop", "-o", "driver=overlay", "-o", "subnet=10.77.0.0/24", "shop")
	serveOutside(t, s.Lan)
	s.views()
	s.pausedAndOrphaned()
	s.options()
	s.differences()
	s.secondNetwork()
	s.imageLabels()
}

func (s *firewallSite) awaitSays(text string, arguments ...string) {
	s.t.Helper()
	s.await(text, func() error { return s.says(text, arguments...) })
}

func (s *firewallSite) views() {
	s.run("shop-api-1", "--network", "shop", "--network-alias", "api", "--publish", "127.0.0.1:8090-8092:80-82")
	s.awaitSays("127.0.0.1:8090-8092->80-82/tcp", "ps")
	ok(s.t, errors.Join(
		s.says("127.0.0.1:8090-8092->80-82/tcp", "ps", "--tree"), s.says("127.0.0.1:8091", "port", "shop-api-1", "81"),
		s.says(" shop-api-1 ", "endpoint", "ls", "--filter", "container=shop-api-1"), s.says("10.77.0.", "ps")))
	for field := range strings.FieldsSeq(s.dnetDo("endpoint", "ls")) {
		if len(field) >= 64 {
			s.t.Errorf("endpoint ls shows %s", field)
		}
	}
	s.dockerDo("rm", "--force", "shop-api-1")
}

func (s *firewallSite) pausedAndOrphaned() {
	id := s.dockerDo("import", "--change", "LABEL version=1", s.folder+"/rootfs.tar")
	s.dockerDo("run", "--detach", "--name", "www", "--stop-timeout", "0", "--network", "shop", "--label", "dnet.service=web", "--label", "dnet.service.publish=8080:80",
		id, "sh", "-c", "echo www >/index.html; exec httpd -f -p 80 -h /")
	s.awaitWeb(s.Neighbor, servicePort, "www")
	s.dockerDo("pause", "www")
	s.awaitSays("reports it as paused", "service", "inspect", "web.shop")
	s.dockerDo("unpause", "www")
	s.awaitWeb(s.Neighbor, servicePort, "www")
	s.dockerDo("stop", "www")
	s.dockerDo("rmi", "--force", id)
	s.dockerDo("start", "www")
	s.awaitWeb(s.Neighbor, servicePort, "www")
	s.dockerDo("rm", "--force", "www")
}

func (s *firewallSite) options() {
	const ifname = "com.docker.network.endpoint.ifname="
	s.run("left", "--network", "name=shop,driver-opt="+ifname+"db0", "--label", "dnet.servise=web")
	s.inside("left", "ip", "link", "show", "db0")
	s.awaitSays(`label "dnet.servise" has no effect`, "doctor")
	s.run("right", "--network", "name=shop,driver-opt="+ifname+"backend")
	if _, err := s.tryDocker("exec", "right", "ip", "link", "show", "backend"); err != nil {
		s.awaitSays(`has no interface "backend"`, "doctor")
	}
	s.dockerDo("rm", "--force", "left", "right")

	s.run("left", "--network", "shop", "--link-local-ip", "169.254.7.1")
	s.run("right", "--network", "shop", "--link-local-ip", "169.254.7.2")
	s.await("link-local addresses", func() error {
		_, err := s.tryDocker("exec", "left", "ping", "-c", "1", "-W", "1", "169.254.7.2")
		return err
	})
	s.dockerDo("rm", "--force", "left", "right")

	// Docker's null IPAM driver has IPv6 since version 28.
	if _, err := s.tryDocker("network", "create", "-d", "cluster", "--ipam-driver", "null", "-o", "network=shop", "--ipv6", "six"); err == nil {
		s.run("left", "--network", "six")
		s.awaitSays("--ipv6 has no effect", "doctor")
		s.dockerDo("rm", "--force", "left")
	}
}

// differences checks that doctor reports settings that were given to Docker, but did not take effect in the container.
func (s *firewallSite) differences() {
	s.dnetDo("network", "create", "--driver", "overlay", "--internal", "back")
	s.dockerDo("network", "create", "-d", "cluster", "--ipam-driver", "null", "-o", "network=back", "-o", "driver=overlay", "back")
	s.run("left", "--network", "back")
	s.awaitSays(`"back": in Docker, omitting --internal has no effect`, "doctor")
	// Docker versions that apply the interface name refuse this command, because the name is taken.
	if _, err := s.tryDocker("network", "connect", "--driver-opt", "com.docker.network.endpoint.ifname=eth0", "shop", "left"); err == nil {
		s.awaitSays(`has no interface "eth0" on the network that asks for it, but "eth1"`, "doctor")
	}

	const plug, lost = "ip link add usb0 up type veth", "has lost its interface"
	s.sh(s.Host, plug)
	s.dockerDo("network", "create", "-d", "cluster", "-o", "driver=macvlan", "-o", "parent=usb0", "--subnet", "10.78.0.0/24", "attic")
	s.run("right", "--network", "attic")
	s.sh(s.Host, "ip link delete usb0; "+plug)
	s.awaitSays(lost, "doctor")
	s.dockerDo("restart", "right")
	if s.says(lost, "doctor") == nil {
		s.t.Error("a restart does not restore a macvlan interface")
	}
	s.dockerDo("rm", "--force", "left", "right")
	s.dockerDo("network", "rm", "back", "attic")
}

func (s *firewallSite) wantOutside(container string, want bool) {
	s.t.Helper()
	fetch := func() error {
		_, err := s.tryDocker("exec", container, "busybox", "timeout", "1", "wget", "-qO-", "http://"+kerneltest.NeighborIPv4+":8000/")
		return err
	}
	if want {
		s.await(container+" to reach the outside", fetch)
	} else if fetch() == nil {
		s.t.Errorf("%s reaches the outside", container)
	}
}

func (s *firewallSite) secondNetwork() {
	s.dockerDo("network", "create", "-d", "cluster", "--ipam-driver", "cluster", "local")
	s.dnetDo("policy", "create", "build.shop", "--egress", "--for", "app=build", "--allow", "none")
	s.run("free", "--network", "shop", "--publish", "8093:80")
	s.run("builder", "--network", "shop", "--label", "app=build")
	s.awaitSays(`"app": "build"`, "inspect", "builder")
	for _, step := range [][]string{{"network", "connect", "local"}, {"restart"}, {"network", "disconnect", "local"}} {
		s.dockerDo(append(step, "builder")...)
		s.wantOutside("builder", false)
		s.dockerDo(append(step, "free")...)
		s.wantOutside("free", true)
		s.awaitWeb(s.Neighbor, kerneltest.HostIPv4+":8093", "free")
		s.awaitSays("build.shop", "why", "builder", kerneltest.NeighborIPv4+":8000")
		if out, _ := s.tryDnet("doctor"); strings.Contains(out, "another program's network") {
			s.t.Errorf("after %q, doctor says:\n%s", step, out)
		}
	}
	s.dockerDo("rm", "--force", "free", "builder")
	s.dnetDo("policy", "rm", "build.shop")
}

func (s *firewallSite) imageLabels() {
	s.dnetDo("policy", "create", "all.shop", "--egress", "--allow", "none")
	s.dnetDo("policy", "create", "updater.shop", "--egress", "--for", "role=updater", "--allow", "all")
	s.dockerDo("import", "--change", "LABEL role=updater", s.folder+"/rootfs.tar", "claims")
	s.dockerDo("run", "--detach", "--name", "stranger", "--stop-timeout", "0", "--network", "shop", "claims", "sleep", "1000")
	s.run("updater", "--network", "shop", "--label", "role=updater")
	s.awaitSays(`"stranger": policy "updater.shop" grants it nothing`, "doctor")
	s.wantOutside("stranger", false)

	s.end(&s.dnetd, syscall.SIGTERM)
	ok(s.t, os.WriteFile(s.folder+"/trusting.toml", []byte("[dnet]\ndistrustimagelabels = false\n"), 0o600))
	s.startDaemon("--plugin", "cluster", "--no-default-network", "--cfg-file", s.folder+"/trusting.toml")
	s.awaitSays(`"stranger": gains rights from policy "updater.shop" by the label "role=updater"`, "doctor")
	s.wantOutside("stranger", true)
	if s.says(`"updater": gains`, "doctor") == nil {
		s.t.Error("doctor names a container whose label the operator has set")
	}

	s.end(&s.dnetd, syscall.SIGTERM)
	ok(s.t, os.WriteFile(s.folder+"/strict.toml", []byte("[dnet]\ndistrustimagelabels = true\n"), 0o600))
	s.startDaemon("--plugin", "cluster", "--no-default-network", "--cfg-file", s.folder+"/strict.toml")
	s.awaitSays(`"stranger": policy "updater.shop" grants it nothing`, "doctor")
	s.wantOutside("stranger", false)
	s.dockerDo("restart", "stranger", "updater")
	s.wantOutside("stranger", false)
	s.wantOutside("updater", true)
}
