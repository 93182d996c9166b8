package why

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// translateIfVIP follows a packet addressed to a service's VIP to the service's first backend, which may be on any
// host. It reports whether the trace continues. If the destination is not a VIP, it does nothing and returns true.
func (w *walk) translateIfVIP(e engine.Inside) bool {
	for id := range w.Networks {
		for one := range cnm.DirectoryOf(e.View(), id).At(w.packet.destination) {
			if one.Service {
				return w.translateVIP(e, id, one.Names[0])
			}
		}
	}
	return true
}

func (w *walk) translateVIP(e engine.Inside, networkID, service string) bool {
	place := fmt.Sprintf("service %q", service)
	inside := w.packet.container != nil &&
		slices.ContainsFunc(w.Members[w.packet.container.ID], func(ep *cnm.Endpoint) bool {
			return ep.NetworkID == networkID
		})
	if w.packet.from != placeContainer || !inside {
		w.trace.drop(place, fmt.Sprintf("only containers on network %q can reach it", w.NetworkName(networkID)),
			adviseContainerSource(w.NetworkName(networkID))+"; or publish the service's port: "+
				shellcmd.New("dnet run").Flag("--service", service).Flag("--publish-service", "PORT").String())
		return false
	}

	what, backends := AtVIP(e.View(), networkID, service, w.packet.destination.Is4(), w.onHostSuffix)
	if len(backends) == 0 {
		w.saveMissingBackends(networkID, service)
		advice := "list its backends: " + shellcmd.Line("dnet service inspect", service)
		if what == noBackends {
			advice = diag.AddBackend(w.NetworkName(networkID), service)
		}
		w.trace.drop(place, what, advice)
		return false
	}

	w.packet.destination = backends[0]
	w.trace.firstBackend = backends[0]
	w.trace.otherAddresses = backends[1:]
	w.trace.addStep(place, what, "", translate)
	return true
}

const noBackends = "it has no backends"

// AtVIP says what happens to a connection to a service's VIP in one IP family, and returns the addresses of the
// backends that may get it. The onHostSuffix function returns the words that name a backend's host.
func AtVIP(
	v *cnm.View, networkID, service string, ipv4 bool, onHostSuffix func(id string) string,
) (what string, to []netip.Addr) {
	directory := cnm.DirectoryOf(v, networkID)
	chosen, rank := directory.BehindVIP(directory.Service(service), ipv4)
	var names []string
	for _, b := range chosen {
		names = append(names, fmt.Sprintf("%q%s", b.Names[0], onHostSuffix(b.Host)))
		to = append(to, cnm.TargetOf(b, ipv4))
	}

	if chosen != nil {
		return fmt.Sprintf("each connection goes to one of its backends%s, %s; the path to the first follows",
			describeRank(rank), strings.Join(names, ", ")), to
	}

	for _, b := range directory.Backends(directory.Service(service)) {
		names = append(names,
			fmt.Sprintf("%q%s: %s", b.Names[0], onHostSuffix(b.Host),
				cmp.Or(b.Reason, "it has no address in that IP family")))
	}
	if names == nil {
		return noBackends, nil
	}
	return "none of its backends accepts new connections: " + strings.Join(names, "; "), nil
}

// describeRank returns a message suffix that explains why backends of this rank get the connections, such as "
// (stopping, but none is ready)".
func describeRank(rank cnm.Rank) string {
	return map[cnm.Rank]string{
		cnm.RankLocal:          " on this host, which it prefers",
		cnm.RankStopping:       " (stopping, but none is ready)",
		cnm.RankSilent:         " (not listening yet, but no other is)",
		cnm.RankSilentStopping: " (stopping and not listening, but there are no others)",
		cnm.RankHostDown:       " (their hosts do not answer, but there are no others)",
	}[rank]
}

// dropWithoutBackend ends the trace at a published service that has no ready backend in the packet's IP family.
func (w *walk) dropWithoutBackend(place, what string, a engine.PublishedService) {
	what += ", which has no ready backend"
	advice := diag.AddBackend(a.Network.Name, a.Service)
	w.saveMissingBackends(a.Network.ID, a.Service)
	if len(w.trace.unready) > 0 {
		advice = "list its backends: " + shellcmd.Line("dnet service inspect", a.Service+"."+a.Network.Name)
	}

	four, _ := w.serviceAt(w.packet.protocol, w.packet.port, netip.IPv4Unspecified())
	if w.packet.destination.Is6() && (!a.Network.EnableIPv6 || diag.ReadyBackends(four) > 0) {
		w.trace.unready = nil // they would not help this client
		what += " with IPv6"
		advice = "connect by IPv4, or " + diag.GiveIPv6(a.Network)
		if !w.isForFloatingAddress() && !a.NoLoopback && w.packet.protocol != netstate.SCTP {
			advice += fmt.Sprintf("; or publish the port at [::]:%d too, for the userland proxy", w.packet.port)
		}
	}
	w.trace.drop(place, what, advice)
}

// tryServicePort reports whether a service is published at the packet's destination, a host address and port. If so, it
// traces the packet to that service.
func (w *walk) tryServicePort() bool {
	a, ok := w.serviceAt(w.packet.protocol, w.packet.port, w.packet.destination)
	switch {
	case !ok || !a.Serves(w.packet.destination, w.packet.inLink == ""):
		return false
	case a.Relay != nil && !w.isForFloatingAddress():
		w.followServiceProxy(a)
		return true
	case w.packet.destination == netip.IPv6Loopback():
		return false
	case w.packet.destination.IsLoopback():
		// The userland proxy relays loopback connections, using the host's own address.
		w.packet.source = w.HostAddress(w.likelyExternalLink(), false)
	}

	w.packet.servicePacket = &servicePacket{
		RemotePacket: diag.RemotePacket{
			Address:  w.packet.destination,
			Source:   w.packet.source,
			Port:     w.packet.port,
			Protocol: w.packet.protocol,
		},
		inLink:  w.packet.inLink,
		service: a,
	}

	w.followPublishedService(a)
	return true
}

func (w *walk) isForFloatingAddress() bool {
	return slices.ContainsFunc(w.floating, func(a engine.FloatingAddress) bool {
		return a.Address == w.packet.destination
	})
}

// followPublishedService traces a packet for a published service to a backend on this host. If all backends are on
// other hosts, it records that this host forwards the packet without NAT.
func (w *walk) followPublishedService(a engine.PublishedService) {
	for _, c := range a.Conflicts {
		w.trace.note(diag.PlaceHost, c.String())
	}

	total := diag.ReadyBackends(a)
	where := "all hosts"
	if a.Local {
		where = "this host"
	}

	what := fmt.Sprintf("port %d is published on %s for service %q of network %q",
		w.packet.port, where, a.Service, a.Network.Name)
	switch {
	case a.Network.Ingress:
		w.trace.outcome.certainty = untraceable
		w.trace.advice = "check on a manager that its tasks are running: " + shellcmd.Line("docker service ps",
			a.Service)
		w.trace.addStep(diag.PlaceHost,
			what+": this host's load balancer sends each connection to one of the swarm's tasks, "+
				"which this command does not check", "", translate)
	case total == 0:
		w.dropWithoutBackend(diag.PlaceHost, what, a)
	case len(a.Own) == 0:
		w.trace.arrive(diag.PlaceHost,
			fmt.Sprintf("%s: this host forwards it to one of %d backends on other hosts%s, which see %s",
				what, total, describeRank(a.Rank), w.packet.sourceText()))
	case a.PreferLocal:
		w.translateToLocalBackend(a)
		w.trace.addStep(diag.PlaceHost,
			fmt.Sprintf("%s: each connection goes to one of its %d backends%s; the path to one follows",
				what, total, describeRank(a.Rank)), "", translate)
		w.routePacket()
	default:
		w.translateToLocalBackend(a)
		w.trace.addStep(diag.PlaceHost,
			fmt.Sprintf("%s: each connection goes to one of its %d backends%s, %d of which are on this host; "+
				"the path to a local one follows",
				what, total, describeRank(a.Rank), len(a.Own)), "", translate)
		w.routePacket()
	}
}

// translateToLocalBackend rewrites the packet's destination to the service's first backend on this host. It returns the
// endpoint through which the packet enters that container, or nil if that endpoint has just been deleted.
func (w *walk) translateToLocalBackend(a engine.PublishedService) *cnm.Endpoint {
	w.packet.destination = a.Own[0].Addr()
	w.packet.port = a.Own[0].Port()
	w.packet.afterDNAT = true
	entry := w.Holder(w.packet.destination)
	if entry != nil {
		w.policies().inheritForService(entry, a.Network.ID)
	}
	return entry
}

// saveMissingBackends saves what explains that a service has no ready backend: the backends that are not ready or, if
// it has no backends at all, the one that left last.
func (w *walk) saveMissingBackends(networkID, service string) {
	if w.options.Engine == nil {
		return
	}

	backends := w.options.Engine.View().Backends(networkID, service)
	if len(backends) == 0 {
		w.saveDeparture(func(d cnm.Departure) bool {
			return d.NetworkID == networkID &&
				containsName(d.Names, service)
		})
	}
	for _, b := range backends {
		if (b.Reason != "" || b.Down) && (!w.SharedOnly || w.isClusterNetwork(networkID)) {
			w.trace.unready = append(w.trace.unready, b)
		}
	}
}
