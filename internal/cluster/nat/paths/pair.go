package paths

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/netstate"
)

// These durations are measured in ticks of the ping loop (tickTime each), not in clock time. A stall of this process
// therefore does not make a path look dead.
const (
	// idleTicks is the number of ticks between a reply and the next ping. A path with no reply for suspectTicks is
	// suspected of having failed. A path with no reply for deadTicks is considered dead.
	idleTicks, suspectTicks, deadTicks = 8, 12, 20
	// burst is the number of pings that are sent to a new candidate endpoint at one per tick. After that, the candidate
	// is pinged every seekTicks while no path to the peer works, and every betterTicks while another path works.
	burst, seekTicks, betterTicks = 12, 4, 12
	// A WireGuard handshake is restarted up to maxRestarts times, restartTicks apart. The two hosts alternate, because
	// simultaneous handshakes both fail.
	maxRestarts, restartTicks = 3, 4
)

// maxLearned is the maximum number of candidate endpoints that a pair learns from the source addresses of pings.
const maxLearned = 4

// rank is the kind of path to a candidate endpoint. A lower rank is preferred.
type rank int

const (
	lan rank = iota
	public
	relayed
)

// candidate is an endpoint at which a peer may be reached.
type candidate struct {
	at   netip.AddrPort
	rank rank
	// server is the relay's host ID, or empty for a direct candidate.
	server string
	// learned is true if the endpoint is known from the peer's traffic, and is not listed in the peer's host record.
	learned bool
	// added, pinged and answered are the ticks at which the candidate was added, last pinged and last answered, or zero
	// for never.
	added, pinged, answered int64
	// misses counts the pings since the last reply.
	misses int
	// seen is the source address of this host's last ping, as the peer saw it.
	seen netip.AddrPort
}

func (c *candidate) within(now, ticks int64) bool {
	return c != nil && c.answered != 0 && now-c.answered <= ticks
}

func (c *candidate) alive(now int64) bool { return c.within(now, deadTicks) }

// pair holds the candidate paths between one of this host's WireGuard links and one of a peer's. A host has two links
// while it rotates its key.
type pair struct {
	candidates []*candidate
	// current is the candidate in use; nil if none is known to work.
	current *candidate
	// recorded is the endpoint in the peer's record, or zero if the peer accepts no inbound connections.
	recorded netip.AddrPort
	// restarts counts handshake restarts. restart is the tick at which the next one is due, or zero if none is planned.
	restarts int
	restart  int64
}

func (p *pair) find(at netip.AddrPort) *candidate {
	if i := slices.IndexFunc(p.candidates, func(c *candidate) bool { return c.at == at }); i >= 0 {
		return p.candidates[i]
	}
	return nil
}

// offer replaces the candidate endpoints that come from the peer's host record. If a direct candidate has left that
// record but still answers pings, it is kept as though it had been learned from the peer's traffic.
func (p *pair) offer(now int64, offered []candidate) {
	for _, c := range p.candidates {
		c.learned = c.learned || (c.rank != relayed && c.alive(now))
	}
	p.candidates = slices.DeleteFunc(p.candidates, func(c *candidate) bool {
		return !c.learned && !slices.ContainsFunc(offered, func(o candidate) bool { return o.at == c.at })
	})
	for _, o := range offered {
		if c := p.find(o.at); c != nil {
			c.rank, c.server, c.learned = o.rank, o.server, false
		} else {
			o.added = now
			p.candidates = append(p.candidates, &o)
		}
	}
	if !slices.Contains(p.candidates, p.current) {
		p.current = nil
	}
}

// learn returns the candidate for an endpoint that the peer has sent from, adding it if needed. It returns nil if there
// is no room for another.
func (p *pair) learn(now int64, at netip.AddrPort, r rank) *candidate {
	if c := p.find(at); c != nil || !at.IsValid() || at.Addr().IsLoopback() {
		return c
	}
	learned := 0
	for _, c := range p.candidates {
		if c.learned {
			learned++
		}
	}
	if learned >= maxLearned {
		i := slices.IndexFunc(p.candidates, func(c *candidate) bool { return c.learned && !c.alive(now) && c != p.current })
		if i < 0 {
			return nil
		}
		p.candidates = slices.Delete(p.candidates, i, i+1)
	}
	c := &candidate{at: at, rank: r, learned: true, added: now}
	p.candidates = append(p.candidates, c)
	return c
}

// due returns the candidate endpoints to ping at this tick, and marks them as pinged. While the current path answers,
// the only other candidates pinged are those with a better rank. If the "recorded" parameter is true, the endpoint in
// the peer's host record is also pinged, whatever its rank.
func (p *pair) due(now int64, recorded bool) (out []*candidate) {
	healthy := p.current.within(now, suspectTicks)
	for _, c := range p.candidates {
		requested := recorded && c.at == p.recorded
		if healthy && c != p.current && c.rank >= p.current.rank && !requested {
			c.misses = 0
			continue
		}
		pause := int64(1)
		switch {
		case c.misses == 0 && c.within(now, idleTicks):
			pause = idleTicks
		case c.misses >= burst && healthy:
			pause = betterTicks
		case c.misses >= burst:
			pause = seekTicks
		}
		if c.pinged == 0 || now-c.pinged >= pause {
			c.pinged, c.misses = now, c.misses+1
			out = append(out, c)
		}
	}
	return out
}

// choose sets p.current to the best candidate that answers pings, and reports whether p.current has changed. In a tie,
// the current candidate stays.
func (p *pair) choose(now int64) (changed bool) {
	before := p.current
	if !p.current.alive(now) {
		p.current = nil
	}
	for _, c := range p.candidates {
		if c.within(now, suspectTicks) && (p.current == nil || c.rank < p.current.rank) {
			p.current = c
		}
	}
	return p.current != before
}

// steer decides whether to change a WireGuard peer's endpoint or restart its handshake. WireGuard may already have
// changed the endpoint by itself, to the source of the peer's last packet (roaming). The two hosts take turns to restart
// handshakes; the "leads" parameter is true if this host goes first.
func (p *pair) steer(now int64, s netstate.Session, r rank, leads bool) (course netstate.Course) {
	if s.Met {
		p.restarts, p.restart = 0, 0
		switch used := p.learn(now, s.Endpoint, r); {
		case used == nil || p.current == nil:
		case used.rank > p.current.rank:
		case used.within(now, suspectTicks):
			p.current = used // follow WireGuard's endpoint if it is as good, so that both hosts use the same path
		case used.answered == 0 && now-used.added <= suspectTicks:
			return course // a previous daemon process may have chosen this endpoint, so give it time to answer pings
		}
	}
	if p.current == nil {
		return course
	}
	if s.Endpoint != p.current.at {
		course.Endpoint = p.current.at
	}
	if s.Met || p.restarts >= maxRestarts {
		return course
	}
	if p.restart == 0 {
		p.restart = now
		if !leads {
			p.restart += restartTicks / 2
		}
	}
	if now >= p.restart {
		p.restarts, p.restart = p.restarts+1, now+restartTicks
		return netstate.Course{Endpoint: p.current.at, Restart: true}
	}
	return course
}

// restarting reports whether steer has scheduled a handshake restart.
func (p *pair) restarting() bool {
	return p.current != nil && p.restart != 0 && p.restarts < maxRestarts
}

func (p *pair) path() cluster.Path {
	switch {
	case p == nil || p.current == nil:
		return cluster.Path{}
	case p.current.rank == relayed:
		return cluster.Path{Relay: p.current.server}
	}
	return cluster.Path{Endpoint: p.current.at}
}

// ports identifies a pair of WireGuard links by their UDP ports: one on this host, and one on the peer.
type ports struct{ own, other uint16 }

func (a ports) compare(b ports) int {
	return cmp.Or(cmp.Compare(a.own, b.own), cmp.Compare(a.other, b.other))
}
