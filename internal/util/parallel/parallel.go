// Package parallel runs many small tasks on all CPUs.
package parallel

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// Each calls do(i) for each i from 0 to n-1, on up to GOMAXPROCS goroutines, and waits for all calls. It yields the
// processor after each call, so other goroutines wait at most as long as one call takes.
func Each(n int, do func(i int)) {
	var next atomic.Int64
	var group sync.WaitGroup
	for range min(n, runtime.GOMAXPROCS(0)) {
		group.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				do(i)
				runtime.Gosched()
			}
		})
	}
	group.Wait()
}
