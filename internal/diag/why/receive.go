package why

import (
	"cmp"
	"context"
	"fmt"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
)

// Receive traces a packet that another host sends to this host, starting at its arrival here. It returns the report for
// that host.
func Receive(ctx context.Context, o diag.Options, p diag.RemotePacket) diag.Arrival {
	hostReport := receiveForwarded(ctx, o, p)
	forPublishedService := p.Ingress != "" // then receiveForwarded has checked the backend too
	if hostReport.Refused || forPublishedService {
		return hostReport
	}

	v := o.Engine.View()
	// From here on only the container is examined, so the scene has no survey of the host: its Machine is nil.
	scene := diag.NewScene(o.Engine.Records(), nil, "")
	w := newWalk(scene, diag.Options{}, receivedPacket(p))
	w.remoteEndpoints = o.Engine.Elsewhere
	w.trace.steps = hostReport.Steps

	for _, ep := range v.EndpointsOf(p.Network) {
		if ep.SandboxID == "" || !diag.HasAddress(ep, p.Address) {
			continue
		}
		w.trace.receiver = v.Sandbox(ep.SandboxID)
		canCheckPolicies := p.Source.IsValid() && w.trace.receiver != nil // the sandbox may just have been removed
		if canCheckPolicies && !w.policies().checkIngress(ep, sender{address: p.Source, neighbour: true}) {
			return diag.Arrival{Steps: w.trace.steps, Refused: true, Next: w.trace.advice}
		}
	}

	if w.trace.receiver == nil {
		what := fmt.Sprintf("no container on this host has the address %s any more", p.Address)
		w.trace.drop(diag.PlaceHost, what, adviceRetry)
		return diag.Arrival{Steps: w.trace.steps, Gone: true}
	}

	return w.inspectReceiver(ctx, hostReport)
}

// inspectReceiver examines the firewall and sockets of the container that another host's packet has reached, and
// returns the report for that host. hostReport is the result of this host's own firewall.
func (w *walk) inspectReceiver(ctx context.Context, hostReport diag.Arrival) diag.Arrival {
	passes := w.containers().checkReceiver(ctx)
	if passes {
		w.containers().inspectListeners(ctx)
	}

	report := w.reportForwarding(passes)
	report.Unsure = report.Unsure || hostReport.Unsure
	report.Next = cmp.Or(report.Next, hostReport.Next)
	return report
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

	scene := diag.NewScene(o.Engine.Records(), machine, o.Engine.Statistics().Firewall)
	w := newWalk(scene, diag.Options{}, receivedPacket(p))
	w.annotate().doubtUnread()
	if n := w.Networks[p.Network]; n != nil { // from container to container, over the network's bridge
		passes := w.firewall().checkBridge(diag.BridgeOf(w.Records, n).Name)
		return w.reportForwarding(passes)
	}

	// A packet for a published service names no network, but the tunnel link on which it arrives, in Ingress.
	service, published := o.Engine.PublishedAtAddress(p.Protocol, p.Port, p.Address)
	forLocalBackend := published && p.Ingress != "" && len(service.Own) > 0
	if !forLocalBackend {
		const passes = true // there is nothing to check
		return w.reportForwarding(passes)
	}

	w.packet.servicePacket = &servicePacket{RemotePacket: p, inLink: p.Ingress, service: service}
	entry := w.translateToLocalBackend(service)
	if !w.firewall().checkDockerRules() || !w.checkBackendPolicies(entry, sender{address: p.Source}) {
		return diag.Arrival{Steps: w.trace.steps, Refused: true, Next: w.trace.advice}
	}

	passes := w.checkPathToBackend(ctx, o.Engine, p.Ingress) && w.checkBackend(ctx, entry)
	return w.reportForwarding(passes)
}

// checkBackendPolicies reports whether a local backend's ingress policies allow the packet. entry is the backend's
// endpoint, or nil if the packet enters through a runtime's own bridge.
func (w *walk) checkBackendPolicies(entry *cnm.Endpoint, from sender) bool {
	if entry != nil && !w.policies().checkIngress(entry, from) {
		return false
	}
	return w.policies().checkRuntimeBridgeIngress(from)
}

// checkPathToBackend reports whether the host forwards the packet from the link inLink to the local backend that is its
// destination. It adds the backend to trace.routesToCheck, and the first check that fails records the drop.
func (w *walk) checkPathToBackend(ctx context.Context, e *engine.Engine, inLink string) bool {
	route, _ := w.Machine.Host.Way(w.packet.destination)
	w.trace.routesToCheck = append(w.trace.routesToCheck, w.packet.destination)

	return w.checkRuntimeBridge(w.receiverOnRuntimeBridge()) &&
		w.firewall().checkIPForwarding(inLink, route.Link) &&
		w.checkKernelRoutes(ctx, e) &&
		w.firewall().checkHostAfterDNAT(inLink, route.Link)
}

// reportForwarding returns the trace as an answer to the host that has sent the packet. passes is false if a check has
// ended the trace. That counts as a refusal, unless the packet only took a path that cannot be traced.
func (w *walk) reportForwarding(passes bool) diag.Arrival {
	return diag.Arrival{
		Steps:   w.trace.steps,
		Refused: !passes && w.trace.outcome.certainty != untraceable,
		Unsure:  w.trace.outcome.certainty != certain,
		Unheard: w.trace.outcome.noListener(),
		Full:    w.trace.advice == fixFullQueue,
		Next:    w.trace.advice,
	}
}

// checkBackend makes the backend at the packet's destination trace.receiver, and evaluates its firewall and sockets. It
// returns false only if the firewall stops the packet. A missing backend or listener is recorded in the trace. endpoint
// is nil if the address is on a runtime's own bridge.
func (w *walk) checkBackend(ctx context.Context, endpoint *cnm.Endpoint) bool {
	if endpoint == nil {
		w.trace.receiver = w.receiverOnRuntimeBridge()
	} else {
		w.trace.receiver = w.Sandboxes[endpoint.SandboxID]
	}
	if w.trace.receiver == nil {
		w.trace.doubt(diag.PlaceHost, "the backend has just been removed", "")
		return true
	}

	if !w.containers().checkReceiver(ctx) {
		return false
	}

	w.containers().inspectListeners(ctx)
	return true
}
