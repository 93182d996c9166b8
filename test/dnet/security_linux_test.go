package dnet

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

var update = flag.Bool("update", false, "write the second table of docs/operations/security.md anew")

const (
	securityPage       = "../../docs/operations/security.md"
	securityTableBegin = "<!-- What follows is written by TestSecurityOfTheDaemon with -update. -->\n"
	securityTableEnd   = "<!-- The table ends here. -->\n"
)

// securityScene is a daemon with two containers, one of which is the victim or the attacker.
type securityScene struct {
	*machine
	lan *kerneltest.Lan
	tcp string
}

// nobody is the number of a user and a group without rights of their own.
const nobody = 65534

// What the cells of the table say.
const (
	isRefused    = "is refused"
	isServed     = "is served"
	othersServed = "others are served"
	othersSuffer = "OTHERS SUFFER"
)

func served(err error) string {
	if err != nil {
		return isRefused
	}
	return isServed
}

// TestSecurityOfTheDaemon has users of the machine try to become root, and clients and containers to take
// all that the daemon has. It wants what docs/operations/security.md says.
func TestSecurityOfTheDaemon(t *testing.T) {
	lan := kerneltest.NewLan(t)
	s := &securityScene{machine: newMachine(t, lan.Host), lan: lan, tcp: "127.0.0.1:2391"}
	token := filepath.Join(s.folder, "token")
	if err := os.WriteFile(token, []byte("0123456789abcdef\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(s.folder, 0o755); err != nil { //nolint:gosec // whatever users may not have is to be protected itself
		t.Fatal(err)
	}
	s.arguments, s.descriptors = []string{"-H", "unix://" + s.socket, "-H", "tcp://" + s.tcp, "--token-file", token}, 512
	s.start()
	s.dnet("network", "create", "web", "--subnet", "10.9.0.0/24")
	for name, port := range map[string]string{"one": "8080", "two": "8081"} {
		s.dnet("container", "create", name, "-p", port+":80", "-p", "127.0.0.1:1"+port+":80")
		s.dnet("network", "connect", "web", name)
		kerneltest.Serve(t, s.dnet("sandbox", "key", name), name, 80)
	}
	hook, err := filepath.Glob(filepath.Join(s.folder, "run", "libnetwork", "*.sock"))
	if err != nil || len(hook) != 1 {
		t.Fatalf("sockets for hooks are %q: %v", hook, err)
	}
	var table strings.Builder
	table.WriteString("\n| attacker | tries | |\n|---|---|---|\n")
	for _, try := range []struct {
		attacker, what string
		do             func(*testing.T) string
	}{
		{"local user", "connects to the daemon's socket", s.asUser(func() error { return dial("unix", s.socket) })},
		{"local user", "calls the API over TCP without the token", func(*testing.T) string { return s.askWithout() }},
		{"local user", "connects to the OCI hook's socket", s.asUser(func() error {
			return dial("unix", hook[0])
		})},
		{"local user", "reads the records", s.asUser(func() error { return readFile(s.records()) })},
		{"local user", "enters a container's network namespace", func(*testing.T) string {
			enter := exec.Command("nsenter", "--net="+s.dnet("sandbox", "key", "one"), "true")
			enter.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
			return served(enter.Run())
		}},
		{"local user", "connects to a port published on the loopback", func(*testing.T) string {
			return served(s.inHost(func() error { return dial("tcp", "127.0.0.1:18080") })) // TCP knows no users
		}},
		{"client of a published port", "opens more connections than the daemon has descriptors", s.floodPort},
		{"container", "exceeds the limit on concurrent upstream DNS queries", s.floodNames},
	} {
		fmt.Fprintf(&table, "| %s | %s | %s |\n", try.attacker, try.what, try.do(t))
	}
	checkSecurityPage(t, table.String())
}

func checkSecurityPage(t *testing.T, today string) {
	t.Helper()
	text, err := os.ReadFile(securityPage)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, found := strings.Cut(string(text), securityTableBegin)
	table, tail, ended := strings.Cut(rest, securityTableEnd)
	switch {
	case !found || !ended:
		t.Fatalf("%s has no place for the table", securityPage)
	case *update:
		if err := os.WriteFile(securityPage, []byte(head+securityTableBegin+today+"\n"+securityTableEnd+tail), 0o644); err != nil {
			t.Fatal(err)
		}
	case table != today+"\n":
		t.Errorf("%s says otherwise; if it shall change: go test ./test/dnet -run SecurityOfTheDaemon -update\n%s", securityPage, today)
	}
}

func dial(network, address string) error {
	conn, err := net.DialTimeout(network, address, kerneltest.Limit)
	if err != nil {
		return err
	}
	return conn.Close()
}

func readFile(path string) error {
	_, err := os.ReadFile(path)
	return err
}

func (s *securityScene) inHost(do func() error) error { return kerneltest.Do(s.lan.Host, do) }

// asUser does something with the rights that another user has to files: the kernel takes from the thread
// the capabilities that would pass over them (capabilities(7), on the file system UID).
func (s *securityScene) asUser(do func() error) func(*testing.T) string {
	return func(t *testing.T) string {
		result := make(chan error)
		go func() {
			runtime.LockOSThread() // for good: the thread ends with the goroutine
			if _, err := unix.SetfsgidRetGid(nobody); err != nil {
				t.Error(err)
			}
			if _, err := unix.SetfsuidRetUid(nobody); err != nil {
				t.Error(err)
			}
			result <- do()
		}()
		return served(<-result)
	}
}

func (s *securityScene) askWithout() string {
	var outcome string
	err := s.inHost(func() error {
		c, err := client.New("tcp://" + s.tcp)
		if err != nil {
			return err
		}
		defer c.Close()
		_, err = c.Networks(s.t.Context(), client.NetworkFilter{})
		outcome = served(err)
		return nil
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return outcome
}

// floodPort keeps connections by IPv6 open, which the daemon relays, and looks whether others can do
// what they could before.
func (s *securityScene) floodPort(t *testing.T) string {
	held := flood(t, s.lan.Neighbor, "tcp", net.JoinHostPort(kerneltest.HostIPv6, "8080"), 2*s.descriptors)
	defer func() {
		for _, conn := range held {
			_ = conn.Close() // nothing is to arrive
		}
	}()
	answer, err := kerneltest.Ask(s.lan.Remote, "tcp", net.JoinHostPort(kerneltest.HostIPv6, "8081"), kerneltest.Limit)
	if err != nil || !strings.HasPrefix(answer, "two") {
		t.Errorf("another port answers %q: %v", answer, err)
		return othersSuffer
	}
	if out, err := s.try("container", "create", "three", "-p", "80"); err != nil {
		t.Errorf("a new container: %v: %s", err, out)
		return othersSuffer
	}
	s.dnet("container", "rm", "three")
	return othersServed
}

// floodNames asks for names that no server answers, and looks whether another container gets its own.
func (s *securityScene) floodNames(t *testing.T) string {
	const questions = 7000 // resolver.MaxInFlight is less
	err := kerneltest.Do(s.dnet("sandbox", "key", "one"), func() error {
		conn, err := net.Dial("udp", "127.0.0.11:53")
		if err != nil {
			return err
		}
		defer conn.Close() //nolint:errcheck // the answers are not read
		for i := range questions {
			packet, err := new(dns.Msg).SetQuestion(fmt.Sprintf("n%d.example.", i), dns.TypeA).Pack()
			if err != nil {
				return err
			}
			if _, err := conn.Write(packet); err != nil && !isRefusal(err) {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	conn := ask(t, s.dnet("sandbox", "key", "two"), "udp", "one.")
	defer conn.Close() //nolint:errcheck // read only
	if err := conn.SetReadDeadline(time.Now().Add(kerneltest.Limit)); err != nil {
		t.Fatal(err)
	}
	if answer, err := conn.ReadMsg(); err != nil || len(answer.Answer) != 1 {
		t.Errorf("another container gets %v: %v", answer, err)
		return othersSuffer
	}
	return othersServed
}

func isRefusal(err error) bool { return strings.Contains(err.Error(), syscall.ECONNREFUSED.Error()) }
