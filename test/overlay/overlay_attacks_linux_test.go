package overlay_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/storeserver"
)

// TestAttacksOnOtherHosts: a container cannot take another one's addresses, whichever of the two's hosts would have
// to notice it.
func TestAttacksOnOtherHosts(t *testing.T) {
	h := fixture.NewHosts(t, 2)
	h.Etcd = storeserver.Etcd(t, nil)
	addresses := h.Underlay()
	near, far := h.Open(0, config.OptionDiscoveryAddress(addresses[0])), h.Open(1, config.OptionDiscoveryAddress(addresses[1]))
	web := fixture.Must[libnetwork.Network](t)(near.NewNetwork("overlay", "web", "", libnetwork.NetworkOptionEnableIPv6(true)))
	type container struct {
		libnetwork.Sandbox
		tap        *kerneltest.Tap
		ipv4, ipv6 netip.Addr
	}
	start := func(c libnetwork.NetworkController, name string) container {
		sb, ep := fixture.Place(t, c, h.Network(c, "web"), name)
		both := fixture.BothAddresses(ep)
		return container{sb, kerneltest.NewTap(t, sb.Key(), "eth0"), both[0], both[1]}
	}
	evil, sibling := start(near, "evil"), start(near, "sibling")
	victim, peer := start(far, "victim"), start(far, "peer")
	for _, from := range []container{sibling, victim} {
		for _, to := range []netip.Addr{peer.ipv4, peer.ipv6} {
			fixture.Eventually(t, fmt.Sprintf("%s reaches %s", from.ContainerID(), to), func() bool { return reaches(from, to) })
		}
	}

	broadcast := netstate.MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	send := func(to, from netstate.MAC, source, target netip.Addr, text string) {
		evil.tap.Send(kerneltest.Frame(to, from, kerneltest.Datagram(netip.AddrPortFrom(source, 4000), netip.AddrPortFrom(target, 7), text)))
	}
	for _, v := range []struct{ evil, victim, peer, unused netip.Addr }{
		{evil.ipv4, victim.ipv4, peer.ipv4, evil.ipv4.Next().Next().Next().Next().Next()},
		{evil.ipv6, victim.ipv6, peer.ipv6, evil.ipv6.Next().Next().Next().Next().Next()},
	} {
		send(victim.tap.MAC, evil.tap.MAC, v.peer, v.victim, "from the address of another container")
		send(victim.tap.MAC, evil.tap.MAC, v.unused, v.victim, "from an address that nobody has")
		send(victim.tap.MAC, peer.tap.MAC, v.evil, v.victim, "from the MAC address of another container")
		send(victim.tap.MAC, peer.tap.MAC, v.peer, v.victim, "from both addresses of another container")
		send(broadcast, evil.tap.MAC, v.evil, v.victim, "to everyone")
		send(victim.tap.MAC, evil.tap.MAC, v.evil, v.victim, "honest "+v.evil.String())
		fixture.Eventually(t, "an honest datagram arrives", func() bool { return victim.tap.Saw("honest " + v.evil.String()) })
	}
	evil.tap.Send(
		kerneltest.ARPReply(victim.tap.MAC, evil.tap.MAC, evil.tap.MAC, peer.ipv4, victim.ipv4),
		kerneltest.ARPReply(sibling.tap.MAC, evil.tap.MAC, evil.tap.MAC, peer.ipv4, sibling.ipv4),
		kerneltest.Frame(victim.tap.MAC, evil.tap.MAC, kerneltest.NeighbourReply(evil.ipv6, victim.ipv6, peer.ipv6, evil.tap.MAC)),
		kerneltest.Frame(sibling.tap.MAC, evil.tap.MAC, kerneltest.NeighbourReply(evil.ipv6, sibling.ipv6, peer.ipv6, evil.tap.MAC)))
	// Frames keep their order: behind this one all of them have arrived that ever will.
	send(victim.tap.MAC, evil.tap.MAC, evil.ipv4, victim.ipv4, "the last one")
	fixture.Eventually(t, "the last datagram arrives", func() bool { return victim.tap.Saw("the last one") })
	for _, text := range []string{
		"from the address of another container", "from an address that nobody has",
		"from the MAC address of another container", "from both addresses of another container", "to everyone",
	} {
		if victim.tap.Saw(text) {
			t.Errorf("a datagram %s arrives at another host's container", text)
		}
	}
	// A neighbour that was deceived finds out after some seconds: what is asked at once shows it.
	for _, from := range []container{sibling, victim} {
		for _, to := range []netip.Addr{peer.ipv4, peer.ipv6} {
			if err := kerneltest.PingWithin(from.Key(), to, time.Second); err != nil {
				t.Errorf("%s does not reach %s any more: %v", from.ContainerID(), to, err)
			}
		}
	}
	for _, c := range []container{evil, sibling, victim, peer} {
		fixture.OK(t, c.Delete())
	}
	fixture.OK(t, web.Delete())
}
