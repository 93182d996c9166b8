package cni

import (
	"os/exec"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// withCluster is withDaemon for a cluster of one host, at 192.0.2.1. It returns a function that restarts the daemon.
func (m *machine) withCluster() (d *daemon, restart func()) {
	m.t.Helper()
	m.exec("sh", "-ec", "ip link add uplink type veth peer name switch; ip address add 192.0.2.1/24 dev uplink; ip link set switch up; ip link set uplink up")
	m.t.Cleanup(func() { m.exec("ip", "link", "delete", "uplink") })
	d = m.withDaemon()
	restart = func() {
		d.stop()
		// The etcd member listens in the daemon's own namespace.
		d.Process = m.scratch.Start(m.t, "daemon", exec.Command(d.Path, d.Args[1:]...))
		m.scratch.AwaitDaemon(m.t, d.Process)
	}
	restart()
	d.must("cluster", "init", "--address", "192.0.2.1")
	m.t.Cleanup(func() { d.must("cluster", "leave", "--force") })
	return d, restart
}

// TestPortsOnOverlay follows the port mappings of an overlay attachment through all verbs, a second network and a restart.
func TestPortsOnOverlay(t *testing.T) {
	m := newMachine(t)
	d, restart := m.withCluster()
	d.must("network", "create", "--driver", "overlay", "app")
	d.must("network", "create", "--driver", "overlay", "--internal", "closed")
	on := func(network string, more object) object {
		return with(object{"name": network, "driver": "overlay", "subnet": nil}, more)
	}
	ports := portMappings(portMapping("tcp", "", 8080), portMapping("udp", "192.0.2.1", 8090))
	web, other := m.container(), m.container()
	second := web
	second.ifname = "eth1"
	kerneltest.Serve(t, web.netns, "web", 80)
	works := func() {
		t.Helper()
		m.reaches("web", "tcp", "192.0.2.1:8080", "127.0.0.1:8080", "[::1]:8080")
		m.reaches("web", "udp", "192.0.2.1:8090")
		d.prints(1, "0.0.0.0:8080", "port", web.container)
		d.prints(1, "192.0.2.1:8090->80/udp", "ps")
	}
	gone := func() {
		t.Helper()
		m.closed("192.0.2.1:8080")
		m.closed("[::1]:8080")
		d.prints(0, "8080", "ps")
	}

	m.refused(m.call("ADD", web, on("closed", ports)), 7, `network "closed" is internal`)
	gone()
	made := m.must(m.call("ADD", web, on("app", ports)))
	works()
	d.prints(1, "arrives", "why", "host", "192.0.2.1:8080")
	m.refused(m.call("ADD", other, on("app", ports)), 102, `in use by container "c1"`)
	restart()
	works()
	m.must(m.call("CHECK", web, on("app", with(ports, object{"prevResult": made.took}))))

	// Runtimes give the same mappings to each network. They stay until the last of these is deleted, in either order.
	m.must(m.call("ADD", second, ports))
	works()
	m.must(m.call("DEL", web, on("app", nil)))
	works()
	m.must(m.call("ADD", web, on("app", ports)))
	works()
	m.must(m.call("DEL", second, nil))
	works()

	// They do not stay for a network that was not given them.
	m.must(m.call("ADD", second, nil))
	works()
	m.must(m.call("DEL", web, on("app", nil)))
	gone()
	m.must(m.call("ADD", web, on("app", ports)))
	works()
	m.must(m.call("DEL", second, nil))
	m.must(m.call("GC", key{}, on("app", nil)))
	gone()

	m.bind("tcp listen", "0.0.0.0:8080")
	m.must(m.call("ADD", web, on("app", ports), asNerdctl))
	works()
	m.must(m.call("DEL", web, on("app", nil)))
	d.must("network", "rm", "app", "closed", "docker_gwbridge")
}
