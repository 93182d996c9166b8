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
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/feature/service/nodeport"
	"github.com/docker/libnetwork/internal/kernel"
)

// Records is a snapshot of an engine's records, each list sorted by ID. The records are shared and must not be
// modified.
type Records struct {
	Networks  []*Network
	Endpoints []*Endpoint
	Sandboxes []*Sandbox

	parts func(owner string) []Part
}

// Parts returns the desired kernel state (links, addresses, routes and firewall rules) of one network or endpoint. The
// owner argument identifies that network or endpoint, as "network/ID" or "endpoint/ID".
func (r Records) Parts(owner string) []Part {
	if r.parts == nil {
		return nil
	}
	return r.parts(owner)
}

// Records returns a snapshot of the current records.
func (e *Engine) Records() Records {
	v := e.View()
	all := Records{Networks: v.Networks(), Endpoints: v.Endpoints(), Sandboxes: v.Sandboxes(), parts: e.Parts}
	slices.SortFunc(all.Networks, func(a, b *Network) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(all.Endpoints, func(a, b *Endpoint) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(all.Sandboxes, func(a, b *Sandbox) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// Sees returns the names that a sandbox's DNS server can resolve.
func (e *Engine) Sees(sandboxID string) *resolver.View { return e.Naming.Sees(sandboxID) }

// ResolverStatistics returns the counters of a sandbox's DNS server.
func (e *Engine) ResolverStatistics(sandboxID string) resolver.Statistics {
	return e.Naming.Served(sandboxID)
}

// Address returns the host's source address for external traffic, or the zero Addr if there is no default route.
func (e *Engine) Address(ctx context.Context) netip.Addr { return e.Agent.Underlay.Outside(ctx) }

// Source returns the source address that this host uses to reach the given destination, or the zero Addr if it has no
// route.
func (e *Engine) Source(ctx context.Context, to netip.Addr) netip.Addr {
	return e.Agent.Underlay.Source(ctx, to)
}

// Failures returns the background tasks whose last attempt failed. It omits two kinds that are reported elsewhere:
// publishing service ports (see IngressTrouble) and restoring the firewall (see Statistics).
func (e *Engine) Failures() []core.Failure {
	return slices.DeleteFunc(e.core.Queue.Failures(), func(f core.Failure) bool { return f.Kind == nodeport.Kind || f.Kind == core.KindFirewall })
}

// Losses returns the losses of local records that no Repair has acknowledged yet.
func (e *Engine) Losses() []core.Loss { return e.core.Losses() }

// WaitIdle waits until the queue of background work is empty. Tests call it before they compare the kernel with the records.
func (e *Engine) WaitIdle(ctx context.Context) error { return e.core.Queue.WaitIdle(ctx) }

// Self returns the description of this host that it shares with the other hosts of the cluster.
func (e *Engine) Self() cluster.Host { return e.Agent.Local.Record() }

// CarriesMulticast reports whether n is an overlay network that copies multicast to all its hosts.
func (e *Engine) CarriesMulticast(n *Network) bool { return e.attach.CarriesMulticast(n) }

// PathMTUs returns the measured path MTUs to other hosts, by host ID.
func (e *Engine) PathMTUs() map[string]int { return e.Agent.Underlay.PathMTUs() }

// Elsewhere returns the endpoints that other hosts have in a network.
func (e *Engine) Elsewhere(networkID string) []*cluster.RemoteEndpoint {
	return slices.Collect(maps.Values(e.Agent.RemoteEndpoints(networkID)))
}

// Places returns the endpoints that other hosts have in a network, keyed by endpoint ID.
func (e *Engine) Places(networkID string) map[string]*cluster.RemoteEndpoint {
	return e.Agent.RemoteEndpoints(networkID)
}

// Received returns the number of bytes received from each other host over WireGuard, keyed by that host's public key.
// It returns nil if there are no encrypted networks.
func (e *Engine) Received(ctx context.Context) map[cluster.PublicKey]int64 {
	return e.Agent.Rotation.Received(ctx)
}

// Departures returns the containers that have recently left a network, on any host, most recent first.
func (e *Engine) Departures() []cnm.Departure { return e.events.Departures() }

// Discard sends an empty UDP datagram from the host's namespace to the discard port (RFC 863) of each address.
func (e *Engine) Discard(ctx context.Context, addresses []netip.Addr) error {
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

// Publishing returns the endpoint to which the sandbox's published ports are forwarded. That is the endpoint that
// provides the IPv4 default route or, if there is none, the one that provides the IPv6 default route. It returns nil if
// the sandbox has no default route.
func (e *Engine) Publishing(sandboxID string) *Endpoint {
	v := e.View()
	return core.Publishing(v, v.Members(sandboxID))
}

// Key returns the path of a sandbox's network namespace, even if that is the host's namespace.
func (e *Engine) Key(sb *Sandbox) string {
	if sb.Namespace.Kind == HostNamespace {
		return e.HostNamespace()
	}
	return sb.Namespace.Path
}

// Members returns the endpoints in a sandbox, sorted by priority and then by network name. An endpoint on the default
// gateway network comes last.
func (e *Engine) Members(sandboxID string) []*Endpoint { return core.Listed(e.View(), sandboxID) }

// EndpointInfo returns the operational data that a network plugin reports for an endpoint. It returns nil for built-in
// drivers.
func (e *Engine) EndpointInfo(ctx context.Context, ep *Endpoint) (map[string]any, error) {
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

// Parts returns the desired kernel state (links, addresses, routes and firewall rules) of one network, one sandbox, or one
// endpoint that is attached to a sandbox. The owner argument identifies it, as "network/ID", "sandbox/ID" or
// "endpoint/ID".
func (e *Engine) Parts(owner string) []Part {
	v, change := e.View(), &cnm.Change{}
	if n := v.Network(core.OwnerID("network", owner)); n != nil {
		change.Networks = []cnm.Pair[cnm.Network]{{Was: n, Is: n}}
	} else if ep := v.Endpoint(core.OwnerID("endpoint", owner)); ep != nil && ep.SandboxID != "" {
		if sb := v.Sandbox(ep.SandboxID); sb != nil {
			change.Sandboxes = []cnm.Pair[cnm.Sandbox]{{Was: sb, Is: sb}}
		}
	} else if sb := v.Sandbox(core.OwnerID("sandbox", owner)); sb != nil {
		change.Sandboxes = []cnm.Pair[cnm.Sandbox]{{Was: sb, Is: sb}}
	}
	parts, err := e.core.Parts(v, change)
	if err != nil {
		e.log.Error("compute the desired state of a record", "owner", owner, "error", err)
	}
	return ownedBy(owner, parts)
}

// DriverParts is like Parts for a network, but leaves out the entries for other hosts' endpoints, which may be many.
func (e *Engine) DriverParts(n *Network) []Part {
	parts, _ := e.providers.NetworkParts(e.View(), n) // a network that cannot be set up has none, and doctor reports why
	return ownedBy(n.Owner(), slices.Clone(parts))
}

func ownedBy(owner string, parts []Part) []Part {
	return slices.DeleteFunc(parts, func(p Part) bool { return p.Owner != owner && core.OwnerID("parent", p.Owner) == "" })
}

// Filter returns the firewall rules that the stored records require (wanted), and the rules that are installed in the
// kernel (held). Each returned Part lists the rules of one object, such as a network or an endpoint.
func (e *Engine) Filter(ctx context.Context) (wanted, held []Part, err error) {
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

// InterfaceStatistics returns the counters of a sandbox's interfaces, keyed by their names in the container.
func (e *Engine) InterfaceStatistics(ctx context.Context, sandboxID string) (map[string]kernel.Statistics, error) {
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

// DraftEndpoint validates the requested settings of a new endpoint and assigns it an ID. It does not store the
// endpoint.
func (e *Engine) DraftEndpoint(draft Endpoint) (*Endpoint, error) {
	ep, err := core.DraftEndpoint(draft)
	return ep, e.notCreated(&draft, err)
}

// TakeEndpoint prepares the record of an endpoint that moves to this host from another one. The endpoint keeps its ID
// and its addresses. Pass the result to KeepEndpoint.
func (*Engine) TakeEndpoint(was Endpoint) (*Endpoint, error) { return agent.DraftMoved(was) }

// KeepEndpoint stores an endpoint prepared by TakeEndpoint on this host, without attaching it to a sandbox.
func (e *Engine) KeepEndpoint(ctx context.Context, ep *Endpoint) error {
	return e.notCreated(ep, e.core.CreateEndpoint(ctx, ep))
}

// DraftSandbox validates the requested settings of a new sandbox, and assigns it an ID and the paths of its namespace
// and files. It does not store the sandbox.
func (e *Engine) DraftSandbox(ctx context.Context, draft Sandbox) (*Sandbox, error) {
	sb, err := e.attach.DraftSandbox(ctx, draft)
	return sb, named("create "+subject(core.OfSandbox(&draft)), err)
}
