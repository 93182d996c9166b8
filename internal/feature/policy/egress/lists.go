package egress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file numbers and checks the containers' allow-lists, and derives their firewall rules.

// listNumbers hands out the numbers of allow-lists in rotation. Running commits thus get different numbers, and a packet that
// a deleted list has tagged cannot meet a new list with the same number.
type listNumbers struct {
	mu   sync.Mutex
	last uint32
}

func (l *listNumbers) take(v *cnm.View) uint32 {
	sandboxes, ofPolicies := v.Sandboxes(), cnm.PolicyNumbers(v) // an earlier release may have numbered a policy in our range
	isTaken := func(number uint32) bool {
		return ofPolicies[number] || ofPolicies[number+1] ||
			slices.ContainsFunc(sandboxes, func(sb *cnm.Sandbox) bool { return sb.AllowList != nil && sb.AllowList.Number == number })
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		if l.last += 2; l.last < cnm.FirstAllowListNumber || l.last > cnm.LastAllowListNumber {
			l.last = cnm.FirstAllowListNumber
		}
		if !isTaken(l.last) {
			return l.last
		}
	}
}

// numberLists gives each new allow-list of a change its number. A list that replaces another takes over that one's.
func (f *Feature) numberLists(v *cnm.View, c *cnm.Change) {
	for _, p := range c.Sandboxes {
		if p.Is == nil || p.Is.AllowList == nil || p.Is.AllowList.Number != 0 {
			continue
		}

		list := *p.Is.AllowList
		if p.Was != nil && p.Was.AllowList != nil {
			list.Number = p.Was.AllowList.Number
		} else {
			list.Number = f.numbers.take(v)
		}
		p.Is.AllowList = &list
	}
}

// checkList rejects a change that gives a container an allow-list, a network or a namespace, if the list could then not be
// enforced.
func (f *Feature) checkList(ctx context.Context, before, after *cnm.View, c *cnm.Change, sb *cnm.Sandbox) error {
	was := before.Sandbox(sb.ID)
	joins := slices.ContainsFunc(c.Endpoints, func(p cnm.Pair[cnm.Endpoint]) bool { return cnm.Joins(p) && p.Is.SandboxID == sb.ID })
	if was != nil && was.AllowList == sb.AllowList && was.Namespace == sb.Namespace && !joins {
		return nil
	}

	if i := slices.IndexFunc(sb.AllowList.Egress.Allow, cnm.Destination.NeedsNameCheck); i >= 0 {
		if err := cmp.Or(f.CanCheckServerNames(ctx), f.checkGateways(after, sb)); err != nil {
			return fmt.Errorf("container %q: its allow-list has the name %q, but %w; allow addresses instead", sb.Called(), sb.AllowList.Egress.Allow[i], err)
		}
	}

	problems, err := f.unfiltered(after, sb, cnm.EgressOf(after, sb))
	if err != nil {
		return err
	}

	// A namespace from elsewhere may have interfaces already. Ours are those of the records before the change.
	switch {
	case c.Source != "":
		problems = append(problems, f.describeOwnInterfaces(ctx, c.Source)...)
	case was == nil && sb.Namespace.Kind == cnm.Given:
		problems = append(problems, f.describeOwnInterfaces(ctx, sb.Namespace.Path)...)
	case was != nil && was.AllowList == nil:
		problems = append(problems, f.describeForeignInterfaces(ctx, before, was)...)
	}

	if len(problems) > 0 {
		return cnm.E("", cnm.Unsupported, errors.New(describe(sb, cnm.Confinement{List: sb.AllowList}, problems[0])))
	}
	return nil
}

// checkGateways returns an error if a gateway of the container is not this host. Frames to such a gateway stay on the bridge,
// where server names are checked only while br_netfilter is on, and any program may turn that off.
func (f *Feature) checkGateways(v *cnm.View, sb *cnm.Sandbox) error {
	for _, ep := range v.Members(sb.ID) {
		gateway, err := f.Attach.OutsideGateway(v, ep)
		if err != nil {
			return err
		}
		if gateway.IsValid() {
			return cnm.E("", cnm.Unsupported, fmt.Errorf("server names cannot be checked on network %q, whose gateway %s is not this host", v.Network(ep.NetworkID).Name, gateway))
		}
	}

	return nil
}

// describeOwnInterfaces returns a message for each interface of a namespace that has none of ours yet. Besides the links to
// the host, it counts every configured link, since a veth or a tun device may lead out through another namespace.
func (f *Feature) describeOwnInterfaces(ctx context.Context, namespace string) (out []string) {
	subnets, _ := f.Container.Subnets(ctx, namespace) // the commit reports a namespace that cannot be read
	for _, route := range subnets {
		if !route.Destination.Addr().IsLoopback() {
			out = append(out, fmt.Sprintf("its namespace already has the interface %q, which cannot be filtered; start with an empty namespace", route.Link))
		}
	}
	return append(out, f.describeExits(ctx, namespace, nil)...)
}

// describeUnchecked returns a message for each bridge port from which a container may send with any source address. It
// could then use its neighbours' connections.
func describeUnchecked(ports []port) (out []string) {
	for _, p := range ports {
		if !p.isChecked && p.network != nil {
			out = append(out, fmt.Sprintf("it may send from any address on network %q; turn the source check on", p.network.Name))
		}
	}
	return out
}

// listRules returns the firewall rules that a sandbox owns for its allow-list: the mode, and the allowed subnets.
func (f *Feature) listRules(c cnm.Confinement) []netstate.Intent {
	explicit := *c.List
	explicit.Egress = &cnm.Egress{Allow: slices.DeleteFunc(slices.Clone(c.List.Egress.Allow), func(d cnm.Destination) bool { return d.Everything })}
	out := f.ofPolicies([]cnm.Policy{explicit})

	internet := cnm.Policy{Number: c.List.Number + 1, Egress: &cnm.Egress{Allow: internetDestinations(c)}}
	if len(internet.Egress.Allow) == 0 {
		return out
	}

	for _, prefix := range publicSubnets(c.Networks) {
		out = append(out, netstate.Intent{Kind: netstate.Exclude, Prefix: prefix, PolicyNumber: internet.Number})
	}
	return append(out, subnets(&internet)...)
}

// internetDestinations returns what an allow-list's destination "all" allows on the internet. If policies by label select
// the container too, that is only their subnets, at the ports that both sides allow.
func internetDestinations(c cnm.Confinement) (out []cnm.Destination) {
	all := slices.DeleteFunc(slices.Clone(c.List.Egress.Allow), func(d cnm.Destination) bool { return !d.Everything })
	if len(all) == 0 || !c.SelectedByLabel() {
		return all
	}

	var allowed []cnm.PolicyPorts
	for _, d := range all {
		allowed = append(allowed, d.Ports)
	}

	for _, p := range inForce(c) {
		for _, d := range p.Egress.Allow {
			if !d.Everything && !d.Prefix.IsValid() {
				continue
			}
			for _, d.Ports = range commonPorts([]cnm.PolicyPorts{d.Ports}, allowed) {
				out = append(out, d)
			}
		}
	}
	return out
}

// publicSubnets returns those subnets of the networks that would otherwise count as the internet. None contains another.
func publicSubnets(networks []*cnm.Network) (out []netip.Prefix) {
	for _, n := range networks {
		for _, s := range slices.Concat(n.Subnets4, n.Subnets6) {
			if prefix := s.Pool.Prefix; prefix.Bits() > 0 && netstate.IsInternet(prefix.Addr()) {
				out = append(out, prefix)
			}
		}
	}

	slices.SortFunc(out, netip.Prefix.Compare)
	return slices.CompactFunc(out, netip.Prefix.Overlaps)
}

// listing returns the firewall rules that apply a container's allow-list to the bridge port, beside those of port.policies.
func (p port) listing(c cnm.Confinement) (out []netstate.Intent) {
	if c.List == nil {
		return nil
	}

	allowsInternet := len(internetDestinations(c)) > 0
	if allowsInternet {
		out = append(out, netstate.Intent{Kind: netstate.Internet, Link: p.link, PolicyNumber: c.List.Number + 1})
	}
	if allowsInternet || c.SelectedByLabel() {
		out = append(out, netstate.Intent{Kind: netstate.Narrow, Link: p.link, PolicyNumber: c.List.Number})
	}
	return out
}

// isInternet reports whether the destination "all" of the container's allow-list covers an address.
func (f *Feature) isInternet(c cnm.Confinement, address netip.Addr) bool {
	isNeighbour := slices.ContainsFunc(publicSubnets(c.Networks), func(p netip.Prefix) bool { return p.Contains(address) })
	return netstate.IsInternet(address) && !isNeighbour && !f.IsHost(address)
}
