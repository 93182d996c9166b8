package portmap_test

import (
	"io"
	"net"
	"net/netip"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/portmap/proxy"
)

// withDescriptors makes the process have fewer descriptors while fn runs.
func withDescriptors(t *testing.T, most uint64, fn func()) {
	t.Helper()
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	set := func(limit syscall.Rlimit) {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
			t.Fatal(err)
		}
	}
	set(syscall.Rlimit{Cur: most, Max: before.Max})
	defer set(before)
	fn()
}

// TestFlood floods the ports of one container by each protocol and version of IP, and wants
// the ports of another one to answer.
func TestFlood(t *testing.T) {
	var f fixture
	withDescriptors(t, 256, func() { f = newFixture(t) }) // which makes 64 clients
	kerneltest.Serve(t, f.path, "target", 9999)
	publish := func(holder string, port uint16) {
		var groups [][]cnm.PortBinding
		for _, protocol := range []uint8{tcp, udp} {
			b := cnm.PortBinding{Protocol: protocol, Port: 9999, IP: loopback, HostIP: any4, HostPort: port, Proxy: true}
			b6 := b
			b6.HostIP = any6
			groups = append(groups, []cnm.PortBinding{b, b6})
		}
		if err := f.must(t, holder, groups...).Serve(); err != nil {
			t.Fatal(err)
		}
	}
	publish("flooded", 80)
	publish("quiet", 81)
	for _, network := range []string{"tcp", "udp"} {
		for _, host := range []string{"127.0.0.1", "::1"} {
			refused := 0
			for range 100 {
				var conn net.Conn
				err := kerneltest.Do(f.path, func() (err error) {
					conn, err = net.Dial(network, net.JoinHostPort(host, "80"))
					return err
				})
				if err == nil {
					defer conn.Close() //nolint:errcheck // nothing to lose
					if _, err = conn.Write([]byte("?")); err == nil && network == "tcp" {
						_, err = io.ReadAll(conn)
					}
				}
				if err != nil {
					refused++
				}
			}
			if network == "tcp" && refused < 100-64 {
				t.Errorf("%s to %s: %d of 100 connections were refused, with places for 64", network, host, refused)
			}
			for _, asked := range []string{"tcp", "udp"} {
				for _, at := range []string{"127.0.0.1:81", "[::1]:81"} {
					if answer, err := kerneltest.Ask(f.path, asked, at, kerneltest.Limit); err != nil {
						t.Errorf("%s to %s, with a flood by %s to %s: %q, %v", asked, at, network, host, answer, err)
					}
				}
			}
		}
	}
}

// TestDeadPeers: connections to a machine that is gone without a word end.
func TestDeadPeers(t *testing.T) {
	lan := kerneltest.NewLan(t)
	host, err := kernel.Open(kernel.Options{HostNamespace: lan.Host, Instance: "ports"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := host.Close(); err != nil {
			t.Error(err)
		}
	}()
	var target, port net.Listener
	err = kerneltest.Do(lan.Host, func() (err error) {
		if target, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return err
		}
		port, err = net.Listen("tcp", ":80")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	defer target.Close() //nolint:errcheck // nothing to lose
	go func() {
		for {
			conn, err := target.Accept()
			if err != nil {
				return
			}
			defer conn.Close() //nolint:errcheck // the other side closes
		}
	}()
	p := proxy.Start(proxy.Listener{TCP: port.(*net.TCPListener)}, target.Addr().(*net.TCPAddr).AddrPort(), proxy.Options{
		Dial: host.Ports().Dial, KeepAlive: net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 2},
	})
	defer p.Close() //nolint:errcheck // is always nil
	await := func(open int64) {
		t.Helper()
		end := time.Now().Add(30 * time.Second)
		for p.Statistics().Open != open {
			if time.Now().After(end) {
				t.Fatalf("%d connections are open, want %d", p.Statistics().Open, open)
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	for _, address := range []string{kerneltest.HostIPv4, kerneltest.HostIPv6} {
		err := kerneltest.Do(lan.Neighbor, func() error {
			conn, err := net.Dial("tcp", netip.AddrPortFrom(netip.MustParseAddr(address), 80).String())
			if err == nil {
				t.Cleanup(func() { _ = conn.Close() })
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	await(2)
	err = kerneltest.Do(lan.Neighbor, func() error {
		return exec.Command("ip", "link", "set", "eth0", "down").Run()
	})
	if err != nil {
		t.Fatal(err)
	}
	await(0)
}
