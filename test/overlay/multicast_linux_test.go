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

// TestMulticastWithoutInterface has programs send and join without naming an interface, in containers whose first link and
// default route are those of a bridge network.
func TestMulticastWithoutInterface(t *testing.T) {
	h := fixture.NewHosts(t, 2)
	h.Etcd = storeserver.Etcd(t, nil)
	addresses := h.Underlay()
	hosts := []libnetwork.NetworkController{h.Open(0, config.OptionDiscoveryAddress(addresses[0])), h.Open(1, config.OptionDiscoveryAddress(addresses[1]))}
	ipv6 := libnetwork.NetworkOptionEnableIPv6(true)
	for _, name := range []string{"grid", "spare"} {
		fixture.Must[libnetwork.Network](t)(hosts[0].NewNetwork("overlay", name, "", ipv6, libnetwork.NetworkOptionDriverOpts(map[string]string{"multicast": "true"})))
	}
	var sandboxes []libnetwork.Sandbox
	var onGrid []libnetwork.Endpoint
	for i, c := range hosts {
		name := fmt.Sprint("member", i)
		sb, _ := fixture.Place(t, c, fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "front", "", ipv6)), name)
		for _, network := range []string{"spare", "grid"} {
			ep := fixture.Must[libnetwork.Endpoint](t)(h.Network(c, network).CreateEndpoint(name))
			fixture.OK(t, ep.Join(sb))
			if network == "grid" {
				onGrid = append(onGrid, ep)
			}
		}
		sandboxes = append(sandboxes, sb)
	}
	wantHeard := func() {
		t.Helper()
		for _, group := range []string{"224.2.2.3", "ff05::1:3", "255.255.255.255"} {
			wantGroupHears(t, sandboxes[0].Key(), sandboxes[1].Key(), &net.UDPAddr{IP: net.ParseIP(group), Port: 5000})
		}
		fixture.WantNoDifference(t, hosts[0])
	}
	wantHeard()
	for i, ep := range onGrid { // the other network takes over
		fixture.OK(t, ep.Leave(sandboxes[i]))
	}
	wantHeard()
	for _, sb := range sandboxes {
		fixture.OK(t, sb.Delete())
	}
}

func wantGroupHears(t *testing.T, sender, listener string, group *net.UDPAddr) {
	t.Helper()
	var in, out *net.UDPConn
	fixture.OK(t, kerneltest.Do(listener, func() (err error) {
		if group.IP.IsMulticast() {
			in, err = net.ListenMulticastUDP("udp", nil, group)
		} else {
			in, err = net.ListenUDP("udp4", &net.UDPAddr{Port: group.Port})
		}
		return err
	}))
	defer func() { fixture.OK(t, in.Close()) }()
	fixture.OK(t, kerneltest.Do(sender, func() (err error) { out, err = net.DialUDP("udp", nil, group); return err }))
	defer func() { fixture.OK(t, out.Close()) }()
	fixture.Eventually(t, "the other host's container hears "+group.String(), func() bool {
		fixture.Must[int](t)(out.Write([]byte("hello")))
		fixture.OK(t, in.SetReadDeadline(time.Now().Add(100*time.Millisecond)))
		_, err := in.Read(make([]byte, 16))
		return err == nil
	})
}
