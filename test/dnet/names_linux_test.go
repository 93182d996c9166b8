package dnet

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// serviceManager does for a daemon what systemd does with its file descriptor store.
type serviceManager struct {
	path string
	mu   sync.Mutex // guards kept
	kept []keptSocket
}

// keptSocket is a descriptor with the name that the daemon gave it.
type keptSocket struct {
	name string
	fd   int
}

func newServiceManager(t *testing.T, m *machine) *serviceManager {
	t.Helper()
	s := &serviceManager{path: filepath.Join(m.folder, "notify")}
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: s.path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { defer close(ended); s.read(conn) }()
	t.Cleanup(func() {
		_ = conn.Close() // it was only read
		<-ended
		s.remove(func(string) bool { return true })
	})
	m.prepare = s.start
	return s
}

func (s *serviceManager) read(conn *net.UnixConn) {
	state, control := make([]byte, 4096), make([]byte, 4096)
	for {
		n, size, _, _, err := conn.ReadMsgUnix(state, control)
		if err != nil {
			return
		}
		lines := strings.Split(string(state[:n]), "\n")
		name := ""
		for _, line := range lines {
			if value, is := strings.CutPrefix(line, "FDNAME="); is {
				name = value
			}
		}
		if slices.Contains(lines, "FDSTOREREMOVE=1") {
			s.remove(func(kept string) bool { return kept == name })
		}
		messages, _ := syscall.ParseSocketControlMessage(control[:size])
		for _, message := range messages {
			descriptors, _ := syscall.ParseUnixRights(&message)
			s.mu.Lock()
			for _, fd := range descriptors {
				s.kept = append(s.kept, keptSocket{name, fd})
			}
			s.mu.Unlock()
		}
	}
}

func (s *serviceManager) remove(which func(name string) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kept = slices.DeleteFunc(s.kept, func(socket keptSocket) bool {
		return which(socket.name) && syscall.Close(socket.fd) == nil
	})
}

func (s *serviceManager) names() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []string
	for _, socket := range s.kept {
		out = append(out, socket.name)
	}
	return out
}

// start gives a daemon what is kept, as systemd does.
func (s *serviceManager) start(c *exec.Cmd) {
	names := s.names() // no daemon is there to change them
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, socket := range s.kept {
		if fd, err := syscall.Dup(socket.fd); err == nil { // the copy is closed when c is garbage
			syscall.CloseOnExec(fd)
			c.ExtraFiles = append(c.ExtraFiles, os.NewFile(uintptr(fd), socket.name))
		}
	}
	c.Path, c.Args = "/bin/sh", append([]string{"sh", "-c", `LISTEN_PID=$$ exec "$@"`, "sh"}, c.Args...)
	c.Env = append(os.Environ(), "NOTIFY_SOCKET="+s.path, fmt.Sprintf("LISTEN_FDS=%d", len(names)), "LISTEN_FDNAMES="+strings.Join(names, ":"))
}

// TestNamesWhileTheDaemonRestarts: what a container asks while no daemon runs is answered by the next one.
func TestNamesWhileTheDaemonRestarts(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewNamespace(t))
	manager := newServiceManager(t, m)
	m.start()
	m.dnet("network", "create", "web", "--subnet", "10.9.0.0/24")
	for _, name := range []string{"one", "two"} {
		m.dnet("container", "create", name)
		m.dnet("network", "connect", "web", name)
	}
	keeps := func(want int) func() error {
		return func() error {
			if names := manager.names(); len(names) != want {
				return fmt.Errorf("kept are %q, want %d", names, want)
			}
			return nil
		}
	}
	key := m.dnet("sandbox", "key", "one")
	for range 2 {
		m.await("two sockets for each container", keeps(4), m.daemon.log)
		m.stop(syscall.SIGKILL)
		asked := []*dns.Conn{ask(t, key, "udp", "two."), ask(t, key, "tcp", "two.")}
		began := time.Now()
		m.daemon = m.run()
		for _, conn := range asked {
			answer, err := conn.ReadMsg()
			if err != nil || len(answer.Answer) != 1 || answer.Answer[0].(*dns.A).A.String() != "10.9.0.3" {
				t.Fatalf("the answer is %v: %v\n%s", answer, err, m.daemon.log)
			}
			_ = conn.Close() // all is read
		}
		t.Logf("answered %v after the start", time.Since(began))
		m.await("a daemon", func() error { return m.client().ping() }, m.daemon.log)
	}
	m.dnet("container", "rm", "--force", "one")
	m.await("the sockets of the container that is left", keeps(2), m.daemon.log)
}

// ask sends a container's question for an address, and does not wait for the answer.
func ask(t *testing.T, key, network, name string) (conn *dns.Conn) {
	t.Helper()
	err := kerneltest.Do(key, func() (err error) {
		conn, err = dns.DialTimeout(network, "127.0.0.11:53", kerneltest.Limit)
		if err != nil {
			return err
		}
		return conn.WriteMsg(new(dns.Msg).SetQuestion(name, dns.TypeA))
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := conn.SetReadDeadline(time.Now().Add(kerneltest.Limit)); err != nil {
		t.Fatal(err)
	}
	return conn
}
