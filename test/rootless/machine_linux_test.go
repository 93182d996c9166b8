// Package rootless tests programs that use the engine as an ordinary user. Each test builds a scratch machine as root, and
// runs a program or its own binary there as that user. pasta only ever sees the scratch machine's network.
package rootless

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

const (
	userID = 1000
	// asUserVariable marks the test binary that runs as the ordinary user.
	asUserVariable = "ROOTLESS_TEST_AS_USER"

	remoteServer = kerneltest.RemoteIPv4 + ":90"
	// loopbackServer is a server on the machine that no container may reach.
	loopbackServer = "127.0.0.1:7000"
)

func TestMain(m *testing.M) {
	if os.Getenv(asUserVariable) == "" {
		kerneltest.Main(m)
	}

	if err := engine.Rootless(); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// machine is a scratch machine with an ordinary user. Its name server is on the loopback, as systemd-resolved is, and
// resolves every name to the remote machine.
type machine struct {
	*kerneltest.Lan
	t    *testing.T
	home string
}

func newMachine(t *testing.T) *machine {
	kerneltest.RequireRoot(t)
	m := &machine{Lan: kerneltest.NewLan(t), t: t, home: fixture.Must[string](t)(os.MkdirTemp("/run", "home"))}
	t.Cleanup(func() { fixture.OK(t, os.RemoveAll(m.home)) })
	fixture.OK(t, os.Mkdir(filepath.Join(m.home, "runtime"), 0o700))
	fixture.OK(t, os.Chown(filepath.Join(m.home, "runtime"), userID, userID))
	fixture.OK(t, os.Chown(m.home, userID, userID))

	// These files are private to the test binary's mount namespace.
	fixture.OK(t, os.WriteFile("/etc/resolv.conf", []byte("nameserver 127.0.0.53\n"), 0o644))
	fixture.OK(t, unix.Mount("tun", "/dev/net", "tmpfs", 0, ""))
	t.Cleanup(func() { fixture.OK(t, unix.Unmount("/dev/net", unix.MNT_DETACH)) })
	fixture.OK(t, unix.Mknod("/dev/net/tun", unix.S_IFCHR, int(unix.Mkdev(10, 200))))
	fixture.OK(t, os.Chmod("/dev/net/tun", 0o666))

	m.Route(t, "", "0.0.0.0/0", kerneltest.NeighborIPv4, kerneltest.LanLink)
	m.Route(t, "", "::/0", kerneltest.NeighborIPv6, kerneltest.LanLink)
	fixture.Run(t, m.Host, "ip", "link", "set", "lo", "up")
	kerneltest.Serve(t, m.Remote, "remote", 90)
	t.Cleanup(fixture.Must[func()](t)(kerneltest.StartServer(m.Host, "loopback", loopbackServer)))
	m.serveNames()
	m.serveHTTPS()
	return m
}

func (m *machine) serveNames() {
	var packets net.PacketConn
	fixture.OK(m.t, kerneltest.Do(m.Host, func() (err error) {
		packets, err = net.ListenPacket("udp", "127.0.0.53:53")
		return err
	}))
	m.t.Cleanup(func() { _ = packets.Close() })

	server := &dns.Server{PacketConn: packets, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply := new(dns.Msg).SetReply(query)
		reply.RecursionAvailable = true
		if q := query.Question[0]; q.Qtype == dns.TypeA {
			header := dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: q.Qclass, Ttl: 60}
			reply.Answer = []dns.RR{&dns.A{Hdr: header, A: net.ParseIP(kerneltest.RemoteIPv4)}}
		}
		_ = w.WriteMsg(reply)
	})}
	go func() { _ = server.ActivateAndServe() }()
}

// serveHTTPS serves every site at the remote machine's port 443.
func (m *machine) serveHTTPS() {
	server := &httptest.Server{Config: &http.Server{Handler: http.NotFoundHandler(), ErrorLog: log.New(io.Discard, "", 0)}}
	fixture.OK(m.t, kerneltest.Do(m.Remote, func() (err error) {
		server.Listener, err = net.Listen("tcp", ":443")
		return err
	}))
	server.StartTLS()
	m.t.Cleanup(server.Close)
}

// install copies a program into the user's home directory, and returns the copy's path.
func (m *machine) install(program string) string {
	path := filepath.Join(m.home, filepath.Base(program))
	fixture.OK(m.t, os.WriteFile(path, fixture.Must[[]byte](m.t)(os.ReadFile(program)), 0o755))
	return path
}

// start starts a program as the user. A later variable of environment overrides an earlier one.
func (m *machine) start(environment []string, arguments ...string) (*exec.Cmd, *kerneltest.Log) {
	output := new(kerneltest.Log)
	command := exec.CommandContext(m.t.Context(), arguments[0], arguments[1:]...)
	command.Dir, command.Stdout, command.Stderr = m.home, output, output
	command.Env = append([]string{
		"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=" + m.home, "TMPDIR=" + m.home, "XDG_RUNTIME_DIR=" + m.home + "/runtime",
	}, environment...)
	command.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: userID, Gid: userID}}
	fixture.OK(m.t, kerneltest.Do(m.Host, command.Start))
	return command, output
}

// run runs a program as the user, and checks whether it succeeds and what it prints.
func (m *machine) run(succeeds bool, want, environment []string, arguments ...string) {
	m.t.Helper()

	command, output := m.start(environment, arguments...)
	if err := command.Wait(); (err == nil) != succeeds {
		m.t.Fatalf("%q ended with %v:\n%s", arguments, err, output)
	}
	for _, text := range want {
		if !strings.Contains(output.String(), text) {
			m.t.Errorf("%q does not print %q:\n%s", arguments, text, output)
		}
	}
}

// processes returns the names of the running processes whose environment has the user's home directory. Only root can read
// pasta's environment.
func (m *machine) processes() (names []string) {
	for _, path := range fixture.Must[[]string](m.t)(filepath.Glob("/proc/[0-9]*")) {
		if environment, _ := os.ReadFile(path + "/environ"); strings.Contains(string(environment), "="+m.home+"\x00") {
			name, _ := os.ReadFile(path + "/cmdline")
			names = append(names, strings.ReplaceAll(string(name), "\x00", " "))
		}
	}
	return names
}

func (m *machine) wantNoProcess() {
	m.t.Helper()
	kerneltest.Eventually(m.t, func() error {
		if left := m.processes(); len(left) > 0 {
			return fmt.Errorf("these processes are left: %q", left)
		}
		return nil
	})
}

// asUser runs the body of a test in a rootless program on a new machine.
func asUser(t *testing.T, body func()) {
	if os.Getenv(asUserVariable) != "" {
		body()
		return
	}

	m := newMachine(t)
	m.rerun()
	m.wantNoProcess()
}

// rerun runs the current test again as the user.
func (m *machine) rerun() {
	m.t.Helper()
	m.run(true, []string{"--- PASS: " + m.t.Name()}, []string{asUserVariable + "=1"},
		m.install("/proc/self/exe"), "-test.v", "-test.timeout=3m", "-test.run=^"+m.t.Name()+"$")
}

// open opens an engine with the default directories, and returns it with a network.
func open(t *testing.T, options ...engine.NetworkOption) (*engine.Engine, *engine.Network) {
	e := fixture.Must[*engine.Engine](t)(engine.Open(t.Context(), engine.Config{}))
	t.Cleanup(e.Close)
	return e, fixture.Must[*engine.Network](t)(e.EnsureNetwork(t.Context(), "jobs", options...))
}

func add(t *testing.T, e *engine.Engine, id string, options ...engine.ContainerOption) *engine.Container {
	return fixture.Must[*engine.Container](t)(e.AddContainer(t.Context(), id, options...))
}

type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// ask returns the first message of a server of kerneltest: its name and the client's address.
func ask(t *testing.T, dial dialFunc, network, address string, limit time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	conn, err := dial(ctx, network, address)
	if err != nil {
		return "", err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	if network == "udp" {
		_, _ = conn.Write([]byte("?"))
	}

	answer := make([]byte, 100)
	n, err := conn.Read(answer)
	return strings.TrimSpace(string(answer[:n])), err
}

func wantAnswer(t *testing.T, dial dialFunc, network, address, want string) {
	t.Helper()
	if got, err := ask(t, dial, network, address, kerneltest.Limit); got != want {
		t.Errorf("%s %s answers %q, %v; want %q", network, address, got, err, want)
	}
}

func wantNoAnswer(t *testing.T, dial dialFunc, address string) {
	t.Helper()
	if got, err := ask(t, dial, "tcp", address, time.Second/2); err == nil {
		t.Errorf("%s answers %q", address, got)
	}
}
