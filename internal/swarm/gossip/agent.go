package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/swarm/networkdb"
)

// Options configures an Agent.
type Options struct {
	// Node is the node's name, unique in the cluster. Required.
	Node string
	// Listen is the local address to bind, and Advertise the address that other nodes use. Each is an IP address with
	// an optional port. Listen defaults to all addresses, and Advertise to Listen.
	Listen, Advertise string
	// Keys encrypt gossip traffic; the first is the primary key. Without keys the traffic is unencrypted.
	Keys [][]byte
	// Changed is called with a network's ID when other nodes' endpoints on that network have changed. All calls come
	// from one goroutine. The callback must not block on the Agent. This field is required.
	Changed func(network string)
	// Dial opens TCP connections to other nodes. If it is nil, a net.Dialer is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// MTU is the maximum packet size in bytes, including headers. Zero selects a default that suits a path MTU of 1500.
	MTU int
	// Log receives log output; nil discards it.
	Log *slog.Logger
}

// Agent exchanges this node's endpoints with the other nodes of a gossip cluster. Create one with Start and stop it
// with Close. It is safe for concurrent use.
type Agent struct {
	db      *networkdb.NetworkDB
	node    string
	changed func(string)
	log     *slog.Logger
	done    chan struct{} // closed when follow has returned
	cancel  func()

	mu sync.Mutex // guards what follows
	// keys are the encryption keys in use, the primary one first.
	keys [][]byte
	// others holds the endpoints of other nodes, by network and endpoint ID.
	others map[string]map[string]Endpoint
	// peers holds the overlay peer records of other nodes, by network and endpoint ID.
	peers map[string]map[string]Peer
	heard uint64
	// announced holds the encoded entries that this node has written to the database.
	announced map[key]string
}

// key identifies a table entry.
type key struct{ table, network, endpoint string }

const (
	// packetHeaders is the size in bytes of the IPv6 (RFC 8200 section 3) and UDP (RFC 768) headers.
	packetHeaders = 40 + 8
	// minMTU is the datagram size that every host must accept (RFC 791 section 3.1).
	minMTU = 576
)

// Start starts an agent, which is alone in its cluster until Join. Sockets are opened in the network namespace of the
// calling thread.
func Start(o Options) (*Agent, error) {
	const op = "start cluster agent"
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	config := networkdb.Config{NodeID: o.Node, Keys: o.Keys, Logger: o.Log, Dial: o.Dial}
	if o.MTU > 0 {
		config.PacketBufferSize = max(o.MTU, minMTU) - packetHeaders
	}
	var err error
	if config.BindAddr, config.BindPort, err = splitAddress(o.Listen); err == nil {
		config.AdvertiseAddr, config.AdvertisePort, err = splitAddress(o.Advertise)
	}
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	db, err := networkdb.New(config)
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	a := &Agent{
		db: db, node: o.Node, changed: o.Changed, log: o.Log, done: make(chan struct{}), keys: o.Keys,
		others: make(map[string]map[string]Endpoint), peers: make(map[string]map[string]Peer), announced: make(map[key]string),
	}
	events, cancel := db.Watch("", "", "")
	a.cancel = cancel
	go a.follow(events) // runs until a.cancel is called; Close waits for it
	return a, nil
}

// splitAddress parses an IP address with an optional port.
func splitAddress(text string) (address string, port int, err error) {
	if text == "" {
		return "", 0, nil
	}
	if plain, err := netip.ParseAddr(text); err == nil {
		return plain.String(), 0, nil
	}
	host, service, err := net.SplitHostPort(text)
	if err == nil && host != "" {
		_, err = netip.ParseAddr(host)
	}
	if err == nil {
		port, err = strconv.Atoi(service)
	}
	if err != nil || port < 0 || port > 65535 {
		return "", 0, cnm.E("", cnm.Invalid, fmt.Errorf("address %q: want an IP address, or one with a port", text))
	}
	return host, port, nil
}

// Join joins the cluster through the given members, each a host or host:port.
func (a *Agent) Join(ctx context.Context, members []string) error { return a.db.Join(ctx, members) }

// Close leaves the cluster.
func (a *Agent) Close() {
	a.cancel()
	<-a.done
	a.db.Close()
}

// Attach joins this node to a network, so that it receives the network's entries.
func (a *Agent) Attach(ctx context.Context, network string) error {
	return a.db.JoinNetwork(ctx, network)
}

// Detach leaves a network and withdraws this node's endpoints on it.
func (a *Agent) Detach(network string) error {
	a.mu.Lock()
	maps.DeleteFunc(a.announced, func(k key, _ string) bool { return k.network == network })
	a.mu.Unlock()
	return a.db.LeaveNetwork(network)
}

// Announce replaces this node's endpoints on an attached network with the given ones, keyed by ID. If another node owns
// one of the IDs, Announce returns an error but still announces the other endpoints.
func (a *Agent) Announce(network string, endpoints map[string]Endpoint) error {
	return announce(a, EndpointTable, network, endpoints)
}

// Lead replaces this node's peer records on an overlay network with the given ones, keyed by endpoint ID. They tell
// other hosts where to tunnel each endpoint's frames. Errors are handled as in [Agent.Announce].
func (a *Agent) Lead(network string, peers map[string]Peer) error {
	return announce(a, PeerTable, network, peers)
}

// announce replaces this node's entries in one table of a network with the given records, which are keyed by endpoint
// ID.
func announce[R interface{ Marshal() []byte }](a *Agent, table, network string, records map[string]R) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	var errs []error
	for k := range a.announced {
		if _, stays := records[k.endpoint]; k.table != table || k.network != network || stays {
			continue
		}
		if err := a.db.DeleteEntry(table, network, k.endpoint); err != nil && !errors.Is(err, cnm.NotFound) {
			errs = append(errs, err)
			continue
		}
		delete(a.announced, k)
	}
	for _, id := range slices.Sorted(maps.Keys(records)) {
		k, wire := key{table, network, id}, records[id].Marshal()
		before, known := a.announced[k]
		if known && before == string(wire) {
			continue
		}
		write := a.db.CreateEntry
		if known {
			write = a.db.UpdateEntry
		}
		if err := write(table, network, id, wire); err != nil {
			errs = append(errs, err)
			continue
		}
		a.announced[k] = string(wire)
	}
	return errors.Join(errs...)
}

// Endpoints returns the endpoints of other nodes on a network, by ID.
func (a *Agent) Endpoints(network string) map[string]Endpoint {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.others[network])
}

// Leads returns the peer records of other nodes on an overlay network, by endpoint ID. If several have the same
// address, only the newest is returned.
func (a *Agent) Leads(network string) map[string]Peer {
	a.mu.Lock()
	defer a.mu.Unlock()
	return latest(a.peers[network])
}

// Peers returns the nodes that are attached to a network, this one included.
func (a *Agent) Peers(network string) []networkdb.PeerInfo { return a.db.Peers(network) }

// Nodes returns the active nodes of the cluster, this one included.
func (a *Agent) Nodes() []networkdb.PeerInfo { return a.db.ClusterPeers() }

// Status returns a snapshot of the database's state.
func (a *Agent) Status() networkdb.Status { return a.db.Status() }

// follow applies database events to the cache of remote endpoints, and reports each change.
func (a *Agent) follow(events <-chan networkdb.Event) {
	defer close(a.done)
	for event := range events {
		if network := a.note(event); network != "" {
			a.changed(network)
		}
	}
}

// note applies one event to the cache of remote endpoints. It returns the network that changed, or "" if none did.
func (a *Agent) note(event networkdb.Event) (network string) {
	network, table, id := event.Subject()
	var owner string
	var value []byte
	switch e := event.(type) {
	case networkdb.CreateEvent:
		owner, value = e.Owner, e.Value
	case networkdb.UpdateEvent:
		owner, value = e.Owner, e.Value
	case networkdb.DeleteEvent:
		owner = e.Owner
	}
	if owner == a.node {
		return ""
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	var changed bool
	var err error
	switch table {
	case EndpointTable:
		changed, err = keep(a.others, network, id, value, Unmarshal)
	case PeerTable:
		changed, err = keep(a.peers, network, id, value, func(wire []byte) (Peer, error) {
			p, err := UnmarshalPeer(wire)
			a.heard++
			p.heard = a.heard
			return p, err
		})
	}
	if err != nil {
		a.log.Warn("ignoring a record of another node", "node", owner, "table", table, "network", network, "endpoint", id, "error", err)
	}
	if !changed {
		return ""
	}
	return network
}

// keep decodes value with the "read" callback, and stores the resulting record at all[network][id]. If value is nil or
// malformed, keep deletes that map entry instead. It reports whether the map may have changed.
func keep[R any](all map[string]map[string]R, network, id string, value []byte, read func([]byte) (R, error)) (changed bool, err error) {
	record, err := read(value)
	if err != nil || value == nil {
		if _, known := all[network][id]; !known {
			return false, err
		}
		delete(all[network], id)
		if len(all[network]) == 0 {
			delete(all, network)
		}
		return true, err
	}
	if all[network] == nil {
		all[network] = make(map[string]R)
	}
	all[network][id] = record
	return true, nil
}
