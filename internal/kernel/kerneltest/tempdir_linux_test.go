package kerneltest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// mountOverlay mounts an overlay whose layers are in dir, as a runtime does, and returns the mount point.
func mountOverlay(t *testing.T, dir string) string {
	t.Helper()
	for _, name := range []string{"lower", "upper", "work", "merged"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	merged := filepath.Join(dir, "merged")
	if err := unix.Mount("overlay", merged, "overlay", 0, "lowerdir="+dir+"/lower,upperdir="+dir+"/upper,workdir="+dir+"/work"); err != nil {
		t.Fatalf("mount an overlay in %s: %v", dir, err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(merged, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return merged
}

func TestTempDirTakesAnOverlay(t *testing.T) {
	RequireRoot(t)
	mountOverlay(t, t.TempDir())
}

func TestTempDirInAContainer(t *testing.T) {
	RequireRoot(t)
	temporary := mountOverlay(t, t.TempDir())
	again := exec.Command("/proc/self/exe", "-test.run=^TestTempDirTakesAnOverlay$")
	again.Env = append(os.Environ(), inside+"=", "TMPDIR="+temporary)
	if out, err := again.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
	if left, err := os.ReadDir(temporary); err != nil || len(left) > 0 {
		t.Errorf("the tests have left %v, %v", left, err)
	}
}
