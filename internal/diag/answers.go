package diag

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// probeTime is how long hosts wait for each other's packets: not all of them are asked at the same moment.
	probeTime = time.Second
	// measuredFor is how long what was measured is the answer to all questions.
	measuredFor = time.Second
	// heardFor is how long a host counts as heard after its last packet. A host that gets no answers tries to agree on
	// keys each 5 s (REKEY_TIMEOUT of WireGuard).
	heardFor = 9 * time.Second
)

// hostQuestion is what daemons ask each other: whom a host reaches, and what becomes of a packet if there is one.
type hostQuestion struct {
	Packet *packet `json:"packet,omitempty"`
	// Connect asks for connections to these ports of the asking host instead.
	Connect []uint16 `json:"connect,omitempty"`
}

// measurement is what a host says of itself and its ways to others. Pairs have the ids of networks, and no From.
type measurement struct {
	Containers int     `json:"containers"`
	Pairs      []tried `json:"pairs"`
	// Packet is nil unless this host was asked for one that is for a container here.
	Packet *arrival `json:"packet,omitempty"`
	// Connections answer hostQuestion.Connect.
	Connections []connections `json:"connections,omitempty"`
}

// tried is a way to another host.
type tried struct {
	httpapi.ReachPair
	// Hears says that packets of the other host arrive here.
	Hears bool `json:"hears"`
}

// meter measures when hosts ask for it.
type meter struct {
	Options
	// connecting has the ids of the hosts for which connectBack is running.
	connecting sync.Map

	mu sync.Mutex // is held while one measures, and guards what follows
	// last was measured at that time, and lastAll says whether by all hosts at once.
	last    measurement
	lastAll bool
	at      time.Time
	// received is how much had come from each host when this one listened last.
	received map[cluster.PublicKey]int64
	listened time.Time
	// heard is when something came from a host last, and failing since when it has answered nothing.
	heard, failing map[cluster.PublicKey]time.Time
}

// AnswerHosts registers the handlers for the fields of hostQuestion, which other hosts send.
func AnswerHosts(o Options) {
	shared := o.Engine.Inside().Shared
	if shared == nil {
		return
	}
	m := &meter{Options: o, heard: make(map[cluster.PublicKey]time.Time), failing: make(map[cluster.PublicKey]time.Time)}
	store.Handle(shared.Requests, "connect", func(ctx context.Context, from string, ports []uint16) measurement {
		return measurement{Connections: m.connectBack(ctx, from, ports[:min(len(ports), mostConnections)])}
	})
	store.Handle(shared.Requests, "packet", func(ctx context.Context, _ string, p packet) (out measurement) {
		if p.Ingress == "" {
			out = m.measure(ctx, false)
		}
		if out.Containers = len(o.Engine.View().Sandboxes()); p.Host == o.Engine.ID() || p.Ingress != "" {
			out.Packet = new(receive(ctx, o, p))
		}
		return out
	})
	store.Handle(shared.Requests, "", func(ctx context.Context, _ string, _ struct{}) measurement {
		out := m.measure(ctx, true)
		out.Containers = len(o.Engine.View().Sandboxes())
		return out
	})
}

// measure tries the ways to other hosts, unless that was done a moment ago. With all set, all hosts do so at this moment:
// then it also notes which of those without containers in common it hears.
func (m *meter) measure(ctx context.Context, all bool) measurement {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.at) < measuredFor && (m.lastAll || !all) {
		return m.last
	}
	ways := chosen(crossings(m.Engine))
	m.listen(ctx)
	start := time.Now()
	var others []cluster.Peer
	if all {
		others = m.probe(ctx, ways)
	}
	cross(ctx, ways)
	m.listen(ctx)
	out := measurement{Pairs: []tried{}}
	for _, c := range ways {
		if c.err != nil {
			continue
		}
		out.Pairs = append(out.Pairs, tried{Hears: m.hears(c, start), ReachPair: httpapi.ReachPair{
			To: c.node, Network: c.network.ID, Port: c.port, Microseconds: microseconds(c.trip), Size: c.size, Whole: c.whole,
		}})
	}
	heard := func(p cluster.Peer) bool { return time.Since(m.heard[p.Key]) < heardFor }
	for time.Since(start) < probeTime && !allOf(others, heard) && ctx.Err() == nil {
		time.Sleep(probeTime / 20)
		m.listen(ctx)
	}
	for _, p := range others {
		out.Pairs = append(out.Pairs, tried{Hears: heard(p), ReachPair: httpapi.ReachPair{To: p.Node, Port: p.Endpoint.Port()}})
	}
	m.last, m.lastAll, m.at = out, all, time.Now()
	return out
}

func allOf(peers []cluster.Peer, is func(cluster.Peer) bool) bool {
	return !slices.ContainsFunc(peers, func(p cluster.Peer) bool { return !is(p) })
}

// probe sends a datagram to each host that there is no way to from container to container, and returns these hosts. They
// drop it behind the link that decrypts, which counts it.
func (m *meter) probe(ctx context.Context, ways []crossing) []cluster.Peer {
	var others []cluster.Peer
	var addresses []netip.Addr
	for address, p := range m.Engine.Inside().Shared.Peers() {
		_, linked := m.received[p.Key]
		if linked && !slices.ContainsFunc(ways, func(c crossing) bool { return c.node == p.Node }) {
			others, addresses = append(others, p), append(addresses, address)
		}
	}
	if len(others) > crossedAtMost { // a part of them would not be the one that sends something here
		return nil
	}
	if err := m.Engine.Inside().Discard(ctx, addresses); err != nil {
		return nil
	}
	return others
}

// listen notes which hosts have sent something since it was called last.
func (m *meter) listen(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, probeTime/2) // a program that carries packets may hang
	defer cancel()
	received, lately := m.Engine.Inside().Received(ctx), time.Since(m.listened) < heardFor
	for key, bytes := range received {
		if before, known := m.received[key]; known && bytes > before && lately {
			m.heard[key] = time.Now()
		}
	}
	m.received, m.listened = received, time.Now()
}

// hears reports whether something has come from a host lately. While its answers are missing, what came before that does
// not count.
func (m *meter) hears(c crossing, start time.Time) bool {
	if c.trip != 0 {
		delete(m.failing, c.key)
		return c.key != cluster.PublicKey{}
	}
	if m.failing[c.key].IsZero() {
		m.failing[c.key] = start
	}
	return m.heard[c.key].After(m.failing[c.key]) && time.Since(m.heard[c.key]) < heardFor
}

// chosen returns one way to each other host and port of it: the one for the longest packets. Of very many hosts it
// returns some by lot.
func chosen(ways []crossing) []crossing {
	slices.SortStableFunc(ways, func(a, b crossing) int {
		return cmp.Or(cmp.Compare(a.node, b.node), cmp.Compare(a.port, b.port), cmp.Compare(b.size, a.size))
	})
	ways = slices.CompactFunc(ways, func(a, b crossing) bool { return a.node == b.node && a.port == b.port })
	if len(ways) > crossedAtMost {
		rand.Shuffle(len(ways), func(i, j int) { ways[i], ways[j] = ways[j], ways[i] })
		ways = ways[:crossedAtMost]
	}
	return ways
}

// microseconds of a time that is not zero are 1 at least.
func microseconds(d time.Duration) int64 {
	if d == 0 {
		return 0
	}
	return max(d.Microseconds(), 1)
}

// inSandbox reports whether an endpoint has a namespace to send from.
func inSandbox(v *cnm.View, ep *cnm.Endpoint) bool {
	sb := v.Sandbox(ep.SandboxID)
	return sb != nil && sb.NamespacePath() != ""
}
