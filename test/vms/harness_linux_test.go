package vms

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/guest/vm"
)

const (
	// silence is how long an answer is awaited that must not come.
	silence = 300 * time.Millisecond
	// bootLimit is how long an emulated guest may take to start on a busy machine.
	bootLimit = 10 * time.Minute
)

func TestMain(m *testing.M) {
	if kerneltest.Count(0, 1) == 1 && os.Geteuid() == 0 {
		if err := vm.Download(context.Background(), vm.RecentKernel); err != nil {
			log.Fatal(err)
		}
	}
	kerneltest.Main(m)
}

// build compiles a static program into the run's temporary directory.
func build(source string) (program string, _ error) {
	folder, err := os.MkdirTemp("", "program")
	if err != nil {
		return "", err
	}

	program = filepath.Join(folder, "program")
	command := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, source)
	command.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := command.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	return program, nil
}

var buildAgent = sync.OnceValues(func() (string, error) { return build("./testdata/agent") })

// site is a host on a LAN. Its neighbour is a DNS server that resolves the names below "test" to the remote machine.
type site struct {
	*kerneltest.Lan
	config engine.Config
	engine *engine.Engine
}

func newSite(t testing.TB) *site {
	kerneltest.RequireRoot(t)
	s := &site{Lan: kerneltest.NewLan(t)}
	kerneltest.Serve(t, s.Remote, "remote", 90)
	serveDNS(t, s.Neighbor)

	s.config = newConfig(t, s.Host)
	s.open(t)
	return s
}

func newConfig(t testing.TB, host string) engine.Config {
	return engine.Config{DataDir: t.TempDir(), ExecRoot: fixture.RunFolder(t), HostNamespace: host, Log: slog.New(slog.DiscardHandler)}
}

func (s *site) open(t testing.TB) {
	s.engine = fixture.Must[*engine.Engine](t)(engine.Open(t.Context(), s.config))
	opened := s.engine
	t.Cleanup(func() {
		if opened != s.engine { // the test has restarted the engine
			return
		}
		for _, c := range opened.Containers() {
			fixture.OK(t, c.Delete(context.Background()))
		}
		opened.Close()
	})
}

func (s *site) network(t testing.TB, name string, options ...engine.NetworkOption) *engine.Network {
	return fixture.Must[*engine.Network](t)(s.engine.EnsureNetwork(t.Context(), name, options...))
}

func (s *site) add(t testing.TB, name string, options ...engine.ContainerOption) *engine.Container {
	options = append(options, engine.WithHostname(name), engine.WithDNS(kerneltest.NeighborIPv4))
	return fixture.Must[*engine.Container](t)(s.engine.AddContainer(t.Context(), name, options...))
}

// addServer adds a container that answers on port 90.
func (s *site) addServer(t testing.TB, name string, options ...engine.ContainerOption) *engine.Container {
	c := s.add(t, name, options...)
	kerneltest.Serve(t, c.Namespace(), name, 90)
	return c
}

func serveDNS(t testing.TB, namespace string) {
	var packets net.PacketConn
	fixture.OK(t, kerneltest.Do(namespace, func() (err error) {
		packets, err = net.ListenPacket("udp", kerneltest.NeighborIPv4+":53")
		return err
	}))
	t.Cleanup(func() { _ = packets.Close() })

	server := &dns.Server{PacketConn: packets, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		q, reply := query.Question[0], new(dns.Msg).SetReply(query)
		if q.Qtype == dns.TypeA && strings.HasSuffix(q.Name, ".test.") {
			header := dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 60}
			reply.Answer = []dns.RR{&dns.A{Hdr: header, A: net.ParseIP(kerneltest.RemoteIPv4)}}
		}
		reply.RecursionAvailable = true
		_ = w.WriteMsg(reply)
	})}
	go func() { _ = server.ActivateAndServe() }()
}

// guest is a running agent behind a container's tap.
type guest struct {
	site *site
	name string
	// namespace is the network stack of a guest that is a program.
	namespace string
	console   kerneltest.Log
}

// monitor starts the agent behind a container's tap, with the given kernel command line, until the test ends.
type monitor func(t *testing.T, g *guest, c *engine.Container, settings engine.Guest, commandLine []string)

// start starts a guest, and does not wait for it.
func (s *site) start(t *testing.T, run monitor, c *engine.Container) *guest {
	settings := fixture.Must[engine.Guest](t)(c.Guest())
	commandLine := []string{settings.KernelArg}
	if settings.IPv6.IsValid() {
		commandLine = append(commandLine, fmt.Sprintf("ip6=%s,%s", settings.IPv6, settings.Gateway6))
	}

	g := &guest{site: s, name: c.ID()}
	run(t, g, c, settings, commandLine)
	return g
}

// attach opens a tap as a monitor does, in the calling thread's namespace.
func attach(name string) (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	if err := attachDescriptor(fd, name); err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

func attachDescriptor(fd int, name string) error {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return err
	}

	request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return err
	}
	return unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, unix.TUN_F_CSUM|unix.TUN_F_TSO4|unix.TUN_F_TSO6)
}

// asProgram runs the agent in a new namespace, and copies frames between the tap and that namespace's eth0.
func asProgram(t *testing.T, g *guest, c *engine.Container, settings engine.Guest, commandLine []string) {
	namespace := kerneltest.NewNamespace(t)
	g.namespace = namespace

	var tap, card *os.File
	fixture.OK(t, kerneltest.Do(c.Namespace(), func() (err error) { tap, err = attach(settings.Tap); return err }))
	fixture.OK(t, kerneltest.Do(namespace, func() (err error) { card, err = attach("eth0"); return err }))
	fixture.Run(t, namespace, "ip", "link", "set", "eth0", "address", settings.MAC.String())

	var pumps sync.WaitGroup
	for from, to := range map[*os.File]*os.File{tap: card, card: tap} {
		pumps.Go(func() {
			frame := make([]byte, 1<<17)
			for n, err := from.Read(frame); err == nil; n, err = from.Read(frame) {
				_, _ = to.Write(frame[:n]) // a link that is down drops the frame
			}
		})
	}

	agent := exec.CommandContext(t.Context(), fixture.Must[string](t)(buildAgent()), commandLine...)
	agent.Stderr = &g.console
	fixture.OK(t, kerneltest.Do(namespace, agent.Start))
	t.Cleanup(func() {
		_, _, _ = agent.Wait(), tap.Close(), card.Close()
		pumps.Wait()
	})
}

func image(t *testing.T) (kernel, initrd string) {
	kernel, initrd, err := vm.Image(t.Context(), vm.RecentKernel, fixture.Must[string](t)(buildAgent()))
	fixture.OK(t, err)
	return kernel, initrd
}

// inQEMU runs the agent as the first process of Debian's kernel.
func inQEMU(t *testing.T, g *guest, c *engine.Container, settings engine.Guest, commandLine []string) {
	kernel, shared := image(t)
	initrd := filepath.Join(t.TempDir(), "initrd") // the next guest's image must not overwrite it
	fixture.OK(t, os.WriteFile(initrd, fixture.Must[[]byte](t)(os.ReadFile(shared)), 0o600))

	qemu := c.Command(t.Context(), "qemu-system-x86_64", "-accel", "tcg", "-m", "256", "-nodefaults", "-display", "none", "-no-reboot",
		"-serial", "stdio", "-kernel", kernel, "-initrd", initrd,
		"-append", "console=ttyS0 quiet panic=-1 no_timer_check mitigations=off cryptomgr.notests "+strings.Join(commandLine, " "),
		"-netdev", "tap,id=net,script=no,downscript=no,ifname="+settings.Tap,
		"-device", "virtio-net-pci,romfile=,netdev=net,mac="+settings.MAC.String())
	qemu.Stdout, qemu.Stderr = &g.console, &g.console
	fixture.OK(t, qemu.Start())
	t.Cleanup(func() { _ = qemu.Wait() }) // it reports the kill
}

func (g *guest) container(t *testing.T) *engine.Container {
	return fixture.Must[*engine.Container](t)(g.site.engine.Container(g.name))
}

// clientIn returns an HTTP client that connects from a container.
func clientIn(c *engine.Container) *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: c.DialContext, DisableKeepAlives: true}, Timeout: 2 * kerneltest.Limit}
}

// await waits until the agent answers at the container's address.
func (g *guest) await(t *testing.T) *guest {
	t.Helper()
	c := g.container(t)
	for range kerneltest.Poll(time.Duration(kerneltest.Count(int(kerneltest.Limit), int(bootLimit)))) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		conn, err := c.DialContext(ctx, "tcp", net.JoinHostPort(c.Addresses()[0].String(), "80"))
		cancel()
		if err == nil {
			fixture.OK(t, conn.Close())
			return g
		}
	}

	t.Fatalf("the guest %s does not answer; its console:\n%s", g.name, g.console.String())
	return nil
}

// connect makes the guest connect to a server. It returns what the server sends, followed by the guest's error if there is one.
func (g *guest) connect(t *testing.T, network, address string, limit time.Duration) io.ReadCloser {
	t.Helper()
	c := g.container(t)
	query := url.Values{"network": {network}, "address": {address}, "limit": {fmt.Sprint(int64(limit))}}
	return fixture.Must[*http.Response](t)(clientIn(c).Get(fmt.Sprintf("http://%s/ask?%s", c.Addresses()[0], query.Encode()))).Body //nolint:bodyclose // the caller closes it
}

func (g *guest) ask(t *testing.T, network, address string, limit time.Duration) string {
	t.Helper()
	answer := g.connect(t, network, address, limit)
	defer answer.Close() //nolint:errcheck // only read
	return string(fixture.Must[[]byte](t)(io.ReadAll(answer)))
}

// wantAnswer checks which server the guest reaches, and from which address that server sees the connection.
func (g *guest) wantAnswer(t *testing.T, network, address, server string, source any) {
	t.Helper()
	if got, want := g.ask(t, network, address, kerneltest.Limit), fmt.Sprint(server, " ", fmt.Sprint(source)); got != want {
		t.Errorf("%s asks %s %s: got %q, want %q", g.name, network, address, got, want)
	}
}

// wantError checks that the guest cannot connect, for a reason that contains the given text.
func (g *guest) wantError(t *testing.T, address string, limit time.Duration, reason string) {
	t.Helper()
	if got := g.ask(t, "tcp", address, limit); !strings.HasPrefix(got, "error: ") || !strings.Contains(got, reason) {
		t.Errorf("%s asks %s: got %q, want an error with %q", g.name, address, got, reason)
	}
}

// wantAnswerIn is like wantAnswer, for a connection from a container.
func wantAnswerIn(t *testing.T, c *engine.Container, network, address, server string, source any) {
	t.Helper()
	conn := fixture.Must[net.Conn](t)(c.DialContext(t.Context(), network, address))
	defer conn.Close() //nolint:errcheck // only read

	fixture.OK(t, conn.SetDeadline(time.Now().Add(kerneltest.Limit)))
	if strings.HasPrefix(network, "udp") {
		_, _ = conn.Write([]byte("?"))
	}

	answer := make([]byte, 100)
	n, err := conn.Read(answer)
	if want := fmt.Sprint(server, " ", fmt.Sprint(source)); string(answer[:n]) != want {
		t.Errorf("%s asks %s %s: got %q (%v), want %q", c.ID(), network, address, answer[:n], err, want)
	}
}
