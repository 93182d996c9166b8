// Package faketime runs tests on the virtual clock of testing/synctest, and works around a bug that Go's race detector
// has there.
package faketime

import (
	"runtime"
	"testing"
	"testing/synctest"
)

// Test runs f with a virtual clock; see [synctest.Test].
//
// With the race detector, it sets GOMAXPROCS to 1 for the rest of the process. All timers of such a test share one
// piece of detector state, and two threads that use it at once crash the program (https://go.dev/issue/78156). The
// detector still finds races, since it goes by happens-before order and not by actual overlap.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if RaceDetector {
		runtime.GOMAXPROCS(1)
	}
	synctest.Test(t, f)
}

// Wait waits until every other goroutine of the test is blocked: see [synctest.Wait].
func Wait() { synctest.Wait() }
