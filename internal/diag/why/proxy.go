package why

import (
	"cmp"
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
)

// followServiceProxy follows an IPv6 client of a published service through the userland proxy. The proxy opens an IPv4
// connection, either directly to a local backend or to the service's port on this host. The packet is rewritten to
// describe that connection.
func (w *walk) followServiceProxy(service engine.PublishedService) {
	if !w.firewall().checkHostInput() {
		return
	}

	// Ask what the proxy would do with this client. "::" stands for a client whose address is unknown.
	relay := service.Relay(cmp.Or(w.packet.source, netip.IPv6Unspecified()))
	if relay.Refusal != 0 {
		reason, advice := diag.ProxyRefusal(relay.Refusal, service)
		if relay.Refusal == cnm.RelayDenied {
			advice = w.packet.adviseAfterDenial()
		}
		what := fmt.Sprintf("the userland proxy of service %q refuses it: %s", service.Service, reason)
		w.trace.drop(diag.PlaceHost, what, advice)
		return
	}

	what := fmt.Sprintf("the userland proxy of service %q accepts it and relays it to %s from the host's address",
		service.Service, relay.Target)
	w.trace.translate(diag.PlaceHost, what)
	w.packet.inLink = "" // the proxy is a host process
	w.packet.destination = relay.Target.Addr()
	w.packet.port = relay.Target.Port()

	if relay.Direct { // to a local backend, whose policies judge the original client
		route, _ := w.Machine.Host.Way(w.packet.destination)
		w.packet.proxyClient = &sender{address: w.packet.source}
		w.packet.source = w.HostAddress(route.Link, forIPv4)
		w.routePacket()
		return
	}

	// The host connects to its own IPv4 address, where the load balancer takes over.
	w.packet.source = w.packet.destination
	w.enterHostStack()
}
