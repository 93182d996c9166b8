package engine

import (
	"cmp"
	"context"

	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/ipam"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/bridge"
	"github.com/docker/libnetwork/internal/drivers/host"
	"github.com/docker/libnetwork/internal/drivers/ipvlan"
	"github.com/docker/libnetwork/internal/drivers/macvlan"
	nodriver "github.com/docker/libnetwork/internal/drivers/null"
	overlaydriver "github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/feature/access"
	"github.com/docker/libnetwork/internal/feature/address"
	"github.com/docker/libnetwork/internal/feature/announce"
	"github.com/docker/libnetwork/internal/feature/attach"
	"github.com/docker/libnetwork/internal/feature/dns"
	"github.com/docker/libnetwork/internal/feature/event"
	"github.com/docker/libnetwork/internal/feature/floating"
	"github.com/docker/libnetwork/internal/feature/gateway"
	"github.com/docker/libnetwork/internal/feature/guest"
	"github.com/docker/libnetwork/internal/feature/hold"
	"github.com/docker/libnetwork/internal/feature/identity"
	"github.com/docker/libnetwork/internal/feature/overlay"
	"github.com/docker/libnetwork/internal/feature/plugin"
	"github.com/docker/libnetwork/internal/feature/policy"
	"github.com/docker/libnetwork/internal/feature/policy/egress"
	"github.com/docker/libnetwork/internal/feature/policy/flows"
	"github.com/docker/libnetwork/internal/feature/publish"
	"github.com/docker/libnetwork/internal/feature/service"
	"github.com/docker/libnetwork/internal/feature/service/nodeport"
	"github.com/docker/libnetwork/internal/feature/swarm"
	"github.com/docker/libnetwork/internal/ipams/builtin"
	"github.com/docker/libnetwork/internal/ipams/null"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/portmap"
	"github.com/docker/libnetwork/internal/registry"
	"github.com/docker/libnetwork/internal/swarm/managed"
)

// This file wires up the built-in network drivers, IPAM drivers and features.

func builtinDrivers(settings bridge.Config) map[string]cnm.Driver {
	bridges := bridge.New(settings)
	return map[string]cnm.Driver{
		"bridge":  bridges,
		"host":    host.New(),
		"ipvlan":  ipvlan.New(),
		"macvlan": macvlan.New(),
		"null":    nodriver.New(),
		"overlay": &overlaydriver.Driver{NoForwarding: settings.NoForwarding, Bridge: bridges},
	}
}

// setFeatures creates the features (the cnm.Feature implementations, such as DNS and port publishing), each after those
// that it depends on. It then registers them with the core. Every commit calls them in the order of registration.
func (e opening) setFeatures(ctx context.Context) error {
	e.Claims = identity.NewClaims()
	e.events = event.New()
	e.identity = identity.New(e.Claims, e.providers)
	e.attach = attach.New(e.host, e.Claims, e.providers, e.paths, e.log)
	e.overlay = overlay.New(overlay.Options{Core: e.core, Host: e.host, Drivers: e.providers, Log: e.log})
	if err := e.setAgent(ctx); err != nil {
		return err
	}

	e.addresses = address.New(address.Options{
		Core: e.core, Drivers: e.providers, Container: e.host.Container(), Host: ShortID(e.id), Events: e.events, Outbox: e.Outbox, Log: e.log,
		LegacySubnets: e.Config.LegacySubnets,
	})
	e.calls = plugin.New(plugin.Options{Core: e.core, Drivers: e.providers, Attach: e.attach, Outbox: e.Outbox, Log: e.log})

	e.ports = portmap.New(e.host.Ports(), e.log)
	e.ports.UseStandby(e.Config.Proxies)
	e.publish = publish.New(e.View(), e.ports, e.providers, e.Config.Transient, e.log)

	e.Egress = egress.New(egress.Options{
		Core: e.core, Attach: e.attach, Links: survey.Links(e.HostNamespace()), Container: e.host.Container(), Firewall: e.host.Firewall(),
		DNS: e.Config.DNS.Unmap(), Log: e.log,
	})
	e.Flows = flows.New(flows.Options{Node: e.id, Core: e.core, Log: e.host.PacketLog(), Attach: e.attach, Egress: e.Egress})
	e.Egress.OnWrongSite(e.Flows.ObserveWrongSite)
	e.Naming = dns.New(dns.Options{
		Core: e.core, Host: e.host, Attach: e.attach, Flows: e.Flows, Files: e.paths.Files,
		Silent: e.Config.Transient || e.portable(), Outside: e.Config.DNS, Sockets: e.Config.Sockets, Log: e.log,
	})
	e.Access = access.New(access.Options{Core: e.core, Host: e.host, Disk: e.Store, Node: e.id, Attach: e.attach, DNS: e.Naming})
	e.guests = guest.New(e.core, e.attach, e.Naming)
	e.setServiceFeatures(ctx)

	e.core.Use(
		systemCheck(e),
		observer(e.Config.Observer),
		e.events,
		e.identity,
		e.addresses,
		e.Access,
		e.overlay,
		e.Agent,
		e.calls,
		e.attach,
		&gateway.Feature{Core: e.core, Log: e.log},
		policy.New(policy.Options{Drivers: e.providers, Attach: e.attach, Log: e.log}),
		e.Egress,
		e.Flows,
		plugin.Connectivity{Feature: e.calls},
		e.publish,
		e.Naming,
		e.guests,
		e.service,
		hold.New(e.core),
		e.swarm,
		e.nodeport,
		e.floating,
		announce.New(e.host.Container(), announce.Settings{
			Count: e.Config.AnnounceCount, Interval: e.Config.AnnounceInterval,
		}, e.background.run, e.log),
	)
	return nil
}

// defaultServiceMask is the default of Config.ServiceMask, the conntrack mark bits that published service ports may
// use. Other software rarely uses these bits.
const defaultServiceMask = 0xff000000

// setServiceFeatures creates the components that implement services: virtual IPs, ports published on all hosts,
// floating addresses and Swarm's routing mesh.
func (e opening) setServiceFeatures(ctx context.Context) {
	e.service = service.New(service.Options{Core: e.core, Container: e.host.Container(), Watching: e.Shared != nil && !e.Config.Transient, Log: e.log})
	e.swarm = swarm.New(swarm.Options{Core: e.core, Drivers: e.providers, Attach: e.attach, Container: e.host.Container(), Log: e.log})
	e.nodeport = nodeport.New(nodeport.Options{
		Core: e.core, Drivers: e.providers, Ports: e.ports, Sockets: e.host.Ports(), Underlay: e.Agent.Underlay, Rootless: e.Config.isRootless(),
		Mask: cmp.Or(e.Config.ServiceMask, defaultServiceMask), Arrivals: e.host.Ports().Arrivals, Log: e.log,
	})
	failover := floating.Options{
		Core: e.core, Segments: e.host.Ports(), Mask: e.nodeport.Mask, Transient: e.Config.Transient, Log: e.log,
		Routed: e.Config.RoutedAddresses, Commands: e.host.Ports(),
	}
	if e.Shared != nil {
		failover.Store = e.Shared
		e.nodeport.LoadTunnels(ctx, e.Store)
		e.Agent.HandleBackends(e.awaitBalancers)
	}
	e.floating = floating.New(failover)
}

// setAgent creates the built-in IPAM drivers, and the agent that connects this host to a cluster. If there is a cluster
// store, it also wraps the default IPAM driver, so that addresses in cluster networks are allocated through the agent.
func (e opening) setAgent(ctx context.Context) error {
	pools := builtin.Config{ULA: builtin.ULAFor(e.id), NeverUse: e.Config.NeverUse}
	for _, pool := range e.Config.Pools {
		pools.LocalPools = append(pools.LocalPools, builtin.PoolBase{Base: pool.Base, Size: pool.Size})
	}
	local, err := builtin.New(pools)
	if err != nil {
		return err
	}
	e.providers.IPAMs = map[string]cnm.IPAM{address.Default: local, "null": null.New()}
	if open := registry.DHCP(); open != nil && !e.Config.Transient && !e.portable() { // DHCP needs a long-running process to renew leases
		e.providers.IPAMs[cnm.DHCP] = open(e.host.Ports())
	}
	e.Agent, err = agent.New(ctx, agent.Options{
		Core: e.core, Host: e.host, Drivers: e.providers, Outbox: e.Outbox, Overlay: e.overlay, Running: e.background.ctx,
		Disk: e.Store, Shared: e.Config.Shared, Pools: pools, Address: e.Config.Address, Toward: e.Config.Toward, Site: e.Config.Site,
		GossipMTU: e.Config.GossipMTU, ServiceMask: e.Config.ServiceMask, Transient: e.Config.Transient, Log: e.log,
		ServesAll: e.Config.DNS.IsValid() || e.Config.Observer != nil, RotateKeys: e.Config.RotateKeys,
	})
	if err != nil {
		return err
	}
	e.managed = managed.Cluster{Agent: e.Agent, Overlay: e.overlay, View: e.View(), Networks: e, Plugins: e.providers.Registry}
	if e.Shared, e.member = e.Agent.Table, e.Agent.Member; e.Shared == nil {
		return nil
	}
	e.Agent.Rotation.LoadKeys(ctx, e.Store)
	_, space, err := local.AddressSpaces(ctx)
	e.providers.Clustered, e.providers.IPAMs[address.Default] = true, &ipam.Scoped{IPAM: local, Shared: e.Agent.IPAM, Space: space}
	return err
}
