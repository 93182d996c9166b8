package kernel

import (
	"context"
	"errors"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// container implements the [Container] interface, whose methods operate inside a container's network namespace.
type container struct{ h *host }

func (c container) Statistics(ctx context.Context, namespace string, names []string) (map[string]Statistics, error) {
	s, err := c.h.space(namespace)
	if err != nil {
		return nil, cnm.Wrap("statistics", err)
	}
	defer s.release()
	links, err := s.links(ctx, names)
	if err != nil {
		return nil, cnm.Wrap("statistics", err)
	}
	out := make(map[string]Statistics, len(links))
	for name, l := range links {
		out[name] = Statistics{
			RxBytes: l.RxBytes, RxPackets: l.RxPackets, RxErrors: l.RxErrors, RxDropped: l.RxDropped,
			TxBytes: l.TxBytes, TxPackets: l.TxPackets, TxErrors: l.TxErrors, TxDropped: l.TxDropped,
		}
	}
	return out, nil
}

// Prefixes implements Container. It returns the subnets of the namespace's addresses and the destinations of its
// non-default routes.
func (c container) Prefixes(ctx context.Context, namespace string) ([]netip.Prefix, error) {
	s, err := c.h.space(namespace)
	if err != nil {
		return nil, cnm.Wrap("look for routes", err)
	}
	defer s.release()
	routes, err := s.subnets(ctx, nil)
	if err != nil {
		return nil, cnm.Wrap("look for routes", err)
	}
	out := make([]netip.Prefix, len(routes))
	for i, r := range routes {
		out[i] = r.Destination
	}
	return out, nil
}

// Subnets implements Container. It returns the prefixes that the namespace can route to, each with the name of its
// link.
func (c container) Subnets(ctx context.Context, namespace string) ([]netstate.Route, error) {
	s, err := c.h.space(namespace)
	if err != nil {
		return nil, cnm.Wrap("look for routes", err)
	}
	defer s.release()
	links, err := s.conn.Links(ctx)
	if err != nil {
		return nil, cnm.Wrap("look for routes", err)
	}
	names := make(map[int]string, len(links))
	for _, l := range links {
		names[l.Index] = l.Name
	}
	out, err := s.subnets(ctx, names)
	return out, cnm.Wrap("look for routes", err)
}

// subnets returns the prefixes that the namespace reaches through its addresses and non-default routes. names maps link
// indexes to names.
func (s *openNamespace) subnets(ctx context.Context, names map[int]string) ([]netstate.Route, error) {
	addrs, err := s.conn.Addrs(ctx)
	if err != nil {
		return nil, err
	}
	routes, err := s.conn.Routes(ctx)
	if err != nil {
		return nil, err
	}
	out := make([]netstate.Route, 0, len(addrs)+len(routes))
	for _, a := range addrs {
		out = append(out, netstate.Route{Destination: a.Prefix.Masked(), Link: names[a.Link]})
	}
	for _, r := range routes {
		route := netstate.Route{Destination: r.Destination, Gateway: r.Gateway, Link: names[r.Link], Metric: r.Metric, MTU: r.MTU}
		if !route.IsDefault() && !r.Unreachable && !route.IsHostAccess() {
			out = append(out, route)
		}
	}
	return out, nil
}

func (c container) HasIPv6(ctx context.Context, namespace string) (bool, error) {
	s, err := c.h.space(namespace)
	if err != nil {
		return false, cnm.Wrap("look for IPv6", err)
	}
	defer s.release()
	err = s.conn.Execute(ctx, rtnl.GetAddr6(netip.IPv6Loopback()))
	var refused *rtnl.RequestError
	if errors.As(err, &refused) {
		return false, nil
	}
	return err == nil, cnm.Wrap("look for IPv6", err)
}
