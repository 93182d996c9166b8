package bridge_test

import (
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/types"
)

// A router that repeats an old segment, or a slow reader on a fast line: a segment outside of
// the window does not end a connection of a container, whichever side began it.
func TestSegmentOutsideOfTheWindow(t *testing.T) {
	for _, b := range []backend{{name: config.FirewallNFTables, bridged: false}, {name: config.FirewallIPTables, bridged: false}} {
		l := fixture.NewLAN(t)
		c := l.Open(t, config.OptionFirewallBackend(b.name))
		n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "n", "", libnetwork.NetworkOptionEnableIPv6(true)))
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("c", libnetwork.OptionPortMapping([]types.PortBinding{fixture.TCP(99, 8099), fixture.TCP(98, 8098)})))
		fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("c")).Join(sb))
		outside := kerneltest.NewTap(t, l.Neighbor, "eth0")
		host := kerneltest.NewTap(t, l.Host, kerneltest.LanLink).MAC
		// Use a new port for each case. A closed listener can stay open for a moment in a child process that another test
		// has just forked.
		for _, try := range []struct{ name, server, client, listen, dial string }{
			{"to the LAN, IPv4", l.Neighbor, sb.Key(), "0.0.0.0:99", kerneltest.NeighborIPv4 + ":99"},
			{"to the LAN, IPv6", l.Neighbor, sb.Key(), "[::]:98", "[" + kerneltest.NeighborIPv6 + "]:98"},
			{"to a published port, IPv4", sb.Key(), l.Neighbor, "0.0.0.0:99", kerneltest.HostIPv4 + ":8099"},
			{"to a published port, IPv6", sb.Key(), l.Neighbor, "[::]:98", "[" + kerneltest.HostIPv6 + "]:8098"},
		} {
			server, client := connection(t, try.server, try.client, try.listen, try.dial)
			inside := client
			if try.client == l.Neighbor {
				inside = server
			}
			name := b.name + ": " + try.name
			fixture.Must[int](t)(io.WriteString(inside, name))
			fixture.Eventually(t, name+" arrives", func() bool { return outside.Saw(name) })
			to, from, sequence, acknowledge := kerneltest.Next(outside.Frame(name))
			const farAhead = 2_000_000 // bytes
			for range 3 {
				outside.Send(kerneltest.Frame(host, outside.MAC, kerneltest.Segment(from, to, sequence+farAhead, acknowledge, kerneltest.PSH|kerneltest.ACK, "late")))
			}
			for _, way := range [][2]net.Conn{{server, client}, {client, server}} {
				fixture.Must[int](t)(io.WriteString(way[0], "more"))
				fixture.OK(t, way[1].SetReadDeadline(time.Now().Add(kerneltest.Limit)))
				buffer := make([]byte, len(name))
				if _, err := io.ReadAtLeast(way[1], buffer, len("more")); err != nil {
					t.Errorf("%s: after a segment outside of the window: %v", name, err)
				}
			}
		}
		fixture.Empty(t, c)
	}
}

// connection returns both ends of a TCP connection, which close with the test.
func connection(t *testing.T, server, client, listen, dial string) (accepted, dialled net.Conn) {
	t.Helper()
	var listener net.Listener
	fixture.OK(t, kerneltest.Do(server, func() (err error) { listener, err = net.Listen("tcp", listen); return err }))
	defer listener.Close() //nolint:errcheck // it has done its work
	fixture.OK(t, kerneltest.Do(client, func() (err error) { dialled, err = net.DialTimeout("tcp", dial, kerneltest.Limit); return err }))
	accepted = fixture.Must[net.Conn](t)(listener.Accept())
	t.Cleanup(func() { _, _ = accepted.Close(), dialled.Close() })
	return accepted, dialled
}

// A host with two uplinks routes by the address that it sends from. A published port answers
// by the uplink that it was asked by, as the host's own servers do.
func TestPublishedPortAnswersByTheUplinkAsked(t *testing.T) {
	const far4, far6 = "203.0.113.9", "2001:db8:9::9"
	for _, b := range []string{config.FirewallNFTables, config.FirewallIPTables} {
		l := fixture.NewLAN(t)
		second := l.Uplink(t, "lan1", []string{"198.18.0.1", "2001:db8:5::1"}, []string{"198.18.0.2", "2001:db8:5::2"})
		l.Route(t, "", "0.0.0.0/0", kerneltest.NeighborIPv4, kerneltest.LanLink)
		l.Route(t, "", "::/0", kerneltest.NeighborIPv6, kerneltest.LanLink)
		for _, line := range [][]string{
			{l.Host, "-4", "route", "add", "default", "via", "198.18.0.2", "table", "100"},
			{l.Host, "-6", "route", "add", "default", "via", "2001:db8:5::2", "table", "100"},
			{l.Host, "-4", "rule", "add", "from", "198.18.0.1", "lookup", "100"},
			{l.Host, "-6", "rule", "add", "from", "2001:db8:5::1", "lookup", "100"},
			{second, "-4", "addr", "add", far4 + "/32", "dev", "lo"},
			{second, "-6", "addr", "add", far6 + "/128", "dev", "lo"},
		} {
			fixture.OK(t, kerneltest.Do(line[0], func() error { return exec.Command("ip", line[1:]...).Run() }))
		}
		c := l.Open(t, config.OptionFirewallBackend(b))
		n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "n", "", libnetwork.NetworkOptionEnableIPv6(true)))
		fixture.Published(t, c, n, "web", fixture.TCP(80, 8080), fixture.UDP(80, 8080))
		for _, address := range [][2]string{{far4, "198.18.0.1"}, {far6, "2001:db8:5::1"}} {
			from := net.TCPAddr{IP: net.ParseIP(address[0])}
			var answer []byte
			err := kerneltest.Do(second, func() error {
				dialer := net.Dialer{LocalAddr: &from, Timeout: kerneltest.Limit}
				conn, err := dialer.Dial("tcp", netip.AddrPortFrom(netip.MustParseAddr(address[1]), 8080).String())
				if err != nil {
					return err
				}
				defer conn.Close() //nolint:errcheck // all was read
				answer, err = io.ReadAll(conn)
				return err
			})
			if want := "web " + address[0]; err != nil || string(answer) != want {
				t.Errorf("%s: %s asks %s: %q, %v; want %q", b, address[0], address[1], answer, err, want)
			}
		}
		fixture.Empty(t, c)
	}
}

// A container in two networks is reached by the one that has not its default route, on a host
// that drops what comes by another link than the one back (rp_filter).
func TestPublishedByTheOtherNetwork(t *testing.T) {
	l := fixture.NewLAN(t)
	fixture.OK(t, kerneltest.Do(l.Host, func() error {
		return os.WriteFile("/proc/thread-self/root/proc/sys/net/ipv4/conf/all/rp_filter", []byte("1"), 0)
	}))
	c := l.Open(t)
	first := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "a", "", libnetwork.NetworkOptionEnableIPv6(true)))
	second := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "b", "", libnetwork.NetworkOptionEnableIPv6(true)))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("c"))
	one := fixture.Must[libnetwork.Endpoint](t)(first.CreateEndpoint("one"))
	fixture.OK(t, one.Join(sb, libnetwork.JoinOptionPriority(10)))
	ports := libnetwork.CreateOptionPortMapping([]types.PortBinding{fixture.TCP(80, 8080)})
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(second.CreateEndpoint("two", ports)).Join(sb))
	kerneltest.Serve(t, sb.Key(), "c", 80)
	fixture.WantAnswer(t, l.Neighbor, "tcp", kerneltest.HostIPv4+":8080", "c "+kerneltest.NeighborIPv4)
	fixture.WantAnswer(t, l.Neighbor, "tcp", "["+kerneltest.HostIPv6+"]:8080", "c "+kerneltest.NeighborIPv6)
	fixture.Empty(t, c)
}
