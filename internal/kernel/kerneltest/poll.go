package kerneltest

import (
	"iter"
	"time"
)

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
