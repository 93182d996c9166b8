// Package intervals holds the polling intervals of a cluster. Daemons built for tests use shorter intervals. Timeouts
// are deliberately left out, because tests on a busy machine need the full timeouts.
package intervals

import "time"

// Intervals holds the periods of a daemon's background work.
type Intervals struct {
	// Heartbeat is how often a host writes a heartbeat to the cluster store. A host skips these writes while its
	// liveness probes already tell the other hosts that it is up.
	Heartbeat time.Duration
	// Overdue is the age at which another host's last heartbeat counts as late. If a host's heartbeat is late and the
	// host does not answer liveness probes, we start to ping the host.
	Overdue time.Duration
	// Probe is the interval between liveness probes to a host that runs service backends. It doubles while the host answers.
	Probe time.Duration
	// Misses is the number of consecutive unanswered probes after which a host is considered down.
	Misses int
	// Quorum is the interval between the reads that check whether the cluster store is available.
	Quorum time.Duration
	// Members is how often the cluster store's member list is read. MembersChanging is the shorter interval used while
	// the membership is changing, and MembersSettled the longer one used while three members work.
	Members, MembersChanging, MembersSettled time.Duration
	// Underlay is how often this host's underlay address and MTU are checked for changes.
	Underlay time.Duration
	// Raft is the etcd leader's heartbeat interval. Idle members spend most of their CPU time on these heartbeats. An
	// election starts after five to ten missed ones. Members running older versions start an election after one second,
	// so the interval must stay well below that.
	Raft time.Duration
}

// Shorten is the linker flag that selects the short intervals.
const Shorten = "-X github.com/docker/libnetwork/internal/util/intervals.profile=short"

// profile selects the set of intervals. It is empty unless the linker sets it to "short"; see Shorten.
var profile string

// Get returns the intervals that this binary was built with: the short ones for tests, or the defaults. Probe and Misses
// are the same in both, so that tests see a host go down, rightly or not, when a release would.
func Get() Intervals {
	out := Intervals{
		Heartbeat: 10 * time.Second, Overdue: 15 * time.Second, Probe: 400 * time.Millisecond, Misses: 5, Quorum: 9 * time.Second,
		Members: 5 * time.Second, MembersChanging: time.Second, MembersSettled: 15 * time.Second,
		Underlay: 2 * time.Second, Raft: 250 * time.Millisecond,
	}
	if profile == "short" {
		out.Heartbeat, out.Overdue, out.Underlay = 3*time.Second, 5*time.Second, time.Second
		out.Members, out.MembersChanging, out.Raft = 2*time.Second, 500*time.Millisecond, 200*time.Millisecond
		out.Quorum, out.MembersSettled = 3*time.Second, out.Members
	}
	return out
}
