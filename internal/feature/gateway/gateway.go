// Package gateway is the feature that gives external connectivity to sandboxes whose own networks have none, by
// connecting them to the default gateway network. That network is created on first use, unless the user has created it,
// and is never deleted automatically.
package gateway

import (
	"context"
	"errors"
	"fmt"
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

// Network is the name of the default gateway network, unchanged from the original libnetwork. The network's bridge has
// a different name, to avoid a clash with the bridge that a Docker Engine on the same host creates.
const Network = cnm.GatewayNetwork

// network6 is the name of a second gateway network, for sandboxes with IPv6. It is separate so that the host forwards
// IPv6 only if the user has IPv6 networks.
const network6 = cnm.GatewayNetwork6

// start is the name prefix of endpoints on the gateway network.
const start = "gateway_"

// ownInterface is the name of the gateway interface in containers whose other interfaces are named by a runtime.
const ownInterface = "gateway0"

// Feature connects sandboxes to the default gateway network. It implements [cnm.Feature].
type Feature struct {
	Core *core.Core
	Log  *slog.Logger

	making sync.Mutex // ensures that the network is created only once
}

// Reserve extends the change so that each affected sandbox has an endpoint on the default gateway network if, and only
// if, it needs one.
func (f *Feature) Reserve(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change) error {
	if c.Repair {
		return nil
	}
	after := v.With(c)
	for _, id := range c.SandboxIDs() {
		if sb := after.Sandbox(id); sb == nil || sb.Namespace.Kind == cnm.Handover || sb.Access.Kind != "" { // Docker and access sandboxes need no gateway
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
		if gateway != nil && !gateway.IPv6.IsValid() && joinsIPv6(c, id) { // replace the IPv4-only gateway endpoint with a dual-stack one
			c.Endpoints, gateway = append(c.Endpoints, cnm.Pair[cnm.Endpoint]{Was: gateway}), nil
		}
		switch wanted := needsGateway(own); {
		case wanted == (gateway != nil):
		case gateway != nil:
			c.Endpoints = append(c.Endpoints, cnm.Pair[cnm.Endpoint]{Was: gateway})
		default:
			err := f.add(ctx, u, after, c, id)
			if err != nil && !slices.ContainsFunc(c.Endpoints, cnm.Joins) {
				// Log the error instead of returning it, because leaving a network must not fail. No endpoint joins in
				// this change, so the sandbox needs a gateway only because one of its endpoints is leaving.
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

// IsGateway reports whether ep is a gateway endpoint that this feature created.
func IsGateway(v *cnm.View, ep *cnm.Endpoint) bool {
	n := v.Network(ep.NetworkID)
	return n != nil && n.IsGateway() && strings.HasPrefix(ep.Name, start)
}

// needsGateway reports whether a sandbox with these endpoints needs a gateway endpoint.
func needsGateway(members []*cnm.Endpoint) bool {
	return slices.ContainsFunc(members, func(ep *cnm.Endpoint) bool { return ep.SeeksGateway }) &&
		!slices.ContainsFunc(members, func(ep *cnm.Endpoint) bool { return ep.Gateway4.IsValid() || ep.Gateway6.IsValid() })
}

// add extends the change with a new endpoint that connects the sandbox to the gateway network.
func (f *Feature) add(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change, sandboxID string) error {
	members := v.Members(sandboxID)
	n, err := f.network(ctx, u, v, slices.ContainsFunc(members, func(ep *cnm.Endpoint) bool { return ep.IPv6.IsValid() }))
	if err != nil {
		return err
	}
	if len(v.EndpointsOf(n.ID)) >= cnm.MostBridgePorts {
		return cnm.E("", cnm.Exhausted, fmt.Errorf("its bridge is full, with %d ports; %s", cnm.MostBridgePorts, cnm.GatewayFullAdvice))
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
		// The runtime numbers the container's interfaces (eth0, eth1, ...) and will use the next number itself, so pick
		// a name outside that sequence.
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
		if err := f.Core.DeleteNetwork(ctx, draft.ID, false); err != nil && !errors.Is(err, cnm.Forbidden) { // Forbidden means that other containers now use it
			return err
		}
		return nil
	})
	return v.NetworkByName(name), nil
}

// Parts returns no kernel state, because the gateway network's driver describes the endpoint.
func (*Feature) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow does nothing: the gateway endpoint is created and deleted as part of the change.
func (*Feature) Follow(context.Context, *cnm.View, *cnm.Change) {}
