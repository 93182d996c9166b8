package networkdb

// clock is a Lamport clock: it never decreases, and is at least as late as every time it has seen.
type clock struct {
	now uint64
}

const (
	// maxLeap is how far a received time may be ahead of the clock. No honest node is further ahead, because clocks
	// advance by only one per event. Without a limit, a message could push the clock to its maximum value and leave no
	// room for later events.
	maxLeap = 1 << 40
	// A Lamport clock whose value is below youngClock accepts any received time up to firstLeap. This lets a new node
	// catch up when it joins a long-running cluster.
	youngClock = 1 << 20
	firstLeap  = 1 << 62
)

// tick advances the clock and returns the new time.
func (c *clock) tick() uint64 {
	c.now++
	return c.now
}

// witness advances the clock to a time received from another node. It returns false, and leaves the clock unchanged, if
// the time is implausibly far ahead.
func (c *clock) witness(t uint64) bool {
	limit := c.now + maxLeap
	if c.now < youngClock {
		limit = firstLeap
	}
	if t > limit {
		return false
	}
	c.now = max(c.now, t)
	return true
}
