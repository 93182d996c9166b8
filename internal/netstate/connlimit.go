package netstate

import (
	"hash/fnv"
	"time"
)

// Count is the kind of firewall rule that enforces the per-container [ConnectionLimit]. It counts the connections that
// arrive on the bridge Intent.Link from the source address Intent.MAC. They are charged to Intent.Account, a number
// that identifies the container (see [AccountOf]). Once a container has reached the limit, the host drops its new
// connections.
const Count IntentKind = "count"

// AccountOf returns the number that identifies a sandbox in the firewall's connection limit: a hash of its ID, which is
// never zero. The connections of all of the sandbox's interfaces count against this one account.
func AccountOf(sandboxID string) uint32 {
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(sandboxID))
	return max(hash.Sum32(), 1)
}

// ConnectionLimit reports the per-container limit on conntrack entries, and the drops that it caused.
type ConnectionLimit struct {
	// Limit is how many connections a container can have open; zero if there is no limit.
	Limit int
	// SparesFastPath is true if TCP connections on the fast path do not count. That needs CONFIG_NF_CONNTRACK_TIMEOUT.
	SparesFastPath bool
	// Drops holds drop counters for the containers that hit the limit within the last week, keyed by [AccountOf].
	Drops map[uint32]LimitDrops
}

// LimitDrops counts the packets that were dropped because they would have opened a connection beyond a container's
// connection limit.
type LimitDrops struct {
	Packets uint64
	// Ago is the time since the last drop.
	Ago time.Duration
}
