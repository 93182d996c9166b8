package overlay_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/swarm/gossip"
	"github.com/docker/libnetwork/test/fixture"
)

// dockerHost is a host that does what a Docker Engine does in an encrypted network, by hand: with the commands and numbers that
// an engine has in iptables and in IPsec.
type dockerHost struct {
	t            *testing.T
	host         string
	local, other netip.Addr
	// container is a namespace with an address in the network.
	container string
	// has are the states that there are, by the number of the key.
	has map[byte]bool
	// sends is the key that the host sends by.
	sends byte
}

// dockerMark marks frames that IPsec has to encrypt, and says whose the states are.
const dockerMark = "13681891"

// state returns what ip calls a state: the number that engines derive, and the key.
func (d *dockerHost) state(from, to netip.Addr, key byte) (spi string, rest []string) {
	sum := fnv.New32a()
	source, destination := from.As16(), to.As16()
	for _, part := range [][]byte{source[:], {0, 0, 0, key}, destination[:]} {
		fixture.Must[int](d.t)(sum.Write(part))
	}
	number := binary.BigEndian.AppendUint32(nil, sum.Sum32())
	secret := append(bytes.Repeat([]byte{key + 100}, 16), number...)
	return fmt.Sprintf("0x%x", number), []string{"reqid", dockerMark, "mode", "transport", "aead", "rfc4106(gcm(aes))", fmt.Sprintf("0x%x", secret), "64"}
}

func (d *dockerHost) xfrm(arguments ...string) {
	d.t.Helper()
	fixture.Run(d.t, d.host, "ip", append([]string{"xfrm"}, arguments...)...)
}

func (d *dockerHost) stateDo(verb string, from, to netip.Addr, key byte) {
	d.t.Helper()
	spi, rest := d.state(from, to, key)
	if verb == "delete" {
		rest = nil
	}
	d.xfrm(append([]string{"state", verb, "src", from.String(), "dst", to.String(), "proto", "esp", "spi", spi}, rest...)...)
}

// setKeys follows the cluster's manager in the order in which engines do it: the oldest key goes first. The second one is for sending.
func (d *dockerHost) setKeys(keys ...byte) {
	d.t.Helper()
	now := make(map[byte]bool)
	for _, key := range keys {
		now[key] = true
	}
	for key := range d.has {
		if !now[key] {
			d.stateDo("delete", d.other, d.local, key)
		}
	}
	for key := range now {
		if !d.has[key] {
			d.stateDo("add", d.other, d.local, key)
		}
	}
	before := d.sends
	d.has, d.sends = now, keys[1]
	d.stateDo("add", d.local, d.other, d.sends)
	spi, _ := d.state(d.local, d.other, d.sends)
	d.xfrm("policy", "update", "src", d.local.String(), "dst", d.other.String(), "proto", "udp", "dport", "4789", "dir", "out", "mark", dockerMark,
		"tmpl", "src", d.local.String(), "dst", d.other.String(), "proto", "esp", "spi", spi, "reqid", dockerMark, "mode", "transport")
	if before != 0 {
		d.stateDo("delete", d.local, d.other, before)
	}
}

// TestEncryptedBesideDocker: a container here and one on a host of a Docker Engine reach each other, over two changes of the keys.
func TestEncryptedBesideDocker(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureESP)
	n := newNodes(t, 2)
	n.controllers[1].Stop() // the other host has none
	d := &dockerHost{t: t, host: n.Each[1].Host, other: netip.MustParseAddr(n.managers[0].address), local: netip.MustParseAddr(n.managers[1].address)}
	frames := []string{"-p", "udp", "--dport", "4789", "-m", "u32", "--u32", fmt.Sprintf("0>>22&0x3C@12&0xFFFFFF00=%d", clusterTunnelID<<8)}
	fixture.Run(t, d.host, "iptables", append([]string{"-t", "mangle", "-A", "OUTPUT", "-j", "MARK", "--set-mark", dockerMark}, frames...)...)
	fixture.Run(t, d.host, "iptables", append([]string{"-A", "INPUT", "-m", "policy", "--dir", "in", "--pol", "ipsec", "-j", "ACCEPT"}, frames...)...)
	fixture.Run(t, d.host, "iptables", append([]string{"-A", "INPUT", "-j", "DROP"}, frames...)...)
	d.setKeys(1, 2, 3)

	c := n.controllers[0]
	fixture.OK(t, c.SetKeys(allKeys(1, 2, 3)))
	network := fixture.Must[libnetwork.Network](t)(c.NewNetwork("overlay", "secret", "secret1", clusterOverlay(map[string]string{"encrypted": ""})...))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("ours"))
	ep := fixture.Must[libnetwork.Endpoint](t)(network.CreateEndpoint("ours", libnetwork.CreateOptionIpam([]byte{10, 91, 0, 10}, nil, nil, nil)))
	fixture.OK(t, ep.Join(sb))
	theirs := d.connect(ep)
	d.tell(n.managers[0].address, theirs)

	wire := kerneltest.NewTap(t, n.Each[0].Host, "phys0")
	fixture.Eventually(t, "the containers reach each other", func() bool {
		return reaches(sb, theirs) && kerneltest.PingWithin(d.container, fixture.Address(ep), 300*time.Millisecond) == nil
	})
	pings := kerneltest.StartPings(t, d.container, fixture.Address(ep), secret)
	for _, keys := range [][]byte{{2, 3, 4}, {3, 4, 5}} {
		d.setKeys(keys...)
		pings.AwaitMore()
		fixture.OK(t, c.SetKeys(append(clusterKeys(1, 2, 3), networkKeys(keys...)...)))
		awaitKeys(t, n.Each[0].Host, keys)
		pings.AwaitMore()
	}
	pings.WantAll("over two changes of the keys")
	if frame := wire.Datagram(clusterPort); frame != nil {
		t.Errorf("a frame came in clear: %x", frame)
	}
	fixture.OK(t, sb.Delete())
	fixture.OK(t, network.Delete())
}

// connect gives a namespace an address in the network, and leads from there to a container of ours.
func (d *dockerHost) connect(ours libnetwork.Endpoint) netip.Addr {
	d.t.Helper()
	d.container = kerneltest.NewNamespace(d.t)
	fixture.Run(d.t, d.host, "ip", "link", "add", "vx0", "type", "vxlan", "id", fmt.Sprint(clusterTunnelID), "dstport", "4789", "local", d.local.String(), "nolearning")
	fixture.Run(d.t, d.host, "ip", "link", "set", "vx0", "netns", d.container)
	mac := ours.Info().Iface().MacAddress().String()
	fixture.Run(d.t, d.container, "ip", "link", "set", "vx0", "address", "02:42:0a:5b:00:0b", "mtu", "1424", "up")
	fixture.Run(d.t, d.container, "ip", "address", "add", "10.91.0.11/24", "dev", "vx0")
	fixture.Run(d.t, d.container, "bridge", "fdb", "append", mac, "dev", "vx0", "dst", d.other.String())
	fixture.Run(d.t, d.container, "ip", "neighbor", "add", fixture.Address(ours).String(), "lladdr", mac, "dev", "vx0")
	return netip.MustParseAddr("10.91.0.11")
}

// tell announces the container to the cluster. The keys of gossip are those that newNodes gives.
func (d *dockerHost) tell(member string, container netip.Addr) {
	d.t.Helper()
	var agent *gossip.Agent
	keys := clusterKeys(1, 2, 3)
	ring := [][]byte{keys[1].Key, keys[0].Key, keys[2].Key}
	dial := func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		err = kerneltest.Do(d.host, func() (err error) { conn, err = new(net.Dialer).DialContext(ctx, network, address); return err })
		return conn, err
	}
	fixture.OK(d.t, kerneltest.Do(d.host, func() (err error) {
		agent, err = gossip.Start(gossip.Options{Node: "engine", Listen: d.local.String(), Advertise: d.local.String(), Keys: ring, Dial: dial, Changed: func(string) {}})
		if err == nil {
			err = agent.Join(context.Background(), []string{member})
		}
		return err
	}))
	d.t.Cleanup(agent.Close)
	fixture.OK(d.t, agent.Attach(context.Background(), "secret1"))
	fixture.OK(d.t, agent.Lead("secret1", map[string]gossip.Peer{"theirs": {
		IP: netip.PrefixFrom(container, 24), MAC: [6]byte{2, 0x42, 10, 91, 0, 11}, Host: d.local,
	}}))
}
