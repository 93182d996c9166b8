package networkdb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/swarm/networkdb/message"
)

// NetworkDB is one node's database. It is safe for concurrent use.
type NetworkDB struct {
	config    Config
	log       *slog.Logger
	transport *meter
	members   *memberlist.Memberlist
	out       sender // the same object as the members field, except in tests
	// broadcasts queues outgoing node and network events.
	broadcasts *memberlist.TransmitLimitedQueue
	active     atomic.Int64
	counters   counters
	// ready is true once the members field is set. Memberlist may deliver messages before that.
	ready atomic.Bool

	ringMu sync.Mutex // serialises changes to ring
	ring   *memberlist.Keyring

	ctx      context.Context // cancelled to stop the goroutines
	stop     context.CancelFunc
	running  sync.WaitGroup
	news     chan struct{} // signals queued events; buffer of one
	work     chan func(context.Context)
	returned callList

	mu        sync.Mutex // guards what follows
	state     *state
	closed    bool
	bootstrap []string // addresses given to Join
	awaited   map[string][]chan struct{}
	answers   rateLimiter
	exchanged time.Time // when a checksum mismatch last caused an exchange of the full member lists
}

// sender sends a message to a node, as a packet or over a stream.
type sender interface {
	SendBestEffort(to *memberlist.Node, data []byte) error
	SendReliable(to *memberlist.Node, data []byte) error
}

// counters holds the database's statistics: failed sends, dropped tasks, memberlist errors, and the received messages
// of each step of a digest exchange.
type counters struct {
	unsent, dropped atomic.Uint64
	// errors counts the errors that memberlist logged, and lastError is the latest one.
	errors    atomic.Uint64
	lastError atomic.Pointer[string]
	steps     [message.Agreed + 1]atomic.Uint64
}

var (
	errClosed    = errors.New("the database is closed")
	errBusy      = errors.New("overloaded: try again")
	errNotJoined = errors.New("this node has not joined the network: join it first")
)

const (
	// workers is the number of goroutines that send over streams, and queueLength the number of tasks that may wait for
	// them.
	workers     = 4
	queueLength = 256
	// handoff is the length of memberlist's queue of received messages.
	handoff = 4096
)

// New starts a node that is not yet in a cluster, but that other nodes can already reach. It runs until Close.
func New(config Config) (*NetworkDB, error) {
	const op = "start network database"
	config = config.withDefaults()
	if err := config.check(); err != nil {
		return nil, cnm.E(op, cnm.Invalid, err)
	}
	d := &NetworkDB{
		config: config, log: config.Logger, state: newState(config),
		news: make(chan struct{}, 1), work: make(chan func(context.Context), queueLength),
		returned: callList{wake: make(chan struct{}, 1)},
		awaited:  map[string][]chan struct{}{}, answers: rateLimiter{perSecond: answersPerSecond},
		transport: &meter{},
	}
	d.broadcasts = &memberlist.TransmitLimitedQueue{
		RetransmitMult: retransmitFactor,
		NumNodes:       func() int { return int(d.active.Load()) },
	}
	d.state.announce = func(name string, data []byte) { d.broadcasts.QueueBroadcast(&broadcast{name, data}) }
	if err := d.start(); err != nil {
		return nil, cnm.E(op, cnm.Unavailable, err)
	}
	return d, nil
}

func (d *NetworkDB) start() (err error) {
	c := d.memberConfig()
	if len(d.config.Keys) > 0 {
		if d.ring, err = memberlist.NewKeyring(d.config.Keys[1:], d.config.Keys[0]); err != nil {
			return err
		}
		c.Keyring = d.ring
	}
	d.transport.Transport = d.config.Transport
	if d.config.Transport == nil {
		if d.transport.Transport, err = listen(d.config.BindAddr, d.config.BindPort); err != nil {
			return err
		}
		d.transport.dial = d.config.Dial
	}
	c.Transport = d.transport
	if d.members, err = memberlist.Create(c); err != nil {
		return errors.Join(err, d.transport.Shutdown())
	}
	d.out = d.members
	d.ready.Store(true)
	d.ctx, d.stop = context.WithCancel(context.Background())
	for _, loop := range []func(context.Context){d.gossip, d.compare, d.bulkSync, d.rejoinLoop, d.reap} {
		d.running.Go(func() { loop(d.ctx) })
	}
	for range workers {
		d.running.Go(func() { d.doWork(d.ctx) })
	}
	return nil
}

func (d *NetworkDB) memberConfig() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = d.config.NodeID
	c.BindAddr, c.BindPort = d.config.BindAddr, d.config.BindPort
	c.AdvertiseAddr, c.AdvertisePort = d.config.AdvertiseAddr, d.config.AdvertisePort
	c.UDPBufferSize = d.config.PacketBufferSize
	c.GossipInterval, c.ProbeInterval = d.config.GossipInterval, d.config.ProbeInterval
	c.ProbeTimeout = min(c.ProbeTimeout, d.config.ProbeInterval/2)
	c.PushPullInterval = d.config.PushPullInterval
	c.HandoffQueueDepth = handoff
	// Disable compression: it barely shrinks names and values, and takes more time than all other message processing
	// combined. Compressed messages from other nodes are still accepted.
	c.EnableCompression = false
	// Let a failed node rejoin under the same name with a different address, after this delay.
	c.DeadNodeReclaimTime = 10 * time.Second
	c.Logger = log.New(logLines{d}, "", 0)
	g := delegate{d}
	c.Delegate, c.Events = g, g
	return c
}

// submit queues fn for a worker. It returns false, without blocking, if the queue is full.
func (d *NetworkDB) submit(fn func(context.Context)) bool {
	select {
	case d.work <- fn:
		return true
	default:
		d.counters.dropped.Add(1)
		return false
	}
}

func (d *NetworkDB) doWork(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case fn := <-d.work:
			fn(ctx)
		}
	}
}

func (d *NetworkDB) reap(ctx context.Context) {
	ticker := time.NewTicker(d.config.ReapInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			d.mu.Lock()
			d.state.reap(now)
			d.mu.Unlock()
		}
	}
}

// Close leaves the cluster and stops all goroutines and watchers. Other nodes drop this node's entries.
func (d *NetworkDB) Close() {
	// leaveTimeout is how long to wait for the leave message to be sent.
	const leaveTimeout = time.Second
	d.mu.Lock()
	if d.closed {
		d.mu.Unlock()
		d.running.Wait()
		return
	}
	d.closed = true
	d.state.announceNode(message.Leave)
	d.mu.Unlock()
	if err := d.members.Leave(leaveTimeout); err != nil {
		d.log.Debug("leave cluster", "error", err)
	}
	d.shutdown()
}

// shutdown stops memberlist and all goroutines without notifying other nodes.
func (d *NetworkDB) shutdown() {
	d.stop()
	if err := d.members.Shutdown(); err != nil {
		d.log.Debug("shut down", "error", err)
	}
	d.running.Wait()
}

// NodeID returns the name of this node.
func (d *NetworkDB) NodeID() string { return d.config.NodeID }

// JoinNetwork attaches this node to a network and fetches the network's entries from the nodes already attached. It
// waits for the entries for at most a few seconds, or until ctx is done. If no node replies, JoinNetwork still
// succeeds, and the entries arrive later. Joining the same network again does nothing.
func (d *NetworkDB) JoinNetwork(ctx context.Context, network string) error {
	op := fmt.Sprintf("join network %q", network)
	if err := checkName("network", network, MaxNameLength); err != nil {
		return cnm.E(op, cnm.Invalid, err)
	}
	d.mu.Lock()
	if d.closed {
		d.mu.Unlock()
		return cnm.E(op, cnm.Forbidden, errClosed)
	}
	if d.state.joined(network) != nil {
		d.mu.Unlock()
		return nil
	}
	if !d.state.room(false) {
		d.mu.Unlock()
		return cnm.E(op, cnm.Exhausted, errors.New("there are too many networks"))
	}
	n := d.state.network(network)
	n.joined, n.synced, n.differs, n.repeats = true, false, false, false
	n.agreed, n.compared = time.Now(), time.Time{}
	n.holdings, n.slots, n.queue = map[string]*holding{}, map[entryID]*slot{}, newQueue()
	d.state.attach(n, message.Join)
	d.mu.Unlock()
	if err := d.syncNetwork(ctx, network); err != nil {
		d.log.Debug("network joined without its entries", "network", network, "error", err)
	}
	return nil
}

// LeaveNetwork detaches this node from a network and drops the network's entries. Other nodes drop this node's entries
// in it.
func (d *NetworkDB) LeaveNetwork(network string) error {
	op := fmt.Sprintf("leave network %q", network)
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.state.joined(network)
	if n == nil {
		return cnm.E(op, cnm.NotFound, errNotJoined)
	}
	d.state.attach(n, message.Leave)
	for owner := range n.holdings {
		d.state.dropOwner(n, owner)
	}
	n.joined = false
	n.holdings, n.slots, n.queue = nil, nil, nil
	return nil
}

// Peers returns the active nodes that are attached to a network, including this one, sorted by name.
func (d *NetworkDB) Peers(network string) []PeerInfo {
	d.mu.Lock()
	defer d.mu.Unlock()
	var peers []PeerInfo
	if n := d.state.networks[network]; n != nil {
		for name := range n.members {
			if peer := d.state.nodes[name]; n.attached(name) && peer.condition() == active {
				peers = append(peers, peer.info())
			}
		}
	}
	return sorted(peers)
}

// ClusterPeers returns the active nodes of the cluster, including this one, sorted by name.
func (d *NetworkDB) ClusterPeers() []PeerInfo {
	d.mu.Lock()
	defer d.mu.Unlock()
	var peers []PeerInfo
	for _, n := range d.state.nodes {
		if n.condition() == active {
			peers = append(peers, n.info())
		}
	}
	return sorted(peers)
}

func (n *node) info() PeerInfo { return PeerInfo{Name: n.name, IP: n.member.Addr.String()} }

func sorted(peers []PeerInfo) []PeerInfo {
	slices.SortFunc(peers, func(a, b PeerInfo) int { return cmp.Compare(a.Name, b.Name) })
	return peers
}
