package egress

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file detects paths out of a container that its egress policies cannot filter.

// startTime is the maximum time that Docker is expected to take to start a container. New ports on Docker's gateway
// bridge are blocked while a container with an egress policy starts. A block that outlasts startTime is reported as a
// problem.
const startTime = 30 * time.Second

// dockerResolver is the address of Docker's DNS server inside its containers.
const dockerResolver = "127.0.0.11:53"

// Problems returns a message for each problem that keeps a container's egress policies from being enforced correctly.
// Each message ends with a semicolon and advice on how to fix the problem.
func (f *Feature) Problems(ctx context.Context) []string {
	v := f.Core.View()
	all := v.Sandboxes()

	found := make([][]string, len(all))
	var group sync.WaitGroup
	for i, sb := range all {
		egress := cnm.EgressOf(v, sb)
		if held(v, sb) && time.Since(sb.Created) > startTime {
			found[i] = []string{fmt.Sprintf("container %q: egress policies may select it and its link to %s is not known, so new containers there reach nothing; "+
				"give the daemon Docker's API socket, or remove the container", sb.Called(), cnm.GatewayNetwork)}
		} else if len(egress.Policies) > 0 || egress.List != nil {
			found[i] = f.problems(ctx, v, sb, egress)
			// Run concurrently, because each check may wait for a DNS probe.
			group.Go(func() { found[i] = append(found[i], f.describeDNSBypass(ctx, v, sb, egress)...) })
		}
	}

	group.Wait()
	return slices.Concat(found...)
}

// problems returns a message for each reason why one container's traffic cannot be filtered. It reads the container's
// interfaces from the kernel only if the records show no reason.
func (f *Feature) problems(ctx context.Context, v *cnm.View, sb *cnm.Sandbox, c cnm.Confinement) []string {
	out, err := f.unfiltered(v, sb, c)
	if err != nil {
		out = []string{err.Error()}
	}
	if len(out) == 0 {
		out = f.describeForeignInterfaces(ctx, v, sb)
	}
	for i := range out {
		out[i] = describe(sb, c, out[i])
	}
	return out
}

func describe(sb *cnm.Sandbox, c cnm.Confinement, problem string) string {
	if len(c.Policies) == 0 {
		return fmt.Sprintf("container %q: it has an allow-list, but %s", sb.Called(), problem)
	}
	return fmt.Sprintf("container %q: egress policy %q selects it, but %s", sb.Called(), c.Policies[0].Title(), problem)
}

// unfiltered returns a message for each reason why a container's egress policies cannot be enforced. It checks for too
// many policies, and for interfaces that bypass the host's bridges. It does not read the kernel's state.
func (f *Feature) unfiltered(v *cnm.View, sb *cnm.Sandbox, c cnm.Confinement) (out []string, _ error) {
	if len(c.Policies) > netstate.MostPolicies {
		out = append(out, fmt.Sprintf("so do %d more, and the limit is %d; list several destinations in one policy", len(c.Policies)-1, netstate.MostPolicies))
	}
	if len(c.Policies) == 0 && sb.Namespace.Kind == cnm.Awaited {
		return nil, nil // it has no links yet; the change that supplies its namespace is checked again
	}

	ports, unbridged, err := f.ports(v, sb)
	if c.List != nil { // for policies by label, package policy checks this
		out = append(out, describeUnchecked(ports)...)
	}
	for _, ep := range unbridged {
		n := v.Network(ep.NetworkID)
		out = append(out, fmt.Sprintf("its link to network %q of driver %q passes no bridge of the host and cannot be filtered; use bridge or overlay networks only", n.Name, n.Driver))
	}
	return out, err
}

// describeForeignInterfaces returns a message for each interface that another program has added to a container. Egress
// policies cannot filter traffic on such interfaces.
func (f *Feature) describeForeignInterfaces(ctx context.Context, v *cnm.View, sb *cnm.Sandbox) (out []string) {
	path, members := sb.NamespacePath(), v.Members(sb.ID)
	if path == "" || slices.ContainsFunc(members, labelled(cnm.LabelsPending)) { // the runtime has not reported it yet
		return nil
	}
	if sb.Runtime.Namespace == "" && lacksGateway(sb, members) {
		return []string{"the daemon cannot find its link to " + cnm.GatewayNetwork + "; give the daemon Docker's API socket and mount namespace"}
	}

	ports, _, _ := f.ports(v, sb) // on error, the interface is reported as foreign
	if sb.Tap != nil {            // what the guest sends leaves through the ports
		return f.describeExits(ctx, path, ports, netstate.GuestLink)
	}
	return f.describeExits(ctx, path, ports)
}

// describeExits returns a message for each interface that leads out of a namespace, other than through the given ports.
// It ignores the interfaces with the given names.
func (f *Feature) describeExits(ctx context.Context, namespace string, ports []port, ignored ...string) (out []string) {
	exits, err := f.Links.Exits(ctx, namespace) // maps each interface to its veth peer on the host
	if err != nil {
		return nil // the container has exited or not started
	}

	filtered := make(map[string]bool)
	for _, p := range ports {
		filtered[p.link] = true
	}

	for _, name := range slices.Sorted(maps.Keys(exits)) {
		if !filtered[exits[name]] && !slices.Contains(ignored, name) {
			out = append(out, fmt.Sprintf("its interface %q belongs to another program's network and cannot be filtered; disconnect it from that network", name))
		}
	}
	return out
}

// describeDNSBypass checks whether a container's DNS queries bypass the daemon, in which case its egress policies
// cannot work as written. It returns a description of the problem, or nil.
func (f *Feature) describeDNSBypass(ctx context.Context, v *cnm.View, sb *cnm.Sandbox, c cnm.Confinement) []string {
	const advice = "; with Docker 28 or later, restart it; otherwise run dnet setup docker --restart, and start it again without --dns"
	allowsNames := slices.ContainsFunc(append(c.ListPolicies(), c.Policies...), func(p cnm.EgressPolicy) bool { return len(newIndex(p.Egress, false).names) > 0 })
	members := v.Members(sb.ID)

	if sb.Namespace.Kind != cnm.Handover { // not a Docker container
		usesDNS := func(ep *cnm.Endpoint) bool { return !ep.DisableResolution }
		if allowsNames && !slices.ContainsFunc(members, usesDNS) {
			return []string{describe(sb, c, "it has no embedded DNS server, so allowed names open nothing; enable DNS for it, or allow subnets")}
		}
		return nil
	}

	if sb.NamespacePath() == "" || slices.ContainsFunc(members, labelled(cnm.LabelsPending)) {
		return nil // Docker has not reported the container yet
	}

	// Send a probe query to Docker's resolver, because Docker's API does not say which upstream servers that resolver
	// uses.
	conn, err := f.Container.Dial(ctx, sb.NamespacePath(), "udp", dockerResolver)
	if err != nil {
		return nil // the container has exited
	}
	defer conn.Close() //nolint:errcheck // only a probe

	hasExternalNetwork := slices.ContainsFunc(members, func(ep *cnm.Endpoint) bool {
		n := v.Network(ep.NetworkID)
		return n != nil && !n.Internal
	})
	switch reachesDaemon, err := resolver.Probe(ctx, conn); {
	case !reachesDaemon && err == nil: // another server has answered
		return []string{describe(sb, c, "Docker forwards its DNS queries to another server than the daemon, so every name resolves and none opens an address"+advice)}
	case !reachesDaemon && allowsNames && hasExternalNetwork:
		// The probe has failed. That would be normal if the container had only internal networks.
		return []string{describe(sb, c, "its DNS queries do not reach the daemon, so allowed names open nothing"+advice)}
	}
	return nil
}

func labelled(value string) func(*cnm.Endpoint) bool {
	return func(ep *cnm.Endpoint) bool { return ep.Labels[cnm.LabelRuntimeLabels] == value }
}

// lacksGateway reports whether a Docker container needs a port on Docker's gateway bridge and the daemon has not found
// that port.
func lacksGateway(sb *cnm.Sandbox, members []*cnm.Endpoint) bool {
	return sb.Namespace.Kind == cnm.Handover && sb.Runtime.Uplink.Gateway == "" &&
		slices.ContainsFunc(members, func(ep *cnm.Endpoint) bool { return ep.SeeksGateway }) &&
		!slices.ContainsFunc(members, func(ep *cnm.Endpoint) bool { return ep.Gateway4.IsValid() || ep.Gateway6.IsValid() })
}

// wantedHold returns the firewall state that blocks unknown ports on Docker's gateway bridge, or nil if none is needed.
// It is needed while Docker starts a container under an enforced egress policy. Docker adds the container's gateway port
// after its last plugin call, so the container could otherwise send through that port before the daemon has found it.
func wantedHold(v *cnm.View) *netstate.Hold {
	hold, wanted := &netstate.Hold{Bridge: cnm.GatewayNetwork}, false
	for _, sb := range v.Sandboxes() {
		if sb.Namespace.Kind != cnm.Handover {
			continue
		}
		if gateway := sb.Runtime.Uplink.Gateway; gateway != "" {
			hold.Known = append(hold.Known, gateway)
		}
		wanted = wanted || held(v, sb)
	}
	if !wanted {
		return nil
	}
	return hold
}

// held reports whether sb is a starting Docker container that must be kept from sending. That is the case if enforced
// egress policies select the container, and its port on Docker's gateway bridge is not known yet.
func held(v *cnm.View, sb *cnm.Sandbox) bool {
	members := v.Members(sb.ID)
	undescribed := slices.ContainsFunc(members, labelled(cnm.LabelsPending)) || slices.ContainsFunc(members, labelled(cnm.LabelsUnavailable))
	if !undescribed || !lacksGateway(sb, members) {
		return false
	}
	c := cnm.EgressOf(v, sb)
	return c.Selected() && !c.Audit
}

// handsOver reports whether a change affects a Docker container, that is, a sandbox of the kind cnm.Handover.
func handsOver(v *cnm.View, c *cnm.Change) bool {
	handover := func(sb *cnm.Sandbox) bool { return sb != nil && sb.Namespace.Kind == cnm.Handover }
	return slices.ContainsFunc(c.Sandboxes, func(p cnm.Pair[cnm.Sandbox]) bool { return handover(p.Was) }) ||
		slices.ContainsFunc(c.SandboxIDs(), func(id string) bool { return handover(v.Sandbox(id)) })
}
