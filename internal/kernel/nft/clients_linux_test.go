package nft_test

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

// stream sends datagrams from the client to the second host's current port, until stop is called or a million are sent.
func (m *mesh) stream(t *testing.T, port *atomic.Uint32) (stop func()) {
	var conn *net.UDPConn
	if err := kerneltest.Do(m.client, func() (err error) { conn, err = net.ListenUDP("udp4", nil); return err }); err != nil {
		t.Fatal(err)
	}
	var sender sync.WaitGroup
	sender.Go(func() {
		for range 1_000_000 {
			if _, err := conn.WriteToUDPAddrPort([]byte{1}, netip.AddrPortFrom(netip.MustParseAddr("192.0.2.2"), uint16(port.Load()))); err != nil {
				return
			}
		}
	})
	stop = func() { _ = conn.Close(); sender.Wait() }
	t.Cleanup(stop)
	return stop
}

// The kernel shows a transaction's rules and hash elements at once, but its intervals only at the end of the commit.
func TestClientFilterHoldsDuringACommit(t *testing.T) {
	for name, mtuStep := range map[string]int{"new elements": 0, "new layout": 1} {
		t.Run(name, func(t *testing.T) {
			m := newMesh(t, 2)
			host := m.hosts[1]
			host.run("nft", `table ip watch {
				counter sent {}
				counter passed {}
				chain in { type filter hook input priority 0; udp dport 9000-9099 drop; }
				chain before { type filter hook forward priority 0; udp dport 80 counter name sent; }
				chain after { type filter hook postrouting priority 300; udp dport 80 counter name passed drop; }
			}`)
			ingress, want := &nft.Ingress{Table: "libnetwork-ingress"}, m.ingress(1)
			var port atomic.Uint32
			port.Store(9000)
			stop := m.stream(t, &port)
			for range 8 {
				next := want.Ports[1]
				next.Port = uint16(port.Add(1))
				want.Ports, want.MTU = append(want.Ports, next), want.MTU-mtuStep
				want.Filters = append(want.Filters, parse(t, fmt.Sprint("filter udp 172.18.0.2:", next.Port))...)
				m.apply(t, 1, ingress, want)
			}
			stop()
			_, _ = kerneltest.Ask(m.client, "udp", "192.0.2.2:9001", silence) // the stream may have had no CPU time
			packets := func(counter string) string {
				return regexp.MustCompile(`packets (\d+)`).FindStringSubmatch(host.run("nft", "list", "counter", "ip", "watch", counter))[1]
			}
			if sent, passed := packets("sent"), packets("passed"); sent == "0" || passed != "0" {
				t.Errorf("%s of %s forbidden packets passed", passed, sent)
			}
		})
	}
}

func TestClientFilterCoversExactlyItsRange(t *testing.T) {
	m := newMesh(t, 2)
	want := m.ingress(1)
	open := map[uint16]bool{8189: true, 8190: false, 8191: false, 8192: false, 8447: false, 8448: false, 8703: false, 8704: false, 8705: true,
		65279: true, 65280: false, 65535: false, 9000: true}
	tcp := want.Ports[0]
	want.Ports = []netstate.IngressPort{}
	for tcp.Port = range open {
		want.Ports = append(want.Ports, tcp)
	}
	for _, target := range []string{"172.18.0.2", "[fd00:18::2]"} {
		want.Filters = append(want.Filters, parse(t, "filter tcp "+target+":8190-8704", "filter tcp "+target+":65280-65535", "filter tcp "+target+":8960-9300")...)
	}
	want.Filters = append(want.Filters, parse(t, "clients tcp 172.18.0.2:8960-9300 from 192.0.2.0/24", "clients tcp [fd00:18::2]:8960-9300 from 2001:db8::/64")...)
	m.apply(t, 1, &nft.Ingress{Table: "libnetwork-ingress"}, want)
	var all sync.WaitGroup
	for port, answers := range open {
		for _, host := range []string{"192.0.2.2", "[2001:db8::2]"} {
			all.Go(func() {
				wait := silence
				if answers {
					wait = kerneltest.Limit
				}
				if _, err := kerneltest.Ask(m.client, "tcp", fmt.Sprint(host, ":", port), wait); (err == nil) != answers {
					t.Errorf("%s:%d: error %v, want an answer: %v", host, port, err, answers)
				}
			})
		}
	}
	all.Wait()
}
