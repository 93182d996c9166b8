package overlay_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/legacy/substitute"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/registry"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/storeserver"
)

// encrypted is the option of a network, as Docker gives it.
func encrypted() libnetwork.NetworkOption {
	return libnetwork.NetworkOptionGeneric(map[string]any{netlabel.GenericData: map[string]string{"encrypted": ""}})
}

// secret is what containers send each other.
const secret = "what nobody else may read"

// sendLargest sends a datagram that just fits into the container's link.
func sendLargest(t *testing.T, from, to libnetwork.Sandbox, address netip.Addr) {
	t.Helper()
	head := 20 + 8
	if address.Is6() {
		head = 40 + 8
	}
	tap := kerneltest.NewTap(t, to.Key(), "eth0")
	fixture.OK(t, kerneltest.Do(from.Key(), func() error {
		link, err := net.InterfaceByName("eth0")
		if err != nil {
			return err
		}
		conn, err := net.Dial("udp", netip.AddrPortFrom(address, 7).String())
		if err != nil {
			return err
		}
		_, err = conn.Write([]byte(secret + strings.Repeat(".", link.MTU-head-len(secret))))
		return errors.Join(err, conn.Close())
	}))
	fixture.Eventually(t, "a long datagram arrives at "+address.String(), func() bool { return tap.Saw(secret) })
}

// isFragment reports whether a frame has a part of an IPv4 packet (RFC 791 section 3.1), or of an IPv6 packet (RFC 8200
// section 4.5).
func isFragment(frame []byte) bool {
	packet := frame[14:]
	if packet[0]>>4 == 6 {
		return packet[6] == 44
	}
	return packet[0]>>4 == 4 && binary.BigEndian.Uint16(packet[6:])&0x3fff != 0
}

// wires are what comes to each host by its wire.
type wires []*kerneltest.Tap

func tapWires(h *fixture.Hosts) (out wires) {
	for _, s := range h.Each {
		out = append(out, kerneltest.NewTap(h.T, s.Host, "phys0"))
	}
	return out
}

// wantEncrypted fails if a frame of an overlay network, or the text, was on the wire.
func (w wires) wantEncrypted(t *testing.T, text string) {
	t.Helper()
	for i, wire := range w {
		if wire.Saw(text) {
			t.Errorf("host %d got the text of a container in clear", i)
		}
		if frame := wire.Datagram(4788); frame != nil {
			t.Errorf("host %d got a frame in clear: %x", i, frame)
		}
	}
}

// TestEncryptedOverlay: what containers on several hosts send each other is nowhere on the wire.
func TestEncryptedOverlay(t *testing.T) {
	kerneltest.NeedWireGuard(t)
	t.Run("by IPv4", func(t *testing.T) { encryptedOverlay(t, "192.0.2.1/24", "192.0.2.2/24") })
	t.Run("by IPv6", func(t *testing.T) { encryptedOverlay(t, "2001:db8::1/64", "2001:db8::2/64") })
}

// TestEncryptedByKernel is the same where the kernel encrypts.
func TestEncryptedByKernel(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureWireGuard)
	encryptedOverlay(t, "192.0.2.1/24", "192.0.2.2/24")
}

func encryptedOverlay(t *testing.T, addresses ...string) {
	t.Helper()
	h := fixture.NewHosts(t, len(addresses))
	h.Etcd = storeserver.Etcd(t, nil)
	hosts, wire := make([]libnetwork.NetworkController, len(addresses)), tapWires(h)
	for i, address := range addresses {
		fixture.Run(t, h.Each[i].Host, "ip", "address", "add", address, "dev", "phys0", "nodad")
		h.Empty[i] = h.Each[i].Picture(t)
		hosts[i] = h.Open(i, config.OptionDiscoveryAddress(netip.MustParsePrefix(address).Addr().String()))
	}
	web := fixture.Must[libnetwork.Network](t)(hosts[0].NewNetwork("overlay", "web", "", encrypted(), libnetwork.NetworkOptionEnableIPv6(true)))
	var sandboxes []libnetwork.Sandbox
	var endpoints []libnetwork.Endpoint
	for i, c := range hosts {
		sb, ep := fixture.Place(t, c, h.Network(c, web.Name()), fmt.Sprint("c", i))
		sandboxes, endpoints = append(sandboxes, sb), append(endpoints, ep)
	}
	for i, from := range sandboxes {
		for _, address := range fixture.BothAddresses(endpoints[1-i]) {
			fixture.Eventually(t, fmt.Sprintf("c%d reaches %s", i, address), func() bool { return reaches(from, address) })
			sendLargest(t, from, sandboxes[1-i], address)
		}
	}
	wire.wantEncrypted(t, secret)
	for i, w := range wire {
		if fragment := w.Find(isFragment); fragment != nil {
			t.Errorf("host %d got a packet in pieces: the MTU of containers is too large: %x", i, fragment)
		}
	}
	for _, sb := range sandboxes {
		fixture.OK(t, sb.Delete())
	}
	fixture.OK(t, web.Delete())
	for i, c := range hosts {
		fixture.Eventually(t, fmt.Sprintf("host %d has no network web", i), func() bool { _, err := c.NetworkByName("web"); return err != nil })
		fixture.OK(t, fixture.Must[libnetwork.Network](t)(c.NetworkByName("docker_gwbridge6")).Delete())
		if left := fixture.Run(t, h.Each[i].Host, "ip", "-6", "route", "show", "type", "unreachable"); left != "" {
			t.Errorf("host %d still refuses packets: %s", i, left)
		}
	}
	h.WantEmpty()
}

// TestForgedEncryptedFrame: a machine on the wire cannot send into an encrypted network, even with the addresses by
// which its hosts reach each other encrypted.
func TestForgedEncryptedFrame(t *testing.T) {
	kerneltest.NeedWireGuard(t)
	h := fixture.NewHosts(t, 2)
	h.Etcd = storeserver.Etcd(t, nil)
	addresses := h.Underlay()
	near, far := h.Open(0, config.OptionDiscoveryAddress(addresses[0])), h.Open(1, config.OptionDiscoveryAddress(addresses[1]))
	web := fixture.Must[libnetwork.Network](t)(near.NewNetwork("overlay", "web", "", encrypted()))
	sb, victim := fixture.Place(t, near, web, "victim")
	other, member := fixture.Place(t, far, h.Network(far, "web"), "member")
	fixture.Eventually(t, "the hosts know each other", func() bool { return reaches(other, fixture.Address(victim)) })

	tunnel := func(i int) (shown string, local netip.Addr) {
		shown = fixture.Run(t, h.Each[i].Host, "ip", "-d", "link", "show", "vx-"+web.ID()[:12])
		_, after, _ := strings.Cut(fixture.Run(t, h.Each[i].Host, "ip", "-6", "-o", "address", "show", "dev", encryptingLinks(t, h.Each[i].Host)[0]), " inet6 ")
		text, _, _ := strings.Cut(after, "/")
		return shown, fixture.Must[netip.Addr](t)(netip.ParseAddr(text))
	}
	shown, to := tunnel(0)
	_, from := tunnel(1)
	id := fixture.Must[int](t)(strconv.Atoi(fixture.Must[string](t)(tunnelID(shown))))
	inside, wire, target := kerneltest.NewTap(t, sb.Key(), "eth0"), kerneltest.NewTap(t, h.Each[1].Host, "phys0"), kerneltest.NewTap(t, h.Each[0].Host, "phys0")
	forge := func(text string) string {
		var source netstate.MAC
		copy(source[:], member.Info().Iface().MacAddress())
		frame := kerneltest.Frame(inside.MAC, source, kerneltest.Datagram(netip.AddrPortFrom(fixture.Address(member), 7), netip.AddrPortFrom(fixture.Address(victim), 7), text))
		head := binary.BigEndian.AppendUint32([]byte{1 << 3, 0, 0, 0}, uint32(id)<<8) // RFC 7348 section 5
		return string(append(head, frame...))
	}
	port := netip.AddrPortFrom(to, 4788)
	send := func(text string) {
		wire.Send(kerneltest.Frame(target.MAC, wire.MAC, kerneltest.Datagram(netip.AddrPortFrom(from, 5000), port, forge(text))))
	}
	// program is one on the other host, which any of its users may run.
	program := func(text string) {
		fixture.OK(t, kerneltest.Do(h.Each[1].Host, func() error {
			conn, err := net.Dial("udp", port.String())
			if err != nil {
				return err
			}
			_, err = conn.Write([]byte(forge(text)))
			if errors.Is(err, syscall.EPERM) { // which says that the packet filter drops it
				err = nil
			}
			return errors.Join(err, conn.Close())
		}))
	}
	send("forged")
	program("made by a program")
	fixture.Eventually(t, "the forged frame comes to the host", func() bool { return target.Saw("forged") })
	fixture.Ping(t, other, fixture.Address(victim)) // behind it
	for _, text := range []string{"forged", "made by a program"} {
		if inside.Saw(text) {
			t.Errorf("a frame is in the container that was %s", text)
		}
	}
	host := func() error { return kerneltest.PingWithin(h.Each[1].Host, to, 300*time.Millisecond) }
	if err := host(); err == nil {
		t.Error("one host reaches the other itself by the link that encrypts")
	}
	near.Stop() // which would put the rules back
	far.Stop()
	deleteGuard(t, h.Each[0].Host)
	deleteGuard(t, h.Each[1].Host)
	fixture.Eventually(t, "without the rules the frame arrives", func() bool { send("unhindered"); return inside.Saw("unhindered") })
	fixture.Eventually(t, "so does that of a program", func() bool { program("by a program unhindered"); return inside.Saw("by a program unhindered") })
	fixture.Eventually(t, "and the host answers", func() bool { return host() == nil })
	near, far = h.Open(0, config.OptionDiscoveryAddress(addresses[0])), h.Open(1, config.OptionDiscoveryAddress(addresses[1]))
	fixture.OK(t, fixture.Must[libnetwork.Sandbox](t)(far.SandboxByID(other.ID())).Delete())
	fixture.OK(t, fixture.Must[libnetwork.Sandbox](t)(near.SandboxByID(sb.ID())).Delete())
	fixture.OK(t, fixture.Must[libnetwork.Network](t)(near.NetworkByName("web")).Delete())
}

// withKernel makes a controller on a scratch host open the kernel with these options.
func withKernel(t *testing.T, s fixture.Scratch, options kernel.Options) config.Option {
	options.HostNamespace, options.Instance, options.WireGuard = s.Host, "lacking", registry.Encryption()
	host := fixture.Must[kernel.Host](t)(kernel.Open(options))
	return func(c *config.Config) { c.Daemon.DriverCfg[substitute.Key] = substitute.Machine{Host: host} }
}

// TestNobodyEncrypts: a host without WireGuard refuses an encrypted network, says what to do, and keeps nothing of it.
func TestNobodyEncrypts(t *testing.T) {
	h := fixture.NewHosts(t, 1)
	h.Etcd = storeserver.Etcd(t, nil)
	c := h.Open(0, config.OptionDiscoveryAddress(h.Underlay()[0]), withKernel(t, h.Each[0], kernel.Options{NoKernelWireGuard: true}))
	path := os.Getenv("PATH")
	t.Setenv("PATH", "") // dnet-wireguard may be installed
	_, err := c.NewNetwork("overlay", "web", "", encrypted())
	t.Setenv("PATH", path)
	if !errors.Is(err, engine.Unsupported) {
		t.Errorf("error %v, want unsupported", err)
	}
	for _, says := range []string{"CONFIG_WIREGUARD", "dnet-wireguard", "encrypted=false"} {
		if !strings.Contains(fmt.Sprint(err), says) {
			t.Errorf("the error is %q, without %q", err, says)
		}
	}
	h.WantEmpty()
}
