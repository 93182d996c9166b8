package kernel_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func openForCommands(t *testing.T) kernel.Ports {
	t.Helper()
	host, err := kernel.Open(kernel.Options{HostNamespace: kerneltest.NewNamespace(t), Instance: "command"})
	check(t, err)
	t.Cleanup(func() { check(t, host.Close()) })
	return host.Ports()
}

// Lowering the OOM score below 0 needs CAP_SYS_RESOURCE, which containers lack. So the test raises its real score, and mounts
// a file with the daemon's score over the one that this process reads. A command must inherit neither.
func TestCommandsAreNotProtected(t *testing.T) {
	namespace := kerneltest.NewNamespace(t)
	host := kerneltest.NewHost(t)
	const file = "/proc/self/oom_score_adj"
	own, err := os.ReadFile(file)
	check(t, err)
	defer func() { check(t, os.WriteFile(file, own, 0)) }()
	want := "0"
	if os.WriteFile(file, []byte(want), 0) != nil { // the container's runtime has set a higher minimum
		want = "1000"
	}
	check(t, os.WriteFile(file, []byte("1000"), 0))
	protected := filepath.Join(t.TempDir(), "score")
	check(t, os.WriteFile(protected, []byte("-500"), 0o644))
	check(t, unix.Mount(protected, file, "", unix.MS_BIND, ""))
	defer func() { check(t, unix.Unmount(file, 0)) }()
	command := []string{"/bin/sh", "-c", "test $(cat " + file + ") = " + want}
	check(t, host.Ports().RunCommand(t.Context(), command, nil))
	check(t, host.Container().Run(t.Context(), namespace, command))
}

func TestRunCommand(t *testing.T) {
	ports := openForCommands(t)
	t.Setenv("SECRET", "the daemon's")
	for script, want := range map[string]string{
		`echo noise >&2`:                                                   "<nil>",
		`echo "$0 $GIVEN $SECRET." >&2; exit 3`:                            "exit status 3: $(false); * value .",
		`echo token; printf 'first\nla\033st\377\n\n' >&2; exit 1`:         "exit status 1: last",
		`head -c 1000000 /dev/zero | tr '\0' x >&2; exit 1`:                "exit status 1: " + strings.Repeat("x", 200),
		`ip -brief link | cut -d ' ' -f 1 | grep -x lo >&2; kill -TERM $$`: "signal: terminated: lo",
	} {
		if err := ports.RunCommand(t.Context(), []string{"/bin/sh", "-c", script, "$(false); *"}, []string{"GIVEN=value"}); fmt.Sprint(err) != want {
			t.Errorf("%s: %v; want %q", script, err, want)
		}
	}
	if err := ports.RunCommand(t.Context(), []string{"/missing"}, nil); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing program: %v", err)
	}
}

// A child that outlived the command could move the route after a successor has.
func TestRunCommandLeavesNoChild(t *testing.T) {
	ports, late := openForCommands(t), errors.New("too late")
	for end, want := range map[string]error{"wait": late, "exit 0": nil} {
		file := filepath.Join(t.TempDir(), "pid")
		ctx, cancel := context.WithCancelCause(t.Context())
		outcome := make(chan error, 1)
		go func() {
			outcome <- ports.RunCommand(ctx, []string{"/bin/sh", "-c", "sleep 600 & echo $! >" + file + "; " + end}, nil)
		}()
		var pid []byte
		for range kerneltest.Poll(kerneltest.Limit) {
			if pid, _ = os.ReadFile(file); len(pid) > 0 {
				break
			}
		}
		if want != nil {
			cancel(want)
		}
		if err := <-outcome; !errors.Is(err, want) || len(pid) == 0 {
			t.Errorf("%s: %v, with the child %q; want %v", end, err, pid, want)
		}
		cancel(nil)
		var line []byte
		for range kerneltest.Poll(kerneltest.Limit) {
			if line, _ = os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/cmdline"); len(line) == 0 {
				break
			}
		}
		if len(line) > 0 {
			t.Errorf("%s: %q still runs", end, line)
		}
	}
}
