package engine_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// dualStack creates a network with IPv4 and IPv6.
func dualStack(t testing.TB, e *engine.Engine, name string) *engine.Network {
	return fixture.Must[*engine.Network](t)(e.EnsureNetwork(t.Context(), name, engine.WithIPv6()))
}

// tellClients answers each TCP connection and each datagram with the client's IP address.
func tellClients(t testing.TB, listener net.Listener, packets net.PacketConn) {
	hostOf := func(client net.Addr) []byte {
		return []byte(netip.MustParseAddrPort(client.String()).Addr().Unmap().WithZone("").String())
	}

	var servers sync.WaitGroup
	t.Cleanup(func() {
		_, _ = listener.Close(), packets.Close()
		servers.Wait()
	})

	servers.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_, _ = conn.Write(hostOf(conn.RemoteAddr()))
			_ = conn.Close()
		}
	})
	servers.Go(func() {
		for _, client, err := packets.ReadFrom(make([]byte, 1)); err == nil; _, client, err = packets.ReadFrom(make([]byte, 1)) {
			_, _ = packets.WriteTo(hostOf(client), client)
		}
	})
}

// serveIn runs tellClients on port 80 of a container.
func serveIn(t testing.TB, c *engine.Container) {
	listener := fixture.Must[net.Listener](t)(c.Listen(t.Context(), "tcp", ":80"))
	tellClients(t, listener, fixture.Must[net.PacketConn](t)(c.ListenPacket(t.Context(), "udp", ":80")))
}

type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// askSource returns the address from which a server of tellClients sees the connection.
func askSource(ctx context.Context, dial dialFunc, network, address string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, kerneltest.Limit)
	defer cancel()

	conn, err := dial(ctx, network, address)
	if err != nil {
		return "", err
	}
	defer conn.Close() //nolint:errcheck // only read
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	if strings.HasPrefix(network, "udp") {
		_, _ = conn.Write([]byte{0})
	}
	answer := make([]byte, 100)
	n, err := conn.Read(answer)
	return string(answer[:n]), err
}

func wantSource(t *testing.T, dial dialFunc, network, address string, want any) {
	t.Helper()
	if got, err := askSource(t.Context(), dial, network, address); err != nil || got != fmt.Sprint(want) {
		t.Errorf("%s %s: the server saw %q (%v), want %v", network, address, got, err, want)
	}
}

func TestDialAndListen(t *testing.T) {
	e := open(t, newConfig(t))
	shop := dualStack(t, e, "shop")
	server := addContainer(t, e, "server", engine.WithNetwork(shop, engine.WithService("web")))
	serveIn(t, server)

	search := func(draft *engine.ContainerDraft) error { draft.Sandbox.DNSSearch = []string{"shop"}; return nil }
	client := addContainer(t, e, "client", engine.WithNetwork(shop), search,
		engine.WithHost("listed", server.Addresses()[0].String()),
		engine.WithHost("half-dead", "172.31.255.254"), engine.WithHost("half-dead", server.Addresses()[1].String()))
	four, six := client.Addresses()[0], client.Addresses()[1]

	for _, protocol := range []string{"tcp", "udp"} {
		for _, name := range []string{"server", "SERVER.", "web"} {
			wantSource(t, client.DialContext, protocol, name+":80", four)
			wantSource(t, client.DialContext, protocol+"4", name+":80", four)
			wantSource(t, client.DialContext, protocol+"6", name+":80", six)
		}
		wantSource(t, client.DialContext, protocol, "listed:80", four)
		wantSource(t, client.DialContext, protocol, netip.AddrPortFrom(server.Addresses()[1], 80).String(), six)
		wantSource(t, server.DialContext, protocol, "localhost:80", "127.0.0.1")
		wantSource(t, server.DialContext, protocol+"6", ":80", "::1")
	}
	wantSource(t, client.DialContext, "tcp", "half-dead:80", six)

	fixture.Run(t, server.Namespace(), "ip", "address", "add", "fe80::80/64", "dev", "lo", "nodad")
	wantSource(t, server.DialContext, "tcp", "[fe80::80%lo]:80", "fe80::80")

	if _, err := client.DialContext(t.Context(), "tcp", "server:81"); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a closed port: got %v", err)
	}
	if _, err := server.Listen(t.Context(), "tcp4", "server:80"); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("a port in use: got %v", err)
	}
}

func TestDialInGivenNamespace(t *testing.T) {
	e := open(t, newConfig(t))
	shop := dualStack(t, e, "shop")
	serveIn(t, addContainer(t, e, "server", engine.WithNetwork(shop)))

	client := addContainer(t, e, "client", engine.WithNetwork(shop), engine.WithNamespace(kerneltest.NewNamespace(t)))
	wantSource(t, client.DialContext, "tcp", "server:80", client.Addresses()[0])
}

func TestDialNeverUsesTheHost(t *testing.T) {
	ctx, e := t.Context(), open(t, newConfig(t))
	own := fixture.Must[net.Listener](t)(net.Listen("tcp", "127.0.0.1:0"))
	defer own.Close() //nolint:errcheck // never used

	deleted := addContainer(t, e, "deleted")
	fixture.OK(t, deleted.Delete(ctx))
	replaced := addContainer(t, e, "replaced")
	addContainer(t, e, "replaced", engine.Replace())

	for c, want := range map[*engine.Container]error{
		addContainer(t, e, "alone"):                            syscall.ECONNREFUSED,
		addContainer(t, e, "awaited", engine.AwaitNamespace()): engine.Forbidden,
		deleted:  engine.NotFound,
		replaced: engine.NotFound,
	} {
		if _, err := c.DialContext(ctx, "tcp", own.Addr().String()); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", c.ID(), err, want)
		}
	}

	_, listenErr := deleted.Listen(ctx, "tcp", ":80")
	_, packetErr := deleted.ListenPacket(ctx, "udp", ":80")
	if !errors.Is(listenErr, engine.NotFound) || !errors.Is(packetErr, engine.NotFound) {
		t.Errorf("listening after Delete: got %v and %v", listenErr, packetErr)
	}
}

func TestDialRejectsBadInput(t *testing.T) {
	c := addContainer(t, open(t, newConfig(t)), "c")

	for _, bad := range [][3]string{
		{"unix", "/run/socket", "unknown network"},
		{"tcp64", ":80", "unknown network"},
		{"tcp", "localhost", "missing port"},
		{"tcp", ":65536", "invalid port"},
		{"tcp4", "[::1]:80", "no suitable address"},
		{"tcp", "a..b:80", "no such host"},
	} {
		_, err := c.DialContext(t.Context(), bad[0], bad[1])
		if _, ok := errors.AsType[*net.OpError](err); !ok || !strings.Contains(err.Error(), bad[2]) {
			t.Errorf("%s %s: got %v, want %s", bad[0], bad[1], err, bad[2])
		}
	}
}

func TestDialObeysPolicies(t *testing.T) {
	ctx, e := t.Context(), open(t, newConfig(t))
	shop := dualStack(t, e, "shop")
	allowed, denied := addContainer(t, e, "allowed", engine.WithNetwork(shop)), addContainer(t, e, "denied", engine.WithNetwork(shop))
	serveIn(t, allowed)
	serveIn(t, denied)

	policy := fixture.Must[engine.Policy](t)(engine.NewEgressPolicy("job", "role=job", allowed.Addresses()[0].String()+":80"))
	fixture.OK(t, e.CreatePolicy(ctx, shop, policy))
	job := addContainer(t, e, "job", engine.WithNetwork(shop, engine.WithEndpointLabel("role", "job")))
	wantSource(t, job.DialContext, "tcp", netip.AddrPortFrom(allowed.Addresses()[0], 80).String(), job.Addresses()[0])

	brief, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	if _, err := job.DialContext(brief, "tcp", netip.AddrPortFrom(denied.Addresses()[0], 80).String()); err == nil {
		t.Error("the job connected to an address that its policy denies")
	}
}

func TestDeleteCutsOpenSockets(t *testing.T) {
	ctx, e := t.Context(), open(t, newConfig(t))
	shop := dualStack(t, e, "shop")
	serveIn(t, addContainer(t, e, "server", engine.WithNetwork(shop)))
	client := addContainer(t, e, "client", engine.WithNetwork(shop))

	conn := fixture.Must[net.Conn](t)(client.DialContext(ctx, "udp", "server:80"))
	defer conn.Close() //nolint:errcheck // nothing is lost
	fixture.OK(t, client.Delete(ctx))

	fixture.Eventually(t, "the socket loses its route", func() bool {
		_, err := io.WriteString(conn, "?")
		return err != nil
	})
}

func countThreads(t *testing.T) int {
	return len(fixture.Must[[]os.DirEntry](t)(os.ReadDir("/proc/self/task")))
}

// TestThousandDials dials from 50 containers at once. Each also waits for as many connections that nobody answers.
func TestThousandDials(t *testing.T) {
	e := open(t, newConfig(t))
	shop := fixture.Must[*engine.Network](t)(e.EnsureNetwork(t.Context(), "shop"))
	server := addContainer(t, e, "server", engine.WithNetwork(shop))
	serveIn(t, server)

	// The server does not forward, so it silently drops what is routed through it.
	fixture.Run(t, server.Namespace(), "sysctl", "-w", "net.ipv4.ip_forward=0")
	const silent = "198.51.100.1"

	var clients []*engine.Container
	for i := range 50 {
		c := addContainer(t, e, fmt.Sprint("client-", i), engine.WithNetwork(shop))
		fixture.Run(t, c.Namespace(), "ip", "route", "add", silent, "via", server.Addresses()[0].String())
		clients = append(clients, c)
	}

	before := countThreads(t)
	unanswered, cancel := context.WithCancel(t.Context())
	var waiting, dials sync.WaitGroup
	for i := range 1000 {
		c := clients[i%len(clients)]
		waiting.Go(func() {
			if _, err := c.DialContext(unanswered, "tcp", silent+":80"); !errors.Is(err, context.Canceled) {
				t.Errorf("an unanswered dial: got %v, want the context's error", err)
			}
		})
		dials.Go(func() { wantSource(t, c.DialContext, "tcp", "server:80", c.Addresses()[0]) })
	}

	dials.Wait()
	added := countThreads(t) - before
	cancel()
	waiting.Wait()

	t.Logf("2,000 dials added %d threads", added)
	if limit := 100 + 4*runtime.NumCPU(); added > limit {
		t.Errorf("the dials added %d threads, want at most %d", added, limit)
	}
}

// BenchmarkGoalDial compares DialContext with net.Dial on a thread that stays in the container, over the same link.
func BenchmarkGoalDial(b *testing.B) {
	e := open(b, newConfig(b))
	shop := dualStack(b, e, "shop")
	server, client := addContainer(b, e, "server", engine.WithNetwork(shop)), addContainer(b, e, "client", engine.WithNetwork(shop))
	serveIn(b, server)
	address := netip.AddrPortFrom(server.Addresses()[0], 80).String()

	measure := func(dial dialFunc, times *[]time.Duration) error {
		for range 100 {
			start := time.Now()
			conn, err := dial(context.Background(), "tcp", address)
			if err != nil {
				return err
			}
			*times = append(*times, time.Since(start))

			_, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}
		return nil
	}

	var inContainer, onThread []time.Duration
	for b.Loop() {
		fixture.OK(b, measure(client.DialContext, &inContainer))
		fixture.OK(b, kerneltest.Do(client.Namespace(), func() error { return measure(new(net.Dialer).DialContext, &onThread) }))
	}

	slices.Sort(inContainer)
	slices.Sort(onThread)
	ours, plain := inContainer[len(inContainer)/2], onThread[len(onThread)/2]
	b.ReportMetric(float64(ours.Microseconds()), "µs/DialContext")
	b.ReportMetric(float64(plain.Microseconds()), "µs/net.Dial")
	b.ReportMetric(float64(ours)/float64(plain), "ratio")
	if 2*ours > 3*plain {
		b.Errorf("DialContext takes %v, and net.Dial %v; the goal is at most 1.5 times as long", ours, plain)
	}
}
