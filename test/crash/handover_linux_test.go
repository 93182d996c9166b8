package crash_test

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/types"
)

// waits returns what the interface is called while it waits.
func waits(t testing.TB, c libnetwork.NetworkController, ep libnetwork.Endpoint) string {
	t.Helper()
	for _, rec := range c.(libnetwork.Inspector).Records().Endpoints {
		if rec.ID == ep.ID() {
			return rec.Interface
		}
	}
	t.Fatalf("endpoint %q has no record", ep.Name())
	return ""
}

// take does what another engine does: it puts the interface into its container.
func take(t testing.TB, s fixture.Scratch, link string, ep libnetwork.Endpoint) (container string) {
	t.Helper()
	container = kerneltest.NewNamespace(t)
	if shown := fixture.Run(t, s.Host, "ip", "-o", "address", "show", "dev", link); shown != "" {
		t.Errorf("an interface that waits has addresses:\n%s", shown)
	}
	if shown := fixture.Run(t, s.Host, "ip", "-o", "link", "show", "dev", link); !strings.Contains(shown, "state DOWN") {
		t.Errorf("an interface that waits is up:\n%s", shown)
	}
	fixture.Run(t, s.Host, "ip", "link", "set", link, "netns", container, "name", "eth0")
	fixture.Run(t, container, "ip", "address", "add", ep.Info().Iface().Address().String(), "dev", "eth0")
	fixture.Run(t, container, "ip", "link", "set", "eth0", "up")
	return container
}

func TestHandover(t *testing.T) {
	l := fixture.NewLAN(t)
	before := l.Picture(t)
	c := l.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("theirs", libnetwork.OptionHandover()))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("theirs"))
	fixture.OK(t, ep.Join(sb))
	fixture.WantNoDifference(t, c)

	container := take(t, l.Scratch, waits(t, c, ep), ep)
	fixture.Run(t, container, "ip", "route", "add", "default", "via", fixture.Gateway(ep))
	kerneltest.Serve(t, container, "theirs", 80)
	fixture.OK(t, sb.Refresh(libnetwork.OptionHandover(), libnetwork.OptionPortMapping([]types.PortBinding{fixture.TCP(80, 8080)})))
	fixture.WantAnswer(t, l.Neighbor, "tcp", kerneltest.HostIPv4+":8080", "theirs "+kerneltest.NeighborIPv4)
	fixture.WantNoDifference(t, c)
	ours := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("ours"))
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("ours")).Join(ours))
	fixture.Ping(t, ours, fixture.Address(ep))

	c.Stop()
	c = l.Open(t)
	fixture.WantNoDifference(t, c)
	fixture.WantAnswer(t, l.Neighbor, "tcp", kerneltest.HostIPv4+":8080", "theirs "+kerneltest.NeighborIPv4)
	sb = fixture.Must[libnetwork.Sandbox](t)(c.SandboxByID(sb.ID()))
	fixture.OK(t, sb.Refresh(libnetwork.OptionHandover()))
	fixture.WantSilence(t, l.Neighbor, "tcp", kerneltest.HostIPv4+":8080")

	// What waits and is not taken goes as well as what was.
	idle := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("idle", libnetwork.OptionHandover()))
	n = fixture.Must[libnetwork.Network](t)(c.NetworkByName("web"))
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("idle")).Join(idle))
	for _, sb := range c.Sandboxes() {
		fixture.OK(t, sb.Delete())
	}
	if left := fixture.Run(t, container, "ip", "-o", "link"); strings.Contains(left, "eth0") {
		t.Errorf("left in the container:\n%s", left)
	}
	fixture.OK(t, n.Delete())
	if after := l.Picture(t); after != before {
		t.Errorf("on the host before:\n%s\nand after:\n%s", before, after)
	}
}

func TestHandoverMacvlan(t *testing.T) {
	w := fixture.NewWire(t)
	before := w.Picture(t)
	c := w.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("macvlan", "outside", "", fixture.OnWire("parent=phys0")...))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("theirs", libnetwork.OptionHandover()))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("theirs"))
	fixture.OK(t, ep.Join(sb))
	link := waits(t, c, ep)
	container := take(t, w.Scratch, link, ep)
	fixture.Run(t, container, "busybox", "ping", "-c", "1", "-W", "2", fixture.FarIPv4)
	fixture.WantNoDifference(t, c)
	// The program that took the link brings it back before it ends.
	fixture.Run(t, container, "ip", "link", "set", "eth0", "netns", w.Host, "name", link)
	fixture.OK(t, sb.Delete())
	fixture.OK(t, n.Delete())
	w.WantAsBefore(t, before)
}

func TestHandoverRefuses(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	for _, more := range []libnetwork.SandboxOption{libnetwork.OptionUseDefaultSandbox(), libnetwork.OptionUseExternalKey()} {
		if _, err := c.NewSandbox("theirs", libnetwork.OptionHandover(), more); err == nil || !strings.Contains(err.Error(), "handover") {
			t.Errorf("a sandbox that is handed over and something else: %v", err)
		}
	}
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("theirs", libnetwork.OptionHandover()))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("theirs", libnetwork.EndpointOptionGeneric(map[string]interface{}{"com.docker.network.endpoint.ifname": "wan0"})))
	if err := ep.Join(sb); err == nil || !strings.Contains(err.Error(), "wan0") {
		t.Errorf("an interface with a name of its own: %v", err)
	}
}

func TestTransientControllers(t *testing.T) {
	l := fixture.NewLAN(t)
	c := l.Open(t, config.OptionTransient())
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("one", libnetwork.OptionPortMapping([]types.PortBinding{fixture.TCP(80, 8080)})))
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("one")).Join(sb))
	c.Stop()
	kerneltest.Serve(t, sb.Key(), "one", 80)
	fixture.WantAnswer(t, l.Neighbor, "tcp", kerneltest.HostIPv4+":8080", "one "+kerneltest.NeighborIPv4)

	c = l.Open(t, config.OptionTransient())
	n = fixture.Must[libnetwork.Network](t)(c.NetworkByName("web"))
	other := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("two"))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("two"))
	fixture.OK(t, ep.Join(other))
	fixture.Ping(t, sb, fixture.Address(ep))
	fixture.WantNoDifference(t, c)
	for _, sb := range c.Sandboxes() {
		fixture.OK(t, sb.Delete())
	}
	n = fixture.Must[libnetwork.Network](t)(c.NetworkByName("web"))
	fixture.OK(t, n.Delete())
	c.Stop()

	proxied := config.OptionDriverConfig("bridge", map[string]interface{}{"EnableUserlandProxy": true})
	_, err := libnetwork.New(config.OptionTransient(), proxied, config.OptionHostNamespace(l.Host), config.OptionDataDir(l.Data), config.OptionExecRoot(l.Run))
	if err == nil || !strings.Contains(err.Error(), "userland proxy") {
		t.Errorf("a transient controller with a userland proxy: %v", err)
	}
}
