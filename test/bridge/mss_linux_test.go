package bridge_test

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// TCP must keep working if the uplink's MTU shrinks while a container runs, even though the far end drops longer packets
// without an ICMP error.
func TestMSSFollowsTheUplink(t *testing.T) {
	for _, backend := range []string{config.FirewallNFTables, config.FirewallIPTables} {
		l := fixture.NewLAN(t)
		c := l.Open(t, config.OptionFirewallBackend(backend))
		n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "n", "", libnetwork.NetworkOptionEnableIPv6(true)))
		sb, _ := fixture.Published(t, c, n, "web", fixture.TCP(99, 8099), fixture.TCP(98, 8098))
		fixture.Run(t, l.Host, "ip", "link", "set", kerneltest.LanLink, "mtu", "1400")
		fixture.Run(t, l.Neighbor, "sh", "-ec", `ip link set eth0 mtu 1400
			nft 'table inet silent { chain out { type filter hook output priority 0; icmp type destination-unreachable drop; icmpv6 type packet-too-big drop; }; }'`)
		for _, try := range []struct{ server, client, listen, dial string }{
			{l.Remote, sb.Key(), "0.0.0.0:99", kerneltest.RemoteIPv4 + ":99"},
			{l.Remote, sb.Key(), "[::]:98", "[" + kerneltest.RemoteIPv6 + "]:98"},
			{sb.Key(), l.Remote, "0.0.0.0:99", kerneltest.HostIPv4 + ":8099"},
			{sb.Key(), l.Remote, "[::]:98", "[" + kerneltest.HostIPv6 + "]:8098"},
		} {
			server, client := connection(t, try.server, try.client, try.listen, try.dial)
			if err := errors.Join(sendSegments(server, client), sendSegments(client, server)); err != nil {
				t.Fatalf("%s: connection to %s: %v", backend, try.dial, err)
			}
		}
		fixture.Empty(t, c)
	}
}

// sendSegments sends a few full-size segments. They fit into the socket's buffer, so the write does not block.
func sendSegments(from, to net.Conn) error {
	data := make([]byte, 6000)
	_, err := from.Write(data)
	if err = errors.Join(err, to.SetReadDeadline(time.Now().Add(kerneltest.Limit))); err == nil {
		_, err = io.ReadFull(to, data)
	}
	return err
}
