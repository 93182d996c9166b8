package paths

import (
	"cmp"
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/nat"
)

// testTicks is the duration of a new host's UDP connectivity test, in ticks of the path search. The host pings the
// other hosts at their published endpoints. If no reply arrives in this time, the host considers its UDP traffic
// blocked.
const testTicks = 12

// publish recomputes this host's NAT traversal data (cluster.Reach) and its current paths to other hosts. If the data
// has changed, publish schedules a write of this host's record to the cluster store. It then also triggers a reread of
// the other hosts' records, because the paths to those hosts depend on the changed data.
func (s *search) publish() {
	if s.self.Reach == nil {
		return
	}
	before := s.Status()
	was, is := before.Reach, before.Reach
	is.Addresses = nil
	if s.relaying {
		is.Addresses = s.links.addresses()
	}
	is.Mappings = s.mappings(was.Mappings)
	is.Testing, is.Blocked = s.judge(was)
	mixed := slices.ContainsFunc(s.others, func(h cluster.Host) bool { return len(h.Keys) > 0 && h.UsesIPv6() != s.self.UsesIPv6() })
	if is.Blocked != was.Blocked {
		s.Log.Info("direct UDP to the other hosts has changed", "blocked", is.Blocked)
		if err := s.SetBlocked(is.Blocked); err != nil {
			s.Log.Warn("cannot store whether UDP to other hosts is blocked", "error", err)
		}
	}
	s.SetStatus(nat.Status{Reach: is, Mixed: mixed, Alone: len(s.peers) == 0, Paths: s.currentPaths(before.Paths), Trouble: before.Trouble})
	if !is.Equal(&was) || mixed != before.Mixed {
		s.table.PublishHost()
		s.local.HostsChanged()
	}
}

// currentPaths returns the path to each peer that needs NAT traversal, by host ID. During a key rotation, it returns the
// path between the WireGuard links that the two hosts currently send through. It logs each path that differs from the
// previous result (the "before" parameter).
func (s *search) currentPaths(before map[string]cluster.Path) map[string]cluster.Path {
	out := make(map[string]cluster.Path)
	for _, p := range s.peers {
		if !p.steered {
			continue
		}
		path := p.pairs[ports{s.self.Keys[0].Endpoint.Port(), p.Keys[0].Endpoint.Port()}].path()
		out[p.ID] = path
		if path != before[p.ID] {
			s.Log.Info("the path to a host has changed", "host", p.Name, "endpoint", path.Endpoint, "relay", cluster.ShortNode(path.Relay))
		}
	}
	return out
}

// mappings returns the NAT mappings to publish, one per WireGuard port and IP family, as observed by hosts outside the
// NAT. A NAT with random ports shows each host a different mapping. To keep the host record stable, a published mapping
// is kept while any host still observes it, or while no host observes an alternative.
func (s *search) mappings(published []cluster.Mapping) (out []cluster.Mapping) {
	if !s.self.BehindNAT() {
		return nil
	}
	type slot struct {
		port uint16
		six  bool
	}
	slotOf := func(m cluster.Mapping) slot { return slot{m.Port, m.Public.Addr().Is6()} }
	chosen := make(map[slot]cluster.Mapping)
	for _, p := range s.peers {
		for _, key := range slices.SortedFunc(maps.Keys(p.pairs), ports.compare) {
			c := p.pairs[key].current
			if p.Reach.NAT || c == nil || c.rank == relayed || !s.links.usable(c.seen.Addr()) {
				continue
			}
			m := cluster.Mapping{Port: key.own, Public: c.seen}
			if _, has := chosen[slotOf(m)]; !has || slices.Contains(published, m) {
				chosen[slotOf(m)] = m
			}
		}
	}
	for _, m := range published {
		open := slices.ContainsFunc(s.self.Keys, func(k cluster.Peer) bool { return k.Endpoint.Port() == m.Port })
		if _, has := chosen[slotOf(m)]; !has && open {
			chosen[slotOf(m)] = m
		}
	}
	return slices.SortedFunc(maps.Values(chosen), func(a, b cluster.Mapping) int { return cmp.Or(cmp.Compare(a.Port, b.Port), a.Public.Compare(b.Public)) })
}

// judge evaluates this host's UDP connectivity test. It reports whether the test is still running, and whether direct
// UDP traffic is blocked. Each peer is pinged at the endpoint published in that peer's host record:
//   - A reply from the published endpoint is evidence that UDP works.
//   - A reply only from another endpoint is evidence of blocking, unless the peer reports that its own UDP is blocked.
//   - No reply proves nothing, because the peer may be down.
func (s *search) judge(was cluster.Reach) (testing, blocked bool) {
	if !was.Testing && !was.Blocked {
		return false, false
	}
	asked, answered, detoured := false, false, false
	for _, p := range s.peers {
		for _, pair := range p.pairs {
			if !pair.recorded.IsValid() || pair.recorded.Addr().Is6() != s.self.UsesIPv6() {
				continue
			}
			direct := pair.find(pair.recorded).alive(s.now)
			asked, answered = true, answered || direct
			detoured = detoured || (!direct && pair.current != nil && !p.Reach.Blocked)
		}
	}
	s.tested = cmp.Or(s.tested, s.now)
	switch {
	case answered && !detoured, was.Testing && (!asked || s.socket == nil):
		return false, false
	case was.Testing && s.now-s.tested < testTicks:
		return true, false
	}
	return false, true
}
