package why

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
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

// noteBridgedPath adds a step that says whether the flow's later packets take the eBPF fast path on this host.
func (fp fastPathCheck) noteBridgedPath(ctx context.Context, o diag.Options) {
	if fp.trace.bridgeCrossing == nil || !fp.trace.outcome.passes() ||
		(fp.packet.protocol != netstate.TCP && fp.packet.protocol != netstate.UDP) {
		return
	}

	what := "after the handshake, the connection takes the fast path on this host, past the bridge and the firewall"
	if fp.packet.protocol == netstate.UDP {
		what = "the flow takes the fast path on this host; one datagram a second passes the bridge and the firewall"
	}

	fast, err := o.Engine.Inside().FastPaths(ctx)
	if err == nil {
		err = fp.whyNoFastPath(*fp.trace.bridgeCrossing, fast)
	}
	if err != nil {
		what = "all packets take the full path on this host, through the bridge and the firewall: " + err.Error()
	} else {
		what += fp.describeTunnelCache(o.Engine.Inside(), *fp.trace.bridgeCrossing)
	}

	where := fp.describeNetwork(fp.trace.bridgeCrossing.from.NetworkID)
	fp.trace.steps = slices.Insert(fp.trace.steps, fp.trace.bridgeCrossing.step, httpapi.Step{Where: where, What: what})
}

// noteRoutedPath adds a step if a connection between a container and an uplink takes the fast path after its first
// packet. If the "flowcache" setting is on, the step describes the flow cache instead.
func (fp fastPathCheck) noteRoutedPath(ctx context.Context, e engine.Inside) {
	var uplink string
	container := fp.packet.destination
	switch {
	case !fp.trace.outcome.passes():
		return
	case fp.packet.from == diag.PlaceOutside && (fp.trace.receiver != nil || fp.packet.servicePacket != nil):
		uplink = fp.chainPacket(fp.packet.inLink, "").In
	case fp.packet.from == placeContainer && fp.trace.receiver == nil && fp.packet.servicePacket == nil &&
		fp.trace.remote == nil &&
		fp.packet.outLinkBeforeDNAT != "":
		uplink = fp.packet.outLinkBeforeDNAT
		container = fp.packet.sourceBeforeSNAT
	default:
		return
	}

	if e.Config.FlowCache {
		fp.noteFlowCache(ctx, e, uplink, container)
	} else if fp.skipsBridge(ctx, e, container) {
		const what = "later packets take the fast path past the bridge; conntrack and the IP firewall see them all"
		fp.trace.steps = slices.Insert(fp.trace.steps, max(len(fp.trace.steps)-1, 0),
			httpapi.Step{Where: diag.PlaceHost, What: what})
	}
}

// skipsBridge reports whether the flow takes the fast path between a container's port and its gateway.
func (fp fastPathCheck) skipsBridge(ctx context.Context, e engine.Inside, container netip.Addr) bool {
	ep := fp.Holder(container)
	if ep == nil || (fp.packet.protocol != netstate.TCP && fp.packet.protocol != netstate.UDP) {
		return false
	}
	fast, err := e.FastPaths(ctx)
	gateway := fast[fp.bridgeOf(ep)]
	return err == nil && gateway.Direct && !gateway.Damaged &&
		fp.whyEndpointIsSlow("the container", fast, ep, container) == nil
}

// whyNoFastPath returns an error that says why a packet cannot take the eBPF fast path, or nil if it can.
func (fp fastPathCheck) whyNoFastPath(c bridgeCrossing, fast map[string]netstate.FastPath) error {
	family := netip.IPv6Unspecified()
	if c.destination.Is4() {
		family = netip.IPv4Unspecified()
	}

	n := fp.Networks[c.from.NetworkID]
	if err := fp.whyLinkIsSlow("the network", fast, fp.bridgeOf(c.from), family, n.Owner()); err != nil {
		return err
	}
	if err := fp.whyEndpointIsSlow("the sender", fast, c.from, c.source); err != nil {
		return err
	}

	if to := fp.Holder(c.destination); to != nil && to.NetworkID == n.ID {
		return fp.whyEndpointIsSlow("the receiver", fast, to, c.destination)
	}

	for _, p := range fp.Records.Parts(n.Owner()) {
		if i := slices.IndexFunc(p.Links, func(l netstate.Link) bool { return l.Kind == netstate.VXLAN }); i >= 0 {
			return fp.whyLinkIsSlow("the tunnel", fast, p.Links[i].Name, netip.Addr{})
		}
	}
	return nil
}

func (fp fastPathCheck) whyEndpointIsSlow(
	who string, fast map[string]netstate.FastPath, ep *cnm.Endpoint, address netip.Addr,
) error {
	if cnm.WantsFullPath(ep, nil) {
		return fmt.Errorf("%s has the label %s, which CNI sets unless the plugin has the capability bandwidth",
			who, cnm.LabelFullPath)
	}
	if cnm.WantsFullPath(ep, fp.Sandboxes[ep.SandboxID]) {
		return fmt.Errorf("%s has the label %s", who, cnm.LabelFullPath)
	}

	link := fp.PortOf(ep).Name
	_, there := fast[link]
	if !there && fp.Sandboxes[ep.SandboxID] != nil && fp.Sandboxes[ep.SandboxID].Access.Kind != "" {
		return fmt.Errorf("%s is the sandbox of host access or a peer, whose rules need the firewall", who)
	}
	return fp.whyLinkIsSlow(who, fast, link, address, ep.Owner())
}

// whyLinkIsSlow checks that a link's eBPF fast path handles packets for the given address. It returns nil if so, and
// otherwise an error that gives the reason. For a tunnel link, pass the zero Addr. The "who" parameter names the link's
// owner, such as a container, in error messages.
func (fp fastPathCheck) whyLinkIsSlow(
	who string, fast map[string]netstate.FastPath, link string, address netip.Addr, owners ...string,
) error {
	f, there := fast[link]
	switch {
	case f.Blocked:
		return fmt.Errorf("another program has put a qdisc on %q", link)
	case f.Damaged:
		return fmt.Errorf("the fast path of %q is incomplete; run dnet repair", link)
	case f.TCPOnly && fp.packet.protocol == netstate.UDP:
		return fmt.Errorf("a policy selects %s, and checks all UDP", who)
	case there && (!address.IsValid() || slices.Contains(f.Addresses, address)):
		return nil
	}

	for _, owner := range owners {
		for _, p := range fp.Records.Parts(owner) {
			i := slices.IndexFunc(p.Intents,
				func(i netstate.Intent) bool { return i.Clearance() == netstate.ClearNothing })
			if i >= 0 {
				return fmt.Errorf("%s has the rule %q", who, p.Intents[i])
			}
		}
		if !there &&
			len(netstate.FastPaths(fp.Records.Parts(owner),
				func(string) netstate.Clearance { return netstate.ClearAll })) > 0 {
			return fmt.Errorf("the fast path of %q was removed; run dnet repair", link)
		}
	}
	return fmt.Errorf("%s has none for this address; it needs source checks, and NAT or an internal network", who)
}
