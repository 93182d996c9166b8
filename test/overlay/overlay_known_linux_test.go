package overlay_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/storeserver"
)

// TestFirstPacket: what a container sends first arrives on other hosts, and is answered. A container also starts while
// the other host's daemon is stopped.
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

	for i := range 5 {
		sb, _ := fixture.Place(t, far, there, fmt.Sprint("c", i))
		fixture.OK(t, kerneltest.Do(sb.Key(), func() error {
			conn, err := net.DialTimeout("tcp", fixture.Address(db).String()+":80", kerneltest.Limit)
			if err != nil {
				return err
			}
			return conn.Close()
		}))
		counters := strings.Split(fixture.Run(t, sb.Key(), "grep", "^TcpExt:", "/proc/self/net/netstat"), "\n")
		if again := strings.Fields(counters[1])[slices.Index(strings.Fields(counters[0]), "TCPSynRetrans")]; again != "0" {
			t.Errorf("container %d sent its first packet %s more times", i, again)
		}
		fixture.OK(t, sb.Delete())
	}
	near.Stop()
	alone, _ := fixture.Place(t, far, there, "alone")
	fixture.OK(t, alone.Delete())

	near = h.Open(0, config.OptionDiscoveryAddress(addresses[0]))
	fixture.OK(t, fixture.Must[libnetwork.Sandbox](t)(near.SandboxByID(sb.ID())).Delete())
	fixture.OK(t, fixture.Must[libnetwork.Network](t)(near.NetworkByName("web")).Delete())
	fixture.Eventually(t, "nothing is left in the store", func() bool { return len(h.Keys()) == 0 })
}
