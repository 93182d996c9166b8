package swarm

import (
	"context"
	"net/netip"
	"reflect"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file implements the host's load balancer for a swarm's published ports: a sandbox in the ingress network to which
// the host forwards those ports. Connections are masqueraded to the sandbox's address, because tasks on Docker's hosts
// route replies through the ingress network only if the destination is in its subnet.

// Names of the load balancer's sandbox and endpoint, as `docker network inspect ingress` shows them.
const (
	balancerContainer = "ingress-sbox"
	BalancerEndpoint  = "ingress-endpoint"
)

// balancer is the state of an ingress network's load balancer.
type balancer struct {
	// sandboxID is the ID of the load balancer's sandbox. It is empty until the swarm publishes its first port.
	sandboxID string
	// tasks lists the tasks on all hosts, sorted by address.
	tasks []task
}

type task struct {
	*cnm.Task
	address  netip.Addr
	disabled bool
}

// record returns the ports that the host must forward to the load balancer.
func (b balancer) record(networkID string) *cnm.RoutingMesh {
	out := &cnm.RoutingMesh{NetworkID: networkID, SandboxID: b.sandboxID, Ports: make(map[string][]cnm.TaskPort)}
	seen := make(map[cnm.Port]bool)
	for _, t := range b.tasks {
		for _, p := range t.Ports {
			if key := (cnm.Port{Protocol: p.Protocol, Port: p.Published}); !seen[key] {
				seen[key], out.Ports[t.Service] = true, append(out.Ports[t.Service], p)
			}
		}
	}
	return out
}

// DeleteIngress deletes an ingress network and its load balancer. It fails, and keeps the load balancer, if the network
// has tasks.
func (f *Feature) DeleteIngress(ctx context.Context, n *cnm.Network) error {
	f.balancing.Lock()
	defer f.balancing.Unlock()
	defer f.forget(n.ID)
	v := f.Core.View()
	if sb, _ := balancerOf(v, n); sb != nil && len(v.EndpointsOf(n.ID)) == 1 {
		if err := f.Core.DeleteSandbox(ctx, sb.ID); err != nil {
			return err
		}
	}
	return f.Core.DeleteNetwork(ctx, n.ID, false)
}

// forget drops the cached state of a network's load balancer, and queues an update that reprograms the load balancer.
func (f *Feature) forget(networkID string) {
	f.mu.Lock()
	delete(f.balancers, networkID)
	f.mu.Unlock()
	f.changed(networkID)
}

// balancerOf returns the sandbox and endpoint of a network's load balancer, or nil if it has none.
func balancerOf(v *cnm.View, n *cnm.Network) (*cnm.Sandbox, *cnm.Endpoint) {
	for _, ep := range v.EndpointsOf(n.ID) {
		if sb := v.Sandbox(ep.SandboxID); sb != nil && sb.Ingress {
			return sb, ep
		}
	}
	return nil, nil
}

// balance updates an ingress network's load balancer to forward to the current tasks.
func (f *Feature) balance(ctx context.Context, n *cnm.Network, places map[string]*cnm.RemoteEndpoint) error {
	f.balancing.Lock()
	defer f.balancing.Unlock()
	v := f.Core.View()
	if v.Network(n.ID) == nil {
		return nil
	}
	is := balancer{tasks: tasksOf(v, n, places)}
	sb, ep := balancerOf(v, n)
	if sb == nil && len(is.tasks) > 0 {
		return f.create(ctx, v, n) // creating the load balancer's endpoint queues another update of this network
	}
	if sb != nil {
		is.sandboxID = sb.ID
	}
	f.mu.Lock()
	was, known := f.balancers[n.ID]
	f.mu.Unlock()
	if known && reflect.DeepEqual(was, is) {
		return nil
	}
	if sb != nil {
		want := netstate.Mesh{Link: ep.Interface, Balancer: true, Ports: is.ports()}
		if err := f.keep(ctx, sb, want); err != nil {
			return err
		}
		if err := f.Container.Forget(ctx, sb.Namespace.Path, sys.Departed{Released: is.lost(was)}); err != nil {
			return err
		}
	}
	f.mu.Lock()
	f.balancers[n.ID] = is
	f.mu.Unlock()
	f.Core.Learn(&cnm.Change{RoutingMeshes: []cnm.Pair[cnm.RoutingMesh]{{Is: is.record(n.ID)}}})
	return nil
}

// create creates the load balancer's sandbox and endpoint. If a user disconnected an earlier load balancer, create
// first deletes the sandbox and endpoint that were left behind.
func (f *Feature) create(ctx context.Context, v *cnm.View, n *cnm.Network) error {
	for _, sb := range v.Sandboxes() {
		if sb.Ingress && len(v.Members(sb.ID)) == 0 {
			if err := f.Core.DeleteSandbox(ctx, sb.ID); err != nil {
				return err
			}
		}
	}
	for _, ep := range v.EndpointsOf(n.ID) {
		if ep.Name == BalancerEndpoint {
			if err := f.Core.DeleteEndpoint(ctx, ep, false); err != nil {
				return err
			}
		}
	}
	draft := cnm.Endpoint{Name: BalancerEndpoint, NetworkID: n.ID, Anonymous: true, DisableResolution: true}
	draft.SetAddresses(n.BalancerIP, netip.Addr{}, nil)
	ep, err := core.DraftEndpoint(draft)
	if err != nil {
		return err
	}
	sb, err := f.Attach.DraftSandbox(ctx, cnm.Sandbox{ContainerID: balancerContainer, Ingress: true})
	if err != nil {
		return err
	}
	return f.Core.Join(ctx, core.Attachment{Endpoint: ep, NewEndpoint: true, Sandbox: sb, NewSandbox: true})
}

// tasksOf returns the network's tasks, on all hosts, that have published ports.
func tasksOf(v *cnm.View, n *cnm.Network, places map[string]*cnm.RemoteEndpoint) (out []task) {
	for _, ep := range v.EndpointsOf(n.ID) {
		if ep.SandboxID != "" {
			out = append(out, task{ep.Task, ep.IPv4.Addr(), ep.Disabled})
		}
	}
	for _, p := range places {
		// A task may become known before its host's address does. Treat the task as disabled until then.
		if !p.Service && len(p.Addresses) > 0 {
			out = append(out, task{p.Task, p.Addresses[0], len(p.Withheld) > 0 || !p.Host.IsValid()})
		}
	}
	out = slices.DeleteFunc(out, func(t task) bool {
		inside := slices.ContainsFunc(n.Subnets4, func(s cnm.Subnet) bool { return s.Pool.Prefix.Contains(t.address) })
		return t.Task == nil || len(t.Ports) == 0 || !inside
	})
	slices.SortFunc(out, func(a, b task) int { return a.address.Compare(b.address) })
	return out
}

// ports returns, for each published port, the tasks that accept new connections. Traffic is sent to the published port
// number; each task's own rules translate it to the target port.
func (b balancer) ports() (out []netstate.MeshPort) {
	index := make(map[cnm.Port]int)
	for _, t := range b.tasks {
		if t.disabled {
			continue
		}
		for _, p := range t.Ports {
			key := cnm.Port{Protocol: p.Protocol, Port: p.Published}
			i, there := index[key]
			if !there {
				i, index[key] = len(out), len(out)
				out = append(out, netstate.MeshPort{Protocol: netstate.Protocol(p.Protocol), Port: p.Published})
			}
			out[i].Targets = append(out[i].Targets, netip.AddrPortFrom(t.address, p.Published))
		}
	}
	return out
}

// lost returns the addresses of the tasks that are in the earlier state "was" but not in b.
func (b balancer) lost(was balancer) (out []netip.Addr) {
	for _, old := range was.tasks {
		if !slices.ContainsFunc(b.tasks, func(t task) bool { return t.address == old.address && t.ServiceID == old.ServiceID }) {
			out = append(out, old.address)
		}
	}
	return out
}
