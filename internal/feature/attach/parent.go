package attach

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/subnets"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Several networks may share one host link as their parent. Each of these networks includes the link in its desired
// kernel state, under the same owner tag ("parent/LINK"). The link is therefore deleted only when the last of these
// networks is deleted.

// holdParents takes the single lock that guards all host links shared between networks. It holds the lock until the
// change is committed or rolled back. Only two kinds of change need the lock. One creates or deletes a network that
// uses a shared link. The other modifies this host's own record (cnm.Self), which describes the links that overlay
// networks share.
func (f *Feature) holdParents(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change) error {
	needed := c.Self.Is != nil || slices.ContainsFunc(c.Networks, func(p cnm.Pair[cnm.Network]) bool {
		if p.Was != nil && p.Is != nil {
			return false
		}
		n := cmp.Or(p.Is, p.Was)
		parts, err := f.drivers.NetworkParts(v, n)
		return err == nil && sharesLinks(n, parts)
	})
	if !needed {
		return nil
	}
	select {
	case f.parents <- struct{}{}:
	case <-ctx.Done():
		return cnm.E("", cnm.Timeout, fmt.Errorf("another network is attaching to or detaching from a parent: %w", ctx.Err()))
	}
	release := sync.OnceFunc(func() { <-f.parents })
	u.Push("unlock the parent links", func(context.Context) error { release(); return nil })
	c.AfterUnlock(func(context.Context) { release() })
	return nil
}

// sharesLinks reports whether a network uses a parent link or shares host links with other networks.
func sharesLinks(n *cnm.Network, parts []netstate.Part) bool {
	return len(loads(parts)) > 0 || len(shared(n, parts)) > 0
}

// loads maps the name of each parent link in the given desired state to the kind and mode of its child links.
func loads(parts []netstate.Part) map[string]netstate.Load {
	out := make(map[string]netstate.Load)
	for _, p := range parts {
		for _, l := range p.Links {
			if p.Namespace == "" && l.Carries != (netstate.Load{}) {
				out[l.Name] = l.Carries
			}
		}
	}
	return out
}

// HasParent reports whether a network's endpoints are children of a host link, as with macvlan.
func (f *Feature) HasParent(n *cnm.Network) bool {
	parts, err := f.drivers.Driver(n.Driver).Network(&cnm.Self{}, n) // an empty host record will do: it does not affect the parent
	return err == nil && len(loads(parts)) > 0
}

// checkParents refuses a network whose links conflict with other networks' links on the same parent interface, or are
// of a kind that the kernel does not support.
func (f *Feature) checkParents(v *cnm.View, n *cnm.Network, parts []netstate.Part) error {
	own := loads(parts)
	for _, load := range own {
		if err := f.host.Features().Require(sys.Feature(load.Kind)); err != nil {
			return err
		}
	}
	for _, other := range v.Networks() {
		theirs, err := f.drivers.NetworkParts(v, other)
		if err != nil || other.ID == n.ID {
			continue
		}
		for parent, there := range loads(theirs) {
			load, shared := own[parent]
			if !shared {
				continue
			}
			if err := checkLoads(load, there); err != nil {
				return cnm.E("", cnm.Forbidden, fmt.Errorf("parent %q: network %q %w; choose another parent, or a VLAN of it such as %q", parent, other.Name, err, parent+".10"))
			}
		}
	}
	return nil
}

// checkLoads returns an error if a new network's macvlan or ipvlan links cannot share a parent link with an existing
// network's. The "load" parameter describes the new network's links, and "there" describes the existing network's
// links.
func checkLoads(load, there netstate.Load) error {
	switch {
	case load.Kind != there.Kind:
		return fmt.Errorf("uses it for %s, and it cannot carry %s beside that", there.Kind, load.Kind)
	case there.Alone:
		return fmt.Errorf("uses it exclusively, in mode %s", netstate.ModePassthru)
	case load.Alone:
		return fmt.Errorf("uses it, and mode %s needs it exclusively", netstate.ModePassthru)
	case load.Mode != there.Mode || load.Flag != there.Flag:
		return fmt.Errorf("uses it in mode %s with flag %s, which all networks on one parent must share", there.Mode, there.Flag)
	}
	return nil
}

// bridgeOf returns the name of the network's bridge on the host; empty if it has none.
func bridgeOf(parts []netstate.Part) string {
	for _, p := range parts {
		for _, l := range p.Links {
			if p.Namespace == "" && l.Kind == netstate.Bridge {
				return l.Name
			}
		}
	}
	return ""
}

// checkHostRoutes rejects a bridge network if the user chose a subnet that the host already reaches through another
// link. With two routes to one subnet, the host would lose access either to the existing subnet or to the containers.
// Automatic subnets need no check, because they avoid the host's routes.
func (f *Feature) checkHostRoutes(ctx context.Context, n *cnm.Network, parts []netstate.Part) error {
	bridge := bridgeOf(parts)
	if bridge == "" {
		return nil
	}
	if n.OneInterface() {
		return f.checkRoutes(ctx, n, bridge)
	}
	var prefixes []netip.Prefix
	for _, conf := range slices.Concat(n.IPAM.IPv4, n.IPAM.IPv6) {
		if !conf.Pool.IsValid() || conf.Pool.Addr().IsUnspecified() {
			continue
		}
		if prefixes == nil {
			var err error
			if prefixes, err = f.host.Container().Prefixes(ctx, ""); err != nil {
				return err
			}
		}
		if !slices.ContainsFunc(prefixes, conf.Pool.Overlaps) {
			continue
		}
		reached, err := f.host.Container().Subnets(ctx, "")
		if err != nil {
			return err
		}
		host, err := f.host.Observe(ctx, "")
		if err != nil {
			return err
		}
		if by, taken := subnets.Taken(conf.Pool, bridge, subnets.WithoutWider(conf.Pool, reached, host)); taken {
			return cnm.E("", cnm.Forbidden, fmt.Errorf("subnet %q: %s; %s", conf.Pool, reachedBy(by), otherSubnet(by)))
		}
	}
	return nil
}

func reachedBy(by netstate.Route) string {
	if by.Link == "" {
		return fmt.Sprintf("the host has a route to %s", by.Destination)
	}
	return fmt.Sprintf("the host reaches %s by its link %q", by.Destination, by.Link)
}

// otherSubnet returns advice for a subnet that conflicts with the given host route. It suggests macvlan only if the
// host is directly attached to that subnet.
func otherSubnet(by netstate.Route) string {
	const choose = "choose another subnet"
	if by.Link == "" || by.Gateway.IsValid() {
		return choose
	}
	return choose + "; for containers on the network of that link: --driver macvlan -o parent=" + by.Link
}

// WarnTaken logs a warning for each bridge network whose subnet the host also reaches through another link. Such a
// conflict can appear after a restart. WarnTaken does not modify the networks.
func (f *Feature) WarnTaken(ctx context.Context, v *cnm.View) {
	reached, err := f.host.Container().Subnets(ctx, "")
	if err != nil {
		f.log.Error("restore: look for subnets that the host reaches by other links", "error", err)
		return
	}
	for _, n := range v.Networks() {
		parts, err := f.drivers.NetworkParts(v, n)
		bridge := bridgeOf(parts)
		if err != nil || bridge == "" {
			continue
		}
		for _, s := range slices.Concat(n.Subnets4, n.Subnets6) {
			if by, taken := subnets.Taken(s.Pool.Prefix, bridge, reached); taken {
				f.log.Warn("restore: the host reaches the subnet of a network by another link too, and may lose one of the two; "+
					"give that link another subnet, or re-create the network with another --subnet",
					"network", n.Name, "subnet", s.Pool.Prefix, "link", by.Link, "reaches", by.Destination)
			}
		}
	}
}
