package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/address"
)

// checkReplacement returns the errors that can be foreseen for a new container while the old one, which it replaces, still
// holds its name, addresses and ports. It changes nothing.
func (e *Engine) checkReplacement(ctx context.Context, old *Sandbox, draft ContainerDraft) error {
	sb, err := e.DraftSandbox(ctx, draft.Sandbox)
	if err != nil {
		return err
	}

	for i, asked := range draft.Endpoints {
		ep, err := e.DraftEndpoint(asked)
		if err != nil {
			return err
		}

		same := func(other Endpoint) bool { return other.NetworkID == ep.NetworkID && other.Name == ep.Name }
		if slices.ContainsFunc(draft.Endpoints[:i], same) {
			return e.notCreated(ep, cnm.E("", Exists, errors.New("the network is given twice")))
		}
		if err := e.checkReplacingEndpoint(old, ep); err != nil {
			return e.notCreated(ep, err)
		}
	}

	for _, port := range sb.PortBindings {
		if other := e.findPublisher(port, old); other != nil {
			err := fmt.Errorf("host port %d: in use by %q; choose another", port.HostPort, other.Name)
			return cnm.E(fmt.Sprintf("container %q", sb.ContainerID), Exists, err)
		}
	}
	return nil
}

// checkReplacingEndpoint checks the network, the static addresses and the driver options of a new endpoint.
//
// The addresses of old, the sandbox that is being replaced, count as free.
func (e *Engine) checkReplacingEndpoint(old *Sandbox, ep *Endpoint) error {
	v := e.View()
	n := v.Network(ep.NetworkID)
	if n == nil {
		return cnm.ErrNoSuchNetwork(ep.NetworkID)
	}

	subnets := slices.Concat(n.Subnets4, n.Subnets6)
	for _, ip := range cnm.Addresses(ep) {
		i := slices.IndexFunc(subnets, func(s Subnet) bool { return s.Pool.Prefix.Contains(ip) })
		if i < 0 {
			return invalid("IP address %q: is in no subnet of the network", ip)
		}

		holdsAddress := func(other *Endpoint) bool {
			return other.SandboxID != old.ID && slices.Contains(cnm.Addresses(other), ip)
		}
		if slices.Contains(address.Reserved(subnets[i]), ip) || slices.ContainsFunc(v.EndpointsOf(n.ID), holdsAddress) {
			return cnm.E("", Exists, fmt.Errorf("IP address %q: is in use; choose another", ip))
		}
	}
	return e.providers.Driver(n.Driver).Endpoint(v.Self(), n, ep)
}

// findPublisher returns an endpoint outside the old sandbox that is certain to hold a host port of the binding, or nil.
func (e *Engine) findPublisher(wanted PortBinding, old *Sandbox) *Endpoint {
	if !cnm.HasFixedHostPort(wanted) {
		return nil
	}

	collides := func(held PortBinding) bool {
		// A binding without an address may get a default one, so it collides for certain only with the wildcard.
		sameAddress := held.HostIP == wanted.HostIP || (held.HostIP.IsUnspecified() && held.HostIP.Is6() == wanted.HostIP.Is6())
		overlap := held.HostPort <= wanted.HostPorts().Last && wanted.HostPort <= held.HostPorts().Last
		return held.Protocol == wanted.Protocol && sameAddress && overlap
	}
	for _, ep := range e.View().Endpoints() {
		if ep.SandboxID != old.ID && slices.ContainsFunc(ep.Published, collides) {
			return ep
		}
	}
	return nil
}
