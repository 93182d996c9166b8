package paths

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/netstate"
)

// Times in ticks. Counting them, and not the clock, keeps a stall of this process from failing a path.
const (
	// idleTicks is the pause after an answer. A path is suspect, and then dead, after so many without one.
	idleTicks, suspectTicks, deadTicks = 8, 12, 20
	// burst is how many pings in a row a candidate gets before it gets one each seekTicks, or betterTicks while another path works.
	burst, seekTicks, betterTicks = 12, 4, 12
	// A handshake is restarted up to mostRestarts times, restartTicks apart. The two hosts take turns: handshakes that cross both fail.
	mostRestarts, restartTicks = 3, 4
)

// mostLearned bounds the candidates that come from the source addresses of pings.
const mostLearned = 4

// rank orders candidates, the best first.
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
	// server is the id of the relay, if it is relayed.
	server string
	// learned says that it is not in the peer's record.
	learned bool
	// added, pinged and answered are ticks; zero is never. misses counts the pings since the last answer.
	added, pinged, answered int64
	misses                  int
	// seen is where the peer saw this host's last ping come from.
	seen netip.AddrPort
}

func (c *candidate) within(now, ticks int64) bool {
	return c != nil && c.answered != 0 && now-c.answered <= ticks
}

func (c *candidate) alive(now int64) bool { return c.within(now, deadTicks) }

// pair is a WireGuard link of this host and one of a peer. Each host has two links while it rotates its key.
type pair struct {
	candidates []*candidate
	// current is the candidate in use; nil if none is known to work.
	current *candidate
	// recorded is the endpoint in the peer's record, if the peer can be called.
	recorded netip.AddrPort
	// restarts counts those of the handshake, and restart is the tick from which the next is due; zero if none is planned.
	restarts int
	restart  int64
}

func (p *pair) find(at netip.AddrPort) *candidate {
	if i := slices.IndexFunc(p.candidates, func(c *candidate) bool { return c.at == at }); i >= 0 {
		return p.candidates[i]
	}
	return nil
}

// offer replaces the candidates from the peer's record. One that works stays as a learned one, unless its relay has gone.
func (p *pair) offer(now int64, offered []candidate) {
	for _, c := range p.candidates {
		c.learned = c.learned || c.rank != relayed && c.alive(now)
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

// learn returns the candidate at an endpoint that the peer has sent from, and adds one if there is room; nil if there is not.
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
	if learned >= mostLearned {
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

// due returns the candidates to ping at this tick, and counts the pings. While the current path answers, only better ones are
// tried, and the recorded one if that is asked for.
func (p *pair) due(now int64, recorded bool) (out []*candidate) {
	healthy := p.current.within(now, suspectTicks)
	for _, c := range p.candidates {
		if healthy && c != p.current && c.rank >= p.current.rank && (!recorded || c.at != p.recorded) {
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

// choose makes the best candidate that works the current one. It keeps a current one that is as good, and reports a change.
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

// steer decides about the WireGuard peer, which has roamed to wherever the other host last sent from. leads says that this host
// restarts the handshake first.
func (p *pair) steer(now int64, s netstate.Session, r rank, leads bool) (course netstate.Course) {
	if s.Met {
		p.restarts, p.restart = 0, 0
		switch used := p.learn(now, s.Endpoint, r); {
		case used == nil || p.current == nil:
		case used.rank > p.current.rank:
		case used.within(now, suspectTicks):
			p.current = used // both hosts are to keep to one of equal paths
		case used.answered == 0 && now-used.added <= suspectTicks:
			return course // the path of an earlier daemon has yet to answer
		}
	}
	if p.current == nil {
		return course
	}
	if s.Endpoint != p.current.at {
		course.Endpoint = p.current.at
	}
	if s.Met || p.restarts >= mostRestarts {
		return course
	}
	if p.restart == 0 {
		if p.restart = now; !leads {
			p.restart += restartTicks / 2
		}
	}
	if now >= p.restart {
		p.restarts, p.restart = p.restarts+1, now+restartTicks
		return netstate.Course{Endpoint: p.current.at, Restart: true}
	}
	return course
}

// restarting reports whether steer has something planned.
func (p *pair) restarting() bool {
	return p.current != nil && p.restart != 0 && p.restarts < mostRestarts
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

// ports name a pair: this host's WireGuard port, and the peer's.
type ports struct{ own, other uint16 }

func (a ports) compare(b ports) int {
	return cmp.Or(cmp.Compare(a.own, b.own), cmp.Compare(a.other, b.other))
}
