package etcd

import "time"

// SetIdleCheck changes how often the member in use is checked. Call it before the first watch.
func (s *Store) SetIdleCheck(interval time.Duration) { s.idleCheck = interval }

// UntilIdle returns the time until the next idle check is due.
func (s *Store) UntilIdle() time.Duration { return s.untilIdle() }
