package why

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
)

// fastPathCheck finds out whether a connection's later packets take the eBPF fast path or the flow cache.
type fastPathCheck struct{ state }

// bridgeCrossing describes a packet that crosses a bridge, from a container to another container or to a tunnel.
type bridgeCrossing struct {
	from                *cnm.Endpoint
	source, destination netip.Addr
	// step is the index in trace.steps at which to insert the note on the fast path.
	step int
}

// noteBridgedPath adds a step that says whether the later packets of a flow that crosses a bridge take the eBPF fast
// path on this host, and if not, why.
func (fp fastPathCheck) noteBridgedPath(ctx context.Context, o diag.Options) {
	crossing := fp.trace.bridgeCrossing
	if crossing == nil || !fp.trace.outcome.passes() || !fp.packet.isTCPOrUDP() {
		return
	}

	what := "after the handshake, the connection takes the fast path on this host, past the bridge and the firewall"
	if fp.packet.protocol == netstate.UDP {
		what = "the flow takes the fast path on this host; one datagram a second passes the bridge and the firewall"
	}

	if err := fp.whyCrossingIsSlow(ctx, o.Engine, *crossing); err != nil {
		what = "all packets take the full path on this host, through the bridge and the firewall: " + err.Error()
	} else {
		what += fp.describeTunnelCache(o.Engine, *crossing)
	}

	where := fp.describeNetwork(crossing.from.NetworkID)
	fp.trace.steps = slices.Insert(fp.trace.steps, crossing.step, httpapi.Step{Where: where, What: what})
}

// whyCrossingIsSlow is whyNoFastPath for the installed fast paths. A failure to read them is returned as the reason.
func (fp fastPathCheck) whyCrossingIsSlow(ctx context.Context, e *engine.Engine, crossing bridgeCrossing) error {
	fastPaths, err := e.FastPaths(ctx)
	if err != nil {
		return err
	}
	return fp.whyNoFastPath(crossing, fastPaths)
}

// noteRoutedPath adds a step if a connection between a container and an outside machine takes the fast path after its
// first packet. If the "flowcache" setting is on, the step describes the flow cache instead.
func (fp fastPathCheck) noteRoutedPath(ctx context.Context, e *engine.Engine) {
	if !fp.trace.outcome.passes() {
		return
	}

	toContainerOrService := fp.trace.receiver != nil || fp.packet.isForServicePort()
	routedOnward := fp.packet.outLinkBeforeDNAT != "" // neither bridged nor addressed to the host
	toOutside := !toContainerOrService && fp.trace.remote == nil && routedOnward

	var externalLink string
	var containerIP netip.Addr
	switch {
	case fp.packet.from == diag.PlaceOutside && toContainerOrService:
		externalLink = fp.resolveInLink(fp.packet.inLink)
		containerIP = fp.packet.destination
	case fp.packet.from == placeContainer && toOutside:
		externalLink = fp.packet.outLinkBeforeDNAT
		containerIP = fp.packet.sourceBeforeSNAT
	default:
		return
	}

	if e.Config.FlowCache {
		fp.noteFlowCache(ctx, e, externalLink, containerIP)
	} else if fp.skipsBridge(ctx, e, containerIP) {
		const what = "later packets take the fast path past the bridge; conntrack and the IP firewall see them all"
		fp.trace.noteBeforeLastStep(diag.PlaceHost, what)
	}
}

// skipsBridge reports whether the flow takes the fast path between a container's port and its gateway.
func (fp fastPathCheck) skipsBridge(ctx context.Context, e *engine.Engine, containerIP netip.Addr) bool {
	ep := fp.Holder(containerIP)
	if ep == nil || !fp.packet.isTCPOrUDP() {
		return false
	}
	fastPaths, err := e.FastPaths(ctx)
	if err != nil {
		return false
	}

	bridge := fastPaths[fp.bridgeOf(ep)]
	bridgeIsFast := bridge.Direct && !bridge.Damaged // Direct lets frames skip the bridge's transmit queue
	return bridgeIsFast && fp.whyEndpointIsSlow("the container", fastPaths, ep, containerIP) == nil
}

// whyNoFastPath returns an error that says why a packet cannot take the eBPF fast path, or nil if it can. The bridge,
// the sender, and the receiver or else the tunnel must each have a fast path. fastPaths is keyed by link name.
func (fp fastPathCheck) whyNoFastPath(crossing bridgeCrossing, fastPaths map[string]netstate.FastPath) error {
	// A bridge's fast path lists the wildcard address of each IP family that it serves.
	wildcard := netip.IPv6Unspecified()
	if crossing.destination.Is4() {
		wildcard = netip.IPv4Unspecified()
	}

	n := fp.Networks[crossing.from.NetworkID]
	if err := fp.whyLinkIsSlow("the network", fastPaths, fp.bridgeOf(crossing.from), wildcard, n.Owner()); err != nil {
		return err
	}
	if err := fp.whyEndpointIsSlow("the sender", fastPaths, crossing.from, crossing.source); err != nil {
		return err
	}

	if receiver := fp.Holder(crossing.destination); receiver != nil && receiver.NetworkID == n.ID {
		return fp.whyEndpointIsSlow("the receiver", fastPaths, receiver, crossing.destination)
	}

	// The receiver is not on this bridge, so the packet takes the network's tunnel, if there is one.
	for _, part := range fp.Records.Parts(n.Owner()) {
		if i := slices.IndexFunc(part.Links, func(l netstate.Link) bool { return l.Kind == netstate.VXLAN }); i >= 0 {
			return fp.whyLinkIsSlow("the tunnel", fastPaths, part.Links[i].Name, netip.Addr{})
		}
	}
	return nil
}

// whyEndpointIsSlow returns the reason why an endpoint's packets with the given address cannot take the fast path, or
// nil if they can. who names the endpoint in the reason, such as "the sender".
func (fp fastPathCheck) whyEndpointIsSlow(
	who string, fastPaths map[string]netstate.FastPath, ep *cnm.Endpoint, address netip.Addr,
) error {
	sb := fp.Sandboxes[ep.SandboxID]
	if cnm.WantsFullPath(ep, nil) { // the endpoint's own labels, without the container's
		return fmt.Errorf("%s has the label %s, which CNI sets unless the plugin has the capability bandwidth",
			who, cnm.LabelFullPath)
	}
	if cnm.WantsFullPath(ep, sb) {
		return fmt.Errorf("%s has the label %s", who, cnm.LabelFullPath)
	}

	link := fp.PortOf(ep).Name
	_, installed := fastPaths[link]
	if !installed && sb != nil && isAccessSandbox(sb) {
		return fmt.Errorf("%s is the sandbox of host access or a peer, whose rules need the firewall", who)
	}
	return fp.whyLinkIsSlow(who, fastPaths, link, address, ep.Owner())
}

// whyLinkIsSlow returns the reason why a link's eBPF fast path does not handle packets for an address, or nil if it
// does. For a tunnel link, pass the zero Addr. who names the link's user in the reason, such as "the sender". owners
// identify the network or endpoint whose desired state may explain a missing fast path.
func (fp fastPathCheck) whyLinkIsSlow(
	who string, fastPaths map[string]netstate.FastPath, link string, address netip.Addr, owners ...string,
) error {
	path, installed := fastPaths[link]
	switch {
	case path.Blocked:
		return fmt.Errorf("another program has put a qdisc on %q", link)
	case path.Damaged:
		return fmt.Errorf("the fast path of %q is incomplete; run dnet repair", link)
	case path.TCPOnly && fp.packet.protocol == netstate.UDP:
		return fmt.Errorf("a policy selects %s, and checks all UDP", who)
	case installed && (!address.IsValid() || slices.Contains(path.Addresses, address)):
		return nil
	}

	// The link has no fast path for the address. Look for the reason in the desired state.
	forbidsFastPath := func(rule netstate.Intent) bool { return rule.Clearance() == netstate.ClearNothing }
	for _, owner := range owners {
		for _, part := range fp.Records.Parts(owner) {
			if i := slices.IndexFunc(part.Intents, forbidsFastPath); i >= 0 {
				return fmt.Errorf("%s has the rule %q", who, part.Intents[i])
			}
		}
		if !installed && fp.wantsFastPath(owner) {
			return fmt.Errorf("the fast path of %q was removed; run dnet repair", link)
		}
	}
	return fmt.Errorf("%s has none for this address; it needs source checks, and NAT or an internal network", who)
}

// wantsFastPath reports whether the desired state of a network or endpoint has a fast path, firewall rules aside.
func (fp fastPathCheck) wantsFastPath(owner string) bool {
	ignoreRules := func(string) netstate.Clearance { return netstate.ClearAll }
	return len(netstate.FastPaths(fp.Records.Parts(owner), ignoreRules)) > 0
}
