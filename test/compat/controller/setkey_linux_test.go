package controller_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/legacy/setkey"
	"github.com/docker/libnetwork/test/fixture"
)

// external makes the sandbox of a container, with an endpoint, that waits for its key.
func external(t *testing.T, c libnetwork.NetworkController, n libnetwork.Network, name string) libnetwork.Endpoint {
	t.Helper()
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name, libnetwork.OptionUseExternalKey()))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint(name))
	fixture.OK(t, ep.Join(sb))
	return ep
}

func TestExternalKeyByTheSocket(t *testing.T) {
	if setkey.DefaultExecRoot != config.DefaultExecRoot {
		t.Errorf("hooks look in %q, controllers listen in %q", setkey.DefaultExecRoot, config.DefaultExecRoot)
	}
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	other := fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, "other"))
	ep := external(t, c, n, "mine")
	namespace := kerneltest.NewNamespace(t)
	key := libnetwork.ExternalKey{ControllerID: c.ID(), ContainerID: "mine", Key: namespace, ExecRoot: s.Run}
	fixture.OK(t, key.Set(t.Context()))
	if err := kerneltest.Ping(namespace, fixture.Address(n.Endpoints()[1])); err != nil {
		t.Error(err)
	}
	fixture.Ping(t, other, fixture.Address(ep))
	if err := key.Set(t.Context()); !errors.Is(err, cnm.Forbidden) || !strings.Contains(err.Error(), "has its namespace already") {
		t.Errorf("a second time: %v", err)
	}
	fixture.Empty(t, c)
	s.WantEmpty(t)
}

// TestExternalKeyAfterARestart: the controller that waits for the key need not be the one
// that was asked for the sandbox.
func TestExternalKeyAfterARestart(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	other := fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, "other"))
	ep := external(t, c, n, "mine")
	c.Stop()
	c = s.Open(t)
	fixture.OK(t, libnetwork.ExternalKey{ControllerID: c.ID(), ContainerID: "mine", Key: kerneltest.NewNamespace(t), ExecRoot: s.Run}.Set(t.Context()))
	fixture.Ping(t, fixture.Must[libnetwork.Sandbox](t)(c.SandboxByID(other.ID())), fixture.Address(ep))
	fixture.Empty(t, c)
	s.WantEmpty(t)
}

// TestExternalKeyOfManyContainers: as when a machine starts.
func TestExternalKeyOfManyContainers(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	const count = 50 // more than are served at a time
	var group sync.WaitGroup
	for i := range count {
		name := fmt.Sprintf("c%d", i)
		ep, namespace := external(t, c, n, name), kerneltest.NewNamespace(t)
		group.Go(func() {
			key := libnetwork.ExternalKey{ControllerID: c.ID()[:12], ContainerID: name, Key: namespace, ExecRoot: s.Run}
			if err := key.Set(t.Context()); err != nil {
				t.Error(err)
			}
			if err := kerneltest.Ping(namespace, fixture.Address(ep)); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
	fixture.Empty(t, c)
	s.WantEmpty(t)
}

func TestExternalKeyRefusals(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	own := fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, "own"))
	external(t, c, n, "mine")
	before := s.Picture(t, own.Key())
	for name, test := range map[string]struct {
		container, key, controller string
		kind                       cnm.Kind
		says                       string
	}{
		"unknown container":   {"none", own.Key(), c.ID(), cnm.Forbidden, "no such sandbox"},
		"not external":        {"own", own.Key(), c.ID(), cnm.Forbidden, "OptionUseExternalKey"},
		"nothing there":       {"mine", "/nowhere", c.ID(), cnm.Forbidden, "no such file"},
		"no namespace":        {"mine", "/etc/passwd", c.ID(), cnm.Forbidden, "not a network namespace"},
		"other namespace":     {"mine", fmt.Sprintf("/proc/%d/ns/uts", os.Getpid()), c.ID(), cnm.Forbidden, "not a network namespace"},
		"the host's own":      {"mine", s.Host, c.ID(), cnm.Forbidden, "host's own namespace"},
		"one that stands for": {"mine", "/proc/self/ns/net", c.ID(), cnm.Invalid, "by its PID"},
		"relative":            {"mine", "ns", c.ID(), cnm.Invalid, "absolute"},
		"no key":              {"mine", "", c.ID(), cnm.Invalid, "empty"},
		"no container":        {"", own.Key(), c.ID(), cnm.Invalid, "empty"},
		"no controller":       {"mine", own.Key(), "", cnm.Invalid, "12 digits"},
		"path":                {"mine", own.Key(), "../x", cnm.Invalid, "12 digits"},
		"another controller":  {"mine", own.Key(), "0123456789ab", cnm.Unavailable, "no controller listens"},
	} {
		t.Run(name, func(t *testing.T) {
			key := libnetwork.ExternalKey{ControllerID: test.controller, ContainerID: test.container, Key: test.key, ExecRoot: s.Run}
			err := key.Set(t.Context())
			if !errors.Is(err, test.kind) || !strings.Contains(err.Error(), test.says) {
				t.Errorf("error %v, want kind %q and the words %q", err, test.kind, test.says)
			}
			if after := s.Picture(t, own.Key()); after != before {
				t.Errorf("the refusal changed\n%s\nto\n%s", before, after)
			}
		})
	}
	fixture.Empty(t, c)
	s.WantEmpty(t)
}

// ask sends text to the socket and returns the answer.
func ask(t *testing.T, socket, text string) string {
	t.Helper()
	conn, err := net.Dial("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close() //nolint:errcheck // nothing to lose
	for piece := range bytes.SplitSeq([]byte(text), []byte("|")) {
		if _, err := conn.Write(piece); err != nil {
			break // the controller's answer says why it stopped reading
		}
		time.Sleep(time.Millisecond)
	}
	answer, err := io.ReadAll(conn)
	if err != nil && len(answer) == 0 {
		t.Fatal(err)
	}
	return string(answer)
}

// TestKeySocketTakesWhatClientsSend, among them those of 2017 and hostile ones.
func TestKeySocketTakesWhatClientsSend(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	socket := setkey.Socket(s.Run, c.ID())
	for text, says := range map[string]string{
		"no JSON":                             "invalid character",
		`{"ContainerID":"mine"}`:              "key is empty",
		`{"x":"` + strings.Repeat("x", 1<<20): "larger than",
	} {
		if got := ask(t, socket, text); !strings.Contains(got, says) {
			t.Errorf("to %.30q: %q", text, got)
		}
	}
	for i, text := range []string{
		`{"ContainerID":"c%d","Key":%s}`,
		`{"Conta|inerID":"c%d",|"OTelTrace":{"a":"b"},"Key":%s|}` + "\n",
	} {
		external(t, c, n, fmt.Sprintf("c%d", i))
		key, err := json.Marshal(kerneltest.NewNamespace(t))
		fixture.OK(t, err)
		if got := ask(t, socket, fmt.Sprintf(text, i, key)); got != "success" {
			t.Errorf("to %q: %q", text, got)
		}
	}
	fixture.Empty(t, c)
}

func TestKeySocketIsForRootAndItsOwn(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	socket := setkey.Socket(s.Run, c.ID())
	for path, mode := range map[string]fs.FileMode{filepath.Dir(socket): fs.ModeDir | 0o700, socket: fs.ModeSocket | 0o600} {
		info, err := os.Lstat(path)
		fixture.OK(t, err)
		if info.Mode() != mode {
			t.Errorf("%s has mode %v", path, info.Mode())
		}
	}
	// Another program has opened the socket to all users: the controller checks the user
	// of each connection.
	for _, path := range []string{s.Run, filepath.Dir(socket), socket} {
		fixture.OK(t, os.Chmod(path, 0o777))
	}
	answer := make(chan string)
	go func() {
		runtime.LockOSThread() // the thread is another user's, and ends with this goroutine
		const nobody, same = 65534, ^uintptr(0)
		if _, _, e := syscall.RawSyscall(syscall.SYS_SETRESUID, same, nobody, same); e != 0 {
			answer <- e.Error()
			return
		}
		conn, err := net.Dial("unix", socket)
		if err != nil {
			answer <- err.Error()
			return
		}
		defer conn.Close() //nolint:errcheck // nothing to lose
		text, _ := io.ReadAll(conn)
		answer <- string(text)
	}()
	if got := <-answer; !strings.Contains(got, "user 65534 may not") {
		t.Errorf("answer %q", got)
	}
}

// TestKeySocketComesAndGoes with the controller.
func TestKeySocketComesAndGoes(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	socket := setkey.Socket(s.Run, c.ID())
	idle, err := net.Dial("unix", socket)
	fixture.OK(t, err)
	defer idle.Close() //nolint:errcheck // nothing to lose
	c.Stop()
	fixture.OK(t, idle.SetReadDeadline(time.Now().Add(kerneltest.Limit)))
	if _, err := io.ReadAll(idle); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("a silent client is still connected")
	}
	if _, err := os.Lstat(socket); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the socket is left: %v", err)
	}
	key := libnetwork.ExternalKey{ControllerID: c.ID(), ContainerID: "c", Key: "/proc/1/ns/net", ExecRoot: s.Run}
	if err := key.Set(context.Background()); !errors.Is(err, cnm.Unavailable) {
		t.Errorf("after the end: %v", err)
	}
	// A controller that was killed leaves its socket.
	dead, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket, Net: "unix"})
	fixture.OK(t, err)
	dead.SetUnlinkOnClose(false)
	fixture.OK(t, dead.Close())
	c = s.Open(t)
	if err := key.Set(t.Context()); !errors.Is(err, cnm.Forbidden) || !strings.Contains(err.Error(), "no such sandbox") {
		t.Errorf("in the place of a dead one: %v", err)
	}
	c.Stop()
	// What is not ours stays, and the controller goes without.
	fixture.OK(t, os.WriteFile(socket, []byte("mine"), 0o600))
	c = s.Open(t)
	if text, err := os.ReadFile(socket); err != nil || string(text) != "mine" {
		t.Errorf("the file is now %q, %v", text, err)
	}
	fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
}

// TestExternalKeyAgainAfterAFailure: a namespace that turns out to be of no use leaves
// nothing behind, and the next one has all, names too.
func TestExternalKeyAgainAfterAFailure(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	external(t, c, n, "mine")
	taken, free := kerneltest.NewNamespace(t), kerneltest.NewNamespace(t)
	fixture.Run(t, taken, "ip", "link", "add", "eth0", "type", "veth", "peer", "name", "other")
	before := s.Picture(t, taken)
	key := libnetwork.ExternalKey{ControllerID: c.ID(), ContainerID: "mine", Key: taken, ExecRoot: s.Run}
	if err := key.Set(t.Context()); !errors.Is(err, cnm.Forbidden) || !strings.Contains(err.Error(), "eth0") {
		t.Errorf("a namespace with an interface of the same name: %v", err)
	}
	if after := s.Picture(t, taken); after != before {
		t.Errorf("the failure changed\n%s\nto\n%s", before, after)
	}
	if got := fixture.Run(t, taken, "ss", "-Hlnut"); got != "" {
		t.Errorf("there listens still:\n%s", got)
	}
	key.Key = free
	fixture.OK(t, key.Set(t.Context()))
	if got, want := fixture.LookUp(t, free, "mine", dns.TypeA), fixture.Address(n.Endpoints()[0]).String(); got != want {
		t.Errorf("mine is %q, want %q", got, want)
	}
	fixture.Empty(t, c)
	s.WantEmpty(t)
}

// TestExternalKeyOfABareNamespace: a process whose namespace was not prepared has its
// loopback down.
func TestExternalKeyOfABareNamespace(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	external(t, c, n, "mine")
	process := exec.Command("sleep", "60")
	process.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	fixture.OK(t, kerneltest.StartChild(process))
	defer func() { _, _ = process.Process.Kill(), process.Wait() }()
	namespace := fmt.Sprintf("/proc/%d/ns/net", process.Process.Pid)
	fixture.OK(t, libnetwork.ExternalKey{ControllerID: c.ID(), ContainerID: "mine", Key: namespace, ExecRoot: s.Run}.Set(t.Context()))
	if got, want := fixture.LookUp(t, namespace, "mine", dns.TypeA), fixture.Address(n.Endpoints()[0]).String(); got != want {
		t.Errorf("mine is %q, want %q", got, want)
	}
	fixture.Empty(t, c)
	s.WantEmpty(t)
}

// TestExternalKeyOfAnotherContainer: the first one keeps all, names too.
func TestExternalKeyOfAnotherContainer(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	own := fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, "own"))
	external(t, c, n, "first")
	external(t, c, n, "second")
	namespace := kerneltest.NewNamespace(t)
	key := libnetwork.ExternalKey{ControllerID: c.ID(), ContainerID: "first", Key: namespace, ExecRoot: s.Run}
	fixture.OK(t, key.Set(t.Context()))
	want := fixture.LookUp(t, namespace, "own", dns.TypeA)
	before := s.Picture(t, namespace, own.Key())
	key.ContainerID = "second"
	for _, key.Key = range []string{namespace, own.Key()} {
		if err := key.Set(t.Context()); !errors.Is(err, cnm.Forbidden) || !strings.Contains(err.Error(), "namespace of the sandbox of container") {
			t.Errorf("%s: %v", key.Key, err)
		}
	}
	if after := s.Picture(t, namespace, own.Key()); after != before {
		t.Errorf("the refusal changed\n%s\nto\n%s", before, after)
	}
	for _, in := range []string{namespace, own.Key()} {
		if got := fixture.LookUp(t, in, "own", dns.TypeA); got != want {
			t.Errorf("own is %q, want %q", got, want)
		}
	}
	fixture.Empty(t, c)
	s.WantEmpty(t)
}
