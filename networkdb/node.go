package networkdb

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/swarm/networkdb"
)

// Config configures a node.
type Config struct {
	// NodeID is unique in the cluster. The default is NodeName, or else a random ID.
	NodeID, NodeName string
	// Hostname is attached to the node's log messages. It has no other effect.
	Hostname string
	// BindAddr is the address at which the node listens, and AdvertiseAddr the one at which other nodes reach it.
	BindAddr, AdvertiseAddr string
	// BindPort is the TCP and UDP port. PacketBufferSize is the maximum size of a datagram, in bytes. Zero means the default.
	BindPort, PacketBufferSize int
	// Keys are AES keys, the first of which encrypts. Without keys, traffic is neither encrypted nor authenticated.
	Keys [][]byte
	// StatsPrintPeriod is how often each network's statistics are logged. HealthPrintPeriod is how often new transport
	// errors are logged. Zero means never.
	StatsPrintPeriod, HealthPrintPeriod time.Duration
}

// DefaultConfig returns a configuration for New, with a random node ID.
func DefaultConfig() *Config {
	hostname, _ := os.Hostname() // only for the log
	return &Config{
		NodeID: randomID(), Hostname: hostname, BindAddr: "0.0.0.0", PacketBufferSize: 1400,
		StatsPrintPeriod: 5 * time.Minute, HealthPrintPeriod: time.Minute,
	}
}

func randomID() string { return strings.ToLower(rand.Text()[:12]) }

type node = networkdb.NetworkDB

// NetworkDB is one node of the gossip database. It is safe for concurrent use.
type NetworkDB struct {
	*node
	log *slog.Logger

	ctx     context.Context
	cancel  context.CancelFunc
	mu      sync.Mutex // keeps running.Go from racing with Close
	running sync.WaitGroup
}

// NewLegacy is another name for [New].
func NewLegacy(c *Config) (*NetworkDB, error) { return New(c) }

// New starts a node, which the caller must close. It logs to slog.Default. A nil c means DefaultConfig.
func New(c *Config) (*NetworkDB, error) {
	c = cmp.Or(c, DefaultConfig())
	log := slog.With("hostname", c.Hostname)
	db, err := networkdb.New(networkdb.Config{
		NodeID: cmp.Or(c.NodeID, c.NodeName, randomID()), BindAddr: c.BindAddr, BindPort: c.BindPort, AdvertiseAddr: c.AdvertiseAddr,
		PacketBufferSize: c.PacketBufferSize, Keys: c.Keys, Logger: log,
	})
	if err != nil {
		return nil, err
	}
	d := &NetworkDB{node: db, log: log}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	stats, health := time.Tick(c.StatsPrintPeriod), time.Tick(c.HealthPrintPeriod)
	d.running.Go(func() { d.report(stats, health) })
	return d, nil
}

func (d *NetworkDB) report(stats, health <-chan time.Time) {
	var reported uint64
	for {
		select {
		case <-d.ctx.Done():
			return
		case <-stats:
			for _, n := range d.Status().Networks {
				d.log.Info("networkdb statistics", "network", n.ID, "peers", len(n.Peers), "entries", n.Entries, "queue", n.Queue)
			}
		case <-health:
			if s := d.Status(); s.Errors > reported {
				d.log.Warn("networkdb transport errors", "count", s.Errors-reported, "last", s.LastError)
				reported = s.Errors
			}
		}
	}
}

// Close leaves the cluster and ends all watches.
func (d *NetworkDB) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cancel()
	d.running.Wait()
	d.node.Close()
}

// Join joins the cluster of the nodes at these addresses.
func (d *NetworkDB) Join(members []string) error { return d.node.Join(d.ctx, members) }

// ClusterPeers returns the nodes of the cluster.
func (d *NetworkDB) ClusterPeers() []PeerInfo { return d.node.ClusterPeers() }

// Peers returns the nodes that have joined a network.
func (d *NetworkDB) Peers(network string) []PeerInfo { return d.node.Peers(network) }

// JoinNetwork starts replicating a network's entries.
func (d *NetworkDB) JoinNetwork(network string) error { return d.node.JoinNetwork(d.ctx, network) }

// WalkTable calls fn for each entry of the table, and stops when fn returns true. Deleted entries are skipped, so fn's
// last parameter is always false.
func (d *NetworkDB) WalkTable(table string, fn func(network, key string, value []byte, deleted bool) bool) error {
	d.node.WalkTable(table, func(e Entry) bool { return fn(e.NetworkID, e.Key, e.Value, false) })
	return nil
}

// TableElem is a value in the result of GetTableByNetwork.
type TableElem struct{ Value []byte }

// GetTableByNetwork returns one network's entries in a table, by key.
func (d *NetworkDB) GetTableByNetwork(table, network string) map[string]*TableElem {
	out := make(map[string]*TableElem)
	for _, e := range entries(d.node, table, network) {
		out[e.Key] = &TableElem{Value: e.Value}
	}
	return out
}

func entries(db *node, table, network string) (out []Entry) {
	db.WalkTable(table, func(e Entry) bool {
		if e.NetworkID == network {
			out = append(out, e)
		}
		return false
	})
	return out
}
