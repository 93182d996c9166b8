package attacks

import (
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/types"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

// Ports of the scene.
const (
	portPublished = 8080 // of the host, at all addresses
	portLoopback  = 8081 // of the host, at the loopback only
	portWeb       = 80   // of the container that both lead to
	portHidden    = 81   // of the same, not published
	portHost      = 9090 // of a program on the host
	portFlow      = 3333 // of a container that asks a server on the LAN
	portServer    = 5353 // of that server
)

// box is a container, or another machine: a link, and its addresses there.
type box struct {
	path       string
	tap        *kerneltest.Tap
	ipv4, ipv6 netip.Addr
}

// address returns the one of a family.
func (b *box) address(v6 bool) netip.Addr {
	if v6 {
		return b.ipv6
	}
	return b.ipv4
}

// scene is a host with containers, a neighbour on its LAN, and a machine behind that one.
type scene struct {
	host, neighbour, remote *box
	// bridge is the host in the network of the three containers below.
	bridge *box
	// evil attacks, and so does router, whose sources are not checked.
	evil, router, victim, peer *box
	// elsewhere is in another network.
	elsewhere *box
	// nextToRemote is the router's link to the remote machine.
	nextToRemote *kerneltest.Tap
	// heard records what programs on the host received.
	heard recorder
}

func newScene(t *testing.T, backend string, setting config.Option) *scene {
	t.Helper()
	lan := kerneltest.NewLan(t)
	c := fixture.Must[libnetwork.NetworkController](t)(libnetwork.New(
		config.OptionHostNamespace(lan.Host), config.OptionDataDir(t.TempDir()), config.OptionExecRoot(t.TempDir()),
		config.OptionFirewallBackend(backend), setting))
	t.Cleanup(func() { end(t, c) })
	network := func(name string) libnetwork.Network {
		options := map[string]string{"com.docker.network.bridge.name": "br-" + name}
		return fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", name, "", libnetwork.NetworkOptionEnableIPv6(true), libnetwork.NetworkOptionDriverOpts(options)))
	}
	one, two := network("one"), network("two")
	machine := func(path, link, ipv4, ipv6 string) *box {
		return &box{path, kerneltest.NewTap(t, path, link), netip.MustParseAddr(ipv4), netip.MustParseAddr(ipv6)}
	}
	s := &scene{
		host:         machine(lan.Host, kerneltest.LanLink, kerneltest.HostIPv4, kerneltest.HostIPv6),
		neighbour:    machine(lan.Neighbor, "eth0", kerneltest.NeighborIPv4, kerneltest.NeighborIPv6),
		remote:       machine(lan.Remote, "eth0", kerneltest.RemoteIPv4, kerneltest.RemoteIPv6),
		nextToRemote: kerneltest.NewTap(t, lan.Neighbor, "eth1"),
		evil:         attach(t, c, one, "evil", nil),
		router:       attach(t, c, one, "router", map[string]interface{}{"com.docker.network.endpoint.source_check": "false"}),
		peer:         attach(t, c, one, "peer", nil),
		elsewhere:    attach(t, c, two, "elsewhere", nil),
		victim: attach(t, c, one, "victim", nil,
			types.PortBinding{Proto: types.UDP, Port: portWeb, HostPort: portPublished},
			types.PortBinding{Proto: types.UDP, Port: portWeb, HostPort: portLoopback, HostIP: net.IPv4(127, 0, 0, 1)},
			types.PortBinding{Proto: types.UDP, Port: portWeb, HostPort: portLoopback, HostIP: net.IPv6loopback}),
	}
	s.bridge = &box{path: lan.Host, tap: kerneltest.NewTap(t, lan.Host, "br-one"), ipv4: first(s.evil.ipv4, 16), ipv6: first(s.evil.ipv6, 64)}
	for _, b := range []*box{s.victim, s.elsewhere} {
		lan.Expose(t, netip.PrefixFrom(b.ipv4, 16))
		lan.Expose(t, netip.PrefixFrom(b.ipv6, 64))
	}
	for _, address := range []string{"0.0.0.0", "::", "127.0.0.1", "::1"} {
		port := uint16(portHost)
		if netip.MustParseAddr(address).IsLoopback() {
			port++ // a program for the host itself
		}
		s.heard.listen(t, lan.Host, netip.AddrPortFrom(netip.MustParseAddr(address), port))
	}
	return s
}

// first returns the host's address in the subnet of a container.
func first(address netip.Addr, bits int) netip.Addr {
	return netip.PrefixFrom(address, bits).Masked().Addr().Next()
}

// end takes away all containers.
func end(t *testing.T, c libnetwork.NetworkController) {
	for _, sb := range c.Sandboxes() {
		if err := sb.Delete(); err != nil {
			t.Error(err)
		}
	}
	c.Stop()
}

// join makes a container in a network and returns the path of its namespace.
func join(t *testing.T, c libnetwork.NetworkController, n libnetwork.Network, name string, options map[string]interface{}, ports ...types.PortBinding) string {
	t.Helper()
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name, libnetwork.OptionPortMapping(ports)))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint(name, libnetwork.EndpointOptionGeneric(options)))
	if err := ep.Join(sb); err != nil {
		t.Fatal(err)
	}
	return sb.Key()
}

func attach(t *testing.T, c libnetwork.NetworkController, n libnetwork.Network, name string, options map[string]interface{}, ports ...types.PortBinding) *box {
	t.Helper()
	path := join(t, c, n, name, options, ports...)
	iface := fixture.Must[libnetwork.Endpoint](t)(n.EndpointByName(name)).Info().Iface()
	ipv4, _ := netip.AddrFromSlice(iface.Address().IP.To4())
	ipv6, _ := netip.AddrFromSlice(iface.AddressIPv6().IP)
	return &box{path, kerneltest.NewTap(t, path, "eth0"), ipv4, ipv6}
}

// recorder keeps what sockets get.
type recorder struct {
	mu    sync.Mutex
	texts map[string]bool
}

func (r *recorder) listen(t *testing.T, path string, address netip.AddrPort) {
	t.Helper()
	network := "udp4"
	if address.Addr().Is6() {
		network = "udp6"
	}
	var conn net.PacketConn
	err := kerneltest.Do(path, func() (err error) {
		conn, err = net.ListenPacket(network, address.String())
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	go func() {
		buffer := make([]byte, 2048)
		for {
			n, _, err := conn.ReadFrom(buffer)
			if err != nil {
				return
			}
			r.mu.Lock()
			if r.texts == nil {
				r.texts = make(map[string]bool)
			}
			r.texts[string(buffer[:n])] = true
			r.mu.Unlock()
		}
	}()
}

// Saw reports whether a program was sent the text.
func (r *recorder) Saw(text string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.texts[text]
}

// say sends a datagram by the machine's own sockets, as an honest program does.
func (b *box) say(t *testing.T, from uint16, to netip.AddrPort, text string) {
	t.Helper()
	err := kerneltest.Do(b.path, func() error {
		conn, err := net.DialUDP("udp", &net.UDPAddr{Port: int(from)}, net.UDPAddrFromAddrPort(to))
		if err != nil {
			return err
		}
		defer conn.Close() //nolint:errcheck // it was sent, or was not
		_, err = conn.Write([]byte(text))
		return err
	})
	if err != nil {
		t.Errorf("%s says %q: %v", b.path, text, err)
	}
}

// eventually reports whether a condition comes true within the time.
func eventually(limit time.Duration, is func() bool) bool {
	for range kerneltest.Poll(limit) {
		if is() {
			return true
		}
	}
	return false
}

// linkLocal is the address that a link has by itself (RFC 4291 appendix A).
func linkLocal(mac netstate.MAC) netip.Addr {
	return netip.AddrFrom16([16]byte{0xfe, 0x80, 8: mac[0] ^ 2, mac[1], mac[2], 0xff, 0xfe, mac[3], mac[4], mac[5]})
}
