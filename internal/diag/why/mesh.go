package why

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/netstate"
)

// servicePacket is a packet for a published service, as it enters this host.
type servicePacket struct {
	diag.RemotePacket
	inLink  string
	service engine.PublishedService
}

// followToRemoteBackends traces a packet for a published service to the backends on other hosts, and checks the
// firewalls and policies on the way.
func (rc *remoteCheck) followToRemoteBackends(ctx context.Context, o diag.Options) {
	m := *rc.packet.servicePacket
	m.Ingress = cnm.IngressTunnel{Encrypted: o.Engine.Plan(m.service.Network).Encrypted}.Link()
	var ids []string
	for id, ready := range m.service.Ready {
		if id != "" && ready > 0 {
			ids = append(ids, id)
		}
	}

	if len(ids) == 0 || o.Engine.Inside().Shared == nil {
		return
	}

	p := rc.chainPacket(m.inLink, m.Ingress) // rebuild the packet as it was before DNAT to a local backend
	p.Source = m.Source
	p.Destination = m.Address
	p.Port = m.Port
	p.Translated = false
	p.Service = false

	forwarded := m.inLink == "" ||
		(rc.firewall().checkIPForwarding(m.inLink, m.Ingress) && rc.firewall().checkAfterDNAT(rc.hostFilter(), p))
	if !forwarded {
		rc.trace.outcome.end = stopped
		return
	}

	ctx, cancel := context.WithTimeout(ctx, diag.AnswerTime)
	defer cancel()
	slices.Sort(ids)
	if _, masqueraded := rc.networkContaining(m.Source); masqueraded && m.Source.Is4() {
		m.Source = rc.HostAddress(rc.likelyExternalLink(), false)
	} else if masqueraded {
		// IPv6: the next hop has a unique local address, so the kernel prefers a unique local source too.
		m.Source = rc.HostAddress(m.inLink, true)
	}

	var answers map[string]diag.Measurement
	hosts, err := hostsOf(ctx, o, ids...)
	if err == nil {
		// On error, no host has an answer.
		_, answers, _ = o.Gather(ctx, diag.HostQuestion{Packet: &m.RemotePacket}, hosts, ids)
	}

	for _, id := range ids {
		rc.followToBackendHost(ctx, o.Engine.Inside(), id, hostNameIn(hosts, id), answers[id].Packet)
	}
}

// followToBackendHost traces a published service's packet through the tunnel to a backend's host, and adds that host's
// report. The report is nil if that host did not answer.
func (rc *remoteCheck) followToBackendHost(ctx context.Context, e engine.Inside, id, name string, there *diag.Arrival) {
	if there != nil && there.Refused {
		rc.addRemoteSteps(name, there.Steps[:min(len(there.Steps), maxSteps)], drop)
		rc.trace.outcome.end = stopped
		rc.trace.advice = relayedAdvice(there.Next)
		return
	}
	if !rc.trace.outcome.passes() {
		// One host that loses the packet settles the outcome, and each further probe could take a second.
		return
	}

	if there == nil && rc.dropIfHostIsOff(rc.packet.servicePacket.service.Network, id) {
		return
	}
	if !rc.checkTunnel(ctx, e, rc.packet.servicePacket.service.Network, id) {
		rc.trace.outcome.end = stopped
		return
	}

	switch {
	case there == nil:
		rc.trace.doubt(fmt.Sprintf("host %q", name),
			"its daemon did not report whether its firewall and policies allow the packet", "")
	case there.Unsure || there.Unheard:
		rc.addRemoteSteps(name, there.Steps[:min(len(there.Steps), maxSteps)], "")
		rc.trace.advice = diag.DoctorThere
		rc.mergeOutcome(there)
	}
}

// connectFromOutside has another host connect to the published TCP port, because no rule on this host shows a firewall
// in front of it. The result is certain only if that host is the packet's source: a firewall may treat other clients
// differently.
func (rc *remoteCheck) connectFromOutside(ctx context.Context, e engine.Inside, client netip.Addr, at netip.AddrPort) {
	h := diag.ClusterStateOf(e)
	if len(h.Peers) == 0 || rc.packet.protocol != netstate.TCP || at.Addr() != e.Self().Address {
		return
	}

	i := slices.IndexFunc(h.Peers, func(p agent.Peer) bool { return p.Address.IsValid() && p.Address == client })
	if i >= 0 {
		h.Peers = h.Peers[i : i+1]
	}

	var attempts []diag.Attempt
	if rc.packet.servicePacket != nil {
		attempts = h.AskClients(ctx, e, at.Addr(), diag.HostQuestion{Connect: []uint16{at.Port()}}, 1)
	} else if i >= 0 || len(cnm.RulesOf(e.View(), e.View().Members(rc.trace.receiver.ID)...)) == 0 {
		// A policy that allows the client may refuse the other host.
		attempts = h.AskClients(ctx, e, at.Addr(), diag.HostQuestion{Port: at.Port()}, 1)
	}

	if len(attempts) == 0 || attempts[0].Tried == 0 {
		rc.trace.note(diag.PlaceOutside,
			"a firewall in front of this host would go unnoticed: no other host played an outside client")
		return
	}

	const advice = "allow the port in the firewalls in front of this host, such as a provider's security group"
	a := attempts[0]
	what := fmt.Sprintf("%d of %d test connections from host %q to %s got no answer",
		a.Lost, a.Tried, diag.Plain(a.Client.Name), at)

	switch {
	case a.Lost == a.Tried && i >= 0:
		rc.trace.drop(diag.PlaceOutside, what, advice)
		rc.trace.outcome.end = stopped
	case a.Lost > 0:
		rc.trace.doubt(diag.PlaceOutside, what, advice)
	case a.Refused > 0:
		rc.trace.doubt(diag.PlaceOutside,
			fmt.Sprintf("%d of %d test connections from host %q to %s were refused",
				a.Refused, a.Tried, diag.Plain(a.Client.Name), at), "find the cause: dnet doctor")
	default:
		rc.trace.addStep(diag.PlaceOutside, fmt.Sprintf("host %q connects to %s", diag.Plain(a.Client.Name), at), "",
			pass)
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
