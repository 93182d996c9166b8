// Package swarm lets a host serve Docker Swarm services alongside Docker Engines. It has three jobs:
//
//   - It lets local tasks accept connections from other hosts' load balancers.
//   - It runs this host's load balancer for published ports.
//   - It registers a local container as a task of the swarm service that the container's endpoint names.
package swarm

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"reflect"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/attach"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Options holds the feature's dependencies.
type Options struct {
	Core      *core.Core
	Drivers   *providers.Set
	Attach    *attach.Feature
	Container sys.Container
	Log       *slog.Logger
}

// Feature serves Docker Swarm services on this host. It implements [cnm.Feature].
type Feature struct {
	Options

	balancing sync.Mutex // held while a load balancer is made, changed or deleted

	mu sync.Mutex // guards what follows
	// balancers holds the last applied state of each load balancer, by ingress network ID.
	balancers map[string]balancer
}

// New returns the feature. After Start, it tracks the swarm's tasks on all hosts.
func New(options Options) *Feature {
	return &Feature{Options: options, balancers: make(map[string]balancer)}
}

// Reserve rejects endpoints on the ingress network that are not swarm tasks. When a task joins a network, Reserve also
// installs the task's firewall rules for the routing mesh. Without these rules, all of the task's ports would be open to
// the tasks of other services.
func (f *Feature) Reserve(_ context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change) error {
	after := v.With(c)
	for _, p := range c.Endpoints {
		if p.Was != nil || p.Is.Task != nil {
			continue
		}
		if n, sb := after.Network(p.Is.NetworkID), after.Sandbox(p.Is.SandboxID); n != nil && n.Ingress && (sb == nil || !sb.Ingress) {
			return cnm.E("", cnm.Forbidden, fmt.Errorf("network %q carries the published ports of a swarm, and is for its tasks only; choose another", n.Name))
		}
	}
	for _, id := range c.SandboxIDs() {
		sb := after.Sandbox(id)
		if sb == nil || !sb.Namespace.Entered() {
			continue
		}
		was, is := f.ofTask(v, id), f.ofTask(after, id)
		if (was.IsZero() && is.IsZero()) || (!c.Repair && reflect.DeepEqual(was, is)) {
			continue
		}
		c.BeforePublish(func(ctx context.Context) error {
			if c.Repair { // the namespace may be new, so force a full rewrite
				f.Core.Hold(core.Scope{Kind: kindRules, ID: id}, core.Kept{})
			}
			if err := f.keep(ctx, sb, is); err != nil {
				return err
			}
			u.Push("restore the rules of a task", func(ctx context.Context) error { return f.keep(ctx, sb, was) })
			return nil
		})
	}
	return nil
}

// keep installs and maintains the routing mesh rules in a sandbox. The sandbox is a swarm task or a load balancer.
func (f *Feature) keep(ctx context.Context, sb *cnm.Sandbox, rules netstate.Mesh) error {
	return f.Core.Keep(ctx, core.Scope{Kind: kindRules, ID: sb.ID}, func(*cnm.View) (core.Kept, error) { return core.InSandbox(sb, rules), nil })
}

// ofTask returns the routing mesh rules that a sandbox needs as a swarm task.
func (f *Feature) ofTask(v *cnm.View, sandboxID string) (out netstate.Mesh) {
	if sb := v.Sandbox(sandboxID); sb == nil || !sb.Namespace.Entered() {
		return out
	}
	for _, ep := range v.Members(sandboxID) {
		n := v.Network(ep.NetworkID)
		if ep.Task == nil || n == nil || !ep.IPv4.IsValid() {
			continue
		}
		if n.Ingress {
			out.Link = ep.Interface
			for _, p := range ep.Task.Ports {
				out.Ports = append(out.Ports, netstate.MeshPort{
					Protocol: netstate.Protocol(p.Protocol), Port: p.Published, Targets: []netip.AddrPort{netip.AddrPortFrom(ep.IPv4.Addr(), p.Target)},
				})
			}
		} else if f.Drivers.PlanOf(n).DirectReturn && ep.Task.VirtualIP.Is4() {
			if out.Direct == nil {
				out.Direct = make(map[netip.Addr]netip.Addr)
			}
			out.Direct[ep.Task.VirtualIP] = ep.IPv4.Addr()
		}
	}
	return out
}

// Parts returns the sysctl that enables IP forwarding in the load balancer's sandbox.
func (f *Feature) Parts(v *cnm.View, c *cnm.Change) (out []netstate.Part, _ error) {
	for _, id := range c.SandboxIDs() {
		if sb := v.Sandbox(id); sb != nil && sb.Ingress {
			out = append(out, netstate.Part{Owner: sb.Owner(), Namespace: sb.Namespace.Path, Sysctls: []netstate.Sysctl{{Key: "net/ipv4/ip_forward", Value: "1"}}})
		}
	}
	return out, nil
}

// Follow queues a reconciliation of the swarm networks whose local or remote endpoints changed.
func (f *Feature) Follow(_ context.Context, v *cnm.View, c *cnm.Change) {
	for _, id := range c.Learned() {
		f.changed(id)
	}
	for _, p := range c.Endpoints {
		for _, ep := range []*cnm.Endpoint{p.Was, p.Is} {
			if ep != nil {
				f.changed(ep.NetworkID)
			}
		}
	}
	for _, p := range c.Sandboxes {
		if c.Repair && p.Is != nil && p.Is.Ingress { // the namespace may be new, so force a full rewrite
			f.Core.Hold(core.Scope{Kind: kindRules, ID: p.Is.ID}, core.Kept{})
			for _, ep := range v.Members(p.Is.ID) {
				f.forget(ep.NetworkID)
			}
		}
	}
}

// These constants are values of core.Scope.Kind. A scope with "kind" and a network ID stands for the reconciliation of
// one swarm network. A scope with "kindRules" and a sandbox ID stands for one sandbox's routing mesh rules.
const (
	kind      = "the swarm's services"
	kindRules = "the routing mesh of a container"
)

// Start registers the queue handler that reconciles each swarm network with the swarm's tasks. Networks are reconciled
// concurrently, because one container can stall an update of the firewall in its namespace.
func (f *Feature) Start() { f.Core.Queue.Handle(kind, f.reconcile) }

// changed queues a reconciliation of a swarm network's tasks. It does not wait.
func (f *Feature) changed(networkID string) {
	if n := f.Core.View().Network(networkID); n != nil && n.Dynamic {
		f.Core.Queue.Add(kind, networkID)
	}
}

func (f *Feature) reconcile(ctx context.Context, networkID string) error {
	n, places := f.Core.View().Network(networkID), f.Core.View().Remotes(networkID)
	switch {
	case n == nil || places == nil:
		return nil
	case n.Ingress:
		return f.balance(ctx, n, places)
	}
	return f.syncTasks(ctx, n, places)
}

// syncTasks registers a local container as a task of a swarm service if the container's endpoint names that service. It
// unregisters the container when the swarm itself no longer runs any task of the service, because the swarm managers may
// then reassign the service's VIP. The container remains an ordinary, non-swarm backend.
func (f *Feature) syncTasks(ctx context.Context, n *cnm.Network, places map[string]*cnm.RemoteEndpoint) error {
	services := make(map[string]*cnm.Task)
	for _, p := range places {
		if p.Service && p.Task != nil {
			services[p.Name] = p.Task
		}
	}
	var errs []error
	for _, ep := range f.Core.View().EndpointsOf(n.ID) {
		var err error
		if task := services[ep.Service]; ep.Service != "" && !reflect.DeepEqual(ep.Task, task) {
			err = f.Core.EditEndpoint(ctx, ep.ID, func(draft *cnm.Endpoint) error { draft.Task = task; return nil })
		} else if ep.Implied && services[ep.Name] != nil { // delete the automatically created service: the swarm has one of that name
			err = f.Core.DeleteEndpoint(ctx, ep, false)
		}
		if !errors.Is(err, cnm.NotFound) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
