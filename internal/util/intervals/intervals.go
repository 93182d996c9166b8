// Package intervals holds the polling intervals of a cluster. Daemons built for tests use shorter ones.
// Timeouts are not here: a busy machine needs them at full length.
package intervals

import "time"

// Intervals holds the periods of a daemon's background work.
type Intervals struct {
	// Heartbeat is how often a host reports to the cluster store, unless its probes tell the others that it runs.
	Heartbeat time.Duration
	// Overdue is the age of the last heartbeat at which a host that answers no probes is pinged.
	Overdue time.Duration
	// Probe is how often hosts with backends are probed. Misses is the number of consecutive unanswered probes after
	// which a host is down.
	Probe  time.Duration
	Misses int
	// Quorum is how often the store is read to check that it answers.
	Quorum time.Duration
	// Members is how often the store's member list is read, and MembersChanging how often during a change.
	Members, MembersChanging time.Duration
	// Underlay is how often the host's address and MTU are read.
	Underlay time.Duration
	// Raft is the heartbeat of the etcd leader, on which idle members spend most of their CPU time. An election starts after five to
	// ten missed ones. Members of earlier releases start one after a second, so it must stay well below that.
	Raft time.Duration
}

// Shorten is the linker flag that selects the short intervals.
const Shorten = "-X github.com/docker/libnetwork/internal/util/intervals.profile=short"

// profile is set by the linker only.
var profile string

// Get returns the intervals of this program.
func Get() Intervals {
	if profile == "short" {
		return Intervals{
			Heartbeat: 3 * time.Second, Overdue: 5 * time.Second, Probe: 500 * time.Millisecond, Misses: 10, Quorum: 3 * time.Second,
			Members: 2 * time.Second, MembersChanging: 500 * time.Millisecond, Underlay: time.Second, Raft: 200 * time.Millisecond,
		}
	}
	return Intervals{
		Heartbeat: 10 * time.Second, Overdue: 15 * time.Second, Probe: 400 * time.Millisecond, Misses: 5, Quorum: 3 * time.Second,
		Members: 5 * time.Second, MembersChanging: time.Second, Underlay: 2 * time.Second, Raft: 250 * time.Millisecond,
	}
}
