package why

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

// Receive traces a packet that another host sends to this host, starting at its arrival here.
func Receive(ctx context.Context, o diag.Options, p diag.RemotePacket) diag.Arrival {
	forwarded := receiveForwarded(ctx, o, p)
	if forwarded.Refused || p.Ingress != "" {
		return forwarded
	}

	v := o.Engine.View()
	scene := diag.NewScene(o.Engine.Inside().Records(), nil, "")
	w := newWalk(scene, diag.Options{}, receivedPacket(p))
	w.remoteEndpoints = o.Engine.Inside().Elsewhere
	w.trace.steps = forwarded.Steps

	for _, ep := range v.EndpointsOf(p.Network) {
		if ep.SandboxID == "" || !diag.HasAddress(ep, p.Address) {
			continue
		}
		w.trace.receiver = v.Sandbox(ep.SandboxID)
		if p.Source.IsValid() && w.trace.receiver != nil &&
			!w.policies().checkIngress(ep, sender{address: p.Source, neighbour: true}) {
			return diag.Arrival{Steps: w.trace.steps, Refused: true, Next: w.trace.advice}
		}
	}

	if w.trace.receiver == nil {
		what := fmt.Sprintf("no container on this host has the address %s any more", p.Address)
		w.trace.drop(diag.PlaceHost, what, adviceRetry)
		return diag.Arrival{Steps: w.trace.steps, Gone: true}
	}

	where := fmt.Sprintf("container %q", w.trace.receiver.Called())
	inside, err := survey.Chains(ctx, w.trace.receiver.NamespacePath())
	if err != nil {
		w.trace.drop(where, "it cannot be inspected, and may have exited: "+err.Error(), adviceRetry)
		return diag.Arrival{Steps: w.trace.steps, Gone: true}
	}
	if w.inside().checkReceiver(ctx) {
		w.inside().checkListeners(ctx)
	} else if w.trace.outcome.certainty != untraceable {
		return diag.Arrival{Steps: w.trace.steps, Refused: true, Next: w.trace.advice}
	}

	out := diag.Arrival{
		Steps:   w.trace.steps,
		Unheard: w.trace.outcome.noListener(),
		Full:    w.trace.advice == fixFullQueue,
		Unsure:  forwarded.Unsure || w.trace.outcome.certainty != certain,
	}
	host, _ := survey.Chains(ctx, o.Engine.HostNamespace()) // on error, the report omits the host's chains
	out.Filters = slices.Concat(droppingChains(where, inside, p.Address),
		droppingChains(diag.PlaceHost, host, p.Address))
	return out
}

func receivedPacket(p diag.RemotePacket) packet {
	return packet{protocol: p.Protocol, source: p.Source, destination: p.Address, port: p.Port}
}

// receiveForwarded checks a packet from another host against this host's firewall and, for a published service, against
// its policies and its backend.
func receiveForwarded(ctx context.Context, o diag.Options, p diag.RemotePacket) diag.Arrival {
	machine, err := o.SurveyPath(ctx)
	if err != nil {
		return diag.Arrival{
			Steps:  []httpapi.Step{{Where: diag.PlaceHost, What: "cannot tell: " + err.Error()}},
			Unsure: true,
		}
	}

	scene := diag.NewScene(o.Engine.Inside().Records(), machine, o.Engine.Statistics().Firewall)
	w := newWalk(scene, diag.Options{}, receivedPacket(p))
	w.annotate().doubtUnread()
	if n := w.Networks[p.Network]; n != nil {
		return w.reportForwarding(w.firewall().checkBridge(diag.BridgeOf(w.Records, n).Name))
	}

	service, published := o.Engine.Inside().PublishedAtAddress(p.Protocol, p.Port, p.Address)
	if !published || p.Ingress == "" || len(service.Own) == 0 {
		return w.reportForwarding(true)
	}

	w.packet.servicePacket = &servicePacket{RemotePacket: p, inLink: p.Ingress, service: service}
	entry := w.translateToLocalBackend(service)
	from := sender{address: p.Source}
	if !w.firewall().checkDockerRules() || (entry != nil && !w.policies().checkIngress(entry, from)) ||
		!w.policies().checkRuntimeBridgeIngress(from) {
		return diag.Arrival{Steps: w.trace.steps, Refused: true, Next: w.trace.advice}
	}

	route, _ := machine.Host.Way(w.packet.destination)
	w.trace.routesToCheck = append(w.trace.routesToCheck, w.packet.destination)
	passes := w.checkRuntimeBridge(w.receiverOnRuntimeBridge()) &&
		w.firewall().checkIPForwarding(p.Ingress, route.Link) &&
		w.checkKernelRoutes(ctx, o.Engine.Inside()) && w.firewall().checkHostAfterDNAT(p.Ingress, route.Link) &&
		w.checkBackend(ctx, entry)
	return w.reportForwarding(passes)
}

// reportForwarding returns the trace as an answer to the host that has sent the packet.
func (w *walk) reportForwarding(passes bool) diag.Arrival {
	return diag.Arrival{
		Steps:   w.trace.steps,
		Refused: !passes && w.trace.outcome.certainty != untraceable,
		Unsure:  w.trace.outcome.certainty != certain,
		Unheard: w.trace.outcome.noListener(),
		Full:    w.trace.advice == fixFullQueue,
		Next:    diag.DoctorThere,
	}
}

// checkBackend evaluates the firewall and the sockets of the backend that has the packet's destination address, and
// reports whether the packet passes. The endpoint is nil if the address is on a runtime's own bridge.
func (w *walk) checkBackend(ctx context.Context, entry *cnm.Endpoint) bool {
	w.trace.receiver = w.receiverOnRuntimeBridge()
	if entry != nil {
		w.trace.receiver = w.Sandboxes[entry.SandboxID]
	}
	if w.trace.receiver == nil {
		w.trace.doubt(diag.PlaceHost, "the backend has just been removed", "")
		return true
	}

	if !w.inside().checkReceiver(ctx) {
		return false
	}

	w.inside().checkListeners(ctx)
	return true
}

// droppingChains returns a trace step for each prerouting or input chain that belongs to another program and drops
// packets by default. It considers only the chains that can see traffic for the given address.
func droppingChains(where string, chains []survey.Chain, address netip.Addr) (out []httpapi.Step) {
	for _, c := range chains {
		// On the host, the tunnel's outer packets may be of either IP family.
		family := diag.CoversFamily(c.Family, address) || (where == diag.PlaceHost && c.Family != "arp")
		if c.Drops && !diag.IsOurChain(c) && family && slices.Contains([]string{"prerouting", "input"}, c.Hook) {
			out = append(out, httpapi.Step{
				Where: where,
				What: fmt.Sprintf("chain %q of table \"%s %s\" drops traffic by default: %s",
					c.Name, c.Family, c.Table, c.Why),
			})
		}
	}
	return out
}
