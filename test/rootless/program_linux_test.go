package rootless

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

const fromMachine = "remote " + kerneltest.HostIPv4

func TestContainersReachTheMachinesNetwork(t *testing.T) {
	asUser(t, func() {
		e, n := open(t, engine.WithIPv6())
		c := add(t, e, "job", engine.WithNetwork(n))

		wantAnswer(t, c.DialContext, "tcp", "www.example.org:90", fromMachine)
		wantAnswer(t, c.DialContext, "udp", remoteServer, fromMachine)
		wantAnswer(t, c.DialContext, "tcp", "["+kerneltest.RemoteIPv6+"]:90", "remote "+kerneltest.HostIPv6)

		wantAnswer(t, new(net.Dialer).DialContext, "tcp", loopbackServer, "loopback 127.0.0.1")
		for _, host := range []string{"127.0.0.1", c.Endpoints()[0].Gateway4.String(), kerneltest.HostIPv4, kerneltest.NeighborIPv4} {
			wantNoAnswer(t, c.DialContext, host+":7000")
		}
	})
}

func TestPublishedPortsOpenOnTheMachine(t *testing.T) {
	asUser(t, func() {
		e, n := open(t)
		c := add(t, e, "web", engine.WithNetwork(n), engine.Publish("8080:80", "8080:80/udp", "127.0.0.1:8081:80"))
		kerneltest.Serve(t, c.Namespace(), "web", 80)

		dial, want := new(net.Dialer).DialContext, "web "+c.Endpoints()[0].Gateway4.String()
		wantAnswer(t, dial, "tcp", kerneltest.HostIPv4+":8080", want)
		wantAnswer(t, dial, "udp", kerneltest.HostIPv4+":8080", want)
		wantAnswer(t, dial, "tcp", "127.0.0.1:8081", want)
		wantNoAnswer(t, dial, kerneltest.HostIPv4+":8081")

		for port, kind := range map[string]engine.ErrorKind{"7000:80": engine.Exists, "81:80": engine.Forbidden, "8082:80/sctp": engine.Unsupported} {
			if _, err := e.AddContainer(t.Context(), "other", engine.WithNetwork(n), engine.Publish(port)); !errors.Is(err, kind) {
				t.Errorf("publish %s: got %v, want %s", port, err, kind)
			}
		}
	})
}

// pastaPID returns the PID of this process's pasta, or zero.
func pastaPID() int {
	lists, _ := filepath.Glob("/proc/self/task/*/children")
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for child := range strings.FieldsSeq(string(children)) {
			if name, _ := os.ReadFile("/proc/" + child + "/cmdline"); strings.Contains(string(name), "pasta") {
				pid, _ := strconv.Atoi(child)
				return pid
			}
		}
	}
	return 0
}

func findPasta(t *testing.T) int {
	pid := pastaPID()
	if pid == 0 {
		t.Fatal("pasta does not run")
	}
	return pid
}

func defaultDataDir() string { return filepath.Join(os.Getenv("HOME"), ".local/share/libnetwork") }

func findHostNamespace(t *testing.T) string {
	return fixture.Must[[]string](t)(filepath.Glob(defaultDataDir() + "/run/host-*"))[0]
}

// countTapPackets returns how many packets pasta has read from its tap, and how many the kernel has dropped there.
func countTapPackets(t *testing.T) (read, dropped int) {
	var links [1]struct {
		Stats64 struct {
			TX struct{ Packets, Dropped int }
		}
	}
	out := fixture.Run(t, findHostNamespace(t), "ip", "-json", "-statistics", "link", "show", kerneltest.LanLink)
	fixture.OK(t, json.Unmarshal([]byte(out), &links))

	return links[0].Stats64.TX.Packets, links[0].Stats64.TX.Dropped
}

// A busy machine keeps pasta waiting for a CPU, and an upload's packets queue up at its tap meanwhile. The test sends as
// many datagrams as four full send buffers hold, because the size of a TCP burst varies.
func TestNoPacketIsLostWhilePastaWaits(t *testing.T) {
	asUser(t, func() {
		const burst = 4 * (4 << 20) / 1460
		e, n := open(t)
		c := add(t, e, "job", engine.WithNetwork(n))
		wantAnswer(t, c.DialContext, "udp", remoteServer, fromMachine) // this resolves the neighbors

		// The kernel can drop a packet of its own while the tap is set up.
		readBefore, droppedBefore := countTapPackets(t)

		pasta := findPasta(t)
		fixture.OK(t, syscall.Kill(pasta, syscall.SIGSTOP))
		conn := fixture.Must[net.PacketConn](t)(c.ListenPacket(t.Context(), "udp4", ":0"))
		defer conn.Close() //nolint:errcheck // nothing is read
		for range burst {
			fixture.Must[int](t)(conn.WriteTo([]byte{0}, &net.UDPAddr{IP: net.ParseIP(kerneltest.RemoteIPv4), Port: 9}))
		}
		fixture.OK(t, syscall.Kill(pasta, syscall.SIGCONT))

		kerneltest.Await(t, "pasta to empty the queue", func() bool {
			read, dropped := countTapPackets(t)
			if dropped > droppedBefore {
				t.Fatalf("the tap has dropped %d of %d packets", dropped-droppedBefore, burst)
			}
			return read-readBefore >= burst
		})
	})
}

func TestPastaIsRestarted(t *testing.T) {
	asUser(t, func() {
		e, n := open(t)
		c := add(t, e, "job", engine.WithNetwork(n))
		first := findPasta(t)

		fixture.OK(t, syscall.Kill(first, syscall.SIGKILL))
		kerneltest.Await(t, "a new pasta", func() bool { pid := pastaPID(); return pid != 0 && pid != first })
		kerneltest.Eventually(t, func() error {
			_, err := ask(t, c.DialContext, "tcp", remoteServer, time.Second)
			return err
		})

		e.Close()
		if pid := pastaPID(); pid != 0 {
			t.Errorf("pasta (%d) outlives the engine", pid)
		}

		e, _ = open(t)
		c = fixture.Must[*engine.Container](t)(e.Container("job"))
		wantAnswer(t, c.DialContext, "tcp", "www.example.org:90", fromMachine)
	})
}

func TestSecondEngineLeavesTheFirstConnected(t *testing.T) {
	asUser(t, func() {
		e, n := open(t)
		if _, err := engine.Open(t.Context(), engine.Config{LockTimeout: time.Millisecond}); !errors.Is(err, engine.Exists) {
			t.Errorf("got %v, want Exists", err)
		}
		wantAnswer(t, add(t, e, "job", engine.WithNetwork(n)).DialContext, "tcp", remoteServer, fromMachine)
	})
}

func TestErrorsSayWhatToDo(t *testing.T) {
	m := newMachine(t)
	self, marked := m.install("/proc/self/exe"), asUserVariable+"=1"
	const opens = "-test.run=TestSecondEngine"

	m.run(false, []string{"install util-linux"}, []string{marked, "PATH=" + m.home}, self, opens)

	fixture.OK(t, os.Symlink(fixture.Must[string](t)(exec.LookPath("unshare")), filepath.Join(m.home, "unshare")))
	m.run(false, []string{"install the package passt"}, []string{marked, "PATH=" + m.home}, self, opens)

	// The limit belongs to the user namespace that this command creates.
	forbid := fmt.Sprintf("echo 0 >/proc/sys/user/max_user_namespaces && exec %s %s", self, opens)
	m.run(false, []string{"user.max_user_namespaces above 0"}, []string{marked}, "unshare", "--map-root-user", "sh", "-c", forbid)

	fixture.OK(t, os.Chmod("/dev/net/tun", 0o600))
	m.run(false, []string{"access to /dev/net/tun"}, []string{marked}, self, opens)
	m.wantNoProcess()
}
