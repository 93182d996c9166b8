package vm

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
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

// TestNewestKernel: its image and its modules come in packages of their own.
func TestNewestKernel(t *testing.T) {
	kerneltest.RequireRoot(t)
	var output []byte
	script := job.Program{Path: "/bin/sh", Args: []string{"-c", "test -c /dev/net/tun && uname -r"}}
	err := Boot(t.Context(), Machine{Kernel: NewestKernel}, InTurn(script), func(e job.Event) { output = append(output, e.Output...) })
	var release [2]int
	if _, scanErr := fmt.Sscanf(string(output), "%d.%d", &release[0], &release[1]); err != nil || scanErr != nil || slices.Compare(release[:], []int{6, 17}) < 0 {
		t.Errorf("got %q and %v, want Linux 6.17 or later", output, err)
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

// TestGuestsTakeTurns: a guest that waits for its next program lets another one start, and then waits until that one is done.
func TestGuestsTakeTurns(t *testing.T) {
	kerneltest.RequireRoot(t)
	events, otherBegun, other := make(chan string, 4), make(chan struct{}), make(chan error, 1)
	note := func(name string, e job.Event) {
		if e.Kind == job.Begun || e.Kind == job.Ended {
			events <- name
		}
	}
	startOther := sync.OnceFunc(func() {
		go func() {
			begun := sync.OnceFunc(func() { close(otherBegun) })
			defer begun()
			other <- Boot(t.Context(), Machine{Kernel: StableKernel}, InTurn(job.Program{Path: "/bin/sleep", Args: []string{"3"}}), func(e job.Event) {
				note("other", e)
				if e.Kind == job.Begun {
					begun()
				}
			})
		}()
		<-otherBegun
	})
	programs := InTurn(job.Program{Path: "/bin/true"})
	next := func() job.Program { startOther(); return programs() }
	if err := Boot(t.Context(), Machine{Kernel: StableKernel}, next, func(e job.Event) { note("first", e) }); err != nil {
		t.Fatal(err)
	}
	if err := <-other; err != nil {
		t.Fatal(err)
	}
	if got := []string{<-events, <-events, <-events, <-events}; !slices.Equal(got, []string{"other", "other", "first", "first"}) {
		t.Errorf("the programs began and ended in the order %q", got)
	}
}
