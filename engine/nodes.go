package engine

import (
	"errors"
	"log/slog"
	"time"

	"github.com/docker/libnetwork/internal/datastore/discovery"
)

// NodeOptions say how this host takes part in the list of nodes.
type NodeOptions struct {
	// Self is this node, as HOST:PORT, which is registered where the nodes are in a store. Empty registers
	// none.
	Self string
	// Heartbeat is how often the registration is renewed; zero means 20 s.
	Heartbeat time.Duration
	// Store says how to reach the servers of a store.
	Store StoreOptions
	// Watcher, if it is not nil, tells of the nodes in place of the source.
	Watcher discovery.Watcher
}

// OpenNodes returns where the nodes of a cluster are known, for Config.Nodes: a list that never changes,
// such as "nodes://192.0.2.[1-20]:2377", or a store, such as "etcd://192.0.2.1:2379/PREFIX", whose package the
// program has imported. No server is asked yet.
func OpenNodes(source string, options NodeOptions) (_ *Membership, err error) {
	m := &Membership{Watcher: options.Watcher, Log: slog.Default()}
	if options.Self != "" {
		if m.Self, err = discovery.ParseNode(options.Self); err != nil {
			return nil, err
		}
	}
	if m.Watcher != nil {
		return m, nil
	}
	parsed, err := discovery.ParseSource(source, "etcd", "consul", "zk")
	if err != nil {
		return nil, err
	}
	if parsed.Provider == "" {
		m.Watcher = parsed.Static
		return m, nil
	}
	if m.Store, err = OpenStore(parsed.Provider, parsed.Address, options.Store); err != nil {
		return nil, err
	}
	m.Registry, err = discovery.New(m.Store, discovery.Options{Heartbeat: options.Heartbeat, Log: m.Log})
	if err != nil {
		return nil, errors.Join(err, m.Store.Close())
	}
	m.Watcher = m.Registry
	return m, nil
}
