// Package gateway is the feature that connects sandboxes to the outside whose own networks do
// not: through the default gateway network, which is created when it is first needed, unless
// the user has created it, and stays.
package gateway

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Network is the name of the network. It is that of 2017; its bridge is called otherwise, since a Docker Engine
// on the same host makes one of that name.
const Network = cnm.GatewayNetwork

// network6 is the name of the one for sandboxes with IPv6, which is there besides: that the host forwards IPv6 is a
// decision of those who have networks with it.
const network6 = cnm.GatewayNetwork6

// start is how names of endpoints in it start.
const start = "gateway_"

// ownInterface is what their interfaces are called where a runtime names the others.
const ownInterface = "gateway0"

// Feature implements cnm.Feature.
type Feature struct {
	Core *core.Core
	Log  *slog.Logger

	making sync.Mutex // so that the network is made once
}

// Reserve implements cnm.Feature.
func (f *Feature) Reserve(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change) error {
	if c.Repair {
		return nil
	}
	after := v.With(c)
	for _, id := range c.SandboxIDs() {
		if sb := after.Sandbox(id); sb == nil || sb.Namespace.Kind == cnm.Handover || sb.Access.Kind != "" { // these have a way out of their own
			continue
		}
		var own []*cnm.Endpoint
		var gateway *cnm.Endpoint
		for _, ep := range after.Members(id) {
			if IsGateway(after, ep) {
				gateway = ep
				continue
			}
			own = append(own, ep)
		}
		if gateway != nil && !gateway.IPv6.IsValid() && joinsIPv6(c, id) { // it moves to the dual-stack gateway network
			c.Endpoints, gateway = append(c.Endpoints, cnm.Pair[cnm.Endpoint]{Was: gateway}), nil
		}
		switch wanted := seeks(own); {
		case wanted == (gateway != nil):
		case gateway != nil:
			c.Endpoints = append(c.Endpoints, cnm.Pair[cnm.Endpoint]{Was: gateway})
		default:
			err := f.add(ctx, u, after, c, id)
			if err != nil && !slices.ContainsFunc(c.Endpoints, cnm.Joins) {
				// The endpoint leaves all the same.
				f.Log.Error("connect a container to the default gateway network", "sandbox", id, "error", err)
				continue
			}
			if err != nil {
				return cnm.Wrap("connect the container to network \""+Network+"\"", err)
			}
		}
	}
	return nil
}

// joinsIPv6 reports whether a change connects a sandbox to a network with IPv6.
func joinsIPv6(c *cnm.Change, sandboxID string) bool {
	return slices.ContainsFunc(c.Endpoints, func(p cnm.Pair[cnm.Endpoint]) bool {
		return cnm.Joins(p) && p.Is.SandboxID == sandboxID && p.Is.IPv6.IsValid()
	})
}

// IsGateway reports whether an endpoint is one that the feature has made, as a way out for others.
func IsGateway(v *cnm.View, ep *cnm.Endpoint) bool {
	n := v.Network(ep.NetworkID)
	return n != nil && n.IsGateway() && strings.HasPrefix(ep.Name, start)
}

// seeks reports whether a sandbox with these endpoints is to get a way out.
func seeks(members []*cnm.Endpoint) bool {
	return slices.ContainsFunc(members, func(ep *cnm.Endpoint) bool { return ep.SeeksGateway }) &&
		!slices.ContainsFunc(members, func(ep *cnm.Endpoint) bool { return ep.Gateway4.IsValid() || ep.Gateway6.IsValid() })
}

// add has the sandbox join the network with an endpoint of its own, in the same change.
func (f *Feature) add(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change, sandboxID string) error {
	members := v.Members(sandboxID)
	n, err := f.network(ctx, u, v, slices.ContainsFunc(members, func(ep *cnm.Endpoint) bool { return ep.IPv6.IsValid() }))
	if err != nil {
		return err
	}
	sb, order := v.Sandbox(sandboxID), 1
	for _, ep := range members {
		order = max(order, ep.Order+1)
	}
	ep := &cnm.Endpoint{
		Schema: cnm.SchemaVersion, ID: core.NewID(), Name: start + sandboxID[:min(12, len(sandboxID))], NetworkID: n.ID, Anonymous: true,
		Created: core.Now(), SandboxID: sandboxID, Order: order,
	}
	ep.Interface = core.FreeInterface(v, ep, sb, members)
	if slices.ContainsFunc(members, linkoption.Named) {
		// The runtime names the container's interfaces, and will want the next number for itself.
		ep.Interface = ownInterface
	}
	c.Endpoints = append(c.Endpoints, cnm.Pair[cnm.Endpoint]{Is: ep})
	return nil
}

func (f *Feature) network(ctx context.Context, u *undo.Stack, v *cnm.View, ipv6 bool) (*cnm.Network, error) {
	f.making.Lock()
	defer f.making.Unlock()
	name := Network
	if ipv6 {
		name = network6
	}
	if n := v.NetworkByName(name); n != nil {
		return n, nil
	}
	draft := &cnm.Network{
		Schema: cnm.SchemaVersion, ID: core.NewID(), Name: name, Driver: "bridge", Scope: cnm.Local, EnableIPv4: true, EnableIPv6: ipv6,
		Created: core.Now(),
		Options: map[string]string{
			"com.docker.network.bridge.enable_icc": "false", "com.docker.network.bridge.enable_ip_masquerade": "true",
		},
	}
	if err := f.Core.CreateNetwork(ctx, draft, false); err != nil {
		return nil, err
	}
	u.Push("delete network \""+name+"\"", func(ctx context.Context) error {
		if err := f.Core.DeleteNetwork(ctx, draft.ID, false); err != nil && !errors.Is(err, cnm.Forbidden) { // others use it by now
			return err
		}
		return nil
	})
	return v.NetworkByName(name), nil
}

// Parts implements cnm.Feature: what the endpoint needs is its driver's business.
func (*Feature) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow implements cnm.Feature.
func (*Feature) Follow(context.Context, *cnm.View, *cnm.Change) {}
