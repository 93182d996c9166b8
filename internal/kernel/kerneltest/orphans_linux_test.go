package kerneltest

import (
	"errors"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOrphansAreKilled(t *testing.T) {
	RequireRoot(t)
	const leaving = "KERNELTEST_LEAVE_ORPHAN"
	if os.Getenv(leaving) != "" {
		shell := exec.Command("sh", "-c", "setsid sleep 600 >/dev/null 2>&1 & echo $!")
		shell.Stdout = os.Stdout
		if err := shell.Run(); err != nil {
			t.Fatal(err)
		}
		return
	}
	child := exec.Command("/proc/self/exe", "-test.run=^TestOrphansAreKilled$")
	child.Env = append(os.Environ(), inside+"=", leaving+"=1")
	out, err := child.Output()
	first, _, _ := strings.Cut(string(out), "\n")
	pid, notNumber := strconv.Atoi(first)
	if err = errors.Join(err, notNumber); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := unix.Kill(pid, 0); !errors.Is(err, unix.ESRCH) {
		t.Errorf("process %d has outlived the tests: %v", pid, err)
	}
}
