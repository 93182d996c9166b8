package rootless

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/test/fixture"
)

// addConfined returns a container that may reach only www.example.org.
func addConfined(t *testing.T) (*engine.Engine, *engine.Container) {
	e, n := open(t)
	return e, add(t, e, "job", engine.WithNetwork(n), engine.WithEgress("www.example.org:90"))
}

func runScript(t *testing.T, c *engine.Container, attributes *syscall.SysProcAttr, script string) (string, error) {
	job := c.Command(t.Context(), "bash", "-ec", script)
	job.SysProcAttr = attributes
	out, err := job.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func asNobody() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}, Cloneflags: syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
}

func TestJobWorksAsWithRoot(t *testing.T) {
	asUser(t, func() {
		_, c := addConfined(t)
		attributes := asNobody()

		for script, want := range map[string]string{
			"id -u; id -g; grep CapEff /proc/self/status":                                                   "65534\n65534\nCapEff:\t0000000000000000",
			"head -1 </dev/tcp/www.example.org/90":                                                          fromMachine,
			"getent hosts other.example.org || echo refused":                                                "refused",
			"ls /sys/class/net":                                                                             "eth0\nlo",
			"busybox httpd -p 80; : </dev/tcp/127.0.0.1/80; echo listening":                                 "listening",
			`python3 -c 'import socket as s; s.socket(s.AF_INET, s.SOCK_DGRAM, s.IPPROTO_ICMP)'; echo ping`: "ping",
		} {
			if got, err := runScript(t, c, attributes, script); got != want {
				t.Errorf("%s: got %q, %v; want %q", script, got, err, want)
			}
		}
		if attributes.Cloneflags != syscall.CLONE_NEWPID || attributes.UidMappings != nil {
			t.Errorf("the caller's attributes have changed: %+v", attributes)
		}

		attributes.Credential.Groups = []uint32{5}
		if _, err := runScript(t, c, attributes, "true"); !errors.Is(err, engine.Unsupported) {
			t.Errorf("with supplementary groups: got %v, want Unsupported", err)
		}
	})
}

// Each attempt runs as the job's root and as nobody. The program itself then shows that the attempt is well-formed.
func TestJobStaysConfined(t *testing.T) {
	asUser(t, func() {
		e, c := addConfined(t)
		other := add(t, e, "other")
		data, host := defaultDataDir(), findHostNamespace(t)

		// The rootless daemon's server, which hands out the machine's sockets, listens at this path.
		server := filepath.Join(os.Getenv("XDG_RUNTIME_DIR"), "dnet/sockets")
		fixture.OK(t, os.MkdirAll(filepath.Dir(server), 0o700))
		listener := fixture.Must[net.Listener](t)(net.Listen("unix", server))
		defer listener.Close() //nolint:errcheck // nothing was accepted

		const connect = `python3 -c 'import socket as s, sys; s.socket(s.AF_UNIX).connect(sys.argv[1])' `
		attempts := [][2]string{
			{"enter the host's namespace", "nsenter --net=" + host + " true"},
			{"enter another container's namespace", "nsenter --net=" + other.Namespace() + " true"},
			{"open the machine's namespace", fmt.Sprintf(": </proc/%d/ns/net", os.Getpid())},
			{"see the program's files", fmt.Sprintf("ls /proc/%d/root/%s/run", os.Getpid(), data)},
			{"read the records", "find " + data + " -name '*.db' -size +0 | grep ."},
			{"reach the engine's socket", connect + fixture.Must[[]string](t)(filepath.Glob(data + "/run/*/*.sock"))[0]},
			{"reach the daemon's server", connect + server},
			{"uncover the server", "unshare -Urm sh -c 'umount -l $XDG_RUNTIME_DIR; test -S " + server + "'"},
			{"add an address", "ip address add 172.31.9.9/32 dev eth0"},
			{"set a sysctl", "echo 1 >/proc/sys/net/ipv4/ip_forward"},
			{"send raw frames", `python3 -c 'import socket as s; s.socket(s.AF_PACKET, s.SOCK_RAW)'`},
			{"flush the container's rules", "nft flush ruleset"},
			{"flush the host's rules", "nsenter --net=" + host + " nft flush ruleset"},
		}

		for _, attributes := range []*syscall.SysProcAttr{nil, asNobody()} {
			for _, attempt := range attempts {
				if out, err := runScript(t, c, attributes, "echo started; "+attempt[1]); err == nil || !strings.HasPrefix(out, "started") {
					t.Errorf("%s, with attributes %+v: got %q, %v; want a job that starts and fails", attempt[0], attributes, out, err)
				}
			}
		}
		wantNoAnswer(t, c.DialContext, remoteServer)

		for _, attempt := range attempts {
			fixture.Run(t, c.Namespace(), "bash", "-ec", attempt[1])
		}
	})
}

func TestAllowListChangesUnderARunningJob(t *testing.T) {
	asUser(t, func() {
		_, c := addConfined(t)
		wantAnswer(t, c.DialContext, "tcp", "www.example.org:90", fromMachine)

		fixture.OK(t, c.SetEgress(t.Context()))
		wantNoAnswer(t, c.DialContext, remoteServer)

		fixture.OK(t, c.SetEgress(t.Context(), remoteServer))
		wantAnswer(t, c.DialContext, "tcp", remoteServer, fromMachine)
	})
}

func TestJobInAnotherRoot(t *testing.T) {
	asUser(t, func() {
		_, c := addConfined(t)
		root := t.TempDir()
		fixture.Run(t, c.Namespace(), "sh", "-ec", `cd "$0"; mkdir etc; touch etc/resolv.conf; cp "$(command -v busybox)" .
			for library in $(ldd busybox | grep -o '/[^ ]*'); do cp --parents "$library" .; done`, root)

		// A plain nc would shut down its sending side, after which Debian 12's pasta may never report the end of the reply.
		const script = `test -e "$HOME" || /busybox nc www.example.org 90 -e /busybox sh -c 'read line; echo "$line" >&3' 3>&1`
		job := c.Command(t.Context(), "/busybox", "sh", "-c", script)
		job.Dir, job.SysProcAttr = "/", asNobody()
		job.SysProcAttr.Chroot = root
		if out, err := job.CombinedOutput(); strings.TrimSpace(string(out)) != fromMachine {
			t.Errorf("got %q, %v; want %q", out, err, fromMachine)
		}
	})
}

func TestMonitorAttachesToItsTap(t *testing.T) {
	asUser(t, func() {
		e, n := open(t)
		c := add(t, e, "vm", engine.WithNetwork(n), engine.WithTapOwner(65534))
		guest := fixture.Must[engine.Guest](t)(c.Guest())

		attach := fmt.Sprintf(`python3 -c 'import fcntl, os, struct
fcntl.ioctl(os.open("/dev/net/tun", os.O_RDWR), %d, struct.pack("16sH22x", b"%s", %d))
print(open("/sys/class/net/%[2]s/carrier").read())'`, syscall.TUNSETIFF, guest.Tap, syscall.IFF_TAP|syscall.IFF_NO_PI)
		if got, err := runScript(t, c, asNobody(), attach); got != "1" {
			t.Errorf("got %q, %v; want a tap with a carrier", got, err)
		}
	})
}

func TestNameAllowsOnlyItsOwnSite(t *testing.T) {
	asUser(t, func() {
		e, n := open(t)
		c := add(t, e, "job", engine.WithNetwork(n), engine.WithEgress("www.example.org:443"))
		const curl = "curl --silent --show-error --insecure --max-time 30 "

		if got, err := runScript(t, c, asNobody(), curl+"https://www.example.org/"); got != "404 page not found" {
			t.Errorf("the allowed site: got %q, %v", got, err)
		}
		if got, err := runScript(t, c, asNobody(), curl+"--connect-to ::www.example.org: https://other.example.org/"); !strings.Contains(got, "reset") {
			t.Errorf("another site at its address: got %q, %v; want a reset", got, err)
		}
	})
}

func TestJobDoesNotInheritAHiddenDirectory(t *testing.T) {
	asUser(t, func() {
		_, c := addConfined(t)

		for _, dir := range []string{defaultDataDir(), defaultDataDir() + "/run"} {
			t.Chdir(dir)
			if out, err := runScript(t, c, nil, "ls"); err != nil || strings.Contains(out, ".db") || strings.Contains(out, "host-") {
				t.Errorf("started in %s, the job lists %q, %v", dir, out, err)
			}
		}
	})
}
