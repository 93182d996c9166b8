package engine

import (
	"context"
	"maps"
	"net/netip"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/underlay"
	"github.com/docker/libnetwork/internal/cnm"
	overlaydriver "github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/feature/encrypt"
	"github.com/docker/libnetwork/internal/registry"
)

// This file connects the features to what is known of other hosts.

// learn tells all features that other hosts, or their endpoints, have changed in a network. It does not wait.
func (e *Engine) learn(networkID string) {
	e.naming.Changed(networkID)
	e.overlay.Changed(networkID)
	e.service.Changed(networkID)
	e.swarm.Changed(networkID)
	e.ingress.Changed(networkID)
}

// hostsChanged has all that depends on other hosts look at them again.
func (e *Engine) hostsChanged() {
	for _, n := range e.View().Networks() {
		if n.Scope == cnm.Global {
			e.learn(n.ID)
		}
	}
	e.wireGuard.Look()
	e.reach.Look()
	e.ingress.HostsChanged()
}

func (e *Engine) tableOptions() cluster.Options {
	return cluster.Options{
		Node: e.id, MTU: e.config.GossipMTU, Self: e.reach.Self, Own: e.hosts.Own, OwnPlace: e.hosts.OwnPlace, Changed: e.learn, HostsChanged: e.hostsChanged,
	}
}

// openAgent connects the store that hosts share.
func (e opening) openAgent(replica func() (cnm.IPAM, error)) (err error) {
	mostHosts := 0
	if e.config.Site == nil { // a host with a site was admitted by another
		mostHosts = cluster.MostHosts(e.config.ServiceMask)
	}
	e.agent, err = agent.New(agent.Options{
		Options: e.tableOptions(), Core: e.core, Host: e.host, Shared: e.config.Shared, Disk: e.store, Replica: replica,
		Plan: e.Plan, Tunnels: e.handovers, Applied: e.overlay.Applied, MostHosts: mostHosts, Transient: e.config.Transient, Log: e.log,
	})
	if err == nil {
		e.shared = e.agent.Table
	}
	return err
}

// connectHosts gives the cluster's feature what hosts tell each other by.
func (e opening) connectHosts(ctx context.Context) {
	options := encrypt.Options{Core: e.core, Host: e.host, Plan: e.Plan, HoldParents: e.attach.HoldParents, Overlay: e.overlay, Events: e.events, Log: e.log}
	e.wireGuard = encrypt.WireGuard{Options: options, RotateAfter: e.config.RotateKeys, Changed: e.reach.Changed, Down: e.agent.DownEncrypted}
	e.channels = encrypt.Channels{Options: options, Address: e.clusterAddress}
	e.reach = underlay.Underlay{
		Core: e.core, Host: e.host, Address: e.config.Address, Toward: e.config.Toward, Site: e.config.Site, Describe: e.wireGuard.Describe,
		Changing: &e.changingTunnels, Log: e.log,
	}
	var tables []cluster.Table
	if e.shared != nil {
		e.reach.Open(ctx, e.shared, e.store)
		e.openHandovers(ctx)
		e.wireGuard.Open(ctx, e.shared, e.store)
		tables = append(tables, e.shared)
	}
	if open := registry.Gossip(); open != nil && !e.config.Transient {
		e.member = open(e.tableOptions(), e.host.Ports(), e.log)
		tables = append(tables, e.member)
	}
	e.hosts.Use(e.shared, e.outbox, tables...)
}

// followHosts starts the core's queue, with all networks due, and what feeds it. It returns when the ports of services are published.
func (e opening) followHosts(ctx context.Context) {
	if e.member != nil {
		e.swarm.Start()
		e.background.run(e.member.Run)
	}
	if e.member != nil || e.shared != nil {
		e.overlay.Start()
	}
	for _, n := range e.View().Networks() {
		e.learn(n.ID)
	}
	wait := e.core.Queue.Start(e.background.ctx)
	e.background.run(func(context.Context) { wait() })
	if e.shared != nil {
		e.background.run(e.agent.Run)
		e.background.run(e.reach.Follow)
		e.background.run(e.reach.FollowSubnets)
		e.background.run(e.reach.Measure)
		if e.wireGuard.Keys() != nil {
			e.background.run(e.wireGuard.Run)
			e.background.run(e.findPaths)
		}
	}
	e.ingress.Await(ctx)
}

// findPaths runs the site, if there is one, until ctx is done.
func (e *Engine) findPaths(ctx context.Context) {
	if e.config.Site == nil {
		return
	}
	e.config.Site.Run(ctx, cluster.Mesh{
		Self: e.reach.Self, Others: e.shared.Others, Steer: e.wireGuard.Steer, Keys: e.wireGuard.Keys,
		Changed: func() { e.shared.Report(); e.hostsChanged() },
	})
}

// underlay says how this host reaches the others, for the driver.
func (e *Engine) underlay() overlaydriver.Config {
	address, mtu, aligned, open := e.reach.Way()
	if !open {
		return overlaydriver.Config{}
	}
	return overlaydriver.Config{Address: address, MTU: mtu, Aligned: aligned, Encrypted: e.wireGuard.Encrypted(), Handovers: e.handovers(), Host: e.id}
}

// tunnelAddress is where this host takes a network's frames.
func (e *Engine) tunnelAddress(n *cnm.Network) netip.Addr {
	if n.Dynamic {
		return e.clusterAddress()
	}
	own := e.underlay()
	if !e.Plan(n).Encrypted {
		return own.Address
	}
	if links := own.Encrypted.Links; links != nil {
		return links[0].Address
	}
	return netip.Addr{}
}

// settled reports whether this host knows all endpoints of a network, and can change it.
func (e *Engine) settled(n *cnm.Network) bool {
	return n.Scope != cnm.Global || n.Dynamic || e.shared == nil || e.config.Transient || e.shared.Live() && !e.shared.Away()
}

// isDown reports whether the containers of another host cannot be reached in a network.
func (e *Engine) isDown(n *cnm.Network, host string) bool {
	return e.agent != nil && e.agent.Down(n, host)
}

// reachable returns the endpoints of other hosts in a network, but for those of hosts that are cut off from it.
func (e *Engine) reachable(networkID string) map[string]*cluster.Place {
	places := e.hosts.Places(networkID)
	if e.agent != nil {
		maps.DeleteFunc(places, func(_ string, p *cluster.Place) bool { return e.agent.Fences(networkID, p.Node) })
	}
	return places
}

// sources returns the addresses by which a host may send that takes frames at this one.
func (e *Engine) sources(host netip.Addr) []netip.Addr {
	if e.shared == nil {
		return []netip.Addr{host}
	}
	return e.shared.Sources(host)
}

// applying returns a function that acknowledges to other hosts that this one has forwarding entries for all endpoints that it knows
// now. Without a shared store no host waits for that.
func (e *Engine) applying(networkID string, policies int) (applied func()) {
	if e.shared == nil {
		return func() {}
	}
	return e.shared.Applying(networkID, policies)
}

// legacyHosts returns the names of the hosts that run an earlier release.
func (e *Engine) legacyHosts() []string {
	if e.shared == nil {
		return nil
	}
	return e.shared.Legacy()
}
