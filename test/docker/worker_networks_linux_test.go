package docker

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// overlayNamespace returns a pattern for the name of the namespace in which Docker routes between the subnets of an overlay network.
func overlayNamespace(networkID string) string { return "*-" + networkID[:8] + "*" }

// TestSwarmJoinAfterCARotation uses the installed Docker: 20.10 offers no ALPN protocol once its certificate has changed.
func TestSwarmJoinAfterCARotation(t *testing.T) {
	t.Setenv("LIBNETWORK_DOCKER", "")
	manager := newManager(t)
	token := func() []string {
		return strings.Split(manager.dockerDo("swarm", "join-token", "--quiet", "worker"), "-")
	}
	old := token()
	manager.dockerDo("swarm", "ca", "--rotate", "--quiet")
	m := newMember(manager)

	const hashField = 2 // SWMTKN-1-HASH-SECRET
	wrong := token()
	wrong[hashField] = old[hashField]
	m.startSwarm("join", "--token", strings.Join(wrong, "-"), kerneltest.HostIPv4)
	m.await("the join with another CA's hash to end", func() error {
		if m.swarm.Running() {
			return errors.New("dnet-swarm is running")
		}
		return nil
	})
	if err, log := m.swarm.Wait(), m.scratch.Log("swarm"); err == nil || !strings.Contains(log, "does not match fingerprint") {
		t.Errorf("a join with another CA's hash: %v: %s", err, log)
	}
	if stored, _ := os.ReadDir(m.folder + "/swarm/certificates"); len(stored) > 0 {
		t.Errorf("the refused join stored %v", stored)
	}
	if nodes := strings.Fields(manager.dockerDo("node", "ls", "--quiet")); len(nodes) != 1 {
		t.Errorf("nodes after the refused join: %v", nodes)
	}

	m.startSwarm("join", "--token", strings.Join(token(), "-"), kerneltest.HostIPv4)
	m.awaitReady(manager)
	manager.run("theirs", "--network", "app")
	m.serve("ours", "--network", "app")
	m.awaitWeb("ours", "theirs")
}

// TestSwarmNetworks uses networks of a Docker manager from a dnet host. It uses the installed Docker: a manager of version 28 cannot
// allocate a network with an IPv6 subnet.
func TestSwarmNetworks(t *testing.T) {
	t.Setenv("LIBNETWORK_DOCKER", "")
	manager, m := newSwarm(t)
	m.recreatedNetwork(manager)
	m.severalSubnets(manager)
	m.dualStack(manager)
	m.longStop(manager)
}

// awaitWeb waits until a dnet container gets the page of the container with the given name.
func (m *member) awaitWeb(from, name string) {
	m.t.Helper()
	m.await(from+" to reach "+name, func() error {
		if out, err := m.inside(from, "timeout", "2", "wget", "-qO-", "http://"+name+"/"); err != nil || out != name {
			return fmt.Errorf("answer %q: %w", out, err)
		}
		return nil
	})
}

// awaitBothWays waits until a dnet container and a Docker container get each other's pages.
func (m *member) awaitBothWays(ours string, manager *site, theirs string) {
	m.t.Helper()
	m.awaitWeb(ours, theirs)
	m.await(theirs+" to reach "+ours, func() error {
		if out := manager.web(theirs, ours); out != ours {
			return fmt.Errorf("answer %q", out)
		}
		return nil
	})
}

// mustDo runs dnet, and fails the test if that fails.
func (m *member) mustDo(arguments ...string) string {
	m.t.Helper()
	return strings.TrimSpace(m.dnetDo(append([]string{"--host", m.host()}, arguments...)...))
}

// recreatedNetwork replaces a network while the host has an idle copy of it. The first attempt to use the name must work.
func (m *member) recreatedNetwork(manager *site) {
	remove := func() {
		m.await("the network to be free", func() error { _, err := manager.tryDocker("network", "rm", "shop"); return err })
	}
	create := func(subnet string) (id string) {
		m.await("the name to be free", func() (err error) {
			id, err = manager.tryDocker("network", "create", "-d", "overlay", "--attachable", "--subnet", subnet, "shop")
			return err
		})
		return id
	}
	create("10.20.0.0/24")
	m.mustDo("run", "--network", "shop", "--", "true")
	remove()
	create("10.21.0.0/24")
	m.serve("buyer", "--network", "shop")
	manager.run("seller", "--network", "shop")
	m.awaitBothWays("buyer", manager, "seller")

	m.mustDo("container", "rm", "--force", "buyer")
	manager.dockerDo("rm", "--force", "seller")
	remove()
	if id, out := create("10.21.0.0/24"), m.mustDo("network", "inspect", "shop"); !strings.Contains(out, id[:12]) {
		m.t.Errorf("inspect shows another network than %s:\n%s", id, out)
	}

	remove()
	if out, err := m.try("run", "--network", "shop", "--", "true"); err == nil || !strings.Contains(out, "there is no such network") {
		m.t.Errorf("a container on a deleted network: %v: %s", err, out)
	}
	if out := m.mustDo("network", "ls"); strings.Contains(out, "shop") {
		m.t.Errorf("the deleted network is still listed:\n%s", out)
	}
}

// severalSubnets connects containers of both hosts in both subnets, also after a restart of the daemon.
func (m *member) severalSubnets(manager *site) {
	id := manager.dockerDo("network", "create", "-d", "overlay", "--attachable", "--subnet", "10.92.0.0/24", "--subnet", "10.93.0.0/24", "two")
	for _, subnet := range []string{"92", "93"} {
		manager.run("theirs"+subnet, "--network", "two", "--ip", "10."+subnet+".0.100")
		m.serve("ours"+subnet, "--network", "two", "--ip", "10."+subnet+".0.101")
	}
	manager.letForward(overlayNamespace(id))
	reachAll := func() {
		for _, ours := range []string{"ours92", "ours93"} {
			m.awaitBothWays(ours, manager, "theirs92")
			m.awaitBothWays(ours, manager, "theirs93")
		}
		m.awaitWeb("ours92", "ours93")
	}
	reachAll()
	for _, to := range []string{"theirs92:80", "theirs93:80"} {
		if out := m.mustDo("why", "ours92", to); !strings.Contains(out, "pings are answered") {
			m.t.Errorf("why ours92 %s:\n%s", to, out)
		}
	}
	m.end(&m.daemon, syscall.SIGKILL)
	m.startDaemon()
	reachAll()

	m.t.Log("the manager assigns addresses of the other subnet when one is full")
	manager.dockerDo("network", "create", "-d", "overlay", "--attachable", "--subnet", "10.94.0.0/29", "--subnet", "10.95.0.0/29", "small")
	const count = 6 // a subnet has 5 addresses beside its gateway
	for i := range count {
		m.serve(fmt.Sprint("small", i), "--network", "small")
		m.awaitWeb(fmt.Sprint("small", i), "small0")
	}
}

// dualStack joins networks with an IPv6 subnet, several times, since the manager picks an address family at random.
func (m *member) dualStack(manager *site) {
	manager.dockerDo("network", "create", "-d", "overlay", "--attachable", "--ipv6", "--subnet", "10.22.0.0/24", "--subnet", "fd00:22::/64", "dual")
	upperHalf := netip.MustParsePrefix("10.22.0.128/25")
	for i := range 4 {
		name := fmt.Sprint("dual", i)
		m.serve(name, "--network", "dual")
		m.awaitWeb(name, "dual0")
		out, err := m.inside(name, "hostname", "-i")
		if address, _ := netip.ParseAddr(out); err != nil || !upperHalf.Contains(address) {
			m.t.Errorf("%s has the address %q, %v; want one in %s", name, out, err, upperHalf)
		}
	}

	m.t.Log("Docker's containers hold all but one address of the upper half of the range")
	manager.dockerDo("network", "create", "-d", "overlay", "--attachable", "--ipv6", "--subnet", "10.23.0.0/24", "--ip-range", "10.23.0.64/29",
		"--gateway", "10.23.0.1", "--subnet", "fd00:23::/64", "narrow")
	manager.holdDualStack("narrow")
	used := manager.dockerDo("network", "inspect", "narrow")
	var free []string
	for i := 68; i < 72; i++ {
		if address := fmt.Sprint("10.23.0.", i); !strings.Contains(used, address+"/") {
			free = append(free, address)
		}
	}
	for i, address := range free[1:] {
		manager.run(fmt.Sprint("held", i), "--network", "narrow", "--ip", address)
	}
	m.serve("last", "--network", "narrow")
	if out, err := m.inside("last", "hostname", "-i"); err != nil || out != free[0] {
		m.t.Fatalf("the container has the address %q, %v; want %s", out, err, free[0])
	}
	m.awaitWeb("last", "held0")
	// IPv4 only: Docker sends the AAAA query for any other host's container upstream, where nothing answers.
	manager.await("held0 to reach last", func() error {
		_, err := manager.tryDocker("exec", "held0", "busybox", "ping", "-4", "-c", "1", "-W", "2", "last")
		return err
	})
	manager.await("held0 to get the page of last", func() error {
		if out := manager.web("held0", free[0]); out != "last" {
			return fmt.Errorf("answer %q", out)
		}
		return nil
	})
}

// holdDualStack starts a task on a network with an IPv6 subnet. Docker cannot use the network when its manager happens to give the
// node's load balancer an IPv6 address. A running task keeps the IPv4 address in place.
func (s *site) holdDualStack(network string) {
	s.await("Docker's load balancer to get an IPv4 address", func() error {
		s.service("holder", "--network", network, "--endpoint-mode", "dnsrr", "--restart-condition", "none", notOnMembers)
		var state string
		s.await("the task to run or fail", func() error {
			state = s.dockerDo("service", "ps", "--no-trunc", "--format", "{{.CurrentState}}|{{.Error}}", "holder")
			if _, problem, _ := strings.Cut(state, "|"); problem == "" && !strings.HasPrefix(state, "Running") {
				return errors.New(state)
			}
			return nil
		})
		if strings.HasPrefix(state, "Running") {
			return nil
		}
		s.dockerDo("service", "rm", "holder")
		return errors.New(state)
	})
}

// longStop stops the daemon until Docker drops the host's containers. They are reachable again when it is back.
func (m *member) longStop(manager *site) {
	m.end(&m.daemon, syscall.SIGKILL)
	manager.await("Docker to drop the containers of a host without a daemon", func() error {
		if manager.web("theirs92", "10.92.0.101") != "" {
			return errors.New("one still answers")
		}
		return nil
	})
	m.startDaemon()
	m.awaitBothWays("ours92", manager, "theirs92")
}
