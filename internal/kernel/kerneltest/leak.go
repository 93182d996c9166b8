package kerneltest

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"
)

// Resource is something that the test's process can leak. Only goroutines can be counted outside Linux.
type Resource string

// The resources that tests count.
const (
	Descriptors Resource = "descriptors"
	Threads     Resource = "threads"
	Goroutines  Resource = "goroutines"
)

// Count returns how many of the resource the process has now.
func (r Resource) Count(t testing.TB) int {
	t.Helper()

	switch r {
	case Descriptors:
		return len(listProcess(t, "fd"))
	case Threads:
		return len(listProcess(t, "task"))
	default:
		return runtime.NumGoroutine()
	}
}

// WantAtMost waits until the process has no more than the given number of the resource, and fails the test if that takes
// longer than Limit. One reading would not do: link deletions and goroutines end after the call that started them has
// returned. The test must not run in parallel with others.
func (r Resource) WantAtMost(t testing.TB, most int) {
	t.Helper()
	r.wantAtMostWithin(t, most, Limit)
}

func (r Resource) wantAtMostWithin(t testing.TB, most int, limit time.Duration) {
	t.Helper()

	// The garbage collector closes files that nothing refers to, which would hide their leak.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))

	var count int
	for range Poll(limit) {
		if count = r.Count(t); count <= most {
			return
		}
	}
	t.Errorf("the process still has %d %s after %v, want at most %d:\n%s", count, r, limit, most, r.describe(t))
}

// describe lists the targets of the descriptors. For the other resources it returns the stacks of all goroutines.
func (r Resource) describe(t testing.TB) string {
	t.Helper()

	if r != Descriptors {
		stacks := make([]byte, 1<<20)
		return string(stacks[:runtime.Stack(stacks, true)])
	}

	var lines []string
	for _, entry := range listProcess(t, "fd") {
		if target, err := os.Readlink("/proc/self/fd/" + entry.Name()); err == nil {
			lines = append(lines, fmt.Sprintf("%s (descriptor %s)", target, entry.Name()))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func listProcess(t testing.TB, directory string) []os.DirEntry {
	t.Helper()

	entries, err := os.ReadDir("/proc/self/" + directory)
	if err != nil {
		t.Fatal(err)
	}
	return entries
}
