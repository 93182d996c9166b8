package dns_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// engineServer is where a stand-in for Docker's DNS server listens, and engineRules are Docker's rules for it.
const (
	engineServer = "127.0.0.11:40000"
	engineRules  = `table ip nat {
		chain output { type nat hook output priority -100; ip daddr 127.0.0.11 meta l4proto { tcp, udp } th dport 53 dnat to 127.0.0.11:40000; }
		chain postrouting { type nat hook postrouting priority 100; ip saddr 127.0.0.11 meta l4proto { tcp, udp } th sport 40000 snat to :53; }
	}`
)

// sharedAddress is a container in which our server and its engine's have the same address. Each answers with its name.
type sharedAddress struct {
	t         *testing.T
	host      kernel.Host
	namespace string
	redirect  netstate.Redirect
	// client is a UDP socket that stays open, as that of nginx's resolver does. Its conntrack entry outlives each mode.
	client net.Conn
	// stop closes our server's sockets.
	stop func()
}

func newSharedAddress(t *testing.T, namespace string) *sharedAddress {
	t.Helper()
	s := &sharedAddress{t: t, namespace: namespace}
	s.host = fixture.Must[kernel.Host](t)(kernel.Open(kernel.Options{HostNamespace: kerneltest.NewNamespace(t), Instance: "intercept"}))
	t.Cleanup(func() { fixture.OK(t, s.host.Close()) })
	fixture.Run(t, namespace, "ip", "link", "set", "lo", "up")
	fixture.Run(t, namespace, "nft", engineRules)
	t.Cleanup(fixture.Must[func()](t)(kerneltest.StartServer(namespace, "engine", engineServer)))
	s.client = openClient(t, s.host, namespace)

	address := netip.MustParseAddrPort(fixture.Embedded)
	packets, streams, err := s.host.Container().ListenAhead(t.Context(), namespace, address.Addr())
	fixture.OK(t, err)
	s.redirect = netstate.RedirectTo(address, packets.LocalAddr(), streams.Addr())
	s.stop = func() { _, _ = packets.Close(), streams.Close() }
	t.Cleanup(s.stop)
	go func() {
		for conn, err := streams.Accept(); err == nil; conn, err = streams.Accept() {
			_, _ = io.WriteString(conn, "dnet")
			_ = conn.Close()
		}
	}()
	go answerAsDnet(packets)
	return s
}

// answerAsDnet replies "dnet" to each datagram, until the socket is closed.
func answerAsDnet(packets net.PacketConn) {
	for _, from, err := packets.ReadFrom(make([]byte, 1)); err == nil; _, from, err = packets.ReadFrom(make([]byte, 1)) {
		_, _ = packets.WriteTo([]byte("dnet"), from)
	}
}

// openClient returns a UDP socket that is connected to a container's name server.
func openClient(t *testing.T, host kernel.Host, namespace string) net.Conn {
	t.Helper()
	client := fixture.Must[net.Conn](t)(host.Container().Dial(t.Context(), namespace, "udp", fixture.Embedded))
	t.Cleanup(func() { fixture.OK(t, client.Close()) })
	return client
}

// wantAnswerOver sends one query over a UDP socket, and checks who answers. A repeated query could leave a second answer
// in the socket, which the next check would read.
func wantAnswerOver(t *testing.T, client net.Conn, name string) {
	t.Helper()
	fixture.OK(t, client.SetDeadline(time.Now().Add(kerneltest.Limit)))
	fixture.Must[int](t)(client.Write([]byte("?")))
	answer := make([]byte, 128)
	size, err := client.Read(answer)
	if got, _, _ := strings.Cut(string(answer[:size]), " "); got != name {
		t.Errorf("a query from %s: %q answers, want %q: %v", client.LocalAddr(), got, name, err)
	}
}

// steer applies a mode, which a repair must then leave alone.
func (s *sharedAddress) steer(mode netstate.RedirectMode) {
	s.t.Helper()
	s.redirect.Mode = mode
	parts := []netstate.Part{{Namespace: s.namespace, Tables: []netstate.Table{s.redirect}}}
	fixture.OK(s.t, s.host.Apply(s.t.Context(), netstate.Diff(nil, parts)))
	if changes, err := s.host.Compare(s.t.Context(), parts, true); err != nil || len(changes) > 0 {
		s.t.Errorf("mode %d: the differences are %q: %v", mode, changes, err)
	}
}

// want checks who answers at an address by UDP and TCP. An empty name is nobody.
func (s *sharedAddress) want(address, name string) {
	s.t.Helper()
	limit := kerneltest.Limit
	if name == "" {
		limit = 200 * time.Millisecond
	}
	for _, network := range []string{"udp", "tcp"} {
		answer, err := kerneltest.Ask(s.namespace, network, address, limit)
		if got, _, _ := strings.Cut(answer, " "); got != name {
			s.t.Errorf("mode %d, %s %s: %q answers, want %q: %v", s.redirect.Mode, network, address, got, name, err)
		}
	}
	if address == fixture.Embedded {
		wantAnswerOver(s.t, s.client, name)
	}
}

// wantEngineBehind checks that our server can pass queries on.
func (s *sharedAddress) wantEngineBehind() {
	s.t.Helper()
	for _, network := range []string{"udp", "tcp"} {
		conn := fixture.Must[net.Conn](s.t)(s.host.Container().DialBehind(s.t.Context(), s.namespace, network, fixture.Embedded))
		fixture.OK(s.t, conn.SetDeadline(time.Now().Add(kerneltest.Limit)))
		if network == "udp" {
			fixture.Must[int](s.t)(conn.Write([]byte("?")))
		}
		answer := make([]byte, len("engine"))
		if size, err := conn.Read(answer); string(answer[:size]) != "engine" {
			s.t.Errorf("a query that we pass on by %s: %q answers: %v", network, answer[:size], err)
		}
		fixture.OK(s.t, conn.Close())
	}
}

// gainAndLosePolicy takes the container through each mode, and ends with our server ahead of the engine's.
func (s *sharedAddress) gainAndLosePolicy() {
	s.t.Helper()
	s.want(fixture.Embedded, "engine")
	for _, mode := range []netstate.RedirectMode{netstate.RedirectAhead, netstate.RedirectExclusive, netstate.RedirectOff, netstate.RedirectExclusive, netstate.RedirectAhead} {
		switch s.steer(mode); mode {
		case netstate.RedirectAhead:
			s.want(fixture.Embedded, "dnet")
			s.wantEngineBehind()
		case netstate.RedirectExclusive:
			s.want(fixture.Embedded, "dnet")
			s.want(engineServer, "")
		case netstate.RedirectOff:
			s.want(fixture.Embedded, "engine")
		}
	}
}

func (s *sharedAddress) usesTProxy() bool {
	return strings.Contains(fixture.Run(s.t, s.namespace, "nft", "list", "ruleset"), "tproxy")
}

// wantEngineAfterOff stops our server, as when a container leaves its last network of ours.
func (s *sharedAddress) wantEngineAfterOff() {
	s.t.Helper()
	s.steer(netstate.RedirectOff)
	s.stop()
	s.want(fixture.Embedded, "engine")
}

func TestInterceptEndsWithOurSockets(t *testing.T) {
	kerneltest.RequireRoot(t)
	s := newSharedAddress(t, kerneltest.NewNamespace(t))
	s.gainAndLosePolicy()
	s.stop()
	s.want(fixture.Embedded, "engine")
}

// statefulFirewall lets a container send to its DNS server, and otherwise accepts only the packets of known connections.
const statefulFirewall = `table inet own {
	chain output { type filter hook output priority 0; policy drop; ct state established accept; ip daddr 127.0.0.11 accept; }
	chain input { type filter hook input priority 0; policy drop; ct state established accept; ip daddr 127.0.0.11 accept; }
}`

func TestInterceptBehindOwnFirewall(t *testing.T) {
	kerneltest.RequireRoot(t)
	s := newSharedAddress(t, kerneltest.NewNamespace(t))
	fixture.Run(t, s.namespace, "nft", statefulFirewall)
	s.gainAndLosePolicy()

	// A restarted engine listens on another port.
	const moved = "40001"
	t.Cleanup(fixture.Must[func()](t)(kerneltest.StartServer(s.namespace, "engine", "127.0.0.11:"+moved)))
	fixture.Run(t, s.namespace, "nft", "delete table ip nat; "+strings.ReplaceAll(engineRules, "40000", moved))
	s.want(fixture.Embedded, "dnet")
	s.stop()
	s.want(fixture.Embedded, "engine")
}

// newUserNamespace returns a network namespace that belongs to a new user namespace. Newer kernels refuse rules that write
// into packets there, so the redirect uses DNAT.
func newUserNamespace(t testing.TB) string {
	t.Helper()
	owner, root := exec.Command("cat"), []syscall.SysProcIDMap{{Size: 1}}
	owner.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET, UidMappings: root, GidMappings: root}
	input := fixture.Must[io.WriteCloser](t)(owner.StdinPipe())
	fixture.OK(t, owner.Start())
	t.Cleanup(func() { _, _ = input.Close(), owner.Wait() })
	return fmt.Sprintf("/proc/%d/ns/net", owner.Process.Pid)
}

// A query from before the redirect leaves a conntrack entry without NAT, which must not apply to the client's next query.
func TestRedirectReachesAnEarlierClient(t *testing.T) {
	kerneltest.RequireRoot(t)
	for name, c := range map[string]struct {
		backend      string
		newNamespace func(testing.TB) string
	}{
		"nftables":       {kernel.NFTables, kerneltest.NewNamespace},
		"user namespace": {kernel.NFTables, newUserNamespace},
		"iptables":       {kernel.IPTablesNFT, kerneltest.NewNamespace},
	} {
		t.Run(name, func(t *testing.T) {
			namespace := c.newNamespace(t)
			host := fixture.Must[kernel.Host](t)(kernel.Open(kernel.Options{HostNamespace: kerneltest.NewNamespace(t), Instance: "redirect", Firewall: kernel.FirewallOptions{Backend: c.backend}}))
			t.Cleanup(func() { fixture.OK(t, host.Close()) })
			fixture.Run(t, namespace, "ip", "link", "set", "lo", "up")
			fixture.Run(t, namespace, "nft", statefulFirewall)
			t.Cleanup(fixture.Must[func()](t)(kerneltest.StartServer(namespace, "other", fixture.Embedded)))
			client := openClient(t, host, namespace)
			wantAnswerOver(t, client, "other")

			packets, streams, err := host.Container().Listen(t.Context(), namespace, netip.MustParseAddrPort(fixture.Embedded))
			fixture.OK(t, err)
			t.Cleanup(func() { _, _ = packets.Close(), streams.Close() })
			go answerAsDnet(packets)
			wantAnswerOver(t, client, "dnet")
		})
	}
}

func TestInterceptInUserNamespace(t *testing.T) {
	kerneltest.RequireRoot(t)
	s, log := newSharedAddress(t, newUserNamespace(t)), new(kerneltest.Log)
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(log, nil)))
	s.gainAndLosePolicy()
	if strings.Contains(log.String(), "table=libnetwork-resolver") {
		t.Errorf("the fallback to DNAT is logged as a replaced table: %s", log)
	}
	t.Log("tproxy:", s.usesTProxy())
	s.wantEngineAfterOff()
}

// A busy container soon reuses a source port whose conntrack entry still exists. A client's query must not follow the entry
// of a query that we passed on, nor the reverse.
func TestInterceptWithReusedSourcePorts(t *testing.T) {
	kerneltest.RequireRoot(t)
	for _, namespace := range []string{kerneltest.NewNamespace(t), newUserNamespace(t)} {
		s := newSharedAddress(t, namespace)
		s.steer(netstate.RedirectAhead)
		fixture.Run(t, namespace, "sh", "-c", "echo 20000 20003 >/proc/sys/net/ipv4/ip_local_port_range")
		ask := func(dial func(context.Context, string, string, string) (net.Conn, error), name string) {
			conn := fixture.Must[net.Conn](t)(dial(t.Context(), namespace, "udp", fixture.Embedded))
			wantAnswerOver(t, conn, name)
			fixture.OK(t, conn.Close())
		}
		for range 20 {
			ask(s.host.Container().Dial, "dnet")
			ask(s.host.Container().DialBehind, "engine")
		}
	}
}

func TestInterceptWithoutTProxy(t *testing.T) {
	kerneltest.NeedEveryKernel(t)
	const settings = "/etc/modprobe.d/no-tproxy.conf" // of the guest
	fixture.OK(t, os.MkdirAll(filepath.Dir(settings), 0o755))
	fixture.OK(t, os.WriteFile(settings, []byte("install nft_tproxy /bin/false\n"), 0o644))
	t.Cleanup(func() { fixture.OK(t, os.Remove(settings)) })
	namespace := kerneltest.NewNamespace(t)
	fixture.Run(t, namespace, "modprobe", "--remove", "nft_tproxy")
	s := newSharedAddress(t, namespace)
	s.gainAndLosePolicy()
	if s.usesTProxy() {
		t.Fatal("the kernel has loaded nft_tproxy")
	}
	s.wantEngineAfterOff()
}
