package engine

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	impl "github.com/docker/libnetwork/internal/engine"
)

// Cluster holds an engine's operations on several hosts.
type Cluster struct{ impl impl.Cluster }

// Cluster returns the engine's operations on several hosts.
func (e *Engine) Cluster() Cluster { return Cluster{e.impl.Cluster()} }

// ClusterHost is one of the hosts that share a store.
type ClusterHost struct {
	ID, Name, Release string     // its engine ID, its host name, and its release of this library
	Address           netip.Addr // its tunnel endpoint
	Endpoints         int        // the number of its endpoints in cluster networks
	Networks          []string   // the IDs of those networks
}

// Matched blocks until this host's networks are in sync with Config.Shared, or ctx is done.
func (c Cluster) Matched(ctx context.Context) error { return c.impl.Matched(ctx) }

// Hosts returns the hosts that share Config.Shared, sorted by name.
func (c Cluster) Hosts(ctx context.Context) ([]ClusterHost, error) {
	hosts, err := c.impl.Hosts(ctx)
	return convertAll(hosts, func(h impl.ClusterHost) ClusterHost {
		return ClusterHost{ID: h.ID, Name: h.Name, Release: h.Release, Address: h.Address, Endpoints: h.Endpoints, Networks: slices.Clone(h.Networks)}
	}), err
}

// RemoveHost frees the names and addresses of a host that is gone, and takes over its services. It refuses a host that is
// still alive, unless force is true. It cannot revoke the host's access to the store.
func (c Cluster) RemoveHost(ctx context.Context, h ClusterHost, force bool) error {
	return c.impl.RemoveHostByID(ctx, h.ID, force)
}

// Leave hands this host's services to another host, and deletes its endpoints in cluster networks. Afterwards, close the
// engine and call [ForgetHost].
func (c Cluster) Leave(ctx context.Context) error { return c.impl.Leave(ctx) }

// ForgetHost frees what the closed engine with the given ID has reserved in a shared store.
func ForgetHost(ctx context.Context, in Store, id string) error {
	return impl.ForgetHost(ctx, unwrapStore(in), id)
}

// RotateKeys asks all hosts to replace their WireGuard keys. It returns the rotation's number, and does not wait for them.
func (c Cluster) RotateKeys(ctx context.Context) (number int, err error) {
	return c.impl.RotateKeys(ctx)
}

// ClusterProvider describes a cluster whose hosts gossip instead of sharing a store, as those of a Docker Swarm do.
type ClusterProvider interface {
	IsManager() bool
	IsAgent() bool
	GetListenAddress() string
	GetAdvertiseAddress() string
	GetDataPathAddress() string                // for overlay traffic; empty means the advertised address
	GetRemoteAddressList() []string            // the hosts through which to join
	Watch(ctx context.Context, changed func()) // calls changed when a result may have changed, until ctx is done
}

// ClusterKey is a key that gossiping hosts share.
type ClusterKey struct {
	Time   uint64 // a logical time, which orders the keys by age
	Secret []byte
}

// ClusterPeer is a gossiping host.
type ClusterPeer struct{ Name, IP string }

// SetProvider joins the provider's cluster, or leaves it if provider is nil. The program must import package gossip.
func (c Cluster) SetProvider(provider ClusterProvider) { c.impl.SetProvider(provider) }

// SetKeys sets all keys that encrypt the gossip.
func (c Cluster) SetKeys(keys []ClusterKey) error { return c.impl.SetKeys(importKeys(keys)) }

// SetChannelKeys sets all IPsec keys of the provider's encrypted networks.
func (c Cluster) SetChannelKeys(keys []ClusterKey) error {
	return c.impl.SetChannelKeys(importKeys(keys))
}

// Wait blocks until this host has joined the provider's cluster.
func (c Cluster) Wait() { c.impl.Wait() }

// Peers returns the gossiping hosts that take part in a network.
func (c Cluster) Peers(n *Network) []ClusterPeer {
	return convertAll(c.impl.Peers(n.ID), func(p impl.ClusterPeer) ClusterPeer { return ClusterPeer(p) })
}

// Managed describes a gossiping cluster whose manager also owns the networks and addresses.
type Managed struct {
	Plugin            string          // the plugin that looks up the cluster's networks and addresses
	Address           netip.Addr      // this host's address
	Managers          []netip.Addr    // the hosts through which to join
	Port              uint16          // the VXLAN port; zero means 4789
	Keys, NetworkKeys []ClusterKey    // all keys for gossip, and for IPsec
	Ingress           *ManagedIngress // nil if there is none
}

// ManagedIngress is the network that carries connections to a managed cluster's published ports.
type ManagedIngress struct {
	ID, Name string
	Address  netip.Prefix      // the address of this host's load balancer
	Options  map[string]string // the overlay driver's options
}

// SetManaged joins a managed cluster. A later call applies what has changed.
func (c Cluster) SetManaged(ctx context.Context, m Managed) error {
	config := impl.Managed{
		Plugin: m.Plugin, Address: m.Address, Managers: slices.Clone(m.Managers), Port: m.Port,
		Keys: importKeys(m.Keys), NetworkKeys: importKeys(m.NetworkKeys),
	}
	if in := m.Ingress; in != nil {
		config.Ingress = &impl.ManagedIngress{ID: in.ID, Name: in.Name, Address: in.Address, Options: maps.Clone(in.Options)}
	}

	return c.impl.SetManaged(ctx, config)
}

// ManagedNetwork makes the managed cluster's network with the given name or ID available on this host.
func (c Cluster) ManagedNetwork(ctx context.Context, name string) (*Network, error) {
	n, err := c.impl.ManagedNetwork(ctx, name)
	return exportNetwork(n), err
}

// EndManaged leaves the managed cluster. It fails while containers use its networks, unless force is true.
func (c Cluster) EndManaged(ctx context.Context, force bool) error {
	return c.impl.EndManaged(ctx, force)
}

func importKeys(keys []ClusterKey) []impl.ClusterKey {
	return convertAll(keys, func(k ClusterKey) impl.ClusterKey {
		return impl.ClusterKey{Time: k.Time, Secret: slices.Clone(k.Secret)}
	})
}
