package docker

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// idle starts a Docker container that does nothing, and returns its namespace.
func (s *site) idle(name string, options ...string) string {
	s.dockerDo(append(append([]string{"run", "--detach", "--name", name}, options...), image, "sleep", "3600")...)
	return "/proc/" + s.dockerDo("inspect", "--format", "{{.State.Pid}}", name) + "/ns/net"
}

func (r *rack) newSite() *site {
	s := newHost(r.b)
	r.plug(s.Host)
	return s
}

// startDocker starts Docker with a server on a bridge network, and adds the packet paths to the host and to the server's published port.
func (r *rack) startDocker(s *site, scene string) (server string) {
	s.startEngine()
	s.importImage()
	s.dockerDo("network", "create", "local")
	server = s.idle("server", "--network=local", "--publish=81:80", "--publish=81:80/udp")
	r.through(scene+"/host", s.Host, 80, s.Host)
	r.through(scene+"/port", s.Host, 81, server)
	r.onlyIPv4(scene + "/port")
	return server
}

// docker adds the paths of Docker Engine, and returns its version.
func (r *rack) docker() string {
	alone := r.newSite()
	server := r.startDocker(alone, "docker")
	r.between("docker/bridge", alone.idle("client", "--network=local"), server)
	r.outbound("docker/outbound", server)
	r.onlyIPv4("docker/outbound")
	manager, worker := r.newSite(), r.newSite()
	beginSwarm(manager, worker, r.address(manager.Host).String())
	r.between("docker/overlay", manager.idle("near", "--network=app"), worker.idle("far", "--network=app"))
	return alone.dockerDo("version", "--format", "{{.Server.Version}}")
}

// besideDocker sets up a host with both Docker and dnet, an overlay network and a published service, in a cluster with the
// given number of other hosts.
//
// dnet starts first, as at a boot. When Docker creates DOCKER-USER, dnet rebuilds its iptables rules, which puts them before
// Docker's. If that chain already exists, as when Docker is restarted, Docker's rules stay first.
func (r *rack) besideDocker(scene string, others int, restarted bool) {
	s := r.newSite()
	if restarted {
		testhost.Run(r.b, s.Host, "iptables", "--new-chain", "DOCKER-USER")
	}
	d := racked{r, s.Host, "unix://" + s.folder + "/dnet.sock", s.scratch}
	daemon := s.start("daemon", "env", "DOCKER_HOST=unix://"+s.folder+"/d.sock", program(r.b), "daemon", "--host", d.socket,
		"--data-dir", s.folder+"/daemon", "--exec-root", s.folder+"/run", "--plugin", scene, "--cfg-file", "/dev/null")
	r.b.Cleanup(func() {
		s.removeAll() // while the plugin answers
		s.end(&daemon, syscall.SIGTERM)
	})
	d.await("info")
	join := strings.TrimPrefix(testhost.JoinLine(d.dnet("cluster init --address %s", r.address(s.Host))), "dnet ")
	for range others {
		r.daemons(1, "")[0].dnet("%s", join)
	}
	d.dnet("network create --driver overlay app")
	r.startDocker(s, scene)
	s.dockerDo("network", "create", "--driver", scene, "--ipam-driver", "null", "--opt", "network=app", "app")
	backend := s.idle("backend", "--network=app", "--publish=83:80", "--publish=83:80/udp",
		"--label=dnet.service=web", "--label=dnet.service.publish=82:80,82:80/udp")
	for path, port := range map[string]uint16{"/service": 82, "/attached": 83} {
		r.through(scene+path, s.Host, port, backend)
		r.onlyIPv4(scene + path)
	}
}

// netavark adds the paths of podman's network stack, and returns its version.
func (r *rack) netavark() string {
	netavark := "/usr/lib/podman/netavark"
	if folder, err := kerneltest.CondaDir("podman"); err == nil {
		netavark = filepath.Join(folder, "lib/podman/netavark")
	}
	version, err := exec.Command(netavark, "--version").Output()
	if err != nil {
		r.b.Fatalf("%v; scripts/install-conda installs netavark", err)
	}
	host, folder := r.plug(kerneltest.NewNamespace(r.b)), r.b.TempDir()
	inside := [2]string{kerneltest.NewNamespace(r.b), kerneltest.NewNamespace(r.b)}
	for i, namespace := range inside {
		setup := exec.Command(netavark, "--config", folder, "setup", namespace)
		setup.Stdin = strings.NewReader(fmt.Sprintf(`{"container_id": "%064[1]d", "container_name": "n%[1]d",
			"networks": {"n": {"interface_name": "eth0", "static_ips": ["10.6.0.1%[1]d", "fd06::1%[1]d"]}},
			"port_mappings": [{"host_ip": "", "container_port": 80, "host_port": 8%[1]d, "range": 1, "protocol": "tcp"},
				{"host_ip": "", "container_port": 80, "host_port": 8%[1]d, "range": 1, "protocol": "udp"}],
			"network_info": {"n": {"name": "n", "id": "%064[2]d", "driver": "bridge", "network_interface": "podman1", "internal": false,
				"ipv6_enabled": true, "dns_enabled": false,
				"subnets": [{"subnet": "10.6.0.0/24", "gateway": "10.6.0.1"}, {"subnet": "fd06::/64", "gateway": "fd06::1"}]}}}`, i+1, 7))
		ok(r.b, kerneltest.Do(host, setup.Run))
	}
	r.through("netavark/host", host, 80, host)
	r.between("netavark/bridge", inside[1], inside[0])
	r.through("netavark/port", host, 81, inside[0])
	r.outbound("netavark/outbound", inside[0])
	return strings.TrimPrefix(strings.TrimSpace(string(version)), "netavark ")
}
