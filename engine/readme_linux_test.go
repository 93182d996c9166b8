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
	"github.com/docker/libnetwork/test/fixture"
)

// TestReadme builds the README's first program unchanged, and runs it.
func TestReadme(t *testing.T) {
	kerneltest.RequireRoot(t)

	program := filepath.Join(t.TempDir(), "main")
	saveReadmeProgram(t, "../README.md", program+".go")
	run(t, ".", "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, program+".go")
	runReadmeProgram(t, program)
}

// TestPublishedUnderAnotherPath renames a copy of the module, and serves it as a Git repository. A new module then gets the
// library without a replace directive.
func TestPublishedUnderAnotherPath(t *testing.T) {
	kerneltest.RequireRoot(t)
	kerneltest.NeedLong(t) // under another path, all packages are compiled again
	const path = "git.example.org/you/libnetwork.git"

	repository, user := t.TempDir(), t.TempDir()
	run(t, "..", "sh", "-c", `git ls-files -z | tar -c --null -T - | tar -xC "$0"`, repository)
	run(t, repository, "sh", "-ec", `commit() { git add -A; git -c user.name=test -c user.email=test@example.org commit -qm "$1"; }
		git init -q; commit copy; scripts/rename-module "$0"; commit renamed; git tag v0.1.0`, path)

	// The other modules come from this machine's module cache. The repository's version goes to a new one.
	cached := strings.TrimSpace(run(t, ".", "go", "env", "GOMODCACHE"))
	for key, value := range map[string]string{
		"GIT_CONFIG_COUNT": "1", "GIT_CONFIG_KEY_0": "url.file://" + repository + ".insteadOf", "GIT_CONFIG_VALUE_0": "https://" + strings.TrimSuffix(path, ".git"),
		"GIT_ALLOW_PROTOCOL": "file:https", "GOPRIVATE": "git.example.org", "GOSUMDB": "off", "GOPROXY": "file://" + cached + "/cache/download",
		"GOMODCACHE": t.TempDir(), "GOFLAGS": os.Getenv("GOFLAGS") + " -modcacherw",
	} {
		t.Setenv(key, value)
	}

	saveReadmeProgram(t, filepath.Join(repository, "README.md"), filepath.Join(user, "main.go"))
	run(t, user, "sh", "-ec", `go mod init example.org/try; go get "$0/engine@v0.1.0"; go build -ldflags='-s -w'; ! grep replace go.mod`, path)
	runReadmeProgram(t, filepath.Join(user, "try"))
}

func run(t *testing.T, directory string, arguments ...string) string {
	t.Helper()

	command := exec.Command(arguments[0], arguments[1:]...)
	command.Dir = directory
	out, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v: %s", arguments, err, out)
	}
	return string(out)
}

func saveReadmeProgram(t *testing.T, readme, file string) {
	_, source, _ := strings.Cut(string(fixture.Must[[]byte](t)(os.ReadFile(readme))), "```go\n")
	source, _, _ = strings.Cut(source, "```\n")
	fixture.OK(t, os.WriteFile(file, []byte(source), 0o600))
}

// runReadmeProgram runs the program twice. The first run is killed, so the second must cope with its leftovers. Meanwhile
// another engine has the default directories open, as an installed daemon would.
func runReadmeProgram(t *testing.T, program string) {
	l := kerneltest.NewLan(t)
	daemon := fixture.Must[*engine.Engine](t)(engine.Open(t.Context(), engine.Config{HostNamespace: l.Host}))
	defer daemon.Close()
	shop := fixture.Must[*engine.Network](t)(daemon.EnsureNetwork(t.Context(), "shop"))
	defer func() { fixture.OK(t, daemon.DeleteNetwork(t.Context(), shop)) }()
	links := func() string {
		return string(fixture.Must[[]byte](t)(outputIn(l.Host, "ip", "-oneline", "-4", "address")))
	}
	before := links()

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
