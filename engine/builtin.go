package engine

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster/addresses"
	"github.com/docker/libnetwork/internal/cluster/managed"
	"github.com/docker/libnetwork/internal/cluster/node"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/bridge"
	"github.com/docker/libnetwork/internal/drivers/host"
	"github.com/docker/libnetwork/internal/drivers/ipvlan"
	"github.com/docker/libnetwork/internal/drivers/macvlan"
	nodriver "github.com/docker/libnetwork/internal/drivers/null"
	overlaydriver "github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/feature/address"
	"github.com/docker/libnetwork/internal/feature/announce"
	"github.com/docker/libnetwork/internal/feature/attach"
	"github.com/docker/libnetwork/internal/feature/cluster"
	"github.com/docker/libnetwork/internal/feature/egress"
	"github.com/docker/libnetwork/internal/feature/event"
	"github.com/docker/libnetwork/internal/feature/flows"
	"github.com/docker/libnetwork/internal/feature/identity"
	"github.com/docker/libnetwork/internal/feature/ingress"
	"github.com/docker/libnetwork/internal/feature/naming"
	"github.com/docker/libnetwork/internal/feature/overlay"
	"github.com/docker/libnetwork/internal/feature/plugin"
	"github.com/docker/libnetwork/internal/feature/policy"
	"github.com/docker/libnetwork/internal/feature/publish"
	"github.com/docker/libnetwork/internal/feature/service"
	"github.com/docker/libnetwork/internal/feature/swarm"
	"github.com/docker/libnetwork/internal/ipams/builtin"
	"github.com/docker/libnetwork/internal/ipams/null"
	"github.com/docker/libnetwork/internal/kernel/rootless"
	"github.com/docker/libnetwork/internal/portmap"
	"github.com/docker/libnetwork/internal/registry"
)

// This file has the tables of what this build consists of: drivers, address managers and features.

func (e opening) setDrivers(settings bridge.Config) {
	e.providers.Drivers = map[string]cnm.Driver{
		"bridge":  bridge.New(settings),
		"host":    host.New(),
		"ipvlan":  ipvlan.New(),
		"macvlan": macvlan.New(),
		"null":    nodriver.New(),
		"overlay": &overlaydriver.Driver{NoForwarding: settings.NoForwarding},
	}
}

// setFeatures gives the core its features, in the order in which they see a change.
func (e opening) setFeatures() {
	e.claims = identity.NewClaims()
	e.events = event.New()
	e.identity = identity.New(e.claims, func(n *cnm.Network) (cnm.Plan, error) { return e.providers.Driver(n.Driver).Plan(n) })
	e.addresses = address.New(address.Options{
		Manager: e.providers.Manager, Shared: e.isShared, Plan: e.providers.Plan, View: e.View, Outbox: e.outbox, Log: e.log,
		Prefixes: e.taken, Elsewhere: e.node.Underlay.SubnetsOfOthers, Host: ShortID(e.id), Edit: e.core.EditEndpoint, LeaseChanged: func(n *cnm.Network, ep *cnm.Endpoint, what string) {
			e.events.Add(Event{Type: event.Endpoint, Action: event.Lease, ID: ep.ID, Name: ep.Name, Network: n.Name, NetworkID: n.ID, SandboxID: ep.SandboxID, Detail: what})
		},
	})
	e.calls = plugin.New(plugin.Options{
		Driver: e.providers.PluginDriver, View: e.View, Lock: e.core.WithEndpoint, Held: e.heldParts, Outbox: e.outbox, Log: e.log,
	})
	e.attach = attach.New(e.host, e.claims, e.providers, e.log)
	e.ports = portmap.New(e.host.Ports(), e.log)
	policies := policy.New(policy.Options{
		Drivers: e.providers, Sandbox: e.attach.Sandbox, IsGateway: egress.IsGateway, Log: e.log,
	})
	e.setOutbound()
	e.publish = publish.New(e.ports, e.providers.Driver, publish.Policies{View: e.View, Proxied: policies.Proxied}, e.config.Transient, e.log)
	e.naming = naming.New(naming.Options{
		Host: e.host, View: e.View, Keep: e.core.Hold, Write: e.core.Keep, Withheld: func(ep *cnm.Endpoint, name string) string { return e.service.Withheld(ep, name) }, HasParent: e.attach.HasParent, Files: e.paths.files,
		Ended:  func(ep *cnm.Endpoint) bool { return e.service.Ended(ep) },
		Silent: e.config.Transient || e.portable(), Gate: e.outbound.Gate, GateAt: e.outbound.GateAt, Outside: e.config.DNS, Sockets: e.config.Sockets, Log: e.log,
	})
	e.setClusterFeatures()
	e.setAccess()
	e.flows = flows.New(flows.Options{Node: e.id, Core: e.core, Log: e.host.PacketLog(), Sandbox: e.attach.Sandbox, Egress: e.outbound})
	e.core.Use(
		systemCheck(e),
		e.events,
		e.identity,
		e.addresses,
		e.access,
		e.overlay,
		e.hosts,
		e.calls,
		e.attach,
		&egress.Feature{
			Create: func(ctx context.Context, n *cnm.Network) error { return e.core.CreateNetwork(ctx, n, false) },
			Delete: func(ctx context.Context, id string) error { return e.core.DeleteNetwork(ctx, id, false) },
			Log:    e.log,
		},
		policies,
		e.outbound,
		e.flows,
		plugin.Connectivity{Feature: e.calls},
		e.publish,
		e.naming,
		e.service,
		e.swarm,
		e.ingress,
		announce.New(e.host.Container(), announce.Settings{
			Count: e.config.AnnounceCount, Interval: e.config.AnnounceInterval, AtOnce: e.config.Transient,
		}, e.background.run, e.log),
		e.node,
	)
}

// defaultServiceMask has bits that few programs use.
const defaultServiceMask = 0xff000000

// setClusterFeatures makes the features that depend on other hosts.
func (e opening) setClusterFeatures() {
	e.hosts = cluster.New(cluster.Options{Node: e.id, Drivers: e.providers, Named: e.naming.Named, View: e.View, Reached: e.publish.Reached})
	e.overlay = overlay.New(overlay.Options{
		Core: e.core, Host: e.host, Drivers: e.providers, Events: e.events, Applying: e.node.Applying, RotateAfter: e.config.RotateKeys, Log: e.log,
	})
	e.managed = managed.Cluster{Node: e.node, View: e.View, Networks: e.Inside(), Plugins: e.providers.Registry, SetChannelKeys: e.overlay.SetIPsecKeys}
	e.service = service.New(service.Options{
		Core: e.core, Known: e.naming.Known, Named: e.naming.Named, Container: e.host.Container(), Settled: e.node.Settled, Log: e.log,
		Create: func(ctx context.Context, draft cnm.Endpoint) error {
			ep, err := e.Inside().DraftEndpoint(draft)
			if err != nil {
				return err
			}
			return e.core.CreateEndpoint(ctx, ep)
		},
	})
	e.swarm = swarm.New(swarm.Options{
		Core: e.core, Plan: e.Plan, Container: e.host.Container(), Log: e.log,
		PortsChanged: func(networkID string) { e.ingress.Changed(networkID) },
		Attach: func(ctx context.Context, sb cnm.Sandbox, ep cnm.Endpoint) error {
			_, _, err := e.Inside().Attach(ctx, sb, ep)
			return err
		},
	})
	e.ingress = ingress.New(ingress.Options{
		Core: e.core, Known: e.naming.Known, Reached: e.publish.Reached, Swarm: e.swarm.Published, Drivers: e.providers,
		Ports: e.ports, Sockets: e.host.Ports(), Address: e.node.Underlay.Outside, Rootless: rootless.Active(),
		Mask: cmp.Or(e.config.ServiceMask, defaultServiceMask), Log: e.log,
	})
}

// taken returns what automatic subnets must not overlap: what the host has a route to, and the subnets of all networks.
// The host has no route to those that it shares with others, and a container may be in such a network and in the new one.
func (e opening) taken(ctx context.Context) ([]netip.Prefix, error) {
	out, err := e.host.Container().Prefixes(ctx, "")
	for _, n := range e.View().Networks() {
		for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
			out = append(out, subnet.Pool.Prefix)
		}
	}
	return out, err
}

// setIPAMs makes the address managers of this build, and opens the tables of the cluster, which has one of them.
func (e opening) setIPAMs(ctx context.Context) error {
	settings := builtin.Config{ULA: builtin.ULAFor(e.id), NeverUse: e.config.NeverUse}
	for _, pool := range e.config.Pools {
		settings.LocalPools = append(settings.LocalPools, builtin.PoolBase{Base: pool.Base, Size: pool.Size})
	}
	local, err := builtin.New(settings)
	if err != nil {
		return err
	}
	e.providers.IPAMs = map[string]cnm.IPAM{address.Default: local, "null": null.New()}
	if open := registry.DHCP(); open != nil && !e.config.Transient && !e.portable() { // leases are to be renewed
		e.providers.IPAMs[cnm.DHCP] = open(e.host.Ports())
	}
	features := node.Features{Own: e.hosts.Own, OwnPlace: e.hosts.OwnPlace, Applied: e.overlay.Applied}
	tables, err := e.node.Open(ctx, features, func() (cnm.IPAM, error) { return builtin.New(settings) })
	e.agent, e.shared, e.member = e.node.Agent, e.node.Table, e.node.Member
	if e.hosts.Use(e.shared, e.outbox, tables...); err != nil || e.agent == nil {
		return err
	}
	e.ingress.LoadTunnels(ctx, e.store)
	e.overlay.LoadKeys(ctx, e.store)
	_, space, err := local.AddressSpaces(ctx)
	e.providers.IPAMs[address.Default] = &addresses.Scoped{IPAM: local, Shared: e.agent.IPAM, Space: space}
	return err
}

// isShared reports whether a network's addresses are claimed in the store that hosts share.
func (e *Engine) isShared(n *cnm.Network) bool {
	return n.Scope == cnm.Global && e.shared != nil && e.providers.IPAMs[cmp.Or(n.IPAM.Driver, address.Default)] != nil
}
