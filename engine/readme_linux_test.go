package engine_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestReadme builds the first program of the README as it stands, and runs it twice: the second run follows one that was
// killed. Its page is fetched from another machine.
func TestReadme(t *testing.T) {
	kerneltest.RequireRoot(t)
	l := kerneltest.NewLan(t)
	_, source, _ := strings.Cut(string(must[[]byte](t)(os.ReadFile("../README.md"))), "```go\n")
	source, _, _ = strings.Cut(source, "```\n")
	program := filepath.Join(t.TempDir(), "main")
	ok(t, os.WriteFile(program+".go", []byte(source), 0o600))
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-o", program, program+".go").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, end := range []syscall.Signal{syscall.SIGKILL, syscall.SIGINT} {
		var log kerneltest.Log
		command := exec.Command(program)
		command.Stdout, command.Stderr, command.SysProcAttr = &log, &log, &syscall.SysProcAttr{Setpgid: true}
		ok(t, kerneltest.Do(l.Host, command.Start))
		for _, from := range []string{l.Remote, l.Host} {
			// Until the server listens, the kernel refuses a connection, or the userland proxy resets it.
			fetch := exec.Command("curl", "--silent", "--show-error", "--retry", "60", "--retry-delay", "1", "--retry-all-errors", "--max-time", "30", "http://"+kerneltest.HostIPv4+":8080/")
			var page []byte
			if err := kerneltest.Do(from, func() (err error) { page, err = fetch.CombinedOutput(); return err }); err != nil || !strings.Contains(string(page), "Directory listing") {
				t.Errorf("%v: %s; the program: %s", err, page, log.String())
			}
		}
		ok(t, command.Process.Signal(end))
		if err := command.Wait(); (err == nil) != (end == syscall.SIGINT) {
			t.Errorf("%s: ended with %v: %s", end, err, log.String())
		}
		// What it ran outlives it when it is killed.
		_ = syscall.Kill(-command.Process.Pid, syscall.SIGKILL)
	}
	e := must[*engine.Engine](t)(engine.Open(t.Context(), engine.Config{HostNamespace: l.Host}))
	defer e.Close()
	if left := e.View().Sandboxes(); len(left) > 0 {
		t.Errorf("a program that is interrupted leaves %+v", left)
	}
	ok(t, e.DeleteNetwork(t.Context(), must[*engine.Network](t)(e.Network("web"))))
}
