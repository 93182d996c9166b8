package overlay_test

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/storeserver"
)

// TestFirstPacket: what a container sends first arrives on other hosts, and is answered. A host whose daemon is away
// is waited for once.
func TestFirstPacket(t *testing.T) {
	t.Run("encrypted", func(t *testing.T) {
		kerneltest.NeedWireGuard(t)
		firstPacket(t, encrypted())
	})
	t.Run("in clear", func(t *testing.T) { firstPacket(t) })
}

func firstPacket(t *testing.T, options ...libnetwork.NetworkOption) {
	t.Helper()
	h := fixture.NewHosts(t, 2)
	h.Etcd = storeserver.Etcd(t, nil)
	addresses := h.Underlay()
	near, far := h.Open(0, config.OptionDiscoveryAddress(addresses[0])), h.Open(1, config.OptionDiscoveryAddress(addresses[1]))
	web := fixture.Must[libnetwork.Network](t)(near.NewNetwork("overlay", "web", "", options...))
	sb, db := fixture.Place(t, near, web, "db")
	var server net.Listener
	fixture.OK(t, kerneltest.Do(sb.Key(), func() (err error) {
		server, err = net.Listen("tcp", ":80")
		return err
	}))
	defer server.Close() //nolint:errcheck // it accepts nothing
	there := h.Network(far, "web")

	// attach returns how long a container takes to be attached, and then to connect.
	attach := func(name string) (attached, connected time.Duration) {
		t.Helper()
		start := time.Now()
		sb, _ := fixture.Place(t, far, there, name)
		attached = time.Since(start)
		fixture.OK(t, kerneltest.Do(sb.Key(), func() error {
			conn, err := net.DialTimeout("tcp", fixture.Address(db).String()+":80", 10*time.Second)
			if err != nil {
				return err
			}
			return conn.Close()
		}))
		connected = time.Since(start) - attached
		fixture.OK(t, sb.Delete())
		return attached, connected
	}
	for i := range 5 {
		// A segment that was lost is sent again after a second.
		if attached, connected := attach(fmt.Sprint("c", i)); connected > 900*time.Millisecond {
			t.Errorf("container %d connects after %s, attached in %s", i, connected, attached)
		}
	}
	near.Stop()
	for i, want := range []string{"is waited for", "is not waited for again"} {
		start := time.Now()
		sb, _ := fixture.Place(t, far, there, fmt.Sprint("d", i))
		if took := time.Since(start); took > 2*time.Second || i > 0 && took > 900*time.Millisecond {
			t.Errorf("a host whose daemon is away %s: a container is attached in %s", want, took)
		}
		fixture.OK(t, sb.Delete())
	}

	near = h.Open(0, config.OptionDiscoveryAddress(addresses[0]))
	fixture.OK(t, fixture.Must[libnetwork.Sandbox](t)(near.SandboxByID(sb.ID())).Delete())
	fixture.OK(t, fixture.Must[libnetwork.Network](t)(near.NetworkByName("web")).Delete())
	fixture.Eventually(t, "nothing is left in the store", func() bool { return len(h.Keys()) == 0 })
}
