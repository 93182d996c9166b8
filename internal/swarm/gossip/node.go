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

// Node is this node's part in the cluster of a provider; it implements cluster.Member. It
// compares the wanted state with the actual one whenever either may have changed.
type Node struct {
	local   *local.Host
	mtu     int
	sockets cluster.Sockets
	log     *slog.Logger
	// wake has room for one.
	wake chan struct{}

	mu sync.Mutex // guards what follows
	// provider is nil without a cluster. listening ends the listening to it.
	provider  cluster.Provider
	listening context.CancelFunc
	// keys are those of gossip, the primary one first. Before keyed the manager has not said whether there are any.
	keys  [][]byte
	keyed bool
	// agent is nil while the node takes no part. joined has the addresses of the nodes that it
	// joined.
	agent  *Agent
	joined string
	// address is where the node takes frames of overlay networks.
	address netip.Addr
	// started is closed while the node takes part, and stopped while it does not.
	started, stopped chan struct{}
	// attached are the networks that others know this node to have, and own the endpoints there that it has announced.
	attached map[string]bool
	own      map[string]map[string]Endpoint
	// withdrawn has the time until which a task is not announced, by its id. Only Run uses it.
	withdrawn map[string]time.Time
}

// NewNode returns a node that takes no part yet.
func NewNode(host *local.Host, mtu int, sockets cluster.Sockets, log *slog.Logger) *Node {
	n := &Node{
		local: host, mtu: mtu, sockets: sockets, log: log, wake: make(chan struct{}, 1), listening: func() {},
		started: make(chan struct{}), stopped: make(chan struct{}), attached: make(map[string]bool), own: make(map[string]map[string]Endpoint),
		withdrawn: make(map[string]time.Time),
	}
	close(n.stopped)
	return n
}

// Look implements cluster.Table.
func (n *Node) Look() {
	select {
	case n.wake <- struct{}{}:
	default: // a run is due already
	}
}

// Address implements cluster.Member.
func (n *Node) Address() netip.Addr {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.agent == nil {
		return netip.Addr{}
	}
	return n.address
}

// Clustered reports whether there is a provider.
func (n *Node) Clustered() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.provider != nil
}

// Manages implements cluster.Member.
func (n *Node) Manages() bool {
	n.mu.Lock()
	provider := n.provider
	n.mu.Unlock()
	return provider != nil && provider.IsManager()
}

// current returns the agent, or nil.
func (n *Node) current() *Agent {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.agent
}

// Peers returns the nodes of the cluster that have a network.
func (n *Node) Peers(networkID string) []cnm.Peer {
	if a := n.current(); a != nil {
		return a.Peers(networkID)
	}
	return nil
}

// SetProvider makes the node part of the provider's cluster, as long as the provider says so and
// until ctx is done. Nil ends that.
func (n *Node) SetProvider(ctx context.Context, provider cluster.Provider) {
	ctx, cancel := context.WithCancel(ctx)
	n.mu.Lock()
	n.listening()
	n.provider, n.listening, n.joined = provider, cancel, ""
	n.mu.Unlock()
	n.Look()
	if provider == nil {
		cancel()
		return
	}
	go provider.Watch(ctx, n.Look) // ends with ctx, or with the next provider
}

// Wait waits until the node takes part in the cluster of its provider; without one it returns at
// once.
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

// WaitStopped waits until the node takes no part in a cluster.
func (n *Node) WaitStopped(ctx context.Context) {
	n.mu.Lock()
	stopped := n.stopped
	n.mu.Unlock()
	select {
	case <-stopped:
	case <-ctx.Done():
	}
}

// SetKeys gives all keys of the cluster. While the node takes part they can be rotated.
func (n *Node) SetKeys(keys []cluster.Key) error {
	ring, err := Ring(keys)
	if err != nil {
		return err
	}
	n.mu.Lock()
	n.keys, n.keyed = ring, true
	running := n.agent
	n.mu.Unlock()
	n.Look()
	if running == nil {
		return nil
	}
	if err := running.Rotate(ring); err != nil && !errors.Is(err, cnm.Forbidden) {
		return err
	} else if err != nil { // encryption begins, or ends: by another agent
		n.stop()
	}
	return nil
}

// compareEach is how often the wanted state is compared with the actual one in any case.
const compareEach = 5 * time.Second

// Run implements cluster.Table.
func (n *Node) Run(ctx context.Context) {
	ticker := time.NewTicker(compareEach)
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
	if provider == nil || !provider.IsAgent() && !provider.IsManager() {
		n.stop()
		return nil
	}
	if running == nil {
		if provider.GetAdvertiseAddress() == "" || !keyed {
			return nil // the cluster's manager is to say it yet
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
	// A name that the others do not know from before: their entries of an earlier life may be newer than the first ones of
	// this, and would count.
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

// withoutPort removes the port, which is that of the cluster's manager: gossip has one of its
// own.
func withoutPort(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

func (n *Node) stop() {
	n.mu.Lock()
	running, stopped := n.agent, n.stopped // the next agent may start before this one has ended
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

// join joins the nodes that the provider names, each once: the database remembers them.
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
