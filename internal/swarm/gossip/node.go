package gossip

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/local"
	"github.com/docker/libnetwork/internal/cnm"
)

// Node implements cluster.Member for a gossip cluster whose settings come from a cluster.Provider. It reconciles the
// actual state with the desired one whenever either may have changed.
type Node struct {
	local   *local.Host
	mtu     int
	sockets cluster.Sockets
	log     *slog.Logger
	// wake makes Run compare the gossip state with this host's endpoints and settings. The channel has a buffer of one.
	wake chan struct{}

	mu sync.Mutex // guards what follows
	// provider supplies the cluster's settings. It is nil outside a cluster.
	provider cluster.Provider
	// listening cancels the watch on provider.
	listening context.CancelFunc
	// keys are the gossip keys, the primary one first.
	keys [][]byte
	// keyed is true once the cluster manager has supplied its list of gossip keys, even if that list is empty.
	keyed bool
	// agent is nil while gossip is not running.
	agent *Agent
	// joined lists the addresses last passed to agent.Join, separated by spaces.
	joined string
	// address is this node's data path address, where it receives overlay traffic.
	address netip.Addr
	// started is closed when the gossip agent starts, and stopped is closed when it stops. Callers receive from them to
	// wait for those events. At any time, exactly one of the two channels is closed.
	started, stopped chan struct{}
	// attached is the set of networks that the agent has joined.
	attached map[string]bool
	// own holds the local endpoints that were announced, by network and endpoint ID.
	own map[string]map[string]Endpoint
	// withdrawn holds the service tasks whose gossip records were deleted temporarily, and will be announced again. It
	// maps a task's endpoint ID to the earliest time for that announcement. Only Run uses this map.
	withdrawn map[string]time.Time
}

// NewNode returns a node that is not yet in a cluster.
func NewNode(host *local.Host, mtu int, sockets cluster.Sockets, log *slog.Logger) *Node {
	n := &Node{
		local: host, mtu: mtu, sockets: sockets, log: log, wake: make(chan struct{}, 1), listening: func() {},
		started: make(chan struct{}), stopped: make(chan struct{}), attached: make(map[string]bool), own: make(map[string]map[string]Endpoint),
		withdrawn: make(map[string]time.Time),
	}
	close(n.stopped)
	return n
}

// SyncAll implements cluster.Table. It wakes Run to reconcile the gossip state with this host's endpoints and the
// provider's settings, and does not block.
func (n *Node) SyncAll() {
	select {
	case n.wake <- struct{}{}:
	default: // a reconciliation is already pending
	}
}

// Address implements cluster.Member. It returns the address at which this node receives overlay traffic, or the zero
// Addr if gossip is not running.
func (n *Node) Address() netip.Addr {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.agent == nil {
		return netip.Addr{}
	}
	return n.address
}

// Clustered reports whether a cluster provider is set.
func (n *Node) Clustered() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.provider != nil
}

// Manages implements cluster.Member. It reports whether this node is a manager of the cluster.
func (n *Node) Manages() bool {
	n.mu.Lock()
	provider := n.provider
	n.mu.Unlock()
	return provider != nil && provider.IsManager()
}

// current returns the running agent, or nil.
func (n *Node) current() *Agent {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.agent
}

// Peers returns the cluster nodes that are attached to a network.
func (n *Node) Peers(networkID string) []cnm.Peer {
	if a := n.current(); a != nil {
		return a.Peers(networkID)
	}
	return nil
}

// SetProvider sets the source of the cluster's settings, and watches it until ctx is done. The node is a member of the
// cluster for as long as the provider says that this host is an agent or a manager. A nil provider makes the node
// leave.
func (n *Node) SetProvider(ctx context.Context, provider cluster.Provider) {
	ctx, cancel := context.WithCancel(ctx)
	n.mu.Lock()
	n.listening()
	n.provider, n.listening, n.joined = provider, cancel, ""
	n.mu.Unlock()
	n.SyncAll()
	if provider == nil {
		cancel()
		return
	}
	go provider.Watch(ctx, n.SyncAll) // ends when ctx is done or the provider is replaced
}

// Wait blocks until the agent has started or ctx is done. It returns at once if there is no provider.
func (n *Node) Wait(ctx context.Context) {
	n.mu.Lock()
	provider, started := n.provider, n.started
	n.mu.Unlock()
	if provider == nil {
		return
	}
	select {
	case <-started:
	case <-ctx.Done():
	}
}

// WaitStopped blocks until the agent has stopped or ctx is done.
func (n *Node) WaitStopped(ctx context.Context) {
	n.mu.Lock()
	stopped := n.stopped
	n.mu.Unlock()
	select {
	case <-stopped:
	case <-ctx.Done():
	}
}

// SetKeys sets the complete list of gossip keys. If the agent is running, its keys are rotated.
func (n *Node) SetKeys(keys []cluster.Key) error {
	ring, err := Ring(keys)
	if err != nil {
		return err
	}
	n.mu.Lock()
	n.keys, n.keyed = ring, true
	running := n.agent
	n.mu.Unlock()
	n.SyncAll()
	if running == nil {
		return nil
	}
	if err := running.Rotate(ring); err != nil && !errors.Is(err, cnm.Forbidden) {
		return err
	} else if err != nil { // encryption is being turned on or off, which needs a restart of the agent
		n.stop()
	}
	return nil
}

// reconcileInterval is how often Run compares the gossip state with this host's endpoints and the provider's settings.
const reconcileInterval = 5 * time.Second

// Run implements cluster.Table. It starts and stops gossip according to the cluster.Provider's settings, and announces
// this host's endpoints to the other nodes. It returns when ctx is done.
func (n *Node) Run(ctx context.Context) {
	ticker := time.NewTicker(reconcileInterval)
	defer ticker.Stop()
	defer n.stop()
	var logged string
	for {
		err := n.match(ctx)
		if text := fmt.Sprint(err); err != nil && text != logged && ctx.Err() == nil {
			n.log.Error("cannot join the cluster; retrying", "error", err)
			logged = text
		} else if err == nil {
			logged = ""
		}
		select {
		case <-ctx.Done():
			return
		case <-n.wake:
		case <-ticker.C:
		}
	}
}

func (n *Node) match(ctx context.Context) error {
	n.mu.Lock()
	provider, running, keyed := n.provider, n.agent, n.keyed
	n.mu.Unlock()
	if provider == nil || (!provider.IsAgent() && !provider.IsManager()) {
		n.stop()
		return nil
	}
	if running == nil {
		if provider.GetAdvertiseAddress() == "" || !keyed {
			return nil // wait until the cluster manager has supplied the advertise address and the keys
		}
		var err error
		if running, err = n.start(ctx, provider); err != nil {
			return err
		}
	}
	return errors.Join(n.join(ctx, provider, running), n.publish(ctx, running))
}

func (n *Node) start(ctx context.Context, provider cluster.Provider) (started *Agent, err error) {
	n.mu.Lock()
	keys := n.keys
	n.mu.Unlock()
	advertise := withoutPort(provider.GetAdvertiseAddress())
	address := addressFrom(cmp.Or(withoutPort(provider.GetDataPathAddress()), advertise))
	// Use a new node name on each start. Other nodes may still hold this host's entries from an earlier run. Under the
	// same name, those old entries would have higher timestamps than the new entries, and would override them.
	options := Options{
		Node: n.local.ID() + "-" + strings.ToLower(rand.Text()[:12]), Listen: withoutPort(provider.GetListenAddress()), Advertise: advertise, Keys: keys,
		Changed: n.local.EndpointsChanged, Dial: n.sockets.Dial, MTU: n.mtu, Log: n.log,
	}
	err = n.sockets.Do(func() error {
		started, err = Start(options)
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := n.local.Core.SetUnderlay(ctx, func(self *cnm.Self) { self.SwarmAddress = address }); err != nil && ctx.Err() == nil {
		n.log.Error("overlay networks do not follow this host's data path address; retrying", "error", err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.agent, n.joined = started, ""
	n.address = address
	clear(n.attached)
	clear(n.own)
	close(n.started)
	n.stopped = make(chan struct{})
	return started, nil
}

// withoutPort strips the port from a host:port address. The port in such an address belongs to the cluster manager;
// gossip listens on a different port.
func withoutPort(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

func (n *Node) stop() {
	n.mu.Lock()
	running, stopped := n.agent, n.stopped // copy the channel, because a new agent may replace n.stopped while this one is still closing
	if running != nil {
		n.agent, n.started = nil, make(chan struct{})
	}
	n.mu.Unlock()
	if running == nil {
		return
	}
	running.Close()
	close(stopped)
	for id := range n.local.Endpoints() {
		n.local.EndpointsChanged(id)
	}
}

// join joins the cluster through the provider's remote addresses, if they have changed since the last join. One
// successful join is enough, because the gossip database remembers the addresses and retries them.
func (n *Node) join(ctx context.Context, provider cluster.Provider, running *Agent) error {
	var remotes []string
	for _, address := range provider.GetRemoteAddressList() {
		if host := withoutPort(address); host != "" {
			remotes = append(remotes, host)
		}
	}
	remote := strings.Join(remotes, " ")
	n.mu.Lock()
	before := n.joined
	n.mu.Unlock()
	if remote == "" || remote == before {
		return nil
	}
	if err := running.Join(ctx, remotes); err != nil {
		return err
	}
	n.mu.Lock()
	n.joined = remote
	n.mu.Unlock()
	return nil
}
