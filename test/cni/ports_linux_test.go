package cni

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// asNerdctl is how nerdctl sets CNI_ARGS. The test process, which is the plugin's parent, then plays nerdctl.
const asNerdctl = "CNI_ARGS=IgnoreUnknown=1;NERDCTL_CNI_DHCP_HOSTNAME=web"

// bind returns a socket on the host that is closed when the test ends. Kind has the words tcp or udp, and optionally listen
// and v6only.
func (m *machine) bind(kind, address string) *os.File {
	m.t.Helper()
	at := netip.MustParseAddrPort(address)
	family, style, local := unix.AF_INET6, unix.SOCK_STREAM, unix.Sockaddr(&unix.SockaddrInet6{Port: int(at.Port()), Addr: at.Addr().As16()})
	if at.Addr().Is4() {
		family, local = unix.AF_INET, &unix.SockaddrInet4{Port: int(at.Port()), Addr: at.Addr().As4()}
	}
	if strings.Contains(kind, "udp") {
		style = unix.SOCK_DGRAM
	}
	var fd int
	err := kerneltest.Do(m.host, func() (err error) {
		if fd, err = unix.Socket(family, style|unix.SOCK_CLOEXEC, 0); err == nil && strings.Contains(kind, "v6only") {
			err = unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 1)
		}
		if err == nil {
			err = unix.Bind(fd, local)
		}
		if err == nil && strings.Contains(kind, "listen") {
			err = unix.Listen(fd, 1)
		}
		return err
	})
	if err != nil {
		m.t.Fatalf("bind %s %s: %v", kind, address, err)
	}
	socket := os.NewFile(uintptr(fd), address)
	m.t.Cleanup(func() { _ = socket.Close() }) // the test may have done so
	return socket
}

// bindElsewhere is bind for a socket that only an unrelated process has.
func (m *machine) bindElsewhere(kind, address string) {
	m.t.Helper()
	other := exec.Command("sleep", "600")
	other.ExtraFiles = []*os.File{m.bind(kind, address)}
	if err := errors.Join(other.Start(), other.ExtraFiles[0].Close()); err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { _, _ = other.Process.Kill(), other.Wait() })
}

// reaches checks that the server of that name answers the host at each address.
func (m *machine) reaches(name, network string, addresses ...string) {
	m.t.Helper()
	for _, address := range addresses {
		if said, err := kerneltest.Ask(m.host, network, address, kerneltest.Limit); err != nil || !strings.HasPrefix(said, name) {
			m.t.Errorf("%s %s says %q with error %v, want %s", network, address, said, err, name)
		}
	}
}

// closed checks that the host's TCP connections to an address are refused, and do not hang.
func (m *machine) closed(address string) {
	m.t.Helper()
	if said, err := kerneltest.Ask(m.host, "tcp", address, kerneltest.Limit); !errors.Is(err, syscall.ECONNREFUSED) {
		m.t.Errorf("%s says %q with error %v, want a refusal", address, said, err)
	}
}

// prints checks how often the output of a dnet command has a text.
func (d *daemon) prints(count int, text string, arguments ...string) {
	d.m.t.Helper()
	if out, _ := d.says(arguments...); strings.Count(out, text) != count { // why and doctor report by their exit status too
		d.m.t.Errorf("dnet %s: want %q %d times:\n%s", strings.Join(arguments, " "), text, count, out)
	}
}

func (d *daemon) must(arguments ...string) {
	d.m.t.Helper()
	if out, err := d.says(arguments...); err != nil {
		d.m.t.Fatalf("dnet %s: %v\n%s", strings.Join(arguments, " "), err, out)
	}
}

func portMapping(protocol, hostIP string, hostPort int) object {
	return object{"hostPort": hostPort, "containerPort": 80, "protocol": protocol, "hostIP": hostIP}
}

func portMappings(all ...object) object { return object{"runtimeConfig": object{"portMappings": all}} }

// TestPortsReservedByNerdctl: nerdctl binds the host ports before it calls the plugin.
func TestPortsReservedByNerdctl(t *testing.T) {
	bothWays(t, func(t *testing.T, m *machine, d *daemon) {
		m.bind("tcp listen", "0.0.0.0:8080")
		m.bind("udp", "0.0.0.0:8080")
		m.bind("tcp listen", "127.0.0.1:8082")
		m.bind("tcp", "[::]:8084")
		m.bind("tcp listen", "[::]:8086")
		web, other := m.container(), m.container()
		m.refused(m.call("ADD", web, published(8080)), 102, "already allocated") // another runtime's socket is a server
		ports := portMappings(portMapping("tcp", "0.0.0.0", 8080), portMapping("udp", "0.0.0.0", 8080),
			portMapping("tcp", "127.0.0.1", 8082), portMapping("tcp", "", 8084), portMapping("tcp", "", 8086))
		made := m.must(m.call("ADD", web, ports, asNerdctl))
		kerneltest.Serve(t, web.netns, "web", 80)
		works := func() {
			t.Helper()
			m.reaches("web", "tcp", "127.0.0.1:8080", "10.20.0.1:8080", "127.0.0.1:8082", "127.0.0.1:8084", "127.0.0.1:8086")
			m.reaches("web", "udp", "127.0.0.1:8080")
			m.must(m.call("CHECK", web, with(ports, object{"prevResult": made.took}), asNerdctl))
		}
		works()
		m.refused(m.call("ADD", other, published(8080), asNerdctl), 102, `of container "c1"`)
		m.bindElsewhere("tcp listen", "0.0.0.0:9090")
		m.refused(m.call("ADD", other, published(9090), asNerdctl), 102, `in use by process "sleep"`)
		m.bind("tcp listen", "0.0.0.0:9089") // the start of a range does not vouch for the rest
		both := portMappings(portMapping("tcp", "", 9089), with(portMapping("tcp", "", 9090), object{"containerPort": 81}))
		m.refused(m.call("ADD", other, both, asNerdctl), 102, `in use by process "sleep"`)
		if d != nil {
			d.stop()
			d.start()
			d.must("repair")
			works()
			d.prints(0, "port 0.0.0.0:80", "doctor")
			d.stop()
			if strings.Contains(d.Log.String(), "cannot restore published ports") {
				t.Errorf("the daemon tried to bind nerdctl's ports:\n%s", d.Log.String())
			}
			d.start()
		}
	})
}

// TestPortsReservedByPodman: podman 6 binds dual-stack sockets before it calls the plugin, and podman 5 IPv4 sockets.
func TestPortsReservedByPodman(t *testing.T) {
	m := newMachine(t)
	d := m.withDaemon()
	four := m.must(m.netavark(m.podmanNetwork("four", nil), "create")).took
	both := m.must(m.netavark(m.podmanNetwork("both", object{"ipv6_enabled": true, "subnets": []object{{"subnet": "10.66.0.0/24"}, {"subnet": "fd66::/64"}}}), "create")).took
	port := func(protocol, hostIP string, host, count int) object {
		return object{"container_port": 80, "host_ip": hostIP, "host_port": host, "protocol": protocol, "range": count}
	}
	for _, address := range []string{"[::]:8080", "[::]:8081"} {
		m.bind("tcp", address)
		m.bind("udp", address)
	}
	m.bind("tcp", "0.0.0.0:8090")
	web, other := m.container(), m.container()
	ports := []object{port("tcp,udp", "", 8080, 2), port("tcp", "", 8090, 1)}
	m.must(m.netavark(podmanContainer(web, "web", four, nil, ports...), "setup", web.netns))
	kerneltest.Serve(t, web.netns, "web", 80)
	kerneltest.Serve(t, web.netns, "next", 81)
	works := func() {
		t.Helper()
		m.reaches("web", "tcp", "127.0.0.1:8080", "127.0.0.1:8090", "[::1]:8090")
		m.reaches("web", "udp", "127.0.0.1:8080")
		m.reaches("next", "tcp", "127.0.0.1:8081")
		m.closed("[::1]:8080") // so that clients of localhost fall back to IPv4
		d.prints(0, "userland proxy", "why", "host", "[::1]:8080")
	}
	works()
	d.prints(0, "[::]:8080", "port", "web")
	d.prints(1, "[::]:8090", "port", "web")
	d.stop()
	d.start()
	works()

	for kind, host := range map[string]int{"tcp listen v6only": 9090, "udp v6only": 9091} {
		m.bind(kind[:3], fmt.Sprint("0.0.0.0:", host))
		m.bindElsewhere(kind, fmt.Sprint("[::]:", host))
		m.fails(m.netavark(podmanContainer(other, "other", four, nil, port(kind[:3], "", host, 1)), "setup", other.netns), `in use by process "sleep"`)
	}
	m.fails(m.netavark(podmanContainer(other, "other", four, nil, port("tcp", "", 8080, 1)), "setup", other.netns), `in use by container "c1"`)
	m.fails(m.netavark(podmanContainer(other, "other", four, nil, port("tcp", "::1", 9092, 1)), "setup", other.netns), "needs the userland proxy")

	// With an IPv6 address in the container, the firewall serves IPv6 clients.
	second := web
	second.ifname = "eth1"
	m.must(m.netavark(podmanContainer(second, "web", both, nil, ports...), "setup", web.netns))
	m.must(m.netavark(podmanContainer(web, "web", four, nil, ports...), "teardown", web.netns))
	works()
	m.reaches("web", "tcp", "[fd66::1]:8080")
	m.reaches("web", "udp", "[fd66::1]:8080")
	m.must(m.netavark(podmanContainer(second, "web", both, nil, ports...), "teardown", web.netns))
	m.closed("127.0.0.1:8080")

	// A container can leave the only network on which a port is reachable.
	six := port("tcp", "::", 9093, 1)
	m.must(m.netavark(podmanContainer(second, "web", both, nil, six), "setup", web.netns))
	m.must(m.netavark(podmanContainer(web, "web", four, nil, six), "setup", web.netns))
	m.reaches("web", "tcp", "[fd66::1]:9093")
	m.must(m.netavark(podmanContainer(second, "web", both, nil, six), "teardown", web.netns))
	d.prints(0, "9093", "port", "web")
	m.must(m.netavark(podmanContainer(web, "web", four, nil, six), "teardown", web.netns))
	d.must("network", "rm", "four", "both")
}
