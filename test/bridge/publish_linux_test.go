package bridge_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/types"
)

func portMap(t testing.TB, ep libnetwork.Endpoint) []types.PortBinding {
	t.Helper()
	bindings, _ := fixture.Must[map[string]interface{}](t)(ep.DriverInfo())[netlabel.PortMap].([]types.PortBinding)
	return bindings
}

func TestPublishedPort(t *testing.T) {
	l := fixture.NewLAN(t)
	c := l.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", "", libnetwork.NetworkOptionEnableIPv6(true)))
	sb, ep := fixture.Published(t, c, n, "web", fixture.TCP(80, 8080), fixture.UDP(80, 8080))
	if got := len(portMap(t, ep)); got != 4 {
		t.Errorf("%d ports in DriverInfo, want 4: %v", got, portMap(t, ep))
	}
	for _, network := range []string{"tcp", "udp"} {
		fixture.WantAnswer(t, l.Neighbor, network, kerneltest.HostIPv4+":8080", "web "+kerneltest.NeighborIPv4)
		fixture.WantAnswer(t, l.Remote, network, kerneltest.HostIPv4+":8080", "web "+kerneltest.RemoteIPv4)
		fixture.WantAnswer(t, l.Neighbor, network, "["+kerneltest.HostIPv6+"]:8080", "web "+kerneltest.NeighborIPv6)
		fixture.WantAnswer(t, l.Host, network, "127.0.0.1:8080", "web "+fixture.Gateway(ep))
		fixture.WantSilence(t, l.Neighbor, network, kerneltest.HostIPv4+":80")
	}

	if err := ep.Leave(sb); err != nil {
		t.Fatal(err)
	}
	fixture.WantSilence(t, l.Neighbor, "tcp", kerneltest.HostIPv4+":8080")
	if got := portMap(t, ep); got != nil {
		t.Errorf("ports after leaving: %v", got)
	}
	if err := ep.Join(sb); err != nil {
		t.Fatal(err)
	}
	fixture.WantAnswer(t, l.Neighbor, "tcp", kerneltest.HostIPv4+":8080", "web "+kerneltest.NeighborIPv4)

	c.Stop()
	fixture.WantAnswer(t, l.Neighbor, "tcp", kerneltest.HostIPv4+":8080", "web "+kerneltest.NeighborIPv4)
	c = l.Open(t)
	fixture.WantAnswer(t, l.Neighbor, "tcp", kerneltest.HostIPv4+":8080", "web "+kerneltest.NeighborIPv4)
	if err := fixture.Must[libnetwork.Sandbox](t)(c.SandboxByID(sb.ID())).Delete(); err != nil {
		t.Fatal(err)
	}
	fixture.WantSilence(t, l.Neighbor, "tcp", kerneltest.HostIPv4+":8080")
	fixture.Empty(t, c)
}

// A userland proxy serves what the kernel cannot: the loopback, and IPv6 before IPv4.
func TestUserlandProxy(t *testing.T) {
	l := fixture.NewLAN(t)
	c := l.Open(t, config.OptionDriverConfig("bridge", map[string]interface{}{"EnableUserlandProxy": true}))
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	sb, ep := fixture.Published(t, c, n, "web", fixture.TCP(80, 8080), fixture.UDP(80, 8080))
	for _, network := range []string{"tcp", "udp"} {
		fixture.WantAnswer(t, l.Neighbor, network, kerneltest.HostIPv4+":8080", "web "+kerneltest.NeighborIPv4)
		fixture.WantAnswer(t, l.Neighbor, network, "["+kerneltest.HostIPv6+"]:8080", "web "+fixture.Gateway(ep))
		fixture.WantAnswer(t, l.Host, network, "127.0.0.1:8080", "web "+fixture.Gateway(ep))
		fixture.WantAnswer(t, l.Host, network, "[::1]:8080", "web "+fixture.Gateway(ep))
	}
	c.Stop()
	c = l.Open(t, config.OptionDriverConfig("bridge", map[string]interface{}{"EnableUserlandProxy": true}))
	fixture.WantAnswer(t, l.Host, "tcp", "[::1]:8080", "web "+fixture.Gateway(ep))
	if err := fixture.Must[libnetwork.Sandbox](t)(c.SandboxByID(sb.ID())).Delete(); err != nil {
		t.Fatal(err)
	}
	fixture.WantSilence(t, l.Host, "tcp", "[::1]:8080")
	fixture.Empty(t, c)
}

// What a sandbox publishes goes through the endpoint with the default route, with the
// same ports of the host.
func TestPublishedPortMoves(t *testing.T) {
	l := fixture.NewLAN(t)
	c := l.Open(t)
	one := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "one", ""))
	two := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "two", ""))
	sb, first := fixture.Published(t, c, one, "web", fixture.TCP(80, 0))
	port := portMap(t, first)[0].HostPort
	where := fmt.Sprintf("%s:%d", kerneltest.HostIPv4, port)
	fixture.WantAnswer(t, l.Neighbor, "tcp", where, "web "+kerneltest.NeighborIPv4)

	second := fixture.Must[libnetwork.Endpoint](t)(two.CreateEndpoint("web"))
	if err := second.Join(sb, libnetwork.JoinOptionPriority(9)); err != nil {
		t.Fatal(err)
	}
	if got := portMap(t, second); len(got) != 2 || got[0].HostPort != port || !got[0].IP.Equal(net.IP(fixture.Address(second).AsSlice())) {
		t.Errorf("ports after the move %v, want host port %d", got, port)
	}
	if got := portMap(t, first); got != nil {
		t.Errorf("the first endpoint still publishes %v", got)
	}
	fixture.WantAnswer(t, l.Neighbor, "tcp", where, "web "+kerneltest.NeighborIPv4)
	if err := second.Leave(sb); err != nil {
		t.Fatal(err)
	}
	fixture.WantAnswer(t, l.Neighbor, "tcp", where, "web "+kerneltest.NeighborIPv4)
	if err := sb.Refresh(); err != nil {
		t.Fatal(err)
	}
	fixture.WantSilence(t, l.Neighbor, "tcp", where)
	if err := sb.Refresh(libnetwork.OptionPortMapping([]types.PortBinding{fixture.TCP(80, port)})); err != nil {
		t.Fatal(err)
	}
	fixture.WantAnswer(t, l.Neighbor, "tcp", where, "web "+kerneltest.NeighborIPv4)
	fixture.Empty(t, c)
}

// A request for a port in use fails with the name of its owner, and changes nothing.
func TestPortInUse(t *testing.T) {
	l := fixture.NewLAN(t)
	c := l.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	fixture.Published(t, c, n, "first", fixture.TCP(80, 8080))
	stop := fixture.Must[func()](t)(kerneltest.StartServer(l.Host, "other", "127.0.0.1:8081"))
	defer stop()
	for port, holder := range map[uint16]string{8080: `container "first"`, 8081: "process"} {
		name := fmt.Sprint("second", port)
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name, libnetwork.OptionPortMapping([]types.PortBinding{fixture.TCP(81, 8082), fixture.TCP(80, port)})))
		ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint(name))
		before := l.Picture(t, sb.Key())
		if err := ep.Join(sb); !errors.Is(err, cnm.Exists) || !strings.Contains(err.Error(), holder) {
			t.Errorf("error %v, want the words %q", err, holder)
		}
		if after := l.Picture(t, sb.Key()); after != before || ep.Info().Sandbox() != nil {
			t.Errorf("the refusal changed\n%s\nto\n%s", before, after)
		}
	}
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("third", libnetwork.OptionPortMapping([]types.PortBinding{fixture.TCP(80, 8082)})))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("third"))
	if err := ep.Join(sb); err != nil {
		t.Errorf("a port that a refused join had taken for a moment: %v", err)
	}
	fixture.Empty(t, c)
}

// A range is one thing, in the record and in the packet filter.
func TestPublishedRange(t *testing.T) {
	l := fixture.NewLAN(t)
	c := l.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	var ports []types.PortBinding
	for port := uint16(20000); port < 30000; port++ {
		ports = append(ports, fixture.TCP(port, port))
	}
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("web", libnetwork.OptionPortMapping(ports)))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("web"))
	start := time.Now()
	if err := ep.Join(sb); err != nil {
		t.Fatal(err)
	}
	t.Logf("joined with 10,000 ports in %v", time.Since(start))
	if got := portMap(t, ep); len(got) != 10000 || got[9999].HostPort != 29999 || got[9999].Port != 29999 {
		t.Errorf("%d ports", len(got))
	}
	for _, port := range []uint16{20000, 25000, 29999} {
		kerneltest.Serve(t, sb.Key(), "web", port)
		fixture.WantAnswer(t, l.Neighbor, "tcp", netip.AddrPortFrom(netip.MustParseAddr(kerneltest.HostIPv4), port).String(), "web "+kerneltest.NeighborIPv4)
	}
	fixture.WantSilence(t, l.Neighbor, "tcp", kerneltest.HostIPv4+":30000")
	fixture.Empty(t, c)
}
