package libnetwork

import (
	"cmp"
	"context"
	"net"
	"slices"
	"sync/atomic"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/types"
)

// endpoint is the one implementation of Endpoint, EndpointInfo and InterfaceInfo.
type endpoint struct {
	n *network
	// last is the most recently seen record, so that the handle still works after the endpoint is deleted.
	last atomic.Pointer[cnm.Endpoint]
	// draft is true while the endpoint exists only in memory, because CreateOptionRecordWithJoin has deferred storing
	// it until it joins a sandbox.
	draft atomic.Bool
}

func (ep *endpoint) record() *cnm.Endpoint {
	return cmp.Or(ep.n.c.View().Endpoint(ep.last.Load().ID), ep.last.Load())
}

func (ep *endpoint) ID() string { return ep.last.Load().ID }

func (ep *endpoint) Name() string { return ep.record().Name }

func (ep *endpoint) Network() string { return ep.n.Name() }

func (ep *endpoint) Info() EndpointInfo { return ep }

func (ep *endpoint) DriverInfo() (map[string]interface{}, error) {
	c := ep.n.c
	rec := c.View().Endpoint(ep.ID())
	if rec == nil && !ep.draft.Load() {
		return nil, &UnknownEndpointError{Name: ep.last.Load().Name, ID: ep.ID()}
	}
	rec = cmp.Or(rec, ep.last.Load())
	info := make(map[string]interface{})
	if !rec.MAC.IsZero() {
		info[netlabel.MacAddress] = rec.MAC.HardwareAddr()
	}
	exposed := rec.ExposedPorts
	if sb := c.View().Sandbox(rec.SandboxID); sb != nil {
		if first := c.Inside().Publishing(sb.ID); first != nil && first.ID == rec.ID {
			for _, port := range sb.ExposedPorts {
				if !slices.Contains(exposed, port) {
					exposed = append(slices.Clip(exposed), port)
				}
			}
		}
	}
	if exposed != nil {
		info[netlabel.ExposedPorts] = portsTo(exposed)
	}
	switch {
	case rec.Published != nil:
		info[netlabel.PortMap] = bindingsTo(rec.Published)
	case rec.PortBindings != nil:
		info[netlabel.PortMap] = bindingsTo(rec.PortBindings)
	}
	more, err := c.Inside().EndpointInfo(context.Background(), rec)
	for key, value := range more {
		if _, ours := info[key]; !ours {
			info[key] = value
		}
	}
	if err != nil {
		return nil, published(err)
	}
	return info, nil
}

func (ep *endpoint) Iface() InterfaceInfo {
	rec := ep.record()
	if rec.MAC.IsZero() && !rec.IPv4.IsValid() && !rec.IPv6.IsValid() {
		return nil
	}
	return ep
}

func (ep *endpoint) Gateway() net.IP { return gatewayTo(ep.record().Gateway4) }

func (ep *endpoint) GatewayIPv6() net.IP { return gatewayTo(ep.record().Gateway6) }

func (ep *endpoint) StaticRoutes() []*types.StaticRoute {
	var out []*types.StaticRoute
	for _, r := range ep.record().Routes {
		route := &types.StaticRoute{Destination: ipNetTo(r.Destination), RouteType: types.CONNECTED}
		if r.NextHop.IsValid() {
			route.RouteType, route.NextHop = types.NEXTHOP, ipTo(r.NextHop)
		}
		out = append(out, route)
	}
	return out
}

func (ep *endpoint) Sandbox() Sandbox {
	// Avoid returning a non-nil interface that holds a nil *sandbox.
	if rec := ep.n.c.View().Sandbox(ep.record().SandboxID); rec != nil {
		return ep.n.c.sandbox(rec)
	}
	return nil
}

// LoadBalancer implements EndpointInfo. It reports whether the endpoint represents a service; such an endpoint holds
// virtual IPs and never joins a sandbox.
func (ep *endpoint) LoadBalancer() bool { return ep.record().Balanced }

func (ep *endpoint) SrcName() string { return ep.record().Interface }

func (ep *endpoint) MacAddress() net.HardwareAddr { return ep.record().MAC.HardwareAddr() }

func (ep *endpoint) Address() *net.IPNet { return ipNetTo(ep.record().IPv4) }

func (ep *endpoint) AddressIPv6() *net.IPNet { return ipNetTo(ep.record().IPv6) }

func (ep *endpoint) LinkLocalAddresses() []*net.IPNet { return ipNetsTo(ep.record().LinkLocal) }

func (ep *endpoint) Join(sandbox Sandbox, options ...EndpointOption) error {
	return ep.JoinContext(context.Background(), sandbox, options...)
}

func (ep *endpoint) JoinContext(ctx context.Context, public Sandbox, options ...EndpointOption) error {
	sb, err := ep.n.c.ours(public)
	if err != nil {
		return err
	}
	spec := endpointSpec{}
	if err := spec.apply(options); err != nil {
		return operationError("join "+quote("endpoint", ep.Name())+" on "+quote("network", ep.Network())+" to "+quote("sandbox of container", sb.ContainerID()), err)
	}
	err = ep.n.c.Join(ctx, engine.Attachment{
		Endpoint: ep.last.Load(), NewEndpoint: ep.draft.Load(), Sandbox: sb.last.Load(), NewSandbox: sb.draft.Load(), Priorities: map[string]int{ep.ID(): spec.priority},
		Edit: func(rec *cnm.Endpoint) {
			edited := endpointSpec{record: *rec}
			_ = edited.apply(options) // cannot fail: the same options were applied without error above
			*rec = edited.record
		},
	})
	if err == nil {
		ep.draft.Store(false)
		sb.draft.Store(false)
	}
	return published(err)
}

// ours converts a Sandbox to its concrete type. It returns ErrInvalidJoin unless this controller created the sandbox.
func (c *controller) ours(public Sandbox) (*sandbox, error) {
	sb, ok := public.(*sandbox)
	if !ok || sb == nil || sb.c != c {
		return nil, ErrInvalidJoin{}
	}
	return sb, nil
}

func (ep *endpoint) Leave(sandbox Sandbox, options ...EndpointOption) error {
	return ep.LeaveContext(context.Background(), sandbox, options...)
}

func (ep *endpoint) LeaveContext(ctx context.Context, public Sandbox, options ...EndpointOption) error {
	sb, err := ep.n.c.ours(public)
	if err != nil {
		return err
	}
	spec := endpointSpec{record: *ep.record()}
	if err := spec.apply(options); err != nil {
		return operationError("leave "+quote("endpoint", ep.Name()), err)
	}
	return published(ep.n.c.Leave(ctx, ep.record(), sb.last.Load()))
}

func (ep *endpoint) Delete(force bool) error { return ep.DeleteContext(context.Background(), force) }

func (ep *endpoint) DeleteContext(ctx context.Context, force bool) error {
	if ep.draft.Load() {
		return nil
	}
	return published(ep.n.c.DeleteEndpoint(ctx, ep.record(), force))
}
