package flows

import (
	"maps"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// Docker adds a container's gateway link without telling the plugin, so the container can connect before the daemon has found the link.
// Meanwhile all other ports are traced too, and their packets are kept until a container turns out to have the port.

const (
	// mostUnclaimed limits both the number of unknown ports and the packets kept for each.
	mostUnclaimed = 256
	// unclaimedTime is the minimum time for which packets from an unknown bridge port are kept.
	unclaimedTime = 30 * time.Second
)

// unclaimed holds logged packets from bridge ports that no container is known to own yet, by port.
type unclaimed map[string]*backlog

type backlog struct {
	since   time.Time
	packets []netstate.LoggedPacket
	// lost counts the packets that did not fit.
	lost uint64
}

func (u unclaimed) add(p netstate.LoggedPacket, now time.Time) {
	b := u[p.In]
	if b == nil {
		if u.expire(now); len(u) >= mostUnclaimed {
			return
		}
		b = &backlog{since: now}
		u[p.In] = b
	}
	if len(b.packets) < mostUnclaimed {
		b.packets = append(b.packets, p)
	} else {
		b.lost++
	}
}

func (u unclaimed) expire(now time.Time) {
	maps.DeleteFunc(u, func(_ string, b *backlog) bool { return now.Sub(b.since) > unclaimedTime })
}

// observeOther processes a packet from a port that has no trace rule of its own. The caller holds mu.
func (f *Feature) observeOther(p netstate.LoggedPacket, now time.Time) {
	at, known := f.directory.byLink[p.In]
	if !known {
		f.unclaimed.add(p, now)
		return
	}
	if !at.gateway || !covers(f.current(), at.Container) {
		return
	}
	// The port had no egress rules yet. If policies are enforced, the block on new gateway ports dropped the packet,
	// and the container will send it again.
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

// claim processes the kept packets of ports whose container is now known.
func (f *Feature) claim() {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	for link, b := range f.unclaimed {
		at, known := f.directory.byLink[link]
		if !known {
			continue
		}
		if delete(f.unclaimed, link); covers(f.current(), at.Container) {
			f.lost += b.lost
		}
		for _, p := range b.packets {
			f.observeOther(p, now)
		}
	}
	f.unclaimed.expire(now)
}
