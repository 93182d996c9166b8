package enginetest_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/engine/enginetest"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestMain(m *testing.M) { enginetest.Main(m) }

// silence is how long a test waits for a packet that must not arrive.
const silence = 100 * time.Millisecond

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func closeAtEnd[T io.Closer](t *testing.T, c T) T {
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// wantLinks sends a datagram between all hosts, by name, and checks that exactly those of want arrive. "ab" is from a to b.
func wantLinks(t *testing.T, network string, hosts []*enginetest.Host, want string) {
	t.Helper()

	for _, to := range hosts {
		for _, from := range hosts {
			if from == to {
				continue
			}
			link := from.ID() + to.ID()
			wanted, limit := strings.Contains(want, link), silence
			if wanted {
				limit = kerneltest.Limit
			}

			server := closeAtEnd(t, must(to.ListenPacket(t.Context(), network, ":0")))
			client := closeAtEnd(t, must(from.DialContext(t.Context(), network, fmt.Sprintf("%s:%d", to.ID(), server.LocalAddr().(*net.UDPAddr).Port))))
			must(client.Write([]byte(link)))

			_ = server.SetDeadline(time.Now().Add(limit))
			if _, _, err := server.ReadFrom(make([]byte, 8)); (err == nil) != wanted {
				t.Errorf("link %s, of %q: %v", link, want, err)
			}
		}
	}
}

func TestLinks(t *testing.T) {
	for _, protocol := range []string{"udp4", "udp6"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			n := enginetest.NewNetwork(t, engine.WithIPv6())
			a, b, c := n.AddHost("a"), n.AddHost("b"), n.AddHost("c")
			hosts := []*enginetest.Host{a, b, c}

			n.Cut(a, b) // before any packet, so that b must still find a's MAC address
			wantLinks(t, protocol, hosts, "ac ba bc ca cb")
			n.Heal()
			n.Partition(a, b)
			wantLinks(t, protocol, hosts, "ab ba")
			n.Partition(a)
			wantLinks(t, protocol, hosts, "")
			n.Heal()
			n.Heal()
			wantLinks(t, protocol, hosts, "ab ac ba bc ca cb")
		})
	}
}

func TestPartitionStopsOpenConnections(t *testing.T) {
	t.Parallel()
	n := enginetest.NewNetwork(t)
	a, b := n.AddHost("a"), n.AddHost("b", engine.WithService("db"))
	listener := closeAtEnd(t, must(b.Listen(t.Context(), "tcp", ":7")))

	for _, address := range []string{"b:7", "db:7"} {
		client := closeAtEnd(t, must(a.DialContext(t.Context(), "tcp", address)))
		server := closeAtEnd(t, must(listener.Accept()))
		read := func(limit time.Duration) error {
			_ = server.SetDeadline(time.Now().Add(limit))
			_, err := server.Read(make([]byte, 1))
			return err
		}

		n.Partition(b)
		must(client.Write([]byte{1}))
		if err := read(silence); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s, in the partition: got %v, want a timeout", address, err)
		}

		n.Heal()
		if err := read(kerneltest.Limit); err != nil {
			t.Errorf("%s, after the partition: %v", address, err)
		}
	}
}

func TestCommandsRunOnTheirHost(t *testing.T) {
	t.Parallel()
	n := enginetest.NewNetwork(t)
	a, b := n.AddHost("a"), n.AddHost("b")
	listener := closeAtEnd(t, must(b.Listen(t.Context(), "tcp", ":7")))

	if out, err := a.Command(t.Context(), "bash", "-c", "uname -n >/dev/tcp/b/7").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	conn := closeAtEnd(t, must(listener.Accept()))
	if got, from := string(must(io.ReadAll(conn))), conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap(); got != "a\n" || from != a.Addresses()[0] {
		t.Errorf("got %q from %s, want a's name from %s", got, from, a.Addresses()[0])
	}

	if _, err := a.DialContext(t.Context(), "tcp", "192.0.2.1:80"); err == nil || os.IsTimeout(err) {
		t.Errorf("an address outside the network: got %v, want it to be unreachable", err)
	}
}

func TestNothingIsLeftBehind(t *testing.T) {
	dir := t.TempDir()
	temporary := must(os.MkdirTemp("", ""))
	t.Setenv("TMPDIR", temporary)
	t.Cleanup(func() { _ = os.RemoveAll(temporary) })
	mounts := string(must(os.ReadFile("/proc/self/mountinfo")))

	// The pipe reports its end only when the process that the command has left in the background is gone.
	var pipe *os.File
	t.Run("test", func(t *testing.T) {
		a := enginetest.NewNetwork(t).AddHost("a")
		if out, err := a.Command(t.Context(), "mkfifo", dir+"/pipe").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		a.Start("sh", "-c", `setsid sleep 600 >"$0" & sleep 600`, dir+"/pipe")
		pipe = must(os.Open(dir + "/pipe"))

		if now := string(must(os.ReadFile("/proc/self/mountinfo"))); strings.Count(now, "nsfs") != strings.Count(mounts, "nsfs") {
			t.Errorf("a crash would leave mounts:\n%s", now)
		}
	})

	_ = closeAtEnd(t, pipe).SetDeadline(time.Now().Add(kerneltest.Limit))
	if _, err := pipe.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("a process is left: %v", err)
	}
	if left := must(os.ReadDir(os.TempDir())); len(left) > 0 {
		t.Errorf("files are left: %v", left)
	}
	for _, fd := range must(os.ReadDir("/proc/self/fd")) {
		target, _ := os.Readlink("/proc/self/fd/" + fd.Name())
		if strings.HasPrefix(target, "net:") && target != must(os.Readlink("/proc/self/ns/net")) {
			t.Errorf("the namespace %s is still open", target)
		}
	}
}

// fatalRecorder keeps the message of Fatalf, instead of failing the test.
type fatalRecorder struct {
	testing.TB
	messages chan string
}

func (r fatalRecorder) Fatalf(format string, arguments ...any) {
	r.messages <- fmt.Sprintf(format, arguments...)
	runtime.Goexit()
}

func TestMistakesEndTheTest(t *testing.T) {
	t.Parallel()
	recorder := fatalRecorder{t, make(chan string)}
	n := enginetest.NewNetwork(recorder)
	a, stranger := n.AddHost("a"), enginetest.NewNetwork(t).AddHost("b")

	for want, mistake := range map[string]func(){
		"another network":   func() { n.Cut(a, stranger) },
		"from itself":       func() { n.Cut(a, a) },
		"at least one host": func() { n.Partition() },
		"choose another id": func() { n.AddHost("a") },
		"not found":         func() { a.Start("no-such-program") },
	} {
		go func() {
			mistake()
			recorder.messages <- "no failure"
		}()
		if got := <-recorder.messages; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
