package overlay_test

import (
	"bytes"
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

// TestAddressGetsAnotherMAC gives one pair of addresses to a series of containers with different MAC addresses. A container that
// has cached the previous one must reach each of them, and hears nothing of addresses whose MAC address has not changed.
func TestAddressGetsAnotherMAC(t *testing.T) {
	h := fixture.NewHosts(t, 2)
	h.Etcd = storeserver.Etcd(t, nil)
	addresses := h.Underlay()
	open := func(i int) libnetwork.NetworkController {
		return h.Open(i, config.OptionDiscoveryAddress(addresses[i]), config.OptionAnnounce(3, time.Second))
	}
	near, far := open(0), open(1)
	web := fixture.Must[libnetwork.Network](t)(near.NewNetwork("overlay", "web", "", fixture.DualStack("10.9.0.0/24", "fd00:9::/64")...))
	client, _ := fixture.Place(t, near, web, "client")
	const link = "eth0"
	fixture.FreezeNeighbors(t, client.Key(), link)
	tap := kerneltest.NewTap(t, client.Key(), link)

	var holder libnetwork.Sandbox
	mac := func(last byte) net.HardwareAddr { return net.HardwareAddr{2, 0, 0, 0, 9, last} }
	// give moves the addresses to a new container. It calls between while they are unassigned.
	give := func(c libnetwork.NetworkController, last byte, between func()) {
		t.Helper()
		if holder != nil {
			fixture.OK(t, holder.Delete())
		}
		between()
		var ep libnetwork.Endpoint
		holder, ep = fixture.Place(t, c, h.Network(c, "web"), fmt.Sprint("holder", last), fixture.WithAddresses("10.9.0.200", "fd00:9::200", mac(last))...)
		for _, address := range fixture.BothAddresses(ep) {
			if err := kerneltest.Ping(client.Key(), address); err != nil {
				t.Fatalf("%s at %s: %v", address, mac(last), err)
			}
		}
	}
	announced := func(last byte) bool {
		return tap.Find(func(frame []byte) bool { return frame[0]&1 != 0 && bytes.Equal(frame[6:12], mac(last)) }) != nil
	}
	nothing := func() {}

	give(far, 1, nothing)
	give(far, 1, nothing)
	give(far, 2, nothing)
	if announced(1) || !announced(2) {
		t.Errorf("announced the first MAC address: %t, and the second: %t; want only the second", announced(1), announced(2))
	}
	give(near, 3, nothing)
	give(far, 2, nothing)
	// The next daemon has never seen the addresses, but the client still has its entries.
	give(far, 4, func() {
		fixture.Eventually(t, "the addresses are withdrawn", func() bool {
			return fixture.Run(t, h.Each[0].Host, "ip", "neighbor", "show", "nud", "permanent", "dev", "br-"+web.ID()[:12]) == ""
		})
		near.Stop()
		near = open(0)
	})
	fixture.OK(t, holder.Delete())
	fixture.OK(t, fixture.Must[libnetwork.Sandbox](t)(near.SandboxByID(client.ID())).Delete())
}
