package paths

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/local"
	"github.com/docker/libnetwork/internal/cluster/nat/relay"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/rawudp"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	tickTime = 250 * time.Millisecond
	// steerTicks is the interval for checking WireGuard's peer endpoints, and linkTicks the interval for rereading this
	// host's addresses.
	steerTicks, linkTicks = 4, 20
)

// peer is another host that answers pings.
type peer struct {
	cluster.Host
	secret secret
	// steered is true if this host chooses the peer's WireGuard endpoint. If it is false, the peer is pinged only while
	// this host runs a connectivity test.
	steered bool
	pairs   map[ports]*pair
}

// search holds the state of one call of Finder.Run. Only the goroutine that executes Run accesses it.
type search struct {
	*Finder
	local  *local.Host
	table  *store.Table
	kernel kernel.Host
	// run is a random ID that distinguishes replies to this process from replies to an earlier one.
	run uint64
	// now is the current tick.
	now int64
	// socket is the raw UDP socket for sending and receiving pings. It is nil while no host needs pings.
	socket *rawudp.Conn

	self    cluster.Host
	others  []cluster.Host
	members []netip.Addr
	links   links
	peers   map[relay.HostID]*peer
	// relaying is true if dnet-relay should be running.
	relaying bool
	// tested is the tick at which this host's connectivity test began.
	tested int64
}

// Run performs NAT traversal until ctx is done. It pings the candidate endpoints of the hosts in the table, answers
// those hosts' pings, and points WireGuard at the best path to each host.
func (f *Finder) Run(ctx context.Context, self *local.Host, table *store.Table, host kernel.Host) {
	s := &search{Finder: f, local: self, table: table, kernel: host, run: rand.Uint64(), now: 1, peers: make(map[relay.HostID]*peer)} //nolint:gosec // pings are authenticated
	defer func() { _ = s.listen(false) }()
	ticker := time.NewTicker(tickTime)
	defer ticker.Stop()
	for f.Invalidate(); ; {
		var received <-chan rawudp.Datagram
		var ticks <-chan time.Time
		if s.socket != nil {
			received = s.socket.Received()
		}
		if s.socket != nil || s.Status().Trouble != nil {
			ticks = ticker.C
		}
		select {
		case <-ctx.Done():
			return
		case <-f.Invalidated():
			s.refresh()
			s.ping()
		case d := <-received:
			if s.receive(d) {
				s.steer(ctx)
			}
		case <-ticks:
			s.tick(ctx)
		}
	}
}

func (s *search) tick(ctx context.Context) {
	if s.now++; s.now%linkTicks == 0 {
		s.links = nil
		s.refresh()
	}
	s.ping()
	due := s.now%steerTicks == 0
	for _, p := range s.peers {
		for _, pair := range p.pairs {
			due = pair.choose(s.now) || pair.restarting() || due
		}
	}
	if due {
		s.steer(ctx)
	}
}

// refresh updates the peer list, the relay configuration and the ping socket from the cluster's host records. Until the
// host records have been read, it leaves WireGuard and dnet-relay unchanged.
func (s *search) refresh() {
	if s.others = s.table.Others(); s.others == nil {
		return
	}
	s.self, s.members = s.local.Record(), s.Members()
	s.self.ID = s.Node
	if s.self.Reach == nil {
		return
	}
	active := s.matchPeers()
	if !active {
		s.links = nil
	} else if s.links == nil {
		s.links = readLinks()
	}
	var err error
	config := s.relayConfig()
	if s.relaying = config != nil; s.relaying {
		if err = s.Directory.Write(*config); err == nil {
			err = s.Directory.Start()
		}
	} else {
		err = s.Directory.Stop()
	}
	s.offer(config)
	s.setTrouble(errors.Join(err, s.listen(active)))
	s.publish()
}

// matchPeers rebuilds s.peers from the hosts' records. It reports whether this host pings any peer or is pinged by one.
func (s *search) matchPeers() (active bool) {
	before := s.peers
	s.peers = make(map[relay.HostID]*peer)
	for _, h := range s.others {
		if h.Reach == nil {
			continue
		}
		id := relay.IDOf(h.ID)
		p := before[id]
		if p == nil || p.Reach.Key != h.Reach.Key {
			secret, err := agree(s.Key, h.Reach.Key)
			if err != nil {
				continue
			}
			p = &peer{secret: secret}
		}
		p.Host, p.steered = h, cluster.Steered(s.self, h)
		s.peers[id], active = p, active || p.steered || h.Reach.Testing || s.self.Reach.Testing
	}
	return active
}

// offer updates the candidate endpoints of every peer, from the peer's host record and the relay routes in config.
func (s *search) offer(config *relay.Config) {
	type target struct {
		node string
		port uint16
	}
	relays := make(map[target][]candidate)
	if config != nil {
		for address, r := range config.Routes {
			to := target{r.Node, r.Port}
			relays[to] = append(relays[to], candidate{at: netip.AddrPortFrom(address, relay.LocalPort), rank: relayed, server: r.Server})
		}
	}
	for _, p := range s.peers {
		before := p.pairs
		p.pairs = make(map[ports]*pair)
		if !p.steered && !s.self.Reach.Testing {
			continue
		}
		for _, own := range s.self.Keys {
			for _, other := range p.Keys[:min(len(p.Keys), 2)] {
				key := ports{own.Endpoint.Port(), other.Endpoint.Port()}
				one := cmp.Or(before[key], new(pair))
				one.recorded = other.Endpoint
				if p.Reach.NAT {
					one.recorded = netip.AddrPort{}
				}
				one.offer(s.now, append(s.direct(p, other.Endpoint), relays[target{p.ID, key.other}]...))
				p.pairs[key] = one
			}
		}
	}
}

// direct returns the candidate endpoints at which one of a peer's WireGuard links may be reached without a relay.
func (s *search) direct(p *peer, recorded netip.AddrPort) (out []candidate) {
	all := []netip.AddrPort{recorded}
	if p.steered {
		for _, address := range s.addressesOf(p.Host) {
			all = append(all, netip.AddrPortFrom(address, recorded.Port()))
		}
		for _, m := range bounded(p.Reach.Mappings) {
			if m.Port == recorded.Port() {
				all = append(all, m.Public)
			}
		}
	}
	for _, at := range all {
		if s.links.usable(at.Addr()) {
			out = append(out, candidate{at: at, rank: s.links.rank(at.Addr())})
		}
	}
	return out
}

// addressesOf returns the addresses at which a host may be directly reachable.
func (s *search) addressesOf(h cluster.Host) []netip.Addr {
	out := append([]netip.Addr{h.Address}, bounded(h.Reach.Addresses)...)
	for _, m := range bounded(h.Reach.Mappings) {
		out = append(out, m.Public.Addr())
	}
	if slices.Contains(s.members, h.Address) && !slices.Contains(s.members, s.Entry) {
		out = append(out, s.Entry)
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.DeleteFunc(slices.Compact(out), func(a netip.Addr) bool { return !s.links.usable(a) })
}

// listen opens or closes the raw socket. The socket is kept open only while needed, because the kernel runs the socket's
// filter on every UDP packet that this host receives.
func (s *search) listen(wanted bool) (err error) {
	if wanted && s.socket == nil {
		if s.socket, err = rawudp.Open(rawudp.Filter{First: cluster.OtherPort, Last: cluster.EncryptedPort, Magic: magic}); err != nil {
			return fmt.Errorf("open a raw socket: %w", err)
		}
	} else if !wanted && s.socket != nil {
		err, s.socket = s.socket.Close(), nil
	}
	return err
}

func (s *search) setTrouble(err error) {
	status := s.Status()
	if was := status.Trouble; err != nil && (was == nil || err.Error() != was.Error()) {
		s.Log.Error("hosts behind NAT or a firewall may not be reached", "error", err)
	}
	status.Trouble = err
	s.SetStatus(status)
}

// ping sends a ping to each candidate endpoint that is due for one.
func (s *search) ping() {
	for _, p := range s.peers {
		for key, pair := range p.pairs {
			for _, c := range pair.due(s.now, s.self.Reach.Blocked) {
				s.send(p, c.at, ping{Port: key.own, Run: s.run, Tick: s.now, Target: pack(c.at)})
			}
		}
	}
}

func (s *search) send(to *peer, at netip.AddrPort, p ping) {
	p.From = relay.IDOf(s.Node)
	if s.socket != nil {
		_ = s.socket.Send(p.Port, at, to.secret.seal(p)) // ignore errors such as a missing route: the ping just goes unanswered
	}
}

// receive answers a peer's ping, or records a peer's reply to one of ours. It reports whether the selected path to that
// peer has changed.
func (s *search) receive(d rawudp.Datagram) (changed bool) {
	m, ok := parse(d.Payload)
	p := s.peers[m.From]
	if !ok || p == nil || !p.secret.sealed(d.Payload) {
		return false
	}
	pair := p.pairs[ports{d.Port, m.Port}]
	if !m.Answer {
		s.send(p, d.From, ping{Answer: true, Port: d.Port, Run: m.Run, Tick: m.Tick, Target: m.Target, Seen: pack(d.From)})
		if pair == nil || !p.steered {
			return false
		}
		// The peer's ping has opened a NAT mapping for the return path. Send a ping back to its source endpoint. The
		// peer's ping may have been replayed, so only a reply to ours proves that the peer is there.
		if c := pair.learn(s.now, d.From, s.links.rank(d.From.Addr())); c != nil && !c.within(s.now, suspectTicks) && c.pinged != s.now {
			c.pinged, c.misses = s.now, 1
			s.send(p, c.at, ping{Port: d.Port, Run: s.run, Tick: s.now, Target: pack(c.at)})
		}
		return false
	}
	if pair == nil || m.Run != s.run {
		return false
	}
	c := pair.find(m.Target.unpack())
	if c == nil || m.Tick <= c.answered || m.Tick > s.now {
		return false
	}
	c.answered, c.misses, c.seen = m.Tick, 0, m.Seen.unpack()
	return pair.choose(s.now)
}

// steer points each WireGuard peer's endpoint at the path that is currently selected for that peer. It then updates
// this host's published NAT traversal data.
func (s *search) steer(ctx context.Context) {
	defer s.publish()
	type link struct {
		*peer
		port uint16
	}
	owners := make(map[cluster.PublicKey]link)
	for _, p := range s.peers {
		for _, k := range p.Keys {
			if p.steered {
				owners[k.Key] = link{p, k.Endpoint.Port()}
			}
		}
	}
	if len(owners) == 0 {
		return
	}
	for _, own := range s.local.Core.View().Self().WireGuard {
		err := s.kernel.Steer(ctx, own.Name, func(key cluster.PublicKey, session netstate.Session) netstate.Course {
			other, known := owners[key]
			if !known {
				return netstate.Course{}
			}
			pair := other.pairs[ports{own.Port, other.port}]
			if pair == nil {
				return netstate.Course{}
			}
			course := pair.steer(s.now, session, s.links.rank(session.Endpoint.Addr()), s.Node < other.ID)
			course.Keepalive = true
			return course
		})
		if err != nil && !errors.Is(err, cnm.NotFound) && ctx.Err() == nil { // NotFound is normal: only encrypted networks need a WireGuard link
			s.Log.Debug("set the endpoints of WireGuard peers", "error", err)
		}
	}
}
