package engine_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// TestReadme builds the README's first program unchanged, and runs it twice. The first run is killed, so the second must
// cope with its leftovers. Meanwhile another engine has the default directories open, as an installed daemon would.
func TestReadme(t *testing.T) {
	kerneltest.RequireRoot(t)
	l := kerneltest.NewLan(t)
	daemon := fixture.Must[*engine.Engine](t)(engine.Open(t.Context(), engine.Config{HostNamespace: l.Host}))
	defer daemon.Close()
	shop := fixture.Must[*engine.Network](t)(daemon.EnsureNetwork(t.Context(), "shop"))
	defer func() { fixture.OK(t, daemon.DeleteNetwork(t.Context(), shop)) }()
	links := func() string {
		return string(fixture.Must[[]byte](t)(outputIn(l.Host, "ip", "-oneline", "-4", "address")))
	}
	before := links()

	_, source, _ := strings.Cut(string(fixture.Must[[]byte](t)(os.ReadFile("../README.md"))), "```go\n")
	source, _, _ = strings.Cut(source, "```\n")
	program := filepath.Join(t.TempDir(), "main")
	fixture.OK(t, os.WriteFile(program+".go", []byte(source), 0o600))
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, program+".go").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, end := range []syscall.Signal{syscall.SIGKILL, syscall.SIGINT} {
		var log kerneltest.Log
		command := exec.Command(program)
		command.Env = append(os.Environ(), "TMPDIR="+t.TempDir())
		command.Stdout, command.Stderr, command.SysProcAttr = &log, &log, &syscall.SysProcAttr{Setpgid: true}
		fixture.OK(t, kerneltest.Do(l.Host, command.Start))
		// Until the server listens, the kernel refuses a connection, or the userland proxy resets it.
		page, err := outputIn(l.Host, "curl", "-sS", "--retry", "60", "--retry-delay", "1", "--retry-all-errors", "--max-time", "30", "http://127.0.0.1:8081/")
		if err != nil || !strings.Contains(string(page), "Directory listing") || strings.Contains(string(page), "<li>") {
			t.Errorf("want an empty directory, got %v: %s; the program: %s", err, page, log.String())
		}
		if page, _ := outputIn(l.Remote, "curl", "-sS", "--max-time", "30", "http://"+kerneltest.HostIPv4+":8081/"); !strings.HasPrefix(string(page), "curl: (7)") {
			t.Errorf("another machine is not refused: %s", page)
		}
		fixture.OK(t, command.Process.Signal(end))
		if err := command.Wait(); (err == nil) != (end == syscall.SIGINT) {
			t.Errorf("%s: ended with %v: %s", end, err, log.String())
		}
		// What it ran outlives it when it is killed.
		_ = syscall.Kill(-command.Process.Pid, syscall.SIGKILL)
	}
	if after := links(); after != before {
		t.Errorf("a program that is interrupted leaves\n%swhere there was\n%s", after, before)
	}
}

func outputIn(namespace string, arguments ...string) (out []byte, err error) {
	err = kerneltest.Do(namespace, func() error {
		out, err = exec.Command(arguments[0], arguments[1:]...).CombinedOutput()
		return err
	})
	return out, err
}
