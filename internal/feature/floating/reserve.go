package floating

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Reserve rejects floating addresses that no host would be able to take.
func (f *Feature) Reserve(ctx context.Context, _ *undo.Stack, v *cnm.View, c *cnm.Change) error {
	if c.Repair || c.Here {
		return nil
	}
	for _, p := range c.Endpoints {
		if p.Is == nil {
			continue
		}
		var was cnm.Endpoint
		if p.Was != nil {
			was = *p.Was
		}
		before := cnm.FloatingAddresses(was.IngressPorts)
		added := slices.DeleteFunc(cnm.FloatingAddresses(p.Is.IngressPorts), func(a netip.Addr) bool { return slices.Contains(before, a) })
		limited := !slices.Equal(was.IngressHosts, p.Is.IngressHosts)
		if len(added) == 0 && !limited {
			continue
		}
		if err := f.checkEndpoint(ctx, v.With(c), p.Is, added, limited); err != nil {
			return err
		}
	}
	return nil
}

// checkEndpoint validates the floating addresses that a change adds to an endpoint. The "limited" parameter must be
// true if the change also edits the list of hosts that publish the service. In that case, the service's existing
// floating addresses are validated too.
func (f *Feature) checkEndpoint(ctx context.Context, after *cnm.View, ep *cnm.Endpoint, added []netip.Addr, limited bool) error {
	all, _ := declared(after)
	n := after.Network(ep.NetworkID)
	for _, address := range added {
		if err := f.mayDeclare(after, n, address); err != nil {
			return err
		}
		all[address] = cmp.Or(all[address], &declaration{})
		all[address].add(n, ep.Service, nil) // count the endpoint's service even if the backend has not joined a sandbox yet
	}
	for address, d := range all {
		if slices.Contains(added, address) || limited && slices.Contains(d.services, Service{ep.NetworkID, ep.Name}) {
			if err := f.check(ctx, after, address, d); err != nil {
				return cnm.Wrap("floating address "+address.String(), err)
			}
		}
	}
	return nil
}

// mayDeclare returns an error if floating addresses cannot be declared on this host or in the given network. Package
// nodeport separately checks that the other hosts run a software version that supports them.
func (f *Feature) mayDeclare(v *cnm.View, n *cnm.Network, address netip.Addr) error {
	subject := "floating address " + address.String()
	switch c := v.Cluster(); {
	case c != nil && c.Worker:
		return cnm.E(subject, cnm.Forbidden, errors.New("this host is a worker; declare the address on an administrator host"))
	case f.Transient:
		return cnm.E(subject, cnm.Unsupported, errors.New("it needs a daemon, and this engine is transient"))
	case n.Dynamic:
		return cnm.E(subject, cnm.Unsupported, errors.New("a Swarm network cannot have one"))
	}
	return nil
}

// check returns an error if no host could hold the floating address. A holder must be on the address's LAN segment, and
// must be allowed to publish every service that uses the address.
func (f *Feature) check(ctx context.Context, v *cnm.View, address netip.Addr, d *declaration) error {
	if d.global && d.local {
		return cnm.E("", cnm.Invalid, errors.New("services of cluster networks and of local networks cannot share it; choose another address"))
	}
	name, err := f.Core.Hostname()
	if err != nil {
		return err
	}
	segments, err := f.Segments.Segments(ctx, address)
	if err != nil {
		return err
	}
	own := locate(segments, address)
	if own.static {
		return ownedBy(name)
	}
	var hosts []string
	if own.Link != "" {
		hosts = append(hosts, name)
	}
	for _, node := range nodes(v) {
		if node.Address == address {
			return ownedBy(node.Name)
		}
		if d.global && slices.ContainsFunc(node.Segments, func(p netip.Prefix) bool { return netstate.SubnetAdmits(p, address) }) {
			hosts = append(hosts, node.Name)
		}
	}
	switch {
	case len(hosts) == 0:
		return cnm.E("", cnm.Invalid, errors.New("it is on no host's segment; choose a free address in the subnet of a host's Ethernet link, "+
			"or in a cloud use the provider's load balancer"))
	case !slices.ContainsFunc(hosts, d.admits):
		return cnm.E("", cnm.Invalid, errors.New("no host on its segment publishes all of its services; change their --publish-on"))
	}
	return nil
}

func ownedBy(host string) error {
	return cnm.E("", cnm.Exists, fmt.Errorf("it is an address of host %q; choose a free one", host))
}

// nodes returns the other hosts.
func nodes(v *cnm.View) []cnm.Node {
	if c := v.Cluster(); c != nil {
		return c.Nodes
	}
	return nil
}

// location describes the link on which this host can configure a floating address.
type location struct {
	// Segment is this host's attachment to the floating address's LAN segment. It is zero if the host is not on that
	// segment.
	netstate.Segment
	// heldOn is the link on which the address is already configured as a floating address, if any.
	heldOn string
	// static is true if another program has configured the address on this host.
	static bool
}

// locate chooses the link for a floating address. It prefers links with carrier, and among those the link that already
// has the address.
func locate(segments []netstate.Segment, address netip.Addr) (out location) {
	for _, s := range segments {
		if s.Prefix.Addr() == address && s.Floating {
			out.heldOn = s.Link
		} else if s.Prefix.Addr() == address {
			out.static = true
		}
	}
	for _, s := range segments {
		better := out.Link == "" || s.Carrier && (!out.Carrier || s.Link == out.heldOn && out.Link != out.heldOn)
		if better && netstate.SubnetAdmits(s.Prefix, address) {
			out.Segment = s
		}
	}
	return out
}
