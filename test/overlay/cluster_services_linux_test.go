package overlay_test

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// mesh are two hosts of a swarm with its ingress network, and a client on their wire.
type mesh struct {
	*nodes
	networks []libnetwork.Network
	client   string
}

func newMesh(t *testing.T) *mesh {
	t.Helper()
	m := &mesh{nodes: newNodes(t, 3)}
	m.controllers[2].Stop()
	m.client = m.Each[2].Host
	for i, c := range m.controllers[:2] {
		options := append(clusterOverlay(nil), libnetwork.NetworkOptionIngress(true), libnetwork.NetworkOptionLBEndpoint(net.IPv4(10, 91, 0, byte(2+i))))
		m.networks = append(m.networks, fixture.Must[libnetwork.Network](t)(c.NewNetwork("overlay", "ingress", "ingress1", options...)))
	}
	return m
}

// task starts one that answers at ports 80 and 81, of which the first is published as 8080.
func (m *mesh) task(host int, name string, last byte) libnetwork.Sandbox {
	m.T.Helper()
	ports := []*libnetwork.PortConfig{{TargetPort: 80, PublishedPort: 8080}, {Protocol: libnetwork.ProtocolUDP, TargetPort: 80, PublishedPort: 8080}}
	sb := fixture.Must[libnetwork.Sandbox](m.T)(m.controllers[host].NewSandbox(name))
	ep := fixture.Must[libnetwork.Endpoint](m.T)(m.networks[host].CreateEndpoint(name, libnetwork.CreateOptionIpam(net.IPv4(10, 91, 0, last), nil, nil, nil),
		libnetwork.CreateOptionService("web", "web1", net.IPv4(10, 91, 0, 9), ports, nil)))
	fixture.OK(m.T, ep.Join(sb))
	kerneltest.Serve(m.T, sb.Key(), name, 80)
	kerneltest.Serve(m.T, sb.Key(), name, 81)
	return sb
}

// answers waits until the port of both hosts leads to just these tasks, which are sorted.
func (m *mesh) answers(want ...string) {
	m.T.Helper()
	for _, host := range m.managers[:2] {
		for _, protocol := range []string{"tcp", "udp"} {
			fixture.Eventually(m.T, fmt.Sprintf("answers of %s at %s by %s", want, host.address, protocol), func() bool {
				seen := make(map[string]bool)
				for range 6 {
					answer, err := kerneltest.Ask(m.client, protocol, host.address+":8080", time.Second)
					if err != nil {
						return false
					}
					seen[strings.Fields(answer)[0]] = true
				}
				return slices.Equal(slices.Sorted(maps.Keys(seen)), want)
			})
		}
	}
}

// flow returns a function that asks the second host by UDP, always from the same port, and returns which task answers.
func (m *mesh) flow() func() string {
	var conn net.Conn
	fixture.OK(m.T, kerneltest.Do(m.client, func() (err error) { conn, err = net.Dial("udp", m.managers[1].address+":8080"); return err }))
	m.T.Cleanup(func() { _ = conn.Close() })
	return func() string {
		answer := make([]byte, 100)
		fixture.OK(m.T, conn.SetDeadline(time.Now().Add(time.Second)))
		_, _ = conn.Write([]byte("?"))
		n, _ := conn.Read(answer)
		name, _, _ := strings.Cut(string(answer[:n]), " ")
		return name
	}
}

// TestSwarmPorts: each host's port leads to the tasks that are enabled, and a task keeps its connections until it is gone.
func TestSwarmPorts(t *testing.T) {
	m := newMesh(t)
	one, two := m.task(0, "one", 10), m.task(1, "two", 11)
	fixture.OK(t, one.EnableService())
	m.answers("one")
	flow := m.flow()
	fixture.Eventually(t, "a flow to the first task", func() bool { return flow() == "one" })
	fixture.OK(t, two.EnableService())
	m.answers("one", "two")
	fixture.Eventually(t, "the network lists the service", func() bool {
		web := m.networks[0].Info().Services()["web"]
		return web.VIP == "10.91.0.9" && len(web.Tasks) == 2 && slices.Contains(web.Ports, "Target: 80, Publish: 8080")
	})

	fixture.Must[string](t)(kerneltest.Ask(two.Key(), "tcp", "10.91.0.10:8080", kerneltest.Limit))
	for _, closed := range []string{"10.91.0.10:80", "10.91.0.10:81", "10.91.0.2:8080"} {
		if answer, err := kerneltest.Ask(two.Key(), "tcp", closed, 200*time.Millisecond); err == nil {
			t.Errorf("%s answers a task by the ingress network: %s", closed, answer)
		}
	}
	m.resolves(1, two, "one")
	if _, err := m.networks[0].CreateEndpoint("plain"); err == nil {
		t.Error("an endpoint that is no task came into the ingress network")
	}

	fixture.OK(t, two.DisableService())
	m.answers("one")
	fixture.OK(t, two.EnableService())
	fixture.OK(t, one.DisableService())
	m.answers("two")
	fixture.Eventually(t, "the flow stays with the disabled task", func() bool { return flow() == "one" })
	fixture.OK(t, one.Delete())
	fixture.Eventually(t, "the flow goes on at the other task", func() bool { return flow() == "two" })

	var active *libnetwork.ActiveEndpointsError
	for _, err := range []error{m.networks[0].Delete(), m.networks[1].Delete(libnetwork.NetworkDeleteOptionRemoveLB)} {
		if !errors.As(err, &active) {
			t.Errorf("deleting the ingress network: %v", err)
		}
	}
	m.answers("two")
	fixture.OK(t, two.Delete())
	for i, n := range m.networks {
		fixture.OK(t, n.Delete(libnetwork.NetworkDeleteOptionRemoveLB))
		if left := m.controllers[i].Sandboxes(); len(left) > 0 {
			t.Errorf("host %d still has the sandbox of %s", i, left[0].ContainerID())
		}
		m.closed(i)
	}
}

// TestSwarmPortsRestored: a load balancer that a user removes comes back, and the next controller takes it over.
func TestSwarmPortsRestored(t *testing.T) {
	m := newMesh(t)
	fixture.OK(t, m.task(0, "one", 10).EnableService())
	m.answers("one")
	fixture.OK(t, m.controllers[1].SandboxDestroy("ingress-sbox"))
	m.answers("one")
	balancer := fixture.Must[libnetwork.Endpoint](t)(m.networks[1].EndpointByName("ingress-endpoint"))
	fixture.OK(t, balancer.Leave(balancer.Info().Sandbox()))
	m.answers("one")

	m.controllers[1].Stop()
	c := m.Each[1].Open(t)
	fixture.OK(t, c.SetKeys(clusterKeys(1, 2)))
	c.SetClusterProvider(m.managers[1])
	fixture.OK(t, m.task(0, "two", 11).EnableService())
	m.answers("one", "two")

	// An engine's next controller keeps no container of the swarm, and so nothing of its ports.
	for i, before := range []libnetwork.NetworkController{m.controllers[0], c} {
		before.Stop()
		m.Each[i].Open(t, config.OptionActiveSandboxes(map[string]any{"another": nil}))
		m.closed(i)
	}
}

func (m *mesh) closed(host int) {
	m.T.Helper()
	fixture.Eventually(m.T, "the port is closed", func() bool {
		return !strings.Contains(fixture.Run(m.T, m.Each[host].Host, "nft", "list", "tables"), "ingress")
	})
}
