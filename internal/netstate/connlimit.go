package netstate

import (
	"hash/fnv"
	"time"
)

// Count is an intent that charges the connections opened by MAC through the bridge Link to Account. The host drops new
// connections of an account that has reached its [ConnectionLimit].
const Count IntentKind = "count"

// AccountOf returns the Account that all interfaces of a sandbox share. It is never zero.
func AccountOf(sandboxID string) uint32 {
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(sandboxID))
	return max(hash.Sum32(), 1)
}

// ConnectionLimit is the state of the limit on each account's conntrack entries.
type ConnectionLimit struct {
	// Limit is how many connections an account can have open; zero if there is no limit.
	Limit int
	// Drops holds the drop counters of the accounts that hit the limit within the last week.
	Drops map[uint32]LimitDrops
}

// LimitDrops counts the first packets of connections that the limit has dropped.
type LimitDrops struct {
	Packets uint64
	// Ago is the time since the last drop.
	Ago time.Duration
}
