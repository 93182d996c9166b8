package nft_test

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

// rewritten is a test table whose rules differ in each round, but always have the same effect on a datagram.
type rewritten struct {
	// to is the datagram's destination. A neighbouring namespace sends the datagram, unless the destination is a loopback
	// address.
	to string
	// becomes matches the translated datagram. It is empty if the table drops it.
	becomes string
	write   func(round int) (closeSocket func() error, err error)
}

func rewrittenTables() map[string]rewritten {
	ip := netip.MustParseAddr
	backends := func(round int) []netip.Addr { return slices.Repeat([]netip.Addr{ip("10.9.0.2")}, 3-round%3) }
	vips := func(round int) map[netip.Addr][]netip.Addr {
		return map[netip.Addr][]netip.Addr{ip("10.9.0.9"): backends(round)}
	}
	return map[string]rewritten{
		"base chains": {"10.9.0.9", "", nft.SyncMovingDrop},
		"floating": {"192.0.2.1", "", func(round int) (func() error, error) {
			addresses := []netstate.FloatingAddr{{Address: ip("192.0.2.1")}, {Address: ip("192.0.2.7")}}
			return nft.GuardFloating("floating", netstate.Floating{Mask: ingressMask, Addresses: addresses[:1+round%2]})
		}},
		"gateway": {"10.9.0.9", "", func(round int) (func() error, error) {
			return nft.Gateway(netstate.Gateway{Link: "in", Except: backends(round)})
		}},
		"transit": {"10.9.0.9", "", func(round int) (closeSocket func() error, err error) {
			table := nft.Transit{Instance: "test", CloseLater: func(c func() error) { closeSocket = c }}
			_, err = table.Apply([]string{fmt.Sprint("br-", round)}, func() ([]string, error) { return nil, nil })
			return closeSocket, err
		}},
		"mesh": {"192.0.2.1", "ip daddr 10.9.0.2", func(round int) (func() error, error) {
			targets := slices.Repeat([]netip.AddrPort{netip.MustParseAddrPort("10.9.0.2:80")}, 3-round%3)
			return nft.Mesh("mesh", netstate.Mesh{Link: "out", Balancer: true, Ports: []netstate.MeshPort{{Protocol: netstate.UDP, Port: 53, Targets: targets}}})
		}},
		"redirect": {"127.0.0.11", "udp dport 61000-61001", func(round int) (func() error, error) {
			_, closeSocket, err := nft.Redirect{Table: "resolver", Address: ip("127.0.0.11"), Port: 53, UDP: uint16(61000 + round%2), TCP: 61000}.Apply()
			return closeSocket, err
		}},
		"balance": {"10.9.0.9", "ip daddr 10.9.0.2", func(round int) (func() error, error) {
			b := nft.Balance{Table: "vips", Targets: vips(round)}
			if round%4 != 0 {
				b.Was = vips(round - 1)
			}
			_, closeSocket, err := b.Apply()
			return closeSocket, err
		}},
	}
}

// sendDuring sends one datagram after another from a namespace while change runs.
func sendDuring(t testing.TB, namespace string, to netip.AddrPort, change func()) {
	t.Helper()
	var conn *net.UDPConn
	if err := kerneltest.Do(namespace, func() (err error) { conn, err = net.ListenUDP("udp4", nil); return err }); err != nil {
		t.Fatal(err)
	}
	var stop atomic.Bool
	ended := make(chan error)
	go func() {
		var err error
		for sent := 0; sent < 5_000_000 && !stop.Load() && err == nil; sent++ {
			if _, err = conn.WriteToUDPAddrPort([]byte{0}, to); errors.Is(err, syscall.EPERM) { // a local rule dropped it
				err = nil
			}
		}
		ended <- err
	}()
	defer func() {
		stop.Store(true)
		if err := errors.Join(<-ended, conn.Close()); err != nil {
			t.Error(err)
		}
	}()
	change()
}

// While a table is rewritten, every datagram must pass the old rules, the new rules, or both.
func TestRewritesMissNoPacket(t *testing.T) {
	for name, c := range rewrittenTables() {
		t.Run(name, func(t *testing.T) {
			s, client := newScratch(t, nft.Options{}), kerneltest.NewNamespace(t)
			s.run("sh", "-ec", strings.ReplaceAll(`sysctl -qw net.ipv4.ip_forward=1; ip link set lo up
				ip link add name in up type veth peer name eth0 netns NS; ip address add 192.0.2.1/24 dev in
				ip link add name out up type bridge; ip address add 10.9.0.1/24 dev out
				nsenter --net=NS sh -ec 'ip link set eth0 up; ip address add 192.0.2.2/24 dev eth0; ip route add default via 192.0.2.1'`, "NS", client))
			to, slow := netip.MustParseAddr(c.to), ""
			if to.IsLoopback() {
				client = s.namespace
			}
			if name == "base chains" { // so that most commits find a datagram between two hooks
				slow = strings.Repeat("fib daddr type local drop;", 300)
			}
			// Drop every datagram after counting it. It then leaves no conntrack entry, so the NAT chains also see the next
			// datagram.
			s.run("nft", fmt.Sprintf(`table ip watch { counter sent {}; counter passed {}
				chain first { udp dport 53 counter name sent; }
				chain last { ip protocol udp %s counter name passed; ct state new drop; }
				chain a { type filter hook prerouting priority -500; jump first; }
				chain b { type filter hook output priority -500; jump first; }
				chain c { type filter hook forward priority 500; %s }
				chain d { type filter hook input priority 500; jump last; }
				chain e { type filter hook postrouting priority 500; jump last; }; }`, c.becomes, slow))
			write := func(round int) {
				var closeSocket func() error
				if err := kerneltest.Do(s.namespace, func() (err error) { closeSocket, err = c.write(round); return err }); err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = closeSocket() })
			}
			write(0)
			tables := s.run("nft", "--json", "list", "tables")
			sendDuring(t, client, netip.AddrPortFrom(to, 53), func() {
				for round := range kerneltest.Count(6, 240) {
					if round%24 == 3 { // as if another release had written the table
						mark := regexp.MustCompile(`(?s).*table (\S+ \S+) .*chain (layout-\w+)`).FindStringSubmatch(s.run("nft", "list", "chains"))
						s.run("nft", "rename chain", mark[1], mark[2], "layout-other")
					}
					write(round + 1)
				}
			})
			count := func(counter string) string {
				return regexp.MustCompile(`packets (\d+)`).FindStringSubmatch(s.run("nft", "list counter ip watch", counter))[1]
			}
			sent, want := count("sent"), "0"
			if c.becomes != "" {
				want = sent
			}
			if passed := count("passed"); sent == "0" || passed != want {
				t.Errorf("%s of %s datagrams passed, want %s", passed, sent, want)
			}
			if now := s.run("nft", "--json", "list", "tables"); now != tables {
				t.Errorf("a table was replaced:\n%s%s", tables, now)
			}
			if rules := s.run("nft", "list", "ruleset"); strings.Count(rules, "chain layout-") != 1 || strings.Contains(rules, "layout-other") || strings.Contains(rules, "-interim") {
				t.Errorf("chains are left over:\n%s", rules)
			}
		})
	}
}

func TestReplacedTableIsLogged(t *testing.T) {
	s, log := newScratch(t, nft.Options{}), new(kerneltest.Log)
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(log, nil)))
	write := func(round int) (logged bool) {
		err := kerneltest.Do(s.namespace, func() error {
			closeSocket, err := nft.SyncMovingDrop(round)
			if err != nil {
				return err
			}
			return closeSocket()
		})
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(log.String(), "table=moving")
	}
	if write(0) || write(1) {
		t.Errorf("a table that was rewritten is logged: %s", log)
	}
	// Make the rewrite fail: the kernel refuses to delete another layout's marker chain while a rule jumps to it.
	s.run("nft", "table ip moving { chain layout-other {}; chain foreign { jump layout-other; }; }")
	if !write(2) || strings.Contains(s.run("nft", "list", "chains"), "foreign") {
		t.Errorf("want a replaced table and a warning; the log has: %s", log)
	}
}
