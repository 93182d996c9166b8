package overlay_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/types"
)

const (
	clusterPort     = 4789
	clusterTunnelID = 4097
)

// allKeys are keys of a cluster's manager for both purposes.
func allKeys(numbers ...byte) []*types.EncryptionKey {
	return append(clusterKeys(numbers...), networkKeys(numbers...)...)
}

// networkKeys are those for encrypted networks.
func networkKeys(numbers ...byte) (keys []*types.EncryptionKey) {
	for _, number := range numbers {
		keys = append(keys, &types.EncryptionKey{
			Subsystem: "networking:ipsec", LamportTime: uint64(number), Key: bytes.Repeat([]byte{number + 100}, 16),
		})
	}
	return keys
}

// encryptedNodes are two hosts with a container each, in an encrypted network that the cluster's manager has made.
type encryptedNodes struct {
	*nodes
	networks  []libnetwork.Network
	sandboxes []libnetwork.Sandbox
	endpoints []libnetwork.Endpoint
}

func newEncryptedNodes(t *testing.T) *encryptedNodes {
	t.Helper()
	n := &encryptedNodes{nodes: newNodes(t, 2)}
	for i, c := range n.controllers {
		fixture.OK(t, c.SetKeys(allKeys(1, 2, 3)))
		network := fixture.Must[libnetwork.Network](t)(c.NewNetwork("overlay", "secret", "secret1", clusterOverlay(map[string]string{"encrypted": ""})...))
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(fmt.Sprint("c", i)))
		ep := fixture.Must[libnetwork.Endpoint](t)(network.CreateEndpoint(fmt.Sprint("c", i), libnetwork.CreateOptionIpam([]byte{10, 91, 0, byte(10 + i)}, nil, nil, nil)))
		fixture.OK(t, ep.Join(sb))
		n.networks, n.sandboxes, n.endpoints = append(n.networks, network), append(n.sandboxes, sb), append(n.endpoints, ep)
	}
	return n
}

// states returns what a host has of IPsec.
func (n *encryptedNodes) states(i int) string {
	return fixture.Run(n.T, n.Each[i].Host, "ip", "xfrm", "state") + fixture.Run(n.T, n.Each[i].Host, "ip", "xfrm", "policy")
}

// TestEncryptedCluster: containers of two hosts are in an encrypted network of a swarm. The manager changes the keys, and no
// packet is lost or in clear.
func TestEncryptedCluster(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureESP)
	n := newEncryptedNodes(t)
	var wires []*kerneltest.Tap
	for _, s := range n.Each {
		wires = append(wires, kerneltest.NewTap(t, s.Host, "phys0"))
	}
	for i, sb := range n.sandboxes {
		fixture.Eventually(t, fmt.Sprintf("c%d reaches the other", i), func() bool { return reaches(sb, fixture.Address(n.endpoints[1-i])) })
	}
	sendLargest(t, n.sandboxes[0], n.sandboxes[1], fixture.Address(n.endpoints[1]))
	sendStream(t, n.sandboxes[0], n.sandboxes[1], fixture.Address(n.endpoints[1]))
	pings := kerneltest.StartPings(t, n.sandboxes[0].Key(), fixture.Address(n.endpoints[1]), secret)
	for _, keys := range [][]byte{{2, 3, 4}, {3, 4, 5}} {
		for i, c := range n.controllers {
			fixture.OK(t, c.SetKeys(allKeys(keys...)))
			awaitKeys(t, n.Each[i].Host, keys)
			pings.AwaitMore() // hosts hear of it one after the other
		}
	}
	pings.WantAll("over two changes of the keys")
	for i := range n.Each {
		if states := strings.Count(n.states(i), "auth-trunc") + strings.Count(n.states(i), "aead"); states != 4 {
			t.Errorf("host %d has %d states of IPsec, want 3 to take by and one to send by:\n%s", i, states, n.states(i))
		}
	}
	for i, wire := range wires {
		if frame := wire.Datagram(clusterPort); frame != nil || wire.Saw(secret) {
			t.Errorf("host %d got a frame in clear: %x", i, frame)
		}
		if fragment := wire.Find(isFragment); fragment != nil {
			t.Errorf("host %d got a packet in pieces: the MTU of containers is too large: %x", i, fragment)
		}
	}

	// A host that missed two changes gets all keys at once.
	fixture.OK(t, n.controllers[0].SetKeys(allKeys(6, 7, 8)))
	fixture.Eventually(t, "hosts without a common key do not reach each other", func() bool { return !reaches(n.sandboxes[0], fixture.Address(n.endpoints[1])) })
	fixture.OK(t, n.controllers[1].SetKeys(allKeys(8, 6, 7)))
	fixture.Eventually(t, "the host is back", func() bool { return reaches(n.sandboxes[0], fixture.Address(n.endpoints[1])) })
	for _, list := range []string{"state", "policy"} {
		whole := strings.Count(n.states(0), "src ")
		fixture.Run(t, n.Each[0].Host, "ip", "xfrm", list, "deleteall")
		fixture.Eventually(t, "what another program takes is back", func() bool { return strings.Count(n.states(0), "src ") == whole })
	}
	fixture.Eventually(t, "the hosts reach each other again", func() bool { return reaches(n.sandboxes[0], fixture.Address(n.endpoints[1])) })
	n.restarted(wires[1])
	n.forgedInClear()
	n.reopen()
	n.leave()
}

// awaitKeys waits until a host accepts three keys and sends with the second. SetKeys does not wait for the kernel.
func awaitKeys(t *testing.T, host string, keys []byte) {
	t.Helper()
	fixture.Eventually(t, "the keys are in the kernel", func() bool {
		states := fixture.Run(t, host, "ip", "xfrm", "state")
		with := func(key byte) int { return strings.Count(states, fmt.Sprintf("0x%x", networkKeys(key)[0].Key)) }
		return with(keys[0]) == 1 && with(keys[1]) == 2 && with(keys[2]) == 1
	})
}

// sendStream sends so much by TCP that the kernel hands it over to links in pieces that are longer than packets.
func sendStream(t *testing.T, from, to libnetwork.Sandbox, address netip.Addr) {
	t.Helper()
	sent := bytes.Repeat([]byte(secret), 1<<20/len(secret))
	var listener net.Listener
	fixture.OK(t, kerneltest.Do(to.Key(), func() (err error) { listener, err = net.Listen("tcp", ":9"); return err }))
	defer listener.Close() //nolint:errcheck // nothing to lose
	got := make(chan []byte, 1)
	go func() {
		var text []byte
		if conn, err := listener.Accept(); err == nil {
			text, _ = io.ReadAll(conn)
			_ = conn.Close()
		}
		got <- text
	}()
	var conn net.Conn
	fixture.OK(t, kerneltest.Do(from.Key(), func() (err error) {
		conn, err = net.DialTimeout("tcp", netip.AddrPortFrom(address, 9).String(), kerneltest.Limit)
		return err
	}))
	fixture.OK(t, conn.SetDeadline(time.Now().Add(kerneltest.Limit)))
	fixture.Must[int](t)(conn.Write(sent))
	fixture.OK(t, conn.Close())
	if text := <-got; !bytes.Equal(text, sent) {
		t.Errorf("%d of %d bytes arrived, or others", len(text), len(sent))
	}
}

// forgedInClear sends into the network from the wire, as a machine does that has no key.
func (n *encryptedNodes) forgedInClear() {
	t := n.T
	t.Helper()
	inside, wire, target := kerneltest.NewTap(t, n.sandboxes[0].Key(), "eth0"), kerneltest.NewTap(t, n.Each[1].Host, "phys0"), kerneltest.NewTap(t, n.Each[0].Host, "phys0")
	var source netstate.MAC
	copy(source[:], n.endpoints[1].Info().Iface().MacAddress())
	send := func(text string) {
		frame := kerneltest.Frame(inside.MAC, source, kerneltest.Datagram(netip.AddrPortFrom(fixture.Address(n.endpoints[1]), 7), netip.AddrPortFrom(fixture.Address(n.endpoints[0]), 7), text))
		head := binary.BigEndian.AppendUint32([]byte{1 << 3, 0, 0, 0}, clusterTunnelID<<8) // RFC 7348 section 5
		from, to := netip.MustParseAddr(n.managers[1].address), netip.MustParseAddr(n.managers[0].address)
		wire.Send(kerneltest.Frame(target.MAC, wire.MAC, kerneltest.Datagram(netip.AddrPortFrom(from, 62000), netip.AddrPortFrom(to, clusterPort), string(append(head, frame...)))))
	}
	send("forged")
	fixture.Eventually(t, "the forged frame comes to the host", func() bool { return target.Saw("forged") })
	fixture.Ping(t, n.sandboxes[1], fixture.Address(n.endpoints[0])) // behind it
	if inside.Saw("forged") {
		t.Error("a frame that came in clear is in the container")
	}
	// The same frame arrives where nothing asks for IPsec.
	n.controllers[0].Stop()
	deleteGuard(t, n.Each[0].Host)
	fixture.Eventually(t, "without the rules the frame arrives", func() bool { send("unhindered"); return inside.Saw("unhindered") })
	fixture.Run(t, n.Each[0].Host, "ip", "xfrm", "policy", "flush")
	fixture.Eventually(t, "without the rules frames leave in clear", func() bool {
		return !reaches(n.sandboxes[0], fixture.Address(n.endpoints[1])) && wire.Datagram(clusterPort) != nil
	})
}

// othersState is one that another program of the host has.
const othersState = "0x00001234"

// restarted has the first host lose some of its states while no controller runs, and get them back with the next one. The other
// host gets nothing in clear meanwhile.
func (n *encryptedNodes) restarted(wire *kerneltest.Tap) {
	t, host := n.T, n.Each[0].Host
	t.Helper()
	n.controllers[0].Stop()
	fixture.Run(t, host, "ip", "xfrm", "policy", "flush")
	if reaches(n.sandboxes[0], fixture.Address(n.endpoints[1])) {
		t.Error("the container reaches the other host without IPsec")
	}
	if frame := wire.Datagram(clusterPort); frame != nil {
		t.Errorf("a frame left in clear: %x", frame)
	}
	fixture.Run(t, host, "ip", "xfrm", "state", "deleteall", "src", n.managers[1].address)
	fixture.Run(t, host, "ip", "xfrm", "state", "add", "src", n.managers[0].address, "dst", n.managers[1].address, "proto", "esp", "spi", othersState,
		"reqid", "7", "mode", "transport", "aead", "rfc4106(gcm(aes))", "0x"+strings.Repeat("01", 20), "128")
	n.reopen()
}

// reopen starts the next controller of the first host.
func (n *encryptedNodes) reopen() {
	n.T.Helper()
	c := n.Each[0].Open(n.T)
	n.controllers[0] = c
	fixture.OK(n.T, c.SetKeys(allKeys(6, 7, 8)))
	c.SetClusterProvider(n.managers[0])
	c.AgentInitWait()
	fixture.Eventually(n.T, "the next controller reaches the other host", func() bool { return reaches(n.sandboxes[0], fixture.Address(n.endpoints[1])) })
}

// leave deletes the network on both hosts, and with it what only such networks need.
func (n *encryptedNodes) leave() {
	n.T.Helper()
	for i, c := range n.controllers {
		for _, sb := range c.Sandboxes() {
			fixture.OK(n.T, sb.Delete())
		}
		fixture.OK(n.T, fixture.Must[libnetwork.Network](n.T)(c.NetworkByName("secret")).Delete())
		left := n.states(i)
		if i == 0 {
			if !strings.Contains(left, othersState) {
				n.T.Errorf("the state of another program is gone; there is %q", left)
			}
			continue
		}
		if left != "" {
			n.T.Errorf("host %d still has\n%s", i, left)
		}
	}
	if left := strings.Count(n.states(0), "spi "); left != 1 {
		n.T.Errorf("host 0 has %d states, want that of another program only:\n%s", left, n.states(0))
	}
}

// TestNoESP: a host whose kernel has no ESP refuses such a network, says what is missing, and keeps nothing of it.
func TestNoESP(t *testing.T) {
	h := fixture.NewHosts(t, 1)
	n := newNodesOn(h, withKernel(t, h.Each[0], kernel.Options{NoKernelESP: true}))
	before := n.Each[0].Picture(t)
	_, err := n.controllers[0].NewNetwork("overlay", "secret", "", clusterOverlay(map[string]string{"encrypted": ""})...)
	if !errors.Is(err, engine.Unsupported) || !strings.Contains(fmt.Sprint(err), "CONFIG_INET_ESP") {
		t.Errorf("error %v, want one that says what the kernel lacks", err)
	}
	if now := n.Each[0].Picture(t); now != before {
		t.Errorf("left of the network:\n%s\nbefore:\n%s", now, before)
	}
}
