package overlay_test

import (
	"net"
	"net/netip"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/liveness"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/wireguard"
	"github.com/docker/libnetwork/internal/netstate"
)

// crossingRelay carries packets between the links at two ports, as a slow path does: it holds a handshake message until the other
// link has sent one too, or for half a second. Those of the first handshake wait without a limit. The channel is closed when they have crossed.
func crossingRelay(t *testing.T, relay *net.UDPConn, ports [2]uint16) <-chan struct{} {
	const response, latency = 2, 500 * time.Millisecond // message type 1 is the initiation
	crossed := make(chan struct{})
	cross := sync.OnceFunc(func() { close(crossed) })
	var group sync.WaitGroup
	t.Cleanup(func() { _ = relay.Close(); group.Wait() })
	group.Go(func() {
		held, limited := make(map[uint16][]byte), false
		send := func(from uint16, packet []byte) {
			_, _ = relay.WriteToUDP(packet, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(ports[0] + ports[1] - from)})
		}
		for {
			packet := make([]byte, 256)
			n, from, err := relay.ReadFromUDPAddrPort(packet)
			switch {
			case err != nil && !os.IsTimeout(err):
				return
			case err == nil && packet[0] > response:
				send(from.Port(), packet[:n])
				continue
			case err == nil:
				held[from.Port()] = packet[:n]
			}
			if len(held) == 1 && err == nil {
				if limited {
					_ = relay.SetReadDeadline(time.Now().Add(latency))
				}
				continue
			}
			for port, packet := range held {
				send(port, packet)
			}
			clear(held)
			_ = relay.SetReadDeadline(time.Time{})
			if limited = limited || packet[0] == response; limited {
				cross()
			}
		}
	})
	return crossed
}

// Two handshakes that cross both fail, and both links try again at the same moment. A restart at either end gets them out of that.
func TestCrossingHandshakes(t *testing.T) {
	kerneltest.NeedWireGuard(t)
	crossHandshakes(t)
}

func TestCrossingHandshakesKernel(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureWireGuard)
	crossHandshakes(t)
}

func crossHandshakes(t *testing.T) {
	ctx, host := t.Context(), kerneltest.NewHost(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	links, ports, via := [2]string{"wg-6", "wg-7"}, [2]uint16{4786, 4787}, netip.MustParseAddrPort("127.0.0.1:4785")
	must(host.Apply(ctx, netstate.Diff(nil, []netstate.Part{{Owner: "parent/wg-1", Links: []netstate.Link{
		{Name: links[0], Kind: netstate.WireGuard, MTU: 1400}, {Name: links[1], Kind: netstate.WireGuard, MTU: 1400},
	}}})))
	var relay *net.UDPConn
	must(host.Ports().Do(func() (err error) { relay, err = net.ListenUDP("udp4", net.UDPAddrFromAddrPort(via)); return err }))
	crossed := crossingRelay(t, relay, ports)
	var secrets [2]netstate.Secret
	var keys [2]netstate.PublicKey
	for i := range keys {
		pair, err := cluster.NewKeys(time.Now())
		must(err)
		secrets[i], keys[i] = pair.Own.Key.Secret(), pair.Own.Key.Public()
	}
	e := wireguard.New(host.Ports().Do)
	for i, link := range links {
		must(e.Set(ctx, netstate.Encryption{Link: link, Key: secrets[i], Port: ports[i], Peers: []netstate.WireGuardPeer{{Key: keys[1-i], Endpoint: via, Keepalive: true}}}))
	}
	handshakes := &liveness.Handshakes{WireGuard: e, Steer: e.Steer}
	select {
	case <-crossed:
	case <-time.After(kerneltest.Limit):
		t.Fatal("the links have not both begun a handshake")
	}
	for range kerneltest.Poll(kerneltest.Limit) {
		must(handshakes.Check(ctx, []cnm.WireGuardLink{{Name: links[0], PublicKey: keys[0]}, {Name: links[1], PublicKey: keys[1]}}))
		met, err := e.Met(ctx, links[0])
		must(err)
		if !met[keys[1]].IsZero() {
			return
		}
	}
	t.Error("the links have completed no handshake")
}
