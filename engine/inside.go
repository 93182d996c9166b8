package engine

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/core/outbox"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/feature/access"
	"github.com/docker/libnetwork/internal/feature/dns"
	"github.com/docker/libnetwork/internal/feature/identity"
	"github.com/docker/libnetwork/internal/feature/policy/egress"
	"github.com/docker/libnetwork/internal/feature/policy/flows"
	"github.com/docker/libnetwork/internal/feature/service/nodeport"
	"github.com/docker/libnetwork/internal/kernel"
)

// Inside is what the rest of this module needs of an engine, beyond what programs do.
type Inside struct {
	*Engine

	Claims *identity.Claims
	Outbox *outbox.Outbox
	Naming *dns.Feature
	Access *access.Feature
	Egress *egress.Feature
	Flows  *flows.Feature
	Shared *store.Table // nil without a store in common
	Agent  *agent.Agent
	Store  Store
	// Config has its defaults filled in.
	Config Config
}

// Inside returns what the engine consists of. It is for this module alone, and may change any day.
func (e *Engine) Inside() Inside {
	return Inside{Engine: e, Claims: e.claims, Outbox: e.outbox, Naming: e.dns, Access: e.access, Egress: e.egress, Flows: e.flows, Shared: e.shared, Agent: e.agent, Store: e.store, Config: e.config}
}

// Records are all that an engine has at one moment, each list sorted by id. They are shared, and must not
// be changed.
type Records struct {
	Networks  []*Network
	Endpoints []*Endpoint
	Sandboxes []*Sandbox

	parts func(owner string) []Part
}

// Parts returns what the machine must hold for a network or an endpoint, by its Owner.
func (r Records) Parts(owner string) []Part {
	if r.parts == nil {
		return nil
	}
	return r.parts(owner)
}

// Records returns what is recorded at the moment.
func (e Inside) Records() Records {
	v := e.View()
	all := Records{Networks: v.Networks(), Endpoints: v.Endpoints(), Sandboxes: v.Sandboxes(), parts: e.Parts}
	slices.SortFunc(all.Networks, func(a, b *Network) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(all.Endpoints, func(a, b *Endpoint) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(all.Sandboxes, func(a, b *Sandbox) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// Sees returns what a sandbox's DNS server answers from.
func (e Inside) Sees(sandboxID string) *resolver.View { return e.dns.Sees(sandboxID) }

// ResolverStatistics returns what a sandbox's DNS server has counted.
func (e Inside) ResolverStatistics(sandboxID string) resolver.Statistics {
	return e.dns.Served(sandboxID)
}

// Address returns that of the host which packets to the outside have; the zero Addr without a default route.
func (e Inside) Address(ctx context.Context) netip.Addr { return e.agent.Underlay.Outside(ctx) }

// Source returns the address that this host sends to another one from; the zero Addr if it has no route.
func (e Inside) Source(ctx context.Context, to netip.Addr) netip.Addr {
	return e.agent.Underlay.Source(ctx, to)
}

// Failures returns the background work whose last attempt failed, but for what IngressTrouble and Statistics report.
func (e Inside) Failures() []core.Failure {
	return slices.DeleteFunc(e.core.Queue.Failures(), func(f core.Failure) bool { return f.Kind == nodeport.Kind || f.Kind == core.KindFirewall })
}

// WaitIdle waits until the queue of background work is empty. Tests call it before they compare the kernel with the records.
func (e Inside) WaitIdle(ctx context.Context) error { return e.core.Queue.WaitIdle(ctx) }

// Self returns what this host tells the others of a cluster of itself.
func (e Inside) Self() cluster.Host { return e.agent.Local.Record() }

// CarriesMulticast reports whether n is an overlay network that copies multicast to all its hosts.
func (e Inside) CarriesMulticast(n *Network) bool { return e.attach.CarriesMulticast(n) }

// PathMTUs returns those that were measured to other hosts, by host id.
func (e Inside) PathMTUs() map[string]int { return e.agent.Underlay.PathMTUs() }

// Elsewhere returns the endpoints that other hosts have in a network.
func (e Inside) Elsewhere(networkID string) []*cluster.Place {
	return slices.Collect(maps.Values(e.agent.Places(networkID)))
}

// Places returns the endpoints that other hosts have in a network, by their ids.
func (e Inside) Places(networkID string) map[string]*cluster.Place { return e.agent.Places(networkID) }

// Received returns how many bytes have come from other hosts in encrypted networks, by the hosts' keys; nil without such
// networks.
func (e Inside) Received(ctx context.Context) map[cluster.PublicKey]int64 {
	return e.overlay.Received(ctx)
}

// Discard sends an empty datagram to the port for what is to be dropped (RFC 863) of each address, from the host's namespace.
func (e Inside) Discard(ctx context.Context, addresses []netip.Addr) error {
	for _, address := range addresses {
		conn, err := e.host.Ports().Dial(ctx, "udp", netip.AddrPortFrom(address, discardPort).String())
		if err != nil {
			return err
		}
		_, err = conn.Write(nil)
		if err = errors.Join(err, conn.Close()); err != nil {
			return err
		}
	}
	return nil
}

const discardPort = 9

// Publishing returns the endpoint that publishes what its sandbox asks for, or nil.
func (e Inside) Publishing(sandboxID string) *Endpoint {
	v := e.View()
	return core.Publishing(v, v.Members(sandboxID))
}

// Key returns the path of a sandbox's namespace, also if that is the host's.
func (e Inside) Key(sb *Sandbox) string {
	if sb.Namespace.Kind == HostNamespace {
		return e.HostNamespace()
	}
	return sb.Namespace.Path
}

// Members returns the endpoints in a sandbox, by priority and then by network name. The gateway network is last.
func (e Inside) Members(sandboxID string) []*Endpoint { return core.Listed(e.View(), sandboxID) }

// EndpointInfo returns what a network's plugin tells of an endpoint beyond its record; nil if a driver of
// this build serves the network.
func (e Inside) EndpointInfo(ctx context.Context, ep *Endpoint) (map[string]any, error) {
	n := e.View().Network(ep.NetworkID)
	if n == nil {
		return nil, nil
	}
	d := e.providers.PluginDriver(n.Driver)
	if d == nil {
		return nil, nil
	}
	info, err := d.EndpointOperInfo(ctx, n, ep)
	return info, named("driver info of "+subject(core.OfEndpoint(ep)), err)
}

// Parts returns what the machine must hold for a network, or for an endpoint that is in a sandbox.
func (e Inside) Parts(owner string) []Part {
	v, change := e.View(), &cnm.Change{}
	if n := v.Network(core.OwnerID("network", owner)); n != nil {
		change.Networks = []cnm.Pair[cnm.Network]{{Was: n, Is: n}}
	} else if ep := v.Endpoint(core.OwnerID("endpoint", owner)); ep != nil && ep.SandboxID != "" {
		if sb := v.Sandbox(ep.SandboxID); sb != nil {
			change.Sandboxes = []cnm.Pair[cnm.Sandbox]{{Was: sb, Is: sb}}
		}
	}
	parts, err := e.core.Parts(v, change)
	if err != nil {
		e.log.Error("compute the desired state of a record", "owner", owner, "error", err)
	}
	return slices.DeleteFunc(parts, func(p Part) bool {
		return p.Owner != owner && core.OwnerID("parent", p.Owner) == ""
	})
}

// Filter returns what the packet filter is to hold, and what it holds.
func (e Inside) Filter(ctx context.Context) (wanted, held []Part, err error) {
	v := e.View()
	all, err := e.core.Parts(v, core.All(v))
	if err != nil {
		return nil, nil, err
	}
	observed, err := e.host.Observe(ctx, "")
	if err != nil {
		return nil, nil, err
	}
	intents := func(parts []Part) (out []Part) {
		for _, p := range parts {
			if len(p.Intents) > 0 {
				out = append(out, Part{Owner: p.Owner, Intents: p.Intents})
			}
		}
		return out
	}
	return intents(all), intents(observed), nil
}

// InterfaceStatistics returns the counters of a sandbox's interfaces, by their names inside.
func (e Inside) InterfaceStatistics(ctx context.Context, sandboxID string) (map[string]kernel.Statistics, error) {
	v := e.View()
	sb := v.Sandbox(sandboxID)
	if sb == nil || !sb.Namespace.Entered() {
		return nil, nil
	}
	var links []string
	for _, ep := range v.Members(sandboxID) {
		if ep.Interface != "" {
			links = append(links, ep.Interface)
		}
	}
	counters, err := e.host.Container().Statistics(ctx, sb.Namespace.Path, links)
	if err != nil {
		err = e.core.AfterDeletion(ctx, sb, err)
	}
	return counters, named("statistics of "+subject(core.OfSandbox(sb)), err)
}

// DraftEndpoint checks a draft and gives it an identity.
func (e Inside) DraftEndpoint(draft Endpoint) (*Endpoint, error) {
	ep, err := core.DraftEndpoint(draft)
	return ep, e.notCreated(&draft, err)
}

// TakeEndpoint returns the draft for an endpoint that moves to this host. It keeps its ID and its addresses.
func (Inside) TakeEndpoint(was Endpoint) (*Endpoint, error) { return agent.DraftMoved(was) }

// KeepEndpoint creates an endpoint from the draft that TakeEndpoint has returned, in no sandbox.
func (e Inside) KeepEndpoint(ctx context.Context, ep *Endpoint) error {
	return e.notCreated(ep, e.core.CreateEndpoint(ctx, ep))
}

// DraftSandbox checks a draft and gives it an identity, and a place for its namespace and files.
func (e Inside) DraftSandbox(ctx context.Context, draft Sandbox) (*Sandbox, error) {
	sb, err := e.attach.DraftSandbox(ctx, draft)
	return sb, named("create "+subject(core.OfSandbox(&draft)), err)
}
