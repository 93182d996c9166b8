package why

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// translateIfVIP follows a packet addressed to a service's VIP to the service's first backend, which may be on any
// host. It reports whether the trace continues. If the destination is not a VIP, it does nothing and returns true.
func (w *walk) translateIfVIP(e *engine.Engine) bool {
	for networkID := range w.Networks {
		for named := range cnm.DirectoryOf(e.View(), networkID).At(w.packet.destination) {
			if named.Service {
				return w.translateVIP(e, networkID, named.Names[0])
			}
		}
	}
	return true
}

// translateVIP rewrites the packet's destination from a service's VIP to its first backend, and saves the other
// backends in the trace. If the sender is not on the service's network, or no backend is ready, it records a drop and
// returns false.
func (w *walk) translateVIP(e *engine.Engine, networkID, service string) bool {
	where := fmt.Sprintf("service %q", service)
	if w.packet.from != placeContainer || !w.isSenderOn(networkID) {
		w.trace.drop(where, fmt.Sprintf("only containers on network %q can reach it", w.NetworkName(networkID)),
			adviseContainerSource(w.NetworkName(networkID))+"; or publish the service's port: "+
				shellcmd.New("dnet run").Flag("--service", service).Flag("--publish-service", "PORT").String())
		return false
	}

	what, backends := AtVIP(e.View(), w.Members[w.packet.container.ID], networkID, service, w.packet.destination.Is4(), w.onHostSuffix)
	if len(backends) == 0 {
		w.saveMissingBackends(networkID, service)
		advice := "list its backends: " + shellcmd.Line("dnet service inspect", service)
		if what == noBackends {
			advice = diag.AddBackend(w.NetworkName(networkID), service)
		}
		w.trace.drop(where, what, advice)
		return false
	}

	w.packet.destination = backends[0]
	w.trace.firstBackend = backends[0]
	w.trace.otherAddresses = backends[1:]
	w.trace.translate(where, what)
	return true
}

const noBackends = "it has no backends"

// AtVIP says what happens to a connection to a service's VIP in one IP family, and returns the addresses of the
// backends that may get it. The client has the given endpoints. The onHostSuffix function returns the words that name a backend's host.
func AtVIP(
	v *cnm.View, client []*cnm.Endpoint, networkID, service string, ipv4 bool, onHostSuffix func(id string) string,
) (what string, targets []netip.Addr) {
	directory := cnm.DirectoryOf(v, networkID)
	named := directory.Service(service)
	chosen, rank := directory.BehindVIP(named, ipv4)
	which := describeRank(rank)
	if replica := cnm.ReplicaOf(v, client); replica.StaysLocal(directory.SpreadOf(&named, chosen, rank, ipv4)) {
		chosen = slices.DeleteFunc(chosen, func(b cnm.Backend) bool { return b.Host != "" })
		which = fmt.Sprintf(" on this host (the client is a replica of %q, which is spread over the hosts in the same way)", replica.Service)
	}

	var names []string
	for _, backend := range chosen {
		names = append(names, fmt.Sprintf("%q%s", backend.Names[0], onHostSuffix(backend.Host)))
		targets = append(targets, cnm.TargetOf(backend, ipv4))
	}

	if chosen != nil {
		return fmt.Sprintf("each connection goes to one of its backends%s, %s; the path to the first follows",
			which, strings.Join(names, ", ")), targets
	}

	var reasons []string
	for _, backend := range directory.Backends(named) {
		reason := cmp.Or(cnm.DescribeReason(backend.Reason), "it has no address in that IP family")
		reasons = append(reasons, fmt.Sprintf("%q%s: %s", backend.Names[0], onHostSuffix(backend.Host), reason))
	}
	if reasons == nil {
		return noBackends, nil
	}
	return "none of its backends accepts new connections: " + strings.Join(reasons, "; "), nil
}

// describeRank returns a message suffix that explains why backends of this rank get the connections, such as "
// (stopping, but none is ready)".
func describeRank(rank cnm.Rank) string {
	return map[cnm.Rank]string{
		cnm.RankLocal:          " on this host, which it prefers",
		cnm.RankStopping:       " (stopping, but none is ready)",
		cnm.RankSilent:         " (not listening yet, but no other is)",
		cnm.RankSilentStopping: " (stopping and not listening, but there are no others)",
		cnm.RankSlow:           " (their health checks time out, but none is ready)",
		cnm.RankHostDown:       " (their hosts do not answer, but there are no others)",
	}[rank]
}

// dropWithoutBackend ends the trace at a published service that has no ready backend in the packet's IP family. what is
// the start of the step's text, and names the service.
func (w *walk) dropWithoutBackend(where, what string, service engine.PublishedService) {
	what += ", which has no ready backend"
	advice := diag.AddBackend(service.Network.Name, service.Service)
	w.saveMissingBackends(service.Network.ID, service.Service)
	if len(w.trace.unready) > 0 {
		advice = "list its backends: " + shellcmd.Line("dnet service inspect", service.Service+"."+service.Network.Name)
	}

	// An IPv6 client gets other advice if the service works only over IPv4. The wildcard selects its IPv4 backends.
	overIPv4, _ := w.serviceAt(w.packet.protocol, w.packet.port, netip.IPv4Unspecified())
	onlyIPv4 := !service.Network.EnableIPv6 || diag.ReadyBackends(overIPv4) > 0
	if w.packet.destination.Is6() && onlyIPv4 {
		w.trace.unready = nil // they would not help this client
		what += " with IPv6"
		advice = "connect by IPv4, or " + diag.GiveIPv6(service.Network)
		proxyCouldRelay := !w.isForFloatingAddress() && !service.NoLoopback && w.packet.protocol != netstate.SCTP
		if proxyCouldRelay {
			advice += fmt.Sprintf("; or publish the port at [::]:%d too, for the userland proxy", w.packet.port)
		}
	}
	w.trace.drop(where, what, advice)
}

// tryServicePort reports whether a service is published at the packet's destination, a host address and port. If so, it
// follows the packet through the userland proxy, or else saves it in packet.servicePacket and follows it through the
// load balancer.
func (w *walk) tryServicePort() bool {
	service, published := w.serviceAt(w.packet.protocol, w.packet.port, w.packet.destination)
	if !published || !service.Serves(w.packet.destination, w.packet.isSentByHost()) {
		return false
	}

	servedByProxy := service.Relay != nil && !w.isForFloatingAddress()
	if servedByProxy {
		w.followServiceProxy(service)
		return true
	}
	if w.packet.destination == netip.IPv6Loopback() { // only the userland proxy could serve ::1
		return false
	}

	if w.packet.destination.IsLoopback() {
		// The userland proxy relays a connection to IPv4 loopback from the host's own address.
		w.packet.source = w.HostAddress(w.likelyExternalLink(), forIPv4)
	}

	w.packet.servicePacket = &servicePacket{
		RemotePacket: diag.RemotePacket{
			Address:  w.packet.destination,
			Source:   w.packet.source,
			Port:     w.packet.port,
			Protocol: w.packet.protocol,
		},
		inLink:  w.packet.inLink,
		service: service,
	}

	w.followPublishedService(service)
	return true
}

func (w *walk) isForFloatingAddress() bool {
	return slices.ContainsFunc(w.floating, func(a engine.FloatingAddress) bool {
		return a.Address == w.packet.destination
	})
}

// followPublishedService traces a packet for a published service to a backend on this host. If all backends are on
// other hosts, it records that this host forwards the packet without NAT.
func (w *walk) followPublishedService(service engine.PublishedService) {
	for _, conflict := range service.Conflicts {
		w.trace.note(diag.PlaceHost, conflict.String())
	}

	readyBackends := diag.ReadyBackends(service)
	scope := "all hosts"
	if service.Local {
		scope = "this host"
	}

	what := fmt.Sprintf("port %d is published on %s for service %q of network %q",
		w.packet.port, scope, service.Service, service.Network.Name)
	switch {
	case service.Network.Ingress: // a swarm's routing mesh
		w.trace.outcome.certainty = untraceable
		w.trace.advice = "check on a manager that its tasks are running: " +
			shellcmd.Line("docker service ps", service.Service)
		w.trace.translate(diag.PlaceHost,
			what+": this host's load balancer sends each connection to one of the swarm's tasks, "+
				"which this command does not check")
	case readyBackends == 0:
		w.dropWithoutBackend(diag.PlaceHost, what, service)
	case len(service.Own) == 0: // no backend on this host
		w.trace.arrive(diag.PlaceHost,
			fmt.Sprintf("%s: this host forwards it to one of %d backends on other hosts%s, which see %s",
				what, readyBackends, describeRank(service.Rank), w.packet.sourceText()))
	case service.PreferLocal: // as the default case, but all the counted backends are on this host
		w.translateToLocalBackend(service)
		w.trace.translate(diag.PlaceHost,
			fmt.Sprintf("%s: each connection goes to one of its %d backends%s; the path to one follows",
				what, readyBackends, describeRank(service.Rank)))
		w.routePacket()
	default:
		w.translateToLocalBackend(service)
		w.trace.translate(diag.PlaceHost,
			fmt.Sprintf("%s: each connection goes to one of its %d backends%s, %d of which are on this host; "+
				"%sthe path to a local one follows",
				what, readyBackends, describeRank(service.Rank), len(service.Own), describeStaying(service.StayingPercent)))
		w.routePacket()
	}
}

// describeStaying returns the part of a message that says how many connections a published port keeps on this host.
func describeStaying(percent int) string {
	if percent == 0 {
		return ""
	}
	return fmt.Sprintf("clients are using all hosts with backends, so this host keeps %d %% of its new connections; ", percent)
}

// translateToLocalBackend rewrites the packet's destination to the service's first backend on this host, and records
// the policies that guard the port. It returns the endpoint through which the packet enters that container. That is nil
// if the address is on a runtime's own bridge, or the endpoint has just been deleted.
func (w *walk) translateToLocalBackend(service engine.PublishedService) *cnm.Endpoint {
	w.packet.destination = service.Own[0].Addr()
	w.packet.port = service.Own[0].Port()
	w.packet.afterDNAT = true
	entry := w.Holder(w.packet.destination)
	if entry != nil {
		w.policies().inheritForService(entry, service.Network.ID)
	}
	return entry
}

// saveMissingBackends saves in the trace why a service has no ready backend: the backends that are not ready or, if it
// has none at all, the one that left last. explainUnready and explainGone later turn these into steps.
func (w *walk) saveMissingBackends(networkID, service string) {
	if w.options.Engine == nil { // as in the trace of a packet that another host sends here
		return
	}

	backends := w.options.Engine.View().Backends(networkID, service)
	if len(backends) == 0 {
		w.saveDeparture(func(d cnm.Departure) bool {
			return d.NetworkID == networkID && containsName(d.Names, service)
		})
	}
	for _, backend := range backends {
		notReady := backend.Reason != "" || backend.Down
		if notReady && w.mayReveal(networkID) {
			w.trace.unready = append(w.trace.unready, backend)
		}
	}
}
