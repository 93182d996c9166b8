// Package managed joins a host to a cluster that has its own managers, such as a Docker Swarm. An external program
// supplies the cluster's settings.
package managed

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	overlayfeature "github.com/docker/libnetwork/internal/feature/overlay"
	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// Networks is the subset of the engine's operations that a Cluster needs.
type Networks interface {
	CreateNetwork(context.Context, cnm.Network) (*cnm.Network, error)
	DeleteNetwork(context.Context, *cnm.Network) error
	DeleteEndpoint(ctx context.Context, ep *cnm.Endpoint, force bool) error
}

// Cluster is this host's membership in a managed cluster.
type Cluster struct {
	Agent    *agent.Agent
	Overlay  *overlayfeature.Feature
	View     *cnm.View
	Networks Networks
	Plugins  *plugin.Registry

	// config is the cluster's configuration, or nil if this host has not joined. Writers must hold the mutex
	// c.changing.
	config   atomic.Pointer[Config]
	changing sync.Mutex
}

// Joined reports whether Join has made this host part of a cluster.
func (c *Cluster) Joined() bool { return c.config.Load() != nil }

// Join joins this host to the cluster that the configuration m describes. Calling Join again applies only the settings
// that have changed. Containers keep working if the external program that supplied the configuration exits.
func (c *Cluster) Join(ctx context.Context, m Config) (err error) {
	defer func() { err = cnm.Wrap("join a managed cluster", err) }()
	if err := m.check(); err != nil {
		return err
	}
	if c.Agent.Table != nil {
		return cnm.E("", cnm.Forbidden, errors.New("this host already uses a cluster store; leave that cluster first: dnet cluster leave"))
	}
	c.changing.Lock()
	defer c.changing.Unlock()
	was := c.config.Load()
	if was != nil && was.equal(&m) {
		return c.matchIngress(ctx, m.Ingress)
	}
	if was == nil || !sameKeys(was.Keys, m.Keys) {
		if err := c.Agent.SetKeys(m.Keys); err != nil {
			return err
		}
	}
	if was == nil || !sameKeys(was.NetworkKeys, m.NetworkKeys) {
		if err := c.Overlay.SetIPsecKeys(m.NetworkKeys); err != nil {
			return err
		}
	}
	overlay.SetClusterPort(m.Port)
	if was != nil && was.Address != m.Address {
		c.Agent.SetProvider(nil) // stop gossip, because its sockets are bound to the old address
		c.Agent.WaitStopped()
	}
	if was == nil || was.Address != m.Address || !slices.Equal(was.Managers, m.Managers) {
		c.Agent.SetProvider(provider{&m})
	}
	c.config.Store(&m)
	return c.matchIngress(ctx, m.Ingress)
}

// matchIngress makes this host's copy of the swarm's ingress network match the given settings. It deletes an outdated
// copy and creates a missing one. With nil settings, it only deletes.
func (c *Cluster) matchIngress(ctx context.Context, want *Ingress) error {
	for _, n := range c.View.Networks() {
		if n.Ingress && (want == nil || n.ID != want.ID || n.BalancerIP != want.Address.Addr()) {
			if err := c.Networks.DeleteNetwork(ctx, n); err != nil {
				return err
			}
		}
	}
	if want == nil || c.View.Network(want.ID) != nil {
		return nil
	}
	_, err := c.Networks.CreateNetwork(ctx, cnm.Network{
		ID: want.ID, Name: want.Name, Driver: "overlay", Dynamic: true, EnableIPv4: true, Options: want.Options,
		Ingress: true, BalancerIP: want.Address.Addr(), IPAM: cnm.IPAMConfig{IPv4: []cnm.PoolConfig{{Pool: want.Address.Masked()}}},
	})
	return cnm.Wrap("containers can use its networks, but this host does not publish the ports of its services", err)
}

// Leave removes this host from the cluster and deletes its copies of the cluster's networks. It fails while containers
// are attached to them, unless force is true, which disconnects the containers.
func (c *Cluster) Leave(ctx context.Context, force bool) (err error) {
	defer func() { err = cnm.Wrap("leave the managed cluster", err) }()
	c.changing.Lock()
	defer c.changing.Unlock()
	v := c.View
	var networks []*cnm.Network
	for _, n := range v.Networks() {
		if !n.Dynamic || n.Ingress {
			continue
		}
		networks = append(networks, n)
		if endpoints := v.EndpointsOf(n.ID); len(endpoints) > 0 && !force {
			return cnm.E("", cnm.Forbidden, fmt.Errorf("%d endpoints are on network %q, such as %q; delete them first, or use --force", len(endpoints), n.Name, endpoints[0].Name))
		}
	}
	for _, n := range networks {
		for _, ep := range v.EndpointsOf(n.ID) {
			if err := c.Networks.DeleteEndpoint(ctx, ep, true); err != nil && !errors.Is(err, cnm.NotFound) {
				return err
			}
		}
		if err := c.Networks.DeleteNetwork(ctx, n); err != nil && !errors.Is(err, cnm.NotFound) {
			return err
		}
	}
	if err := c.matchIngress(ctx, nil); err != nil {
		return err
	}
	c.config.Store(nil)
	c.Agent.SetProvider(nil)
	c.Agent.WaitStopped()
	return nil
}

// Network looks up a cluster network by name or ID and returns this host's copy, creating it if needed. It returns
// NotFound if there is no such network or the host is not in a managed cluster.
func (c *Cluster) Network(ctx context.Context, name string) (*cnm.Network, error) {
	managed := c.config.Load()
	if managed == nil {
		return nil, cnm.E("", cnm.NotFound, errors.New("this host is not in a managed cluster"))
	}
	ctx, cancel := context.WithTimeout(ctx, findTime)
	defer cancel()
	program, err := c.Plugins.Get(ctx, managed.Plugin, protocol.ClusterManager)
	if err != nil {
		return nil, err
	}
	var found protocol.FindNetworkReply
	if err := program.Repeat(ctx, protocol.FindNetwork, protocol.FindNetworkRequest{Name: name}, &found); err != nil {
		return nil, err
	}
	if err := c.deleteStale(ctx, managed.Plugin, name, &found); err != nil {
		return nil, err
	}
	if found.ID == "" {
		return nil, cnm.E("", cnm.NotFound, fmt.Errorf("the cluster manager reports %.300q", found.Reason))
	}
	if there := c.View.Network(found.ID); there != nil {
		return there, nil
	}
	draft := cnm.Network{
		ID: found.ID, Name: found.Name, Driver: "overlay", Dynamic: true, EnableIPv4: true, Attachable: true, Internal: found.Internal, Options: found.Options,
		IPAM: cnm.IPAMConfig{Driver: managed.Plugin, AddressSpace: managed.Plugin, Options: map[string]string{"network": found.ID}},
	}
	for _, text := range found.Subnets {
		prefix, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, cnm.E("", cnm.Internal, fmt.Errorf("plugin %q: subnet %.60q of network %q: want one in CIDR form", managed.Plugin, text, name))
		}
		draft.IPAM.IPv4 = append(draft.IPAM.IPv4, cnm.PoolConfig{Pool: prefix})
	}
	n, err := c.Networks.CreateNetwork(ctx, draft)
	if there := c.View.Network(found.ID); err != nil && there != nil {
		return there, nil // a concurrent request created it first
	}
	return n, err
}

// deleteStale deletes this host's copies of networks that no longer exist in the swarm. The "found" parameter is the
// swarm manager's reply to a lookup of the given name. A local copy is stale if it has a different ID from the found
// network, but conflicts with it. A conflict means that the copy has the requested name, the found network's name, or
// one of the found network's VNIs.
func (c *Cluster) deleteStale(ctx context.Context, ipam, name string, found *protocol.FindNetworkReply) error {
	taken, _ := overlay.TunnelIDs(found.Options) // the overlay driver reports an invalid VNI list later
	for _, n := range c.View.Networks() {
		if !n.Dynamic || n.IPAM.Driver != ipam || n.ID == found.ID {
			continue
		}
		own, _ := overlay.TunnelIDs(n.Options)
		if n.Name != name && n.Name != found.Name && !slices.ContainsFunc(own, func(id int) bool { return slices.Contains(taken, id) }) {
			continue
		}
		if err := c.Networks.DeleteNetwork(ctx, n); err != nil && !errors.Is(err, cnm.NotFound) {
			return cnm.Wrap(fmt.Sprintf("network %q was deleted from the swarm, but is still on this host", n.Name), err)
		}
	}
	return nil
}

// findTime is the timeout for the cluster manager's lookup of a network.
const findTime = 15 * time.Second
