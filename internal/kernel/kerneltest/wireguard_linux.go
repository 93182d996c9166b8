package kerneltest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/test/binaries"
)

// NeedWireGuard makes WireGuard links available to a test. If the kernel has no WireGuard, it puts dnet-wireguard into
// PATH, and kills its processes when the test ends.
func NeedWireGuard(t *testing.T) {
	t.Helper()
	RequireRoot(t)
	if present, err := HasFeature(FeatureWireGuard); err != nil {
		t.Fatal(err)
	} else if present {
		return
	}
	folder := t.TempDir()
	program := filepath.Join(folder, "dnet-wireguard")
	// Use a copy, so that its path distinguishes this test's processes from those of other tests.
	if out, err := exec.Command("cp", binaries.Path(t, "dnet-wireguard"), program).CombinedOutput(); err != nil {
		t.Fatalf("copy dnet-wireguard: %v: %s", err, out)
	}
	t.Setenv("PATH", folder+string(os.PathListSeparator)+os.Getenv("PATH"))
	t.Cleanup(func() {
		processes, err := filepath.Glob("/proc/[0-9]*/exe")
		if err != nil {
			t.Error(err)
		}
		for _, link := range processes {
			if target, err := os.Readlink(link); err != nil || target != program {
				continue
			}
			if id, err := strconv.Atoi(filepath.Base(filepath.Dir(link))); err == nil {
				_ = syscall.Kill(id, syscall.SIGKILL) // the process may have exited already
			}
		}
	})
}
