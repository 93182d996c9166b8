// Package faketime runs tests on a clock that leaps to the next event, as the package
// testing/synctest does, and works around a fault of Go's race detector there.
package faketime

import (
	"runtime"
	"testing"
	"testing/synctest"
)

// Test runs f with a clock of its own: see [synctest.Test].
//
// With the race detector, the program uses one processor from then on. All timers of such
// a test share one state of the detector, which crashes the program when two threads use
// it at once (https://go.dev/issue/78156). The detector still finds races between
// goroutines: it goes by what orders them, not by whether they ran at the same time.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if RaceDetector {
		runtime.GOMAXPROCS(1)
	}
	synctest.Test(t, f)
}

// Wait waits until every other goroutine of the test is blocked: see [synctest.Wait].
func Wait() { synctest.Wait() }
