package flows

import (
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// repeatTime is the time window within which packets with the same addresses and ports count as one connection.
	repeatTime = 10 * time.Second
	// maxRepeats is the maximum number of recent connections that are remembered in order to avoid counting one twice.
	maxRepeats = 1 << 12
)

// repeats remembers recently seen connections, so that a retransmission, further datagrams of a dropped flow, or a
// packet logged at two ports is not counted again.
type repeats map[connection]time.Time

type connection struct {
	from, to netip.AddrPort
	protocol netstate.Protocol
	dropped  bool
	// sender is the ID of the sending sandbox, or empty if the sender is not on this host. The source address alone is
	// not enough, because another container may reuse it.
	sender string
	// name is the queried DNS name if this entry stands for a DNS lookup. Such an entry has no IP addresses.
	name string
}

func (r repeats) has(c connection, now time.Time) bool {
	if now.Sub(r[c]) < repeatTime {
		return true
	}
	if len(r) >= maxRepeats {
		clear(r)
	}
	r[c] = now
	return false
}

// deliver processes a batch of packets from the kernel's log. lost is the number of packets that the kernel could not
// deliver.
func (f *Feature) deliver(packets []netstate.LoggedPacket, lost uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lost += lost
	now := time.Now()
	for _, p := range packets {
		switch {
		case f.directory == nil:
		case p.Reason == netstate.LogSent && slices.Contains(sys.InternetProbes(), p.To.Addr()): // skip the daemon's own probes
		case p.Reason == netstate.LogOther:
			f.observeOther(p, now)
		default:
			f.observe(p, now)
		}
	}
}

// sighting is a packet that the firewall logged, together with the local container on whose behalf it was logged.
type sighting struct {
	Flow
	at attachment
	// inbound is true if the packet is addressed to the local container for which it was logged.
	inbound bool
	// routed is true if the packet comes from or goes to the host's IP stack, instead of passing between two bridge
	// ports.
	routed bool
	// uncounted is true if the kernel's per-policy counters do not include this packet. Examples are DNS lookups and
	// packets for published ports.
	uncounted bool
}

func (f *Feature) observe(p netstate.LoggedPacket, now time.Time) {
	if p.In == "" && p.Out == "" {
		p.In = f.directory.notedPort(p, now)
	}

	s, found := f.sight(p)
	if !found {
		return
	}
	if s.Verdict == Allowed && !s.inbound && f.reportedLater(s) {
		f.directory.notePort(p)
		return
	}

	c := connection{from: p.From, to: p.To, protocol: p.Protocol, dropped: s.Verdict == Dropped}
	if sender, local := f.directory.at(p.In, p.From.Addr()); local {
		c.sender = sender.sandboxID
	}
	if !f.repeats.has(c, now) {
		f.count(s, now)
	}
}

// owner returns the key that identifies a flow's sender, for the flow table's per-sender limit. A container is
// identified by its ID. Senders that are not containers share one key per destination container.
func (f *Feature) owner(s sighting) string {
	switch sender := s.From.Container; {
	case sender == nil:
		return "clients of " + s.at.ID
	case sender.Node != f.Node:
		return sender.Node + " " + sender.ID
	default:
		return sender.ID
	}
}

func (f *Feature) count(s sighting, now time.Time) {
	e := f.table.add(f.owner(s), s.Flow, now)
	if generation := f.generation.Load(); e.Count == 1 || e.generation != generation {
		e.Policies, e.generation = f.deciding(s), generation
	}
	if s.uncounted {
		for _, policy := range e.Policies {
			f.denied[denial{policy, s.Verdict}]++
		}
	}
}

// sight converts a packet from the firewall's log to a sighting, by identifying its sender, its receiver and the
// firewall's verdict.
func (f *Feature) sight(p netstate.LoggedPacket) (s sighting, found bool) {
	s.Protocol, s.Port, s.routed = p.Protocol, p.To.Port(), p.In == "" || p.Out == ""
	switch p.Reason {
	case netstate.LogSent:
		s.Verdict = Allowed
	case netstate.LogReceived:
		s.Verdict, s.inbound = Allowed, true
	case netstate.LogInboundDrop, netstate.LogClientDrop:
		s.Verdict, s.inbound = Dropped, true
	case netstate.LogEgressDrop:
		s.Verdict = Dropped
	case netstate.LogEgressAudit:
		s.Verdict = Audited
	default:
		return s, false
	}
	d, from, to := f.directory, p.From.Addr(), p.To.Addr()
	if s.inbound {
		s.at, found = d.at(p.Out, to)
	} else {
		s.at, found = d.at(p.In, from)
	}
	if !found || p.Protocol == 0 {
		return s, false
	}
	s.uncounted = p.Reason == netstate.LogClientDrop
	if !s.inbound {
		s.From, s.To = s.at.end(from), d.peer(s.at, p.Out, to)
		if s.To.Container == nil {
			s.To.Names, s.To.Host = s.at.names.of(to), s.To.Host || s.at.names.host[to]
		}
		return s, true
	}
	s.From, s.To = d.peer(s.at, p.In, from), d.peer(s.at, p.Out, to)
	s.From.Service = ""
	// A bridge floods frames for an unknown MAC address to all ports. So ignore the packet unless its destination is the
	// container for which it was logged (s.at).
	return s, s.To.Container == s.at.Container || (s.To.Container != nil && s.To.Container.ID == s.at.ID)
}
