package dns_test

import (
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// The host sends no query for a container whose own firewall or VPN route stops it, and still does when the container has no route.
func TestHostDoesNotBypassKillSwitch(t *testing.T) {
	l := fixture.NewLAN(t)
	var seen sync.Map
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, question *dns.Msg) {
		seen.Store(question.Question[0].Name, true)
		rr, _ := dns.NewRR(question.Question[0].Name + " 60 IN A 203.0.113.9")
		answer := new(dns.Msg).SetReply(question)
		answer.Answer = []dns.RR{rr}
		_ = w.WriteMsg(answer)
	})
	for address, namespace := range map[string]string{kerneltest.NeighborIPv4: l.Neighbor, kerneltest.NeighborIPv6: l.Neighbor, "127.0.0.53": l.Host} {
		var packets net.PacketConn
		fixture.OK(t, kerneltest.Do(namespace, func() (err error) {
			packets, err = net.ListenPacket("udp", net.JoinHostPort(address, "53"))
			return err
		}))
		server := &dns.Server{PacketConn: packets, Handler: handler}
		go func() { _ = server.ActivateAndServe() }()
		defer server.Shutdown() //nolint:errcheck // nothing is left to be answered
	}
	const (
		killSwitch = `nft 'table inet vpn { chain out { type filter hook output priority 0; policy drop; oifname "lo" accept; }; }'`
		// The tunnel is an empty bridge, and its routes are in a table of their own, as with wg-quick.
		tunnel       = "ip link add tun0 up type bridge; ip route add default dev tun0 table 7; ip rule add table 7; ip -6 route add default dev tun0 table 7; ip -6 rule add table 7"
		otherNetwork = "ip link add net1 up type veth peer net2; ip link set net2 up; ip route replace default dev net1"
		blackhole    = "ip route replace blackhole default"
		noRoute      = "ip route del default"
	)
	c := l.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "front", "", libnetwork.NetworkOptionEnableIPv6(true)))
	for i, test := range []struct {
		servers, script string
		resolves        bool
	}{
		{kerneltest.NeighborIPv4, killSwitch, false},
		{kerneltest.NeighborIPv4, tunnel, false},
		{kerneltest.NeighborIPv4, noRoute, true},
		{kerneltest.NeighborIPv6, killSwitch, false},
		{kerneltest.NeighborIPv6, "ip -6 route flush default", true},
		{"127.0.0.53 " + kerneltest.NeighborIPv4, killSwitch, false},
		{"127.0.0.53", killSwitch, false},
		{"127.0.0.53", tunnel, false},
		{"127.0.0.53", blackhole, false},
		{"127.0.0.53", noRoute, true},
		{"127.0.0.53", otherNetwork, true},
	} {
		name, origin := fmt.Sprint("client", i), t.TempDir()+"/resolv.conf"
		fixture.OK(t, os.WriteFile(origin, []byte("nameserver "+strings.ReplaceAll(test.servers, " ", "\nnameserver ")+"\n"), 0o600))
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name, libnetwork.OptionOriginResolvConfPath(origin)))
		fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint(name)).Join(sb))
		wantNames(t, sb, dns.TypeA, map[string]string{name + ".before.example": "203.0.113.9"})
		fixture.Run(t, sb.Key(), "sh", "-ec", test.script)
		secret := name + ".secret.example."
		answer := fixture.Must[*dns.Msg](t)(fixture.Query(sb.Key(), "udp", secret, dns.TypeA))
		if _, sent := seen.Load(secret); sent != test.resolves || (answer.Rcode == dns.RcodeSuccess) != test.resolves {
			t.Errorf("%s after %q: %s, and the server saw the query: %t; want %t", test.servers, test.script, dns.RcodeToString[answer.Rcode], sent, test.resolves)
		}
	}
	fixture.Empty(t, c)
}
