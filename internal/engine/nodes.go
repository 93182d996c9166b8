package engine

import (
	"errors"
	"log/slog"
	"time"

	"github.com/docker/libnetwork/internal/datastore/discovery"
)

// NodeOptions configures node discovery for OpenNodes.
type NodeOptions struct {
	// Self is the HOST:PORT under which this node registers in the store. If it is empty, the node does not register.
	Self string
	// Heartbeat is how often the registration is renewed; zero means 20 s.
	Heartbeat time.Duration
	// Store configures the connection to the store, if the nodes are discovered through one.
	Store StoreOptions
	// Watcher, if not nil, supplies the nodes instead of the source passed to OpenNodes.
	Watcher discovery.Watcher
}

// OpenNodes returns a source of cluster nodes for Config.Nodes, without contacting any server. The source parameter is
// either a static list, such as "nodes://192.0.2.[1-20]:2377", or the URL of a store, such as
// "etcd://192.0.2.1:2379/PREFIX". For a store, the program must import the matching package, such as stores/etcd.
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
