package why

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"syscall"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// hostRoute returns the host's route for the packet. If the packet leaves the host, hostRoute asks the kernel, which
// also knows the routing rules, the other tables and the blackholes. checkKernelRoutes does the same for packets to
// containers.
func (w *walk) hostRoute() (survey.Route, bool) {
	route, found := w.Machine.Host.Way(w.packet.destination)
	_, managed := w.networkContaining(w.packet.destination)
	in, _ := w.Machine.Host.Link(w.packet.inLink)
	if managed || w.receiverOnRuntimeBridge() != nil || w.packet.from == diag.PlaceOutside || in.NoForwarding ||
		!w.packet.destination.IsGlobalUnicast() {
		return route, found
	}

	source := w.packet.source
	if w.packet.inLink == "" {
		source = netip.Addr{}
	}

	asked, err := survey.RouteOf(w.options.Engine.HostNamespace(), w.packet.inLink, source, w.packet.destination)
	if err == nil {
		return asked, asked.Link != ""
	}
	return route, found
}

func (w *walk) dropUnrouted() {
	what := fmt.Sprintf("it has no route to %s%s", w.packet.destination, w.describeMissingAddress())
	advice := w.packet.adviseHostRoutes()
	if _, inMain := w.Machine.Host.Way(w.packet.destination); inMain {
		what += ": a routing rule or a blackhole route discards the packet"
		advice = "check the host's rules and routes: ip rule; ip route show table all"
	}
	w.trace.drop(diag.PlaceHost, what, advice)
}

// checkRuntimeBridge reports whether the runtime's own bridge for a container, such as docker0, is up and has an
// address in the container's subnet. If not, it ends the trace. It returns true if sb is nil.
func (w *walk) checkRuntimeBridge(sb *cnm.Sandbox) bool {
	if sb == nil {
		return true
	}

	address := sb.Runtime.Uplink.IPv4
	if w.packet.destination.Is6() {
		address = sb.Runtime.Uplink.IPv6
	}

	if !address.IsValid() || slices.ContainsFunc(w.Machine.Host.Links, func(l survey.Link) bool {
		return l.Up && l.Kind == string(netstate.Bridge) && slices.ContainsFunc(l.Addresses, func(p netip.Prefix) bool {
			return p.Contains(address)
		})
	}) {
		return true
	}

	bridge := "Docker's bridge"
	if port, _ := w.Machine.Host.Link(sb.Runtime.Uplink.Gateway); port.Master != "" {
		bridge += fmt.Sprintf(" %q", port.Master)
	}

	what := fmt.Sprintf("%s is down or has lost its address, so there is no route to the container's address %s",
		bridge, address)
	w.trace.drop(diag.PlaceHost, what,
		"restart Docker, and keep network managers away from its bridges: systemctl restart docker")
	return false
}

// dropIfOnForeignBridge ends the trace if the packet is routed to another program's bridge whose subnet covers the
// destination, but nothing on that bridge answers for the address.
func (w *walk) dropIfOnForeignBridge(route survey.Route) bool {
	link, _ := w.Machine.Host.Link(route.Link)
	i := slices.IndexFunc(link.Addresses, func(p netip.Prefix) bool { return p.Contains(w.packet.destination) })
	known := w.Bridges[link.Name] != nil || link.Name == cnm.GatewayNetwork || link.Name == w.DefaultLink(false) ||
		w.receiverOnRuntimeBridge() != nil || w.Holder(w.packet.destination) != nil
	if link.Kind != string(netstate.Bridge) || i < 0 || known || w.packet.afterDNAT || w.SharedOnly {
		return false
	}

	mac, err := survey.Claimant(w.options.Engine.HostNamespace(), link.Name, link.Addresses[i].Addr(),
		w.packet.destination, nil, diag.ProbeTime)
	if err != nil || !mac.IsZero() {
		return false
	}

	what := fmt.Sprintf("its bridge %q has the subnet %s, and so takes the packet, but nothing there answers for %s",
		link.Name, link.Addresses[i].Masked(), w.packet.destination)
	w.trace.drop(diag.PlaceHost, what,
		"if that address is on another network, give the bridge another subnet; this lists Docker's: docker network ls")
	return true
}

// doubtReversePath adds a step if strict rp_filter would drop an outside client's packet. That happens if the packet
// arrives on the link with the destination address, while the route back to the client uses another link.
func (w *walk) doubtReversePath(back survey.Route) {
	link := diag.LinkWith(w.Machine.Host, w.packet.destination)
	if link == "" || link == "lo" || link == back.Link || !back.Gateway.Is4() {
		return
	}
	route, err := survey.RouteOf(w.options.Engine.HostNamespace(), link, w.packet.source, w.packet.destination)
	if errors.Is(err, syscall.EXDEV) || (err == nil && route.Link == "") {
		what := fmt.Sprintf("if it arrives on link %q, the strict rp_filter drops it, "+
			"because the route back to %s is on %q", link, w.packet.source, back.Link)
		w.trace.doubt(diag.PlaceHost, what,
			"allow asymmetric routes: sysctl -w "+shellcmd.Word("net/ipv4/conf/"+link+"/rp_filter=2"))
	}
}

// checkKernelRoutes reports whether the kernel routes the packet to the container that the trace has reached, and the
// replies to the container that sent it. The trace itself knows only the main routing table.
func (w *walk) checkKernelRoutes(ctx context.Context, e engine.Inside) bool {
	if len(w.trace.routesToCheck) == 0 {
		return true
	}
	all, err := w.Detours(ctx, e, w.trace.routesToCheck...)
	if err != nil {
		w.trace.doubt(diag.PlaceHost, err.Error(), adviceRetry)
	}
	for _, d := range all {
		w.trace.drop(diag.PlaceHost, d.String(), w.DetourAdvice(d))
	}
	return len(all) == 0
}
