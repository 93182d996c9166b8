package kerneltest

import (
	"iter"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// GuestMark is on the kernel command line of the virtual machines that test/guest starts.
const GuestMark = "libnetwork.guest"

func inGuest() bool {
	line, err := os.ReadFile("/proc/cmdline")
	return err == nil && slices.Contains(strings.Fields(string(line)), GuestMark)
}

// Limit is the maximum time that a test waits for an expected event. Only a failing test waits that long, so the limit
// can be generous enough for a busy machine. It is longer in the emulated guest VM, which is several times slower.
var Limit = func() time.Duration {
	if inGuest() {
		return 150 * time.Second
	}
	return 30 * time.Second
}()

// Poll returns an iterator for retry loops, which yields the elapsed time until the limit has passed. The pauses
// between iterations grow, because a tight loop that starts processes takes the CPU from the daemon that it is waiting
// for.
func Poll(limit time.Duration) iter.Seq[time.Duration] {
	return func(yield func(time.Duration) bool) {
		for start := time.Now(); yield(time.Since(start)) && time.Since(start) < limit; {
			time.Sleep(min(10*time.Millisecond+time.Since(start)/4, 400*time.Millisecond))
		}
	}
}

// Eventually calls check until it returns nil. If that takes longer than Limit, it ends the test with the last error.
func Eventually(t testing.TB, check func() error) {
	t.Helper()

	var err error
	for range Poll(Limit) {
		if err = check(); err == nil {
			return
		}
	}
	t.Fatalf("after %v: %v", Limit, err)
}

// Await calls holds until it returns true. If that takes longer than Limit, it ends the test, and names the condition.
func Await(t testing.TB, condition string, holds func() bool) {
	t.Helper()

	for range Poll(Limit) {
		if holds() {
			return
		}
	}
	t.Fatalf("not within %v: %s", Limit, condition)
}
