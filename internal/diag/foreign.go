package diag

import (
	"context"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// meshPacket is a packet for a published service, as it enters this host.
type meshPacket struct {
	packet
	in      string
	service engine.PublishedService
}

// followMesh traces a packet for a published service to the backends on other hosts, and checks the firewalls and
// policies on the way.
func (w *walk) followMesh(ctx context.Context, o Options) {
	m := w.mesh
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
	p := w.packet(m.in, m.Ingress) // rebuild the packet as it was before DNAT to a local backend
	p.Source, p.Destination, p.Port, p.Translated, p.Service = m.Source, m.Address, m.Port, false, false
	if w.arrived = m.in == "" || w.forwards() && w.passesLate(w.hostFilter(), p); !w.arrived {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	slices.Sort(ids)
	if _, masqueraded := w.inSubnet(m.Source); masqueraded && m.Source.Is4() {
		m.Source = w.hostAddress(w.uplink(), false)
	} else if masqueraded { // IPv6: the next hop has a unique local address, so the kernel prefers a unique local source too
		m.Source = w.hostAddress(m.in, true)
	}
	var answers map[string]measurement
	hosts, err := o.hostsOf(ctx, ids...)
	if err == nil {
		_, answers, _ = o.gather(ctx, hostQuestion{Packet: &m.packet}, hosts, ids) // on error, no host has an answer
	}
	for _, id := range ids {
		if there := answers[id].Packet; there == nil {
			w.doubt(fmt.Sprintf("host %q", called(hosts, id)), "its daemon did not report whether its firewall and policies allow the packet", "")
		} else if there.Refused {
			w.tell(called(hosts, id), there.Steps[:min(len(there.Steps), mostSteps)], drop)
			w.arrived, w.next = false, relayedAdvice(there.Next)
		} else if there.Unsure {
			w.tell(called(hosts, id), there.Steps[:min(len(there.Steps), mostSteps)], "")
			w.undecided = true
		}
	}
}

// hostsOf returns the cluster's hosts with the given IDs.
func (o Options) hostsOf(ctx context.Context, ids ...string) (hosts []httpapi.ReachHost, _ error) {
	all, err := o.Engine.Cluster().Hosts(ctx)
	for _, h := range all {
		if slices.Contains(ids, h.ID) {
			hosts = append(hosts, httpapi.ReachHost{Host: httpapi.Host{ID: h.ID, Name: plain(h.Name), Seen: h.Seen}})
		}
	}
	return hosts, err
}

// receiveForwarded checks a packet from another host against this host's firewall and, for a published service, against
// its policies.
func receiveForwarded(ctx context.Context, o Options, p packet) arrival {
	machine, err := o.surveyPath(ctx)
	if err != nil {
		return arrival{}
	}
	w := &walk{
		scene:    newScene(o.Engine.Inside().Records(), machine, o.Engine.Statistics().Firewall),
		protocol: p.Protocol, source: p.Source, destination: p.Address, port: p.Port,
	}
	passes := true
	if n := w.networks[p.Network]; n != nil {
		passes = w.bridged(bridgeOf(w.records, n).Name)
	} else if service, ok := o.Engine.Inside().PublishedAtAddress(p.Protocol, p.Port, p.Address); ok && p.Ingress != "" && len(service.Own) > 0 {
		w.mesh = &meshPacket{p, p.Ingress, service}
		entry := w.toOwnBackend(service)
		if from := (sender{address: p.Source}); !w.passesDocker() || entry != nil && !w.permitted(entry, from) || !w.permittedAtUplink(from) {
			return arrival{Steps: w.steps, Refused: true, Next: w.next}
		}
		way, _ := machine.Host.Way(w.destination)
		passes = w.forwards() && w.foreign(p.Ingress, way.Link)
	}
	return arrival{Steps: w.steps, Refused: !passes && !w.unknown, Unsure: w.unknown || w.undecided, Next: doctorThere}
}
