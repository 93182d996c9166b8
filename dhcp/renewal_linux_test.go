package dhcp_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// udhcpd serves a range of the LAN at the far machine's link, for so many seconds at a time.
func udhcpd(t testing.TB, l *lan, first, last string, seconds int) *server {
	t.Helper()
	folder := t.TempDir()
	file := filepath.Join(folder, "udhcpd.conf")
	fixture.OK(t, os.WriteFile(file, fmt.Appendf(nil, "start %s\nend %s\ninterface eth0\nlease_file %s/leases\npidfile %[3]s/pid\nmin_lease 1\noption subnet 255.255.255.0\noption router %s\noption lease %d\n",
		first, last, folder, farAddress, seconds), 0o600))
	return start(t, l.far, "started", "busybox", "udhcpd", "-f", file)
}

func eventually(t testing.TB, what string, is func() bool) {
	t.Helper()
	limit := 3 * kerneltest.Limit // routers announce themselves when they like
	for range kerneltest.Poll(limit) {
		if is() {
			return
		}
	}
	t.Fatalf("%s: not after %s", what, limit)
}

// TestRenewal: a lease is prolonged while a container has it, also by the engine after this one. If the server gives the
// address to others, the container has another one without a restart, and that is an event.
func TestRenewal(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	l, ctx := newLAN(t), t.Context()
	s := udhcpd(t, l, "198.51.100.50", "198.51.100.60", 4)
	e := l.open(t)
	n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "lan", engine.WithDriver("macvlan"), engine.WithOption("parent", "eth0"), engine.WithIPAM("dhcp")))
	c := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "web", engine.WithNetwork(n)))
	first := c.Endpoints()[0]
	renewed := func(e *engine.Engine, was *engine.Endpoint) *engine.Endpoint {
		t.Helper()
		eventually(t, "renewed", func() bool { return e.View().Endpoint(first.ID).Lease.End.After(was.Lease.End) })
		return e.View().Endpoint(first.ID)
	}
	second := renewed(e, first)
	if second.IPv4 != first.IPv4 || second.Lease.End.Sub(first.Lease.End) < time.Second {
		t.Errorf("the lease was %+v, and is %+v", first.Lease, second.Lease)
	}
	e.Close()
	e = l.open(t)
	renewed(e, second)

	s.stop()
	udhcpd(t, l, "198.51.100.70", "198.51.100.80", 4)
	eventually(t, "another address", func() bool { return e.View().Endpoint(first.ID).IPv4 != first.IPv4 })
	c = fixture.Must[*engine.Container](t)(e.Container("web"))
	fixture.OK(t, kerneltest.Ping(l.far, c.Addresses()[0]))
	fixture.OK(t, kerneltest.Ping(c.Namespace(), netip.MustParseAddr(farAddress)))
	if kerneltest.PingWithin(l.far, first.IPv4.Addr(), 500*time.Millisecond) == nil {
		t.Errorf("the container still has %s", first.IPv4)
	}
	if !strings.Contains(l.log.String(), "refuses it") {
		t.Error("the log does not say that the server has refused the address")
	}
	for event := range e.Events(ctx, 1) { // until the test's time is up
		if event.Action == "lease" && event.Name == "web" && strings.Contains(event.Detail, "refuses it") {
			break
		}
	}
}

// TestPublishedPortFollows: on a bridge with a port to the LAN, a published port leads to the address that the container has
// now, and so does its name.
func TestPublishedPortFollows(t *testing.T) {
	l, ctx := newLAN(t), t.Context()
	l.apply(t, netstate.Part{Owner: "lan/bridge", Links: []netstate.Link{{Name: "br0", Kind: netstate.Bridge}}, Addrs: []netstate.Addr{{Link: "br0", Prefix: netip.MustParsePrefix("198.51.100.2/24")}}})
	l.tell(t, "ip", "link", "set", "eth0", "master", "br0")
	s := udhcpd(t, l, "198.51.100.50", "198.51.100.60", 4)
	e := l.open(t)
	n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "lan", engine.WithOption("com.docker.network.bridge.name", "br0"), engine.WithIPAM("dhcp")))
	c := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "web", engine.WithNetwork(n), engine.Publish("8080:80")))
	kerneltest.Serve(t, c.Namespace(), "web", 80)
	ask := func() {
		t.Helper()
		for _, address := range []string{"198.51.100.2:8080", c.Addresses()[0].String() + ":80"} {
			if _, err := kerneltest.Ask(l.far, "tcp", address, kerneltest.Limit); err != nil {
				t.Errorf("%s: %v", address, err)
			}
		}
	}
	ask()
	first := c.Addresses()[0]
	s.stop()
	udhcpd(t, l, "198.51.100.70", "198.51.100.80", 4)
	eventually(t, "another address", func() bool { return c.Addresses()[0] != first })
	ask()
}
