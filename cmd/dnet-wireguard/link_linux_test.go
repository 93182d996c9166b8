package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.zx2c4.com/wireguard/conn"
	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/tun"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestMain(m *testing.M) {
	if arguments := os.Getenv(carrierVariable); arguments != "" {
		fmt.Print(runCarrier(arguments))
		return
	}
	kerneltest.Main(m)
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// unknownOffload makes every kernel refuse the offloads, as old ones do.
const unknownOffload = tunnelOffloads | 1<<30

// rejectedTypes returns tunnel types that no kernel accepts, because each has both the IPv4 and the IPv6 bit.
func rejectedTypes() [2]byte { return [2]byte{gsoInTunnel, gsoInTunnel} }

// lossless fails the test if the kernel rejects a packet. TCP would hide that by retransmitting.
type lossless struct {
	*link
	t *testing.T
}

func (l lossless) Write(packets [][]byte, offset int) (int, error) {
	n, err := l.link.Write(packets, offset)
	if errors.Is(err, syscall.EINVAL) {
		l.t.Errorf("the kernel rejected a packet: %v", err)
	}
	return n, err
}

// startHost starts test host 1 or 2, which runs VXLAN inside WireGuard over the given link.
func startHost(t *testing.T, namespace, underlay, peer string, number, mtu int, offloads uintptr, rejected bool) (d *device.Device) {
	t.Helper()
	check(t, kerneltest.Do(namespace, func() error {
		plain, err := tun.CreateTUN("wg", device.DefaultMTU)
		if err != nil {
			return err
		}
		l, err := newLink(plain, offloads)
		if err != nil {
			return err
		}
		if want := offloads != unknownOffload; l.offload != want {
			t.Errorf("offloads are on: %t, want %t", l.offload, want)
		}
		if rejected {
			l.tunnelTypes = rejectedTypes()
		}
		if d, err = newDevice(lossless{l, t}, fragmenting{inNamespace{newFamilies(), namespace}}); err != nil {
			return err
		}
		t.Cleanup(d.Close)
		return configure(d, underlay, peer, number, mtu)
	}))
	return d
}

// configure sets up host 1 or 2 in the calling thread's namespace. Keys are derived from the hosts' numbers.
// Neighbours are static, because ARP gives up sooner than WireGuard repeats a handshake.
func configure(d *device.Device, underlay, peer string, number, mtu int) error {
	other := 3 - number
	own, public := wgtypes.Key{1: byte(number)}, wgtypes.Key{1: byte(other)}.PublicKey()
	err := d.IpcSet(fmt.Sprintf("private_key=%x\nlisten_port=4787\npublic_key=%x\nendpoint=%s\nallowed_ip=fd01::%d/128\n",
		own[:], public[:], net.JoinHostPort(peer, "4787"), other))
	out, scriptErr := exec.Command("sh", "-ec", strings.NewReplacer("OWN", fmt.Sprint(number), "OTHER", fmt.Sprint(other)).Replace(fmt.Sprintf(`
			ip link set %s mtu %d
			ip address add fd01::OWN/64 dev wg nodad; ip link set wg up
			ip link add vx address 02:00:00:00:00:0OWN mtu 1350 multicast off type vxlan id 7 local fd01::OWN remote fd01::OTHER dstport 4788 udp6zerocsumtx udp6zerocsumrx
			sysctl -qw net.ipv6.conf.vx.addr_gen_mode=1
			ip address add 10.0.0.OWN/24 dev vx; ip address add fd02::OWN/64 dev vx nodad; ip link set vx up
			ip neighbour add 10.0.0.OTHER dev vx lladdr 02:00:00:00:00:0OTHER; ip neighbour add fd02::OTHER dev vx lladdr 02:00:00:00:00:0OTHER`, underlay, mtu))).CombinedOutput()
	if scriptErr != nil {
		return fmt.Errorf("%w: %s", scriptErr, out)
	}
	return errors.Join(err, d.Up())
}

// inNamespace opens the sockets in a namespace, whichever goroutine asks.
type inNamespace struct {
	conn.Bind
	namespace string
}

func (b inNamespace) Open(port uint16) (receivers []conn.ReceiveFunc, actual uint16, err error) {
	err = kerneltest.Do(b.namespace, func() (err error) {
		receivers, actual, err = b.Bind.Open(port)
		return err
	})
	return receivers, actual, err
}

// echo sends data from one namespace to an address in the other, and wants it back.
func echo(t *testing.T, from, to, address string, data []byte) {
	t.Helper()
	var listener net.Listener
	var client net.Conn
	address = net.JoinHostPort(address, "7")
	check(t, kerneltest.Do(to, func() (err error) { listener, err = net.Listen("tcp", address); return err }))
	defer listener.Close() //nolint:errcheck // nothing is written
	check(t, kerneltest.Do(from, func() (err error) { client, err = net.DialTimeout("tcp", address, 2*kerneltest.Limit); return err }))
	server, err := listener.Accept()
	check(t, errors.Join(err, client.SetDeadline(time.Now().Add(4*kerneltest.Limit))))
	var both sync.WaitGroup
	both.Go(func() { _, _ = io.Copy(server, server) })
	both.Go(func() { _, _ = client.Write(data) })
	got := make([]byte, len(data))
	if n, err := io.ReadFull(client, got); err != nil || !bytes.Equal(got, data) {
		t.Errorf("%s: got %d of %d bytes, or others: %v", address, n, len(data), err)
	}
	check(t, errors.Join(client.Close(), server.Close()))
	both.Wait()
}

func TestTransfers(t *testing.T) {
	for name, c := range map[string]struct {
		first, second  uintptr
		mtu            int
		ipv6, rejected bool
	}{
		"offloads":                       {tunnelOffloads, tunnelOffloads, 1500, false, false},
		"no offloads":                    {unknownOffload, unknownOffload, 1500, false, false},
		"a peer without, MTU 1280":       {tunnelOffloads, unknownOffload, 1280, false, false},
		"IPv6 hosts, MTU 1280":           {tunnelOffloads, tunnelOffloads, 1280, true, false},
		"coalesced packets are rejected": {tunnelOffloads, tunnelOffloads, 1500, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			if c.first == tunnelOffloads {
				kerneltest.NeedFeature(t, kerneltest.FeatureTunnelGSO)
			}
			lan, first, second := kerneltest.NewLan(t), kerneltest.HostIPv4, kerneltest.NeighborIPv4
			if c.ipv6 {
				first, second = kerneltest.HostIPv6, kerneltest.NeighborIPv6
			}
			startHost(t, lan.Host, kerneltest.LanLink, second, 1, c.mtu, c.first, false)
			startHost(t, lan.Neighbor, "eth0", first, 2, c.mtu, c.second, c.rejected)
			for _, address := range []string{"10.0.0.2", "fd02::2"} {
				echo(t, lan.Host, lan.Neighbor, address, random(kerneltest.Count(1<<18, 1<<24)))
			}
		})
	}
}

// acceptsCoalesced writes one coalesced packet to the kernel, and reports whether it could be one that the link would write.
//
// Debian's Linux 7.3.8 accepts no such packet: it wants the true tunnel type, and also room for an Ethernet header before the outer
// UDP header. The packet must then pass with an IPv6 extension header in that room, which shows that nothing else is wrong with it.
func acceptsCoalesced(t *testing.T, l *link) bool {
	body := l.out[tunnelHeaderSize:]
	for _, tunnelType := range l.tunnelTypes {
		if h, packet, _ := coalesce(body, stream(false, 3, 100), 0, tunnelType); l.send(h, len(packet)) == nil {
			return true
		}
	}
	const nextHeaderAt, room = 6, 16
	h, packet, _ := coalesce(body, stream(false, 3, 100), 0, gsoInTunnel6)
	padding := [room]byte{syscall.IPPROTO_UDP, room/8 - 1, 1, room - 4} // one PadN option (RFC 8200, section 4.2)
	packet = slices.Concat(packet[:outerUDPAt], padding[:], packet[outerUDPAt:])
	packet[nextHeaderAt] = syscall.IPPROTO_DSTOPTS
	resizeIP(packet, 0)
	h.headers, h.checksumStart, h.outerUDP, h.innerIP = h.headers+room, h.checksumStart+room, h.outerUDP+room, h.innerIP+room
	if err := l.send(h, copy(body, packet)); err != nil {
		t.Errorf("the kernel rejects every coalesced packet: %v", err)
	}
	return false
}

// The device's packet counter shows whether the kernel got three segments as one packet or as three.
func TestWriteCoalescesWheneverTheKernelAccepts(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureTunnelGSO)
	check(t, kerneltest.Do(kerneltest.NewLan(t).Host, func() error {
		plain, err := tun.CreateTUN("wg", device.DefaultMTU)
		if err != nil {
			return err
		}
		defer plain.Close() //nolint:errcheck // packets are not buffered
		l, err := newLink(plain, tunnelOffloads)
		if err := errors.Join(err, exec.Command("ip", "link", "set", "wg", "up").Run()); err != nil {
			return err
		}
		accepts, want := acceptsCoalesced(t, l), uint64(1)
		t.Logf("the kernel accepts coalesced packets: %t", accepts)
		write := func(step string, packets uint64) {
			if !accepts {
				packets = 3
			}
			want += packets
			segments := stream(false, 3, 100)
			for i := range segments {
				// Without spare capacity, wireguard-go's own offload coalesces nothing.
				segments[i] = slices.Clip(append(make([]byte, tunnelHeaderSize), segments[i]...))
			}
			_, err := l.Write(segments, tunnelHeaderSize)
			out, showErr := exec.Command("ip", "-json", "-stats", "link", "show", "wg").Output()
			var wg [1]struct {
				Stats64 struct{ RX struct{ Packets uint64 } }
			}
			if err := errors.Join(err, showErr, json.Unmarshal(out, &wg)); err != nil {
				t.Errorf("%s: %v", step, err)
			} else if got := wg[0].Stats64.RX.Packets; got != want {
				t.Errorf("%s: the kernel has received %d packets, want %d", step, got, want)
			}
		}
		write("a new link", 1)
		accepted := l.tunnelTypes[0]
		l.tunnelTypes = rejectedTypes()
		write("both types are rejected", 3)
		l.tunnelTypes[1] = accepted
		write("the first type is rejected", 1)
		if accepts && l.tunnelTypes[0] != accepted {
			t.Errorf("the next packet is tried with type %#x first, want %#x", l.tunnelTypes[0], accepted)
		}
		return nil
	}))
}

func TestRepliesSurviveAnAddressChange(t *testing.T) {
	lan := kerneltest.NewLan(t)
	bind := fragmenting{inNamespace{newFamilies(), lan.Host}}
	receivers, port, err := bind.Open(0)
	check(t, err)
	defer bind.Close() //nolint:errcheck // datagrams are not buffered
	var peer *net.UDPConn
	check(t, kerneltest.Do(lan.Neighbor, func() (err error) { peer, err = net.ListenUDP("udp4", nil); return err }))
	defer peer.Close() //nolint:errcheck // as above
	_, err = peer.WriteToUDP([]byte("request"), &net.UDPAddr{IP: net.ParseIP(kerneltest.HostIPv4), Port: int(port)})
	check(t, err)

	buffers, from := make([][]byte, bind.BatchSize()), make([]conn.Endpoint, bind.BatchSize())
	for i := range buffers {
		buffers[i] = make([]byte, 100)
	}
	_, err = receivers[0](buffers, make([]int, len(buffers)), from)
	check(t, err)
	check(t, kerneltest.Do(lan.Host, func() error {
		return exec.Command("sh", "-ec", `ip -4 address flush dev $0; ip address add 192.0.2.9/24 dev $0`, kerneltest.LanLink).Run()
	}))
	check(t, errors.Join(bind.Send([][]byte{[]byte("reply")}, from[0]), peer.SetDeadline(time.Now().Add(kerneltest.Limit))))
	if _, sender, err := peer.ReadFromUDP(buffers[0]); err != nil || sender.IP.String() != "192.0.2.9" {
		t.Errorf("reply from %v: %v", sender, err)
	}
}
