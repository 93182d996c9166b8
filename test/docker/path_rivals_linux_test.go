package docker

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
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

// docker adds the paths of Docker Engine, and returns its version.
func (r *rack) docker() string {
	alone := r.newSite()
	alone.startEngine()
	alone.importImage()
	alone.dockerDo("network", "create", "local")
	server := alone.idle("server", "--network=local", "--publish=81:80", "--publish=81:80/udp")
	r.through("docker/host", alone.Host, 80, alone.Host)
	r.through("docker/port", alone.Host, 81, server)
	r.onlyIPv4("docker/port")
	r.between("docker/bridge", alone.idle("client", "--network=local"), server)
	r.outbound("docker/outbound", server)
	r.onlyIPv4("docker/outbound")
	manager, worker := r.newSite(), r.newSite()
	beginSwarm(manager, worker, r.address(manager.Host).String())
	r.between("docker/overlay", manager.idle("near", "--network=app"), worker.idle("far", "--network=app"))
	return alone.dockerDo("version", "--format", "{{.Server.Version}}")
}

// netavark runs podman's network stack on a host.
type netavark struct {
	b                              *testing.B
	program, version, host, folder string
	dualStack, noPorts             bool
}

func newNetavark(b *testing.B, host string) netavark {
	n := netavark{b: b, program: "/usr/lib/podman/netavark", host: host, folder: b.TempDir()}
	if folder, err := kerneltest.CondaDir("podman"); err == nil {
		n.program = filepath.Join(folder, "lib/podman/netavark")
	}

	version, err := exec.Command(n.program, "--version").Output()
	if err != nil {
		b.Fatalf("%v; scripts/install-conda installs netavark", err)
	}
	n.version = strings.TrimPrefix(strings.TrimSpace(string(version)), "netavark ")
	return n
}

// run sets up or tears down a container, whose number is a digit, on a network without DNS. The container publishes the TCP
// port 8 followed by that digit, and with dualStack also the UDP port and IPv6.
func (n netavark) run(verb string, number int, namespace string) {
	addresses, subnets := fmt.Sprintf(`"10.6.0.1%d"`, number), `{"subnet": "10.6.0.0/24", "gateway": "10.6.0.1"}`
	const mapping = `{"host_ip": "", "container_port": 80, "host_port": 8%d, "range": 1, "protocol": %q}`
	ports := fmt.Sprintf(mapping, number, "tcp")
	if n.dualStack {
		addresses += fmt.Sprintf(`, "fd06::1%d"`, number)
		subnets += `, {"subnet": "fd06::/64", "gateway": "fd06::1"}`
		ports += ", " + fmt.Sprintf(mapping, number, "udp")
	}
	if n.noPorts {
		ports = ""
	}

	command := exec.Command(n.program, "--config", n.folder, verb, namespace)
	command.Stdin = strings.NewReader(fmt.Sprintf(`{"container_id": "%064[1]d", "container_name": "n%[1]d",
		"networks": {"n": {"interface_name": "eth0", "static_ips": [%s]}}, "port_mappings": [%s],
		"network_info": {"n": {"name": "n", "id": "%064d", "driver": "bridge", "network_interface": "podman1", "internal": false,
			"ipv6_enabled": %t, "dns_enabled": false, "subnets": [%s]}}}`, number, addresses, ports, 7, n.dualStack, subnets))
	ok(n.b, kerneltest.Do(n.host, command.Run))
}

// netavark adds the paths of podman's network stack, and returns its version.
func (r *rack) netavark() string {
	n := newNetavark(r.b, r.plug(kerneltest.NewNamespace(r.b)))
	n.dualStack = true
	inside := [2]string{kerneltest.NewNamespace(r.b), kerneltest.NewNamespace(r.b)}
	for i, namespace := range inside {
		n.run("setup", i+1, namespace)
	}

	r.through("netavark/host", n.host, 80, n.host)
	r.between("netavark/bridge", inside[1], inside[0])
	r.through("netavark/port", n.host, 81, inside[0])
	r.outbound("netavark/outbound", inside[0])
	return n.version
}
