//go:build race

package kerneltest

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// TestRaceInKilledProcess: the run fails although the process never gets to exit.
func TestRaceInKilledProcess(t *testing.T) {
	const racer = "LIBNETWORK_TEST_RACER"
	if os.Getenv(racer) != "" {
		for range 100 {
			shared, done := 0, make(chan struct{})
			go func() { shared++; close(done) }()
			shared++
			<-done
		}
		t.Fatal(syscall.Kill(os.Getpid(), syscall.SIGKILL))
	}
	t.Setenv("GORACE", "")
	var out strings.Builder
	status, err := watchRaces(&out, func() int {
		child := exec.Command("/proc/self/exe", "-test.run=^TestRaceInKilledProcess$")
		child.Env = append(os.Environ(), racer+"=1", "TMPDIR="+t.TempDir())
		if err := child.Run(); err == nil {
			t.Error("the process was not killed")
		}
		return 0
	})
	if err != nil || status != 1 || !strings.Contains(out.String(), "DATA RACE") {
		t.Errorf("status %d, error %v, output %q; want the report", status, err, &out)
	}
}
