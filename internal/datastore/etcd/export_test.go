package etcd

import "time"

// SetIdleCheck changes how often the member in use is checked. Call it before the first watch.
func (s *Store) SetIdleCheck(interval time.Duration) { s.idleCheck = interval }

// UntilIdle returns how long the idle check is still needless.
func (s *Store) UntilIdle() time.Duration { return s.untilIdle() }
