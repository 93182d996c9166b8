package why

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
)

// nameLookup resolves the source and the destination that the user has given, and sets the packet's addresses.
type nameLookup struct{ state }

// resolveSource resolves the source given by the user, and makes it the packet's sender. If the source is a container
// on another host, the result is that container, and the caller must have its host do the trace. Otherwise the result's
// isRemote is false.
func (l nameLookup) resolveSource(ctx context.Context, from string) (container, error) {
	if from == diag.PlaceHost || from == diag.PlaceOutside {
		l.packet.from = from
		return container{}, nil
	}
	if address, err := netip.ParseAddr(from); err == nil {
		return l.resolveSourceAddress(address.Unmap().WithZone("")), nil
	}

	source, err := l.chooseContainer(ctx, from)
	if err != nil || source.isRemote() {
		return source, err
	}

	l.packet.from = placeContainer
	l.packet.container = source.sandbox
	if l.packet.container.Namespace.Kind == cnm.HostNamespace {
		// A container with host networking sends as a host process does.
		l.packet.from = diag.PlaceHost
	}
	return source, nil
}

// resolveSourceAddress makes the owner of an address the packet's sender: a local container, this host, or else an
// outside machine. If a container on another host has the address, it returns that container, and otherwise the zero
// container.
func (l nameLookup) resolveSourceAddress(address netip.Addr) (remote container) {
	l.packet.source = address
	switch ep := l.Holder(address); {
	case ep != nil:
		l.packet.from = placeContainer
		l.packet.container = l.Sandboxes[ep.SandboxID]
	case l.Machine.Host.Local(address):
		l.packet.from = diag.PlaceHost
	default:
		l.packet.from = diag.PlaceOutside
		if n, found := l.networkContaining(address); found && isDnetOverlay(n) {
			// No outside machine has an overlay's address.
			remote, _ = l.containerAt(address)
		}
	}
	return remote
}

// chooseContainer returns the container that a name means. Among the replicas of a Compose service it prefers one on
// this host, or else one whose host is up, and adds a step that names its choice. Any other ambiguity is an error.
func (l nameLookup) chooseContainer(ctx context.Context, name string) (container, error) {
	matches := l.findContainers(name)
	if len(matches) == 0 {
		return container{}, l.notFoundError(ctx, name)
	}

	var candidates []container
	for _, c := range matches {
		if !c.isRemote() {
			candidates = append(candidates, c)
		}
	}
	if len(candidates) == 0 {
		candidates = matches
	}

	first := candidates[0]
	unrelated := func(c container) bool {
		return c.service == "" || c.service != first.service || c.project != first.project
	}

	switch {
	case len(projectsOf(candidates)) > 1:
		cause := fmt.Errorf("container %q: belongs to several projects: %s; name one container",
			name, l.describeAll(candidates))
		return first, cnm.E("", cnm.Invalid, cause)
	case slices.ContainsFunc(candidates[1:], unrelated):
		cause := fmt.Errorf("container %q: matches %s; name one container, or use a longer ID prefix",
			name, l.describeAll(candidates))
		return first, cnm.E("", cnm.Invalid, cause)
	}

	chosen := l.firstOnLiveHost(candidates)
	l.trace.otherReplicas = replicasOnOtherHosts(chosen, matches)
	if len(matches) > 1 {
		what := fmt.Sprintf("%d containers have it: %s; the trace is for %s",
			len(matches), l.describeAll(matches), l.describeContainer(chosen))
		l.trace.note(fmt.Sprintf("name %q", name), what)
	}
	return chosen, nil
}

// firstOnLiveHost returns the first candidate whose host is not known to be down, or else the first of all.
func (l nameLookup) firstOnLiveHost(candidates []container) container {
	state := diag.ClusterStateOf(l.options.Engine)
	for _, c := range candidates {
		if !state.Peer(c.host).Down() {
			return c
		}
	}
	return candidates[0]
}

// applyHostAccess handles a traced packet that the host sends to a network with host access enabled. The host reaches
// such a network through a dedicated sandbox, so applyHostAccess makes that sandbox the packet's sender for the rest of
// the trace.
func (l nameLookup) applyHostAccess(to string) {
	if l.packet.from != diag.PlaceHost || to == diag.PlaceHost {
		return
	}

	i := slices.IndexFunc(l.Records.Sandboxes, func(sb *cnm.Sandbox) bool { return sb.Access.Kind == cnm.AccessHost })
	if i < 0 {
		return
	}
	sb := l.Records.Sandboxes[i]
	if !l.isOnNetworksOf(sb, to) {
		return
	}

	what := fmt.Sprintf("the network has host access: the host's connections enter it through sandbox %q, "+
		"with that sandbox's address", sb.ContainerID)
	l.trace.translate(diag.PlaceHost, what)
	l.packet.from = placeContainer
	l.packet.container = sb
	l.packet.source = netip.Addr{} // the walk fills in the sandbox's address
}

// isOnNetworksOf reports whether a destination, given as an address or a name, is on one of the sandbox's networks.
func (l nameLookup) isOnNetworksOf(sb *cnm.Sandbox, to string) bool {
	if address, err := netip.ParseAddr(strings.Trim(to, "[]")); err == nil {
		return l.inNetworksOf(sb, address.Unmap())
	}
	answer, err := l.options.Engine.Resolve(sb.ID, to)
	return err == nil && answer.Known
}

// resolveDestination resolves the destination given by the user, and sets the packet's destination address. If the name
// does not resolve, it adds a step that says so and returns false.
func (l nameLookup) resolveDestination(ctx context.Context, to string) (resolved bool, err error) {
	if to == diag.PlaceOutside || to == "" {
		return false, cnm.E("", cnm.Invalid, errors.New(`destination: want a name, "host" or an address`))
	}
	if address, err := netip.ParseAddr(strings.Trim(to, "[]")); err == nil {
		l.packet.destination = address.Unmap().WithZone("")
		return l.checkSameFamily(), nil
	}

	if to == diag.PlaceHost {
		return l.resolveHost(), nil
	}
	if l.packet.from == placeContainer {
		return l.resolveName(ctx, to)
	}

	return l.resolveLocalContainer(ctx, to)
}

// resolveLocalContainer sets the packet's destination to an address of the local container named "to". It is for the
// host and outside senders, which have no DNS for containers. If no address is usable, it records a drop and returns
// false.
func (l nameLookup) resolveLocalContainer(ctx context.Context, to string) (resolved bool, err error) {
	c, err := l.chooseContainer(ctx, to)
	if err != nil {
		return false, err
	}
	if c.isRemote() {
		cause := fmt.Errorf("container %s: not on this host; run dnet why there, or give its address",
			l.describeContainer(c))
		return false, cnm.E("", cnm.NotFound, cause)
	}

	sb := c.sandbox
	if sb.Namespace.Kind == cnm.HostNamespace {
		return l.resolveHost(), nil
	}

	for _, ep := range l.usableEndpoints(sb) {
		for _, prefix := range diag.AddressesOf(ep) {
			if !prefix.Addr().IsLinkLocalUnicast() && l.packet.matchesFamily(prefix.Addr()) {
				l.packet.destination = prefix.Addr()
				what := fmt.Sprintf("container %q has the address %s on network %q",
					sb.Called(), l.packet.destination, l.NetworkName(ep.NetworkID))
				l.trace.note(l.packet.describeSender(), what)
				return true, nil
			}
		}
	}

	what := fmt.Sprintf("container %q has no usable address", sb.Called())
	l.trace.drop(l.packet.describeSender(), what, "connect it to a network: "+connectCommand("NETWORK", sb.Called()))
	return false, nil
}

// checkSameFamily reports whether the packet's source and destination are in one IP family, and records a drop if not.
func (l nameLookup) checkSameFamily() bool {
	if l.packet.matchesFamily(l.packet.destination) {
		return true
	}
	what := fmt.Sprintf("%s and %s are in different IP families", l.packet.source, l.packet.destination)
	l.trace.drop(l.packet.describeSender(), what, "use a destination in the source's IP family")
	return false
}

// resolveHost sets the packet's destination to the address at which the sender reaches the host. If there is no such
// address, it records a drop and returns false.
func (l nameLookup) resolveHost() bool {
	ipv6 := l.packet.source.Is6()
	switch l.packet.from {
	case diag.PlaceHost:
		l.packet.destination = netip.AddrFrom4([4]byte{127, 0, 0, 1})
		if ipv6 {
			l.packet.destination = netip.IPv6Loopback()
		}
		return true
	case diag.PlaceOutside:
		l.packet.destination = l.HostAddress(anyExternalLink, ipv6)
		if !l.packet.destination.IsValid() {
			// The host has only the other family. That suits a client without a given address; for any other client,
			// checkSameFamily reports the mismatch.
			l.packet.destination = l.HostAddress(anyExternalLink, !ipv6)
		}
	default:
		l.packet.destination = l.hostAddressFor(l.packet.container)
	}

	if !l.packet.destination.IsValid() {
		l.trace.drop(l.packet.describeSender(),
			"the host has no address on the container's networks, and no other network routes to it",
			l.packet.adviseRoutedNetwork())
		return false
	}
	return l.checkSameFamily()
}

// hostAddressFor returns the address that a container should use to reach the host, or the zero Addr. It tries in turn
// the container's gateways, the host's address on the runtime's own bridge, and the host's address on one of the
// container's networks.
func (l nameLookup) hostAddressFor(sb *cnm.Sandbox) netip.Addr {
	for _, ep := range l.Members[sb.ID] {
		for _, gateway := range []netip.Addr{ep.Gateway4, ep.Gateway6} {
			if gateway.IsValid() && l.packet.matchesFamily(gateway) && l.Machine.Host.Local(gateway) {
				return gateway
			}
		}
	}

	for _, containerAddress := range sb.Runtime.Uplink.Addresses() {
		if route, found := l.Machine.Host.Way(containerAddress); found && l.packet.matchesFamily(containerAddress) {
			return l.HostAddress(route.Link, containerAddress.Is6())
		}
	}

	for _, ep := range l.Members[sb.ID] {
		for _, containerAddress := range diag.AddressesOf(ep) {
			link := l.bridgeOf(ep)
			if n := l.Networks[ep.NetworkID]; n != nil && link == "" {
				link = l.shimOf(n) // the host's own link on a macvlan or ipvlan network
			}
			// Without a bridge or a shim, link is empty, and HostAddress searches the host's external links.
			address := l.HostAddress(link, containerAddress.Addr().Is6())
			if address.IsValid() && l.packet.matchesFamily(address) {
				return address
			}
		}
	}
	return netip.Addr{}
}
