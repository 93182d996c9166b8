package vm

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/guest/job"
)

// TestGuestThatEnds: a program that fails, and a kernel that dies, are errors.
func TestGuestThatEnds(t *testing.T) {
	kerneltest.RequireRoot(t)
	status := -1
	err := Boot(context.Background(), Machine{Kernel: StableKernel}, InTurn(
		job.Program{Path: "/bin/sh", Args: []string{"-c", "exit 7"}},
		job.Program{Path: "/bin/sh", Args: []string{"-c", "echo 1 >/proc/sys/kernel/sysrq; echo c >/proc/sysrq-trigger; sleep 60"}},
	), func(e job.Event) {
		if e.Kind == job.Ended && e.Program == 0 {
			status = e.Status
		}
	})
	if status != 7 {
		t.Errorf("a program that ends with status 7: got %d", status)
	}
	if err == nil || !strings.Contains(err.Error(), "ended before it had done all") || strings.Contains(err.Error(), "%!") {
		t.Errorf("a kernel that dies: got %v", err)
	}
}

// TestGuestThatTakesTooLong: the emulator does not outlive its time.
func TestGuestThatTakesTooLong(t *testing.T) {
	kerneltest.RequireRoot(t)
	over := errors.New("its time is over")
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	err := Boot(ctx, Machine{Kernel: StableKernel}, InTurn(job.Program{Path: "/bin/sleep", Args: []string{"600"}}), func(e job.Event) {
		if e.Kind == job.Begun {
			cancel(over)
		}
	})
	if !errors.Is(err, over) {
		t.Errorf("got %v, want %v", err, over)
	}
}
