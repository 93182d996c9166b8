package why

import (
	"cmp"
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
)

// followServiceProxy follows an IPv6 client of a published service through the userland proxy.
func (w *walk) followServiceProxy(a engine.PublishedService) {
	if !w.firewall().checkHostAfterDNAT(w.packet.inLink, "") {
		return
	}

	r := a.Relay(cmp.Or(w.packet.source, netip.IPv6Unspecified()))
	if r.Refusal != 0 {
		reason, advice := diag.ProxyRefusal(r.Refusal, a)
		if r.Refusal == cnm.RelayDenied {
			advice = w.packet.adviseAfterDenial()
		}
		what := fmt.Sprintf("the userland proxy of service %q refuses it: %s", a.Service, reason)
		w.trace.drop(diag.PlaceHost, what, advice)
		return
	}

	what := fmt.Sprintf("the userland proxy of service %q accepts it and relays it to %s from the host's address",
		a.Service, r.Target)
	w.trace.addStep(diag.PlaceHost, what, "", translate)
	w.packet.inLink = ""
	w.packet.destination = r.Target.Addr()
	w.packet.port = r.Target.Port()

	if r.Direct {
		route, _ := w.Machine.Host.Way(w.packet.destination)
		w.packet.proxyClient = &sender{address: w.packet.source}
		w.packet.source = w.HostAddress(route.Link, false)
		w.routePacket()
		return
	}

	w.packet.source = w.packet.destination
	w.enterHostStack()
}
