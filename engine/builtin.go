package engine

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"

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
	"github.com/docker/libnetwork/internal/feature/identity"
	"github.com/docker/libnetwork/internal/feature/naming"
	"github.com/docker/libnetwork/internal/feature/overlay"
	"github.com/docker/libnetwork/internal/feature/plugin"
	"github.com/docker/libnetwork/internal/feature/policy"
	"github.com/docker/libnetwork/internal/feature/publish"
	"github.com/docker/libnetwork/internal/feature/service"
	"github.com/docker/libnetwork/internal/ipams/builtin"
	"github.com/docker/libnetwork/internal/ipams/null"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/portmap"
	"github.com/docker/libnetwork/internal/registry"
)

// This file has the tables of what this build consists of: drivers, address managers and features.

func (e opening) setDrivers(settings bridge.Config, underlay func() overlaydriver.Config) {
	e.providers.drivers = map[string]cnm.Driver{
		"bridge":  bridge.New(settings),
		"host":    host.New(),
		"ipvlan":  ipvlan.New(),
		"macvlan": macvlan.New(),
		"null":    nodriver.New(),
		"overlay": overlaydriver.New(func() overlaydriver.Config {
			config := underlay()
			config.NoForwarding = settings.NoForwarding
			config.Cluster, config.Channels = e.clusterAddress(), e.channels.All()
			return config
		}),
	}
}

// setFeatures gives the core its features, in the order in which they see a change.
func (e opening) setFeatures() {
	e.claims = identity.NewClaims()
	e.events = event.New()
	e.identity = identity.New(e.claims, func(n *cnm.Network) (cnm.Plan, error) { return e.providers.driver(n.Driver).Plan(n) })
	e.addresses = address.New(address.Options{
		Manager: e.providers.manager, Shared: e.isShared, Plan: e.providers.plan, View: e.View, Outbox: e.outbox, Log: e.log,
		Prefixes: e.taken, Elsewhere: e.reach.SubnetsOfOthers, Host: ShortID(e.id), Edit: e.core.EditEndpoint, LeaseChanged: func(n *cnm.Network, ep *cnm.Endpoint, what string) {
			e.events.Add(Event{Type: event.Endpoint, Action: event.Lease, ID: ep.ID, Name: ep.Name, Network: n.Name, NetworkID: n.ID, SandboxID: ep.SandboxID, Detail: what})
		},
	})
	e.calls = plugin.New(plugin.Options{
		Driver: e.providers.pluginDriver, View: e.View, Lock: e.core.WithEndpoint, Held: e.heldParts, Outbox: e.outbox, Log: e.log,
	})
	hosts := cluster.New(cluster.Options{
		Node: e.id, Host: e.tunnelAddress, Named: func(v *cnm.View, ep *cnm.Endpoint) (naming.Named, bool) { return e.naming.Named(v, ep) },
		View: e.View, Reached: e.reached, Down: e.isDown, Encrypted: func(n *cnm.Network) bool { return e.Plan(n).Encrypted },
	})
	e.overlay = overlay.New(overlay.Options{
		Core: e.core, Places: e.reachable, Permits: permits, Connect: e.wireGuard.Connect, Sources: e.sources, Applying: e.applying,
		Protect: e.channels.Protect, Live: func() bool { return e.shared == nil || e.shared.Live() },
		Plan:    func(n *cnm.Network) (cnm.Plan, error) { return e.providers.driver(n.Driver).Plan(n) },
		Network: func(n *cnm.Network) ([]netstate.Part, error) { return e.providers.driver(n.Driver).Network(n) },
	})
	e.attach = attach.New(e.host, e.claims, e.providers.driver, e.log)
	e.ports = portmap.New(e.host.Ports(), e.log)
	policies := policy.New(policy.Options{
		Network: func(n *cnm.Network) ([]netstate.Part, error) { return e.providers.driver(n.Driver).Network(n) },
		Sandbox: e.attach.Sandbox, IsGateway: egress.IsGateway, Log: e.log,
	})
	e.setOutbound(hosts.Places)
	e.publish = publish.New(e.ports, e.providers.driver, publish.Policies{View: e.View, Proxied: policies.Proxied}, e.config.Transient, e.log)
	e.naming = naming.New(naming.Options{
		Host: e.host, View: e.View, Others: hosts.Others, Withheld: func(ep *cnm.Endpoint, name string) string { return e.service.Withheld(ep, name) }, HasParent: e.attach.HasParent, Files: e.paths.files,
		Ended:  func(ep *cnm.Endpoint) bool { return e.service.Ended(ep) },
		Silent: e.config.Transient, Gate: e.outbound.Gate, GateAt: e.outbound.GateAt, Sockets: e.config.Sockets, Log: e.log,
	})
	e.service = service.New(service.Options{
		View: e.View, Known: e.naming.Known, Named: e.naming.Named, Container: e.host.Container(), Queue: e.core.Queue, Settled: e.settled, Log: e.log,
		Create: func(ctx context.Context, draft cnm.Endpoint) error {
			ep, err := e.Inside().DraftEndpoint(draft)
			if err != nil {
				return err
			}
			return e.core.CreateEndpoint(ctx, ep)
		},
		Delete:  func(ctx context.Context, ep *cnm.Endpoint) error { return e.core.DeleteEndpoint(ctx, ep, false) },
		Edit:    e.editMember,
		Renamed: func(networkID string) { e.naming.Changed(networkID); hosts.Renamed(); e.ingress.Changed(networkID) },
	})
	e.setIngress()
	e.setAccess()
	e.hosts = hosts
	e.core.Queue.Handle(kindRules, e.restoreRules)
	e.core.Use(
		e.events,
		e.identity,
		e.addresses,
		e.access,
		e.overlay,
		hosts,
		e.calls,
		e.attach,
		&egress.Feature{
			Create: func(ctx context.Context, n *cnm.Network) error { return e.core.CreateNetwork(ctx, n, false) },
			Delete: func(ctx context.Context, id string) error { return e.core.DeleteNetwork(ctx, id, false) },
			Log:    e.log,
		},
		policies,
		e.outbound,
		plugin.Connectivity{Feature: e.calls},
		e.publish,
		e.naming,
		e.service,
		e.swarm,
		e.ingress,
		announce.New(e.host.Container(), announce.Settings{
			Count: e.config.AnnounceCount, Interval: e.config.AnnounceInterval, AtOnce: e.config.Transient,
		}, e.background.run, e.log),
	)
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

// setIPAMs makes the address managers of this build.
func (e opening) setIPAMs() error {
	settings := builtin.Config{ULA: builtin.ULAFor(e.id), NeverUse: e.config.NeverUse}
	for _, pool := range e.config.Pools {
		settings.LocalPools = append(settings.LocalPools, builtin.PoolBase{Base: pool.Base, Size: pool.Size})
	}
	local, err := builtin.New(settings)
	if err != nil {
		return err
	}
	e.providers.ipams = map[string]cnm.IPAM{address.Default: local, "null": null.New()}
	if open := registry.DHCP(); open != nil && !e.config.Transient { // leases are to be renewed
		e.providers.ipams[cnm.DHCP] = open(e.host.Ports())
	}
	if e.config.Shared == nil {
		return nil
	}
	if err := e.openAgent(func() (cnm.IPAM, error) { return builtin.New(settings) }); err != nil {
		return err
	}
	_, space, err := local.AddressSpaces(context.Background())
	e.providers.ipams[address.Default] = &scopedIPAM{IPAM: local, shared: e.agent.IPAM, space: space}
	return err
}

// scopedIPAM serves the address space of this host by itself, and that of all hosts by the store that
// they share.
type scopedIPAM struct {
	*builtin.IPAM
	shared cnm.IPAM
	// space is the address space of all hosts; ids of pools begin with that of theirs.
	space string
}

func (m *scopedIPAM) of(poolID string) cnm.IPAM {
	if strings.HasPrefix(poolID, m.space+"/") {
		return m.shared
	}
	return m.IPAM
}

// RequestPool implements cnm.IPAM.
func (m *scopedIPAM) RequestPool(ctx context.Context, r cnm.PoolRequest) (cnm.Pool, error) {
	if r.AddressSpace == m.space {
		return m.shared.RequestPool(ctx, r)
	}
	return m.IPAM.RequestPool(ctx, r)
}

// ReleasePool implements cnm.IPAM.
func (m *scopedIPAM) ReleasePool(ctx context.Context, poolID string) error {
	return m.of(poolID).ReleasePool(ctx, poolID)
}

// RequestAddress implements cnm.IPAM.
func (m *scopedIPAM) RequestAddress(ctx context.Context, r cnm.AddressRequest) (cnm.Address, error) {
	return m.of(r.PoolID).RequestAddress(ctx, r)
}

// ReleaseAddress implements cnm.IPAM.
func (m *scopedIPAM) ReleaseAddress(ctx context.Context, poolID string, address netip.Addr) error {
	return m.of(poolID).ReleaseAddress(ctx, poolID, address)
}

// isShared reports whether a network's addresses are claimed in the store that hosts share.
func (e *Engine) isShared(n *cnm.Network) bool {
	return n.Scope == cnm.Global && e.shared != nil && e.providers.ipams[cmp.Or(n.IPAM.Driver, address.Default)] != nil
}
