package flows

import (
	"maps"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// Docker connects a container to its gateway bridge without telling the plugin, so the container can open connections
// before the daemon knows which bridge port is its own. Until then, new connections on all unknown ports are logged too,
// and the logged packets are kept until the port is matched to a container.

const (
	// maxUnclaimed is the maximum number of tracked bridge ports whose container is unknown. It is also the maximum
	// number of logged packets that are kept for each such port.
	maxUnclaimed = 256
	// unclaimedTime is the minimum time for which packets from an unknown bridge port are kept.
	unclaimedTime = 30 * time.Second
)

// unclaimed holds logged packets from bridge ports that no container is known to own yet, by port.
type unclaimed map[string]*backlog

type backlog struct {
	since   time.Time
	packets []netstate.LoggedPacket
	// lost counts the logged packets that were discarded because the port's backlog was full.
	lost uint64
}

func (u unclaimed) add(p netstate.LoggedPacket, now time.Time) {
	b := u[p.In]
	if b == nil {
		u.expire(now)
		if len(u) >= maxUnclaimed {
			return
		}
		b = &backlog{since: now}
		u[p.In] = b
	}
	if len(b.packets) < maxUnclaimed {
		b.packets = append(b.packets, p)
	} else {
		b.lost++
	}
}

func (u unclaimed) expire(now time.Time) {
	maps.DeleteFunc(u, func(_ string, b *backlog) bool { return now.Sub(b.since) > unclaimedTime })
}

// observeOther processes a logged packet from a bridge port that has no connection-logging rule of its own. The caller
// holds mu.
func (f *Feature) observeOther(p netstate.LoggedPacket, now time.Time) {
	at, known := f.directory.byLink[p.In]
	if !known {
		f.unclaimed.add(p, now)
		return
	}
	if !at.gateway || !covers(f.current(), at.Container) {
		return
	}
	// Compute the verdict now, because the bridge port had no egress rules yet when the packet was logged. If an
	// enforced policy forbids the packet, do not record it. The firewall dropped the packet while the port's container
	// was unknown, and the container will resend it.
	switch verdict := f.Egress.Judge(at.sandboxID, p.Protocol, p.To); {
	case verdict.Allowed:
		p.Reason = netstate.LogSent
	case verdict.Audit:
		p.Reason = netstate.LogEgressAudit
	default:
		return
	}
	f.observe(p, now)
}

// claim processes the backlog of each bridge port whose container has become known. A backlog holds the packets that
// were logged while the port's container was unknown.
func (f *Feature) claim() {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	for link, b := range f.unclaimed {
		at, known := f.directory.byLink[link]
		if !known {
			continue
		}
		delete(f.unclaimed, link)
		if covers(f.current(), at.Container) {
			f.lost += b.lost
		}
		for _, p := range b.packets {
			f.observeOther(p, now)
		}
	}
	f.unclaimed.expire(now)
}
