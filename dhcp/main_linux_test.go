package dhcp_test

import (
	"context"
	"log/slog"
	"net/netip"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	_ "github.com/docker/libnetwork/dhcp"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

// lan is a host whose link eth0 leads to a machine with a DHCP server, in which it is eth0 too.
type lan struct {
	host, far, data, run string
	log                  *kerneltest.Log
}

const (
	farAddress = "198.51.100.1"
	subnet     = "198.51.100.0/24"
)

func newLAN(t testing.TB) *lan {
	t.Helper()
	kerneltest.RequireRoot(t)
	l := &lan{host: kerneltest.NewNamespace(t), far: kerneltest.NewNamespace(t), data: t.TempDir(), run: t.TempDir(), log: new(kerneltest.Log)}
	l.apply(t,
		netstate.Part{Owner: "lan/wire", Links: []netstate.Link{{Name: "eth0", Kind: netstate.Veth, Peer: netstate.Peer{Namespace: l.far, Name: "eth0"}}}},
		netstate.Part{
			Owner: "lan/wire", Namespace: l.far, Links: []netstate.Link{{Name: "eth0", Kind: netstate.Veth}},
			Addrs: []netstate.Addr{{Link: "eth0", Prefix: netip.MustParsePrefix(farAddress + "/24")}},
		})
	return l
}

// apply does on the machines what another program would.
func (l *lan) apply(t testing.TB, parts ...netstate.Part) {
	t.Helper()
	host := fixture.Must[kernel.Host](t)(kernel.Open(kernel.Options{HostNamespace: l.host, Instance: "lan"}))
	defer host.Close() //nolint:errcheck // nothing is open any more
	fixture.OK(t, host.Apply(context.Background(), netstate.Diff(nil, parts)))
}

// open returns an engine on the host, as it was left by the one before.
func (l *lan) open(t testing.TB) *engine.Engine {
	t.Helper()
	e := fixture.Must[*engine.Engine](t)(engine.Open(t.Context(), engine.Config{
		DataDir: l.data, ExecRoot: l.run, HostNamespace: l.host, Log: slog.New(slog.NewTextHandler(l.log, nil)),
	}))
	t.Cleanup(func() {
		defer e.Close()
		if t.Failed() {
			t.Log(l.log)
		}
		for _, c := range e.Containers() { // none if another engine has taken over
			if e.Context().Err() == nil {
				fixture.OK(t, c.Delete(context.Background()))
			}
		}
	})
	return e
}

// tell runs a program on the host, and returns what it says.
func (l *lan) tell(t testing.TB, name string, arguments ...string) string {
	t.Helper()
	return inside(t, l.host, name, arguments...)
}

func inside(t testing.TB, namespace, name string, arguments ...string) string {
	t.Helper()
	var out []byte
	err := kerneltest.Do(namespace, func() (err error) { out, err = exec.Command(name, arguments...).CombinedOutput(); return err })
	if err != nil {
		t.Fatalf("%s %v: %v: %s", name, arguments, err, out)
	}
	return string(out)
}

// server is a DHCP server that runs.
type server struct {
	*kerneltest.Log
	stop func()
}

// start runs a program in a namespace until the test ends, or stop is called, and returns when it has said that it is ready.
func start(t testing.TB, namespace, ready, name string, arguments ...string) *server {
	t.Helper()
	s := &server{Log: new(kerneltest.Log)}
	command := exec.Command(name, arguments...)
	command.Stdout, command.Stderr = s.File(t), s.File(t)
	fixture.OK(t, kerneltest.Do(namespace, command.Start))
	stopped := false
	s.stop = func() {
		if !stopped {
			stopped = true
			_ = command.Process.Kill()
			_ = command.Wait()
		}
	}
	t.Cleanup(s.stop)
	s.await(t, ready)
	return s
}

func (s *server) await(t testing.TB, text string) {
	t.Helper()
	for end := time.Now().Add(kerneltest.Limit); !strings.Contains(s.String(), text); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the server has not said %q:\n%s", text, s)
		}
	}
}

// dnsmasq serves a range of the LAN at a link. Leases are in a file, which a second server takes over.
func dnsmasq(t testing.TB, namespace, link, leases string, more ...string) *server {
	t.Helper()
	return start(t, namespace, "DHCP, IP range", "dnsmasq", append([]string{
		"--keep-in-foreground", "--port=0", "--conf-file=/dev/null", "--user=root", "--pid-file=", "--log-facility=-", "--log-dhcp",
		"--interface=" + link, "--dhcp-range=198.51.100.50,198.51.100.99,2m", "--dhcp-leasefile=" + leases,
	}, more...)...)
}

func leaseFile(t testing.TB) string { return filepath.Join(t.TempDir(), "leases") }
