package doctor

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

// This file tests outbound connectivity with DNS queries. The host's name server is the target, because it is the only machine outside
// the cluster that is known to expect packets from this host. If it answers the host but not a container, the fault is in the container's
// path through the host.

const (
	// perExit and maxExits limit the outbound test to perExit containers in each of maxExits groups; see sampleExits.
	perExit, maxExits = 4, 16
	fixDefaultRoute   = "if the host should reach the outside, restore its default route: ip route add default via GATEWAY"
)

// hasDefaultRoute reports whether the host has an IPv4 default route, in any routing table. An IPv6 default route
// counts only if the host's own address is not IPv4.
func (x *examination) hasDefaultRoute() bool {
	const ipv4, ipv6 = false, true
	if x.DefaultLink(ipv4) != "" || x.options.RoutesAnywhere() {
		return true
	}
	return x.DefaultLink(ipv6) != "" && !x.underlay.defaultSource.Is4()
}

// sampleExits groups the containers by their exit: the network or bridge through which they reach the destination. It returns up to
// perExit containers of each group.
func (x *examination) sampleExits(to netip.Addr) (out [][]*cnm.Sandbox) {
	var exits []string
	for _, sb := range x.Records.Sandboxes {
		exit := why.ExitOf(x.Scene, x.options, sb, to)
		switch i := slices.Index(exits, exit); {
		case exit != "" && i < 0:
			exits, out = append(exits, exit), append(out, []*cnm.Sandbox{sb})
		case i >= 0 && len(out[i]) < perExit:
			out[i] = append(out[i], sb)
		}
	}
	return out
}

// checkOutbound tests the host's gateway, and queries the host's name server from containers.
func (x *examination) checkOutbound(ctx context.Context, e *engine.Engine) (out []complaint) {
	server := diag.FirstAnswering(ctx, e, x.OutsideServers(x.options))
	exits := x.sampleExits(cmp.Or(server, diag.Anywhere()))
	if len(exits) == 0 {
		return nil
	}
	if found := why.SilentGateway(x.Scene, x.options); found.What != "" {
		out = append(out, warn(found.Fix, "containers do not reach the outside: %s", found.What))
	}
	if len(exits) > maxExits {
		exits, out = exits[:maxExits], append(out, unchecked("outbound connectivity of %d further networks", len(exits)-maxExits))
	}
	found := make([][]complaint, len(exits))
	var group sync.WaitGroup
	for i, containers := range exits {
		group.Go(func() {
			for j := 0; j < len(containers) && found[i] == nil; j++ {
				found[i] = x.tryOutbound(ctx, containers[j], server)
			}
		})
	}
	group.Wait()
	if out = append(out, slices.Concat(found...)...); len(out) == 0 {
		out = x.checkChosenServers(ctx, e)
	}
	if !server.IsValid() {
		out = append(out, unchecked("no name server on another machine answers the host, so containers have sent no packet"))
	}
	return out
}

// tryOutbound reports the first obstacle to a container's outbound traffic: a broken bridge, stale name servers in
// Docker, or a lost DNS query to server. server is a name server that answers the host; if it is zero, that last test
// is skipped.
func (x *examination) tryOutbound(ctx context.Context, sb *cnm.Sandbox, server netip.Addr) []complaint {
	// Without a server, check the path to an arbitrary address that only the default route covers.
	if obstacle := why.BrokenBridge(x.Scene, sb, cmp.Or(server, diag.Anywhere())); obstacle.What != "" {
		return []complaint{warn(obstacle.Fix, "container %q has no outbound connectivity: %s", sb.Called(), obstacle.What)}
	}
	if isDocker := sb.Namespace.Kind == cnm.Handover; isDocker {
		if obstacle := x.options.StaleServers(ctx, sb, survey.ClientIn(sb.NamespacePath()).ResolvConf); obstacle.What != "" {
			return []complaint{warn(obstacle.Fix, "container %q: %s", sb.Called(), obstacle.What)}
		}
	}

	if !server.IsValid() {
		return nil
	}
	cause, harmless := why.LostQuery(ctx, x.Scene, x.options, sb, server)
	if cause.What == "" {
		return nil
	}

	report := warn
	if harmless { // the container may be on another segment than the host, as on a macvlan network
		report = inform
	}
	return []complaint{report(cause.Fix, "the name server %s answers the host, but not container %q: %s", server, sb.Called(), cause.What)}
}

// checkDefaultRoute reports that the host has no default route, although its containers have one. A site may be offline on purpose, so
// this is a warning only if all other hosts have a default route.
func (x *examination) checkDefaultRoute() []complaint {
	if x.options.Engine == nil || x.hasDefaultRoute() || len(x.sampleExits(diag.Anywhere())) == 0 {
		return nil
	}
	const message = "the host has no default route, so its containers reach only the networks that it has a route to"
	if len(x.cluster.Peers) == 0 || slices.ContainsFunc(x.cluster.Peers, func(p agent.Peer) bool { return !x.cluster.inquiries[p.ID].Routed }) {
		return []complaint{inform(fixDefaultRoute, message)}
	}
	return []complaint{warn(fixDefaultRoute, message+"; all other hosts have one")}
}
