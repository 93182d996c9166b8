package main

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"

	"github.com/docker/libnetwork/httpapi"
)

// This file is what the agent of swarmkit asks for: what this host is, and what becomes of the tasks that managers give it.

// Subsystems whose keys the hosts of a swarm encrypt by: what they tell each other of containers, and what containers send in encrypted
// networks.
const (
	gossip = "networking:gossip"
	ipsec  = "networking:ipsec"
)

// Describe implements exec.Executor. Managers give tasks that are in networks only to hosts that have their driver, and they are also
// what containers of this host are to a manager. Tasks of services go to other hosts as far as the description can achieve it: no image
// is for this platform, and there is neither memory nor a processor to reserve.
func (h *host) Describe(context.Context) (*api.NodeDescription, error) {
	return &api.NodeDescription{
		Platform:  &api.Platform{OS: "linux", Architecture: "none"},
		Resources: &api.Resources{},
		Engine: &api.EngineDescription{
			EngineVersion: "dnet",
			Plugins:       []api.PluginDescription{{Type: "Network", Name: "overlay"}},
		},
	}, nil
}

// Configure implements exec.Executor.
func (h *host) Configure(_ context.Context, node *api.Node) error {
	h.mu.Lock()
	h.node = node.Copy()
	h.mu.Unlock()
	h.wake()
	return nil
}

// ingressOf returns the network for published ports in which the manager has given the host an address; nil if there is none.
func ingressOf(node *api.Node) *httpapi.ClusterIngress {
	for _, a := range node.Attachments {
		if a == nil || a.Network == nil || !a.Network.Spec.Ingress || len(a.Addresses) == 0 {
			continue
		}
		if address, err := netip.ParsePrefix(a.Addresses[0]); err == nil {
			return &httpapi.ClusterIngress{ID: a.Network.ID, Name: a.Network.Spec.Annotations.Name, Address: address, Options: overlayOptions(a.Network)}
		}
	}
	return nil
}

// SetNetworkBootstrapKeys implements exec.Executor. The manager sends all keys each time that one changes.
func (h *host) SetNetworkBootstrapKeys(keys []*api.EncryptionKey) error {
	h.mu.Lock()
	h.keys = slices.Clone(keys)
	h.mu.Unlock()
	h.wake()
	return nil
}

// errNoTasks is the reason that managers show for tasks of services.
var errNoTasks = errors.New("this host runs no tasks: it has joined the swarm for the networks only; keep services away from it with --constraint")

// Controller implements exec.Executor.
func (h *host) Controller(task *api.Task) (exec.Controller, error) {
	if task.Spec.GetAttachment() == nil || len(task.Networks) != 1 {
		return nil, errNoTasks
	}
	h.attachments.add(task)
	return &controller{task: task.ID, attachments: &h.attachments}, nil
}

// controller is about an address that a container here has from the manager, which is a task to the manager.
type controller struct {
	task        string
	attachments *attachments
}

// Update implements exec.Controller.
func (*controller) Update(context.Context, *api.Task) error { return nil }

// Prepare implements exec.Controller.
func (*controller) Prepare(context.Context) error { return nil }

// Start implements exec.Controller.
func (*controller) Start(context.Context) error { return nil }

// Wait implements exec.Controller. The task lasts until it is taken back.
func (*controller) Wait(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// Shutdown implements exec.Controller.
func (c *controller) Shutdown(context.Context) error { return c.Close() }

// Terminate implements exec.Controller.
func (c *controller) Terminate(context.Context) error { return c.Close() }

// Remove implements exec.Controller.
func (c *controller) Remove(context.Context) error { return c.Close() }

// Close implements exec.Controller.
func (c *controller) Close() error {
	c.attachments.remove(c.task)
	return nil
}
