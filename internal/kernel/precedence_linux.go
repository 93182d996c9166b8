package kernel

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// mainPriority is the priority of the kernel's routing rule for the main table.
const mainPriority = 32766

// keepPrecedence keeps other programs' routing rules, such as a VPN's, from diverting traffic for our subnets away from
// the main table. For each affected subnet, it adds a rule that looks up the main table first. It adds no rules if
// nothing is diverted, because each rule slows down all route lookups. A failure is only logged, since networks then
// work no worse than before.
func (h *host) keepPrecedence(ctx context.Context) {
	h.precedence.Lock()
	defer h.precedence.Unlock()
	if err := h.updateRules(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, unix.EOPNOTSUPP) {
		h.log.Warn("cannot put the routes to containers before other routing rules", "error", err)
	}
}

// followBackends updates the routing rules that keep a VPN from diverting packets to the table's local backends. These
// backends may be on other programs' bridges.
func (h *host) followBackends(ctx context.Context, table netstate.Ingress) {
	backends := make(map[netip.Addr]bool)
	for _, p := range table.Ports {
		for _, slots := range [][]netstate.IngressSlot{p.IPv4, p.IPv6} {
			for _, slot := range slots {
				if slot.Target.IsValid() {
					backends[slot.Target.Addr()] = true
				}
			}
		}
	}
	h.precedence.Lock()
	same := maps.Equal(h.backends, backends)
	h.backends = backends
	h.precedence.Unlock()
	if !same {
		h.keepPrecedence(ctx)
	}
}

func (h *host) updateRules(ctx context.Context) error {
	s, err := h.space("")
	if err != nil {
		return err
	}
	defer s.release()
	// Read the rules before the routes. Otherwise a rule that another instance adds meanwhile would seem to have no
	// route, and be deleted.
	rules, err := s.conn.Rules(ctx)
	if err != nil || !slices.ContainsFunc(rules, func(r rtnl.Rule) bool { return r.Ours || r.Diverts }) {
		return err
	}
	backends := slices.Collect(maps.Keys(h.backends))
	subnets, err := s.ownSubnets(ctx, func(subnet netip.Prefix) bool {
		// Keep an existing rule, because another dnet instance or the previous daemon may have added it for one of its
		// backends.
		return slices.ContainsFunc(backends, subnet.Contains) || slices.ContainsFunc(rules, func(r rtnl.Rule) bool { return r.Ours && r.Destination == subnet })
	})
	if err != nil {
		return err
	}
	var requests []rtnl.Request
	wanted := precedingRules(rules, subnets)
	for _, r := range wanted {
		if !slices.Contains(rules, r) {
			requests = append(requests, rtnl.AddRule(r.Priority, r.Destination))
		}
	}
	for _, r := range rules {
		if r.Ours && !slices.Contains(wanted, r) {
			requests = append(requests, rtnl.RemoveRule(r.Priority, r.Destination))
		}
	}
	for packet := range slices.Chunk(requests, rtnl.MaxRequests) {
		errs, err := s.conn.ExecuteAll(ctx, packet...)
		errs = slices.DeleteFunc(errs, func(err error) bool { return gone(err) || errors.Is(err, unix.EEXIST) })
		if err := errors.Join(append(errs, err)...); err != nil {
			return err
		}
	}
	return nil
}

// ownSubnets returns the destinations of the host's routes to containers and tunnels. It includes those of all
// instances, since a routing rule cannot record its owner. While any instance has a link, it also includes the subnets of
// Docker's gateway bridge, and those of other programs' bridges for which inUse is true.
func (s *openNamespace) ownSubnets(ctx context.Context, inUse func(netip.Prefix) bool) (out []netip.Prefix, err error) {
	links, err := s.conn.Links(ctx)
	if err != nil {
		return nil, err
	}
	marked := func(link rtnl.Link) bool { return strings.HasPrefix(link.Alias, markPrefix) }
	active, byIndex := slices.ContainsFunc(links, marked), make(map[int]rtnl.Link)
	for _, link := range links {
		byIndex[link.Index] = link
	}
	routes, err := s.conn.Routes(ctx)
	for _, r := range routes {
		to, link := r.Destination, byIndex[r.Link]
		borrowed := active && link.Kind == string(netstate.Bridge) && (link.Name == cnm.GatewayNetwork || inUse(to))
		ours := r.Protocol == rtnl.Protocol || (r.Protocol == unix.RTPROT_KERNEL && (marked(link) || borrowed))
		if ours && !to.Addr().IsLinkLocalUnicast() && !(netstate.Route{Destination: to}).IsDefault() {
			out = append(out, to)
		}
	}
	return out, err
}

// precedingRules returns the routing rules that keep the given subnets routed by the main table. A subnet needs a rule
// if another program's rule sends a wider, enclosing prefix to another table. An existing rule for exactly that subnet,
// or for part of it, is taken as the operator's choice and not overridden.
func precedingRules(rules []rtnl.Rule, subnets []netip.Prefix) (out []rtnl.Rule) {
	covers := func(wide, narrow netip.Prefix) bool {
		return wide.Bits() < narrow.Bits() && wide.Contains(narrow.Addr())
	}
	for _, subnet := range subnets {
		first := uint32(mainPriority)
		for _, r := range rules {
			if r.Diverts && covers(r.Destination, subnet) {
				first = min(first, r.Priority)
			}
		}
		rule := rtnl.Rule{Priority: first - 1, Destination: subnet, Ours: true}
		inWider := slices.ContainsFunc(subnets, func(wide netip.Prefix) bool { return covers(wide, subnet) })
		if first > 0 && first < mainPriority && !inWider && !slices.Contains(out, rule) {
			out = append(out, rule)
		}
	}
	return out
}

// changesSubnets reports whether a change can add or delete one of the host's routes to containers and tunnels (see
// ownSubnets). It returns false for the changes that attach a container.
func changesSubnets(c netstate.Change) bool {
	switch o := c.Object.(type) {
	case netstate.Addr, netstate.Route:
		return c.Namespace == ""
	case netstate.Link:
		return c.Namespace == "" && c.Verb == netstate.Delete && (o.Kind != netstate.Veth || o.Master == "")
	}
	return false
}

// concernsRules reports whether a datagram of netlink notifications may require a change to our routing rules. That includes
// a new subnet, because Docker creates its gateway bridge only when a container first needs it.
func concernsRules(datagram []byte) bool {
	return rtnl.ChangesRules(datagram) || rtnl.AddsSubnet(datagram)
}
