package osl

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/types"
)

// linkTo returns the index of the link through which the kernel routes packets to ip.
func linkTo(ip net.IP) (int, error) {
	routes, err := netlink.RouteGet(ip)
	if err == nil && len(routes) == 0 {
		err = unix.ENETUNREACH
	}
	if err != nil {
		return 0, fmt.Errorf("route to %s: %w", ip, err)
	}
	return routes[0].LinkIndex, nil
}

// deleteRoute deletes a route. It is not an error if the route already disappeared with its interface.
func deleteRoute(route *netlink.Route) error {
	if err := netlink.RouteDel(route); !errors.Is(err, unix.ESRCH) {
		return err
	}
	return nil
}

func (s *sandbox) SetGateway(gw net.IP) error     { return s.setGateway(&s.gateway4, gw) }
func (s *sandbox) SetGatewayIPv6(gw net.IP) error { return s.setGateway(&s.gateway6, gw) }
func (s *sandbox) UnsetGateway() error            { return s.unsetGateway(&s.gateway4) }
func (s *sandbox) UnsetGatewayIPv6() error        { return s.unsetGateway(&s.gateway6) }
func (s *sandbox) Gateway() net.IP                { return s.gateway(&s.gateway4) }
func (s *sandbox) GatewayIPv6() net.IP            { return s.gateway(&s.gateway6) }

func (s *sandbox) gateway(current *net.IP) net.IP {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(*current)
}

func (s *sandbox) setGateway(current *net.IP, gw net.IP) error {
	if len(gw) == 0 {
		return nil
	}
	if (gw.To4() != nil) != (current == &s.gateway4) {
		return types.BadRequestErrorf("gateway %s: wrong address family", gw)
	}
	return s.inside("set gateway "+gw.String(), func() error {
		index, err := linkTo(gw)
		if err != nil {
			return err
		}
		if err := netlink.RouteAdd(&netlink.Route{LinkIndex: index, Gw: gw}); err != nil {
			return err
		}
		*current = slices.Clone(gw)
		return nil
	})
}

func (s *sandbox) unsetGateway(current *net.IP) error {
	return s.inside("unset gateway", func() error {
		if len(*current) == 0 {
			return nil
		}
		if err := deleteRoute(&netlink.Route{Gw: *current}); err != nil {
			return err
		}
		*current = nil
		return nil
	})
}

func checkRoute(r *types.StaticRoute) error {
	if r == nil || r.Destination == nil || len(r.NextHop) == 0 {
		return types.BadRequestErrorf("a static route needs a destination and a next hop; for an on-link route use the interface option Routes")
	}
	return nil
}

func (s *sandbox) AddStaticRoute(r *types.StaticRoute) error {
	if err := checkRoute(r); err != nil {
		return err
	}
	return s.inside("add route "+r.Destination.String(), func() error {
		index, err := linkTo(r.NextHop)
		if err != nil {
			return err
		}
		if err := netlink.RouteAdd(&netlink.Route{LinkIndex: index, Dst: r.Destination, Gw: r.NextHop}); err != nil {
			return err
		}
		s.routes = append(s.routes, r.GetCopy())
		return nil
	})
}

func (s *sandbox) RemoveStaticRoute(r *types.StaticRoute) error {
	if err := checkRoute(r); err != nil {
		return err
	}
	return s.inside("remove route "+r.Destination.String(), func() error {
		if err := deleteRoute(&netlink.Route{Dst: r.Destination, Gw: r.NextHop}); err != nil {
			return err
		}
		s.routes = slices.DeleteFunc(s.routes, func(other *types.StaticRoute) bool {
			return other.Destination.String() == r.Destination.String() && other.NextHop.Equal(r.NextHop)
		})
		return nil
	})
}

func (s *sandbox) StaticRoutes() []*types.StaticRoute {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cloneRoutes(s.routes)
}

func cloneRoutes(routes []*types.StaticRoute) (out []*types.StaticRoute) {
	for _, r := range routes {
		if r != nil {
			out = append(out, r.GetCopy())
		}
	}
	return out
}
