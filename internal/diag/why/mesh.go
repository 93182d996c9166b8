package why

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
)

// servicePacket is a packet for a service's published port, as it enters this host, before any NAT.
type servicePacket struct {
	diag.RemotePacket
	inLink  string
	service engine.PublishedService
}

// followToRemoteBackends traces a packet for a published service to the backends on other hosts, and checks the
// firewalls and policies on the way. It takes the arrival back if any of those hosts cannot be reached, or refuses.
func (rc *remoteCheck) followToRemoteBackends(ctx context.Context, o diag.Options) {
	original := *rc.packet.servicePacket
	encrypted := o.Engine.Plan(original.service.Network).Encrypted
	original.Ingress = cnm.IngressTunnel{Encrypted: encrypted}.Link()

	var hostIDs []string
	for id, ready := range original.service.Ready {
		if id != "" && ready > 0 { // the empty ID is this host
			hostIDs = append(hostIDs, id)
		}
	}

	slices.Sort(hostIDs)

	inCluster := o.Engine.Shared != nil
	if len(hostIDs) == 0 || !inCluster {
		return
	}

	if !rc.checkForwardingToTunnel(original) {
		rc.trace.outcome.end = stopped
		return
	}

	ctx, cancel := context.WithTimeout(ctx, diag.AnswerTime)
	defer cancel()
	original.Source = rc.sourceSeenByBackendHost(original)

	hosts, err := hostsOf(ctx, o, hostIDs...)
	if err == nil {
		// On error, no host has an answer.
		_, rc.answers, _ = o.Gather(ctx, diag.HostQuestion{Packet: &original.RemotePacket}, hosts, hostIDs)
	}

	for _, id := range hostIDs {
		rc.followToBackendHost(ctx, o.Engine, id, rc.hostName(id), rc.answers[id].Packet)
	}
}

// checkForwardingToTunnel reports whether this host forwards a service's packet into its ingress tunnel, which leads to
// the backends on other hosts. If not, a step says why.
func (rc *remoteCheck) checkForwardingToTunnel(original servicePacket) bool {
	if original.inLink == "" { // the host's own packets need no forwarding
		return true
	}

	// Rebuild the packet as it was before DNAT to a local backend.
	p := rc.chainPacket(original.inLink, original.Ingress)
	p.Source = original.Source
	p.Destination = original.Address
	p.Port = original.Port
	p.Translated = false
	p.Service = false

	return rc.firewall().checkIPForwarding(original.inLink, original.Ingress) &&
		rc.firewall().checkAfterDNAT(rc.hostFilter(), p)
}

// sourceSeenByBackendHost returns the source address with which a service's packet reaches another host. A container's
// address is masqueraded, and any other is kept.
func (rc *remoteCheck) sourceSeenByBackendHost(original servicePacket) netip.Addr {
	if _, isContainer := rc.networkContaining(original.Source); !isContainer {
		return original.Source
	}
	if original.Source.Is4() {
		return rc.HostAddress(rc.likelyExternalLink(), forIPv4)
	}
	// IPv6: the next hop has a unique local address, so the kernel prefers a unique local source too.
	return rc.HostAddress(original.inLink, forIPv6)
}

// followToBackendHost traces a published service's packet through the tunnel to a backend's host, and adds that host's
// report. The report is nil if that host did not answer.
func (rc *remoteCheck) followToBackendHost(
	ctx context.Context, e *engine.Engine, hostID, hostName string, report *diag.Arrival,
) {
	if report != nil && report.Refused {
		rc.finishWithReport(hostName, report)
		return
	}
	if !rc.trace.outcome.passes() {
		// One host that loses the packet settles the outcome, and each further probe could take a second.
		return
	}

	if report == nil && rc.dropIfHostIsOff(rc.packet.servicePacket.service.Network, hostID) {
		return
	}
	rc.probeTunnel(ctx, e, rc.packet.servicePacket.service.Network, hostID)

	switch {
	case !rc.trace.outcome.passes(): // the tunnel is down
	case report == nil:
		rc.trace.doubt(fmt.Sprintf("host %q", hostName),
			"its daemon did not report whether its firewall and policies allow the packet", "")
	case report.Unsure || report.Unheard: // a step there may drop the packet, or no process listens
		rc.finishWithReport(hostName, report)
	}
}

// connectFromOutside has another cluster host connect to the published TCP port at target. That finds a firewall in
// front of this host, which no local rule shows. client is the source address that the user gave, if any. A failure is
// certain only if the connecting host has that address, since a firewall may treat other clients differently.
func (rc *remoteCheck) connectFromOutside(
	ctx context.Context, e *engine.Engine, client netip.Addr, target netip.AddrPort,
) {
	clusterState := diag.ClusterStateOf(e)
	// The request to the other host names only a port, so target must be at the address that this host advertises.
	if len(clusterState.Peers) == 0 || rc.packet.protocol != netstate.TCP || target.Addr() != e.Self().Address {
		return
	}

	isClient := func(p agent.Peer) bool { return p.Address.IsValid() && p.Address == client }
	i := slices.IndexFunc(clusterState.Peers, isClient)
	clientIsPeer := i >= 0
	if clientIsPeer {
		clusterState.Peers = clusterState.Peers[i : i+1] // ask only that host
	}

	// The request names a service's port in the field Connect, and a container's port in the field Port.
	const hostsToAsk = 1
	var attempts []diag.Attempt
	if rc.packet.isForServicePort() {
		attempts = clusterState.AskClients(ctx, e, target.Addr(), diag.HostQuestion{Connect: []uint16{target.Port()}},
			hostsToAsk)
	} else if clientIsPeer || len(cnm.ContainerRules(e.View(), rc.trace.receiver)) == 0 {
		// With policies, no host can stand in for the client: they may allow the one and refuse the other.
		attempts = clusterState.AskClients(ctx, e, target.Addr(), diag.HostQuestion{Port: target.Port()}, hostsToAsk)
	}

	if len(attempts) == 0 || attempts[0].Tried == 0 {
		rc.trace.note(diag.PlaceOutside,
			"a firewall in front of this host would go unnoticed: no other host played an outside client")
		return
	}

	rc.applyOutsideResult(attempts[0], target, clientIsPeer)
}

// applyOutsideResult adds a step for another host's test connections to target. Their total loss stops the packet
// if that host is the client that the user asked about. Any other failure makes the outcome doubtful.
func (rc *remoteCheck) applyOutsideResult(result diag.Attempt, target netip.AddrPort, fromRealClient bool) {
	const advice = "firewalls in front of this host, such as a provider's security group, are not checked: see whether they allow the port"
	what := fmt.Sprintf("%d of %d test connections from host %q to %s got no answer",
		result.Lost, result.Tried, diag.Plain(result.Client.Name), target)

	switch {
	case result.Lost == result.Tried && fromRealClient:
		rc.trace.drop(diag.PlaceOutside, what, advice)
		rc.trace.outcome.end = stopped
	case result.Lost > 0:
		rc.trace.doubt(diag.PlaceOutside, what, advice)
	case result.Refused > 0:
		rc.trace.doubt(diag.PlaceOutside,
			fmt.Sprintf("%d of %d test connections from host %q to %s were refused",
				result.Refused, result.Tried, diag.Plain(result.Client.Name), target), "find the cause: dnet doctor")
	default:
		rc.trace.pass(diag.PlaceOutside, fmt.Sprintf("host %q connects to %s", diag.Plain(result.Client.Name), target))
	}
}

// hostsOf returns the cluster's hosts with the given IDs.
func hostsOf(ctx context.Context, o diag.Options, ids ...string) (hosts []httpapi.ReachHost, _ error) {
	all, err := o.Engine.Cluster().Hosts(ctx)
	for _, h := range all {
		if slices.Contains(ids, h.ID) {
			hosts = append(hosts,
				httpapi.ReachHost{Host: httpapi.Host{ID: h.ID, Name: diag.Plain(h.Name), Seen: h.Seen}})
		}
	}
	return hosts, err
}
