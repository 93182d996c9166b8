package diag

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

const icmpv6 = netstate.Protocol(58)

// foreign reports whether the chains of other programs let the packet, and its reply, pass a hook.
func (w *walk) foreign(hook, in, out string) bool {
	if in == otherLink {
		in = w.uplink()
	}
	p := survey.Packet{In: cmp.Or(in, "lo"), Out: out, IPv6: w.destination.Is6(), Protocol: w.protocol}
	if p.IPv6 && p.Protocol == anyICMP {
		p.Protocol = icmpv6
	}
	reply := p
	reply.In, reply.Out, reply.Reply = p.Out, p.In, true
	for _, c := range w.foreignChains(hook) {
		if !coversFamily(c.Family, w.destination) {
			continue
		}
		there, back := c.Verdict(p), survey.Accepted
		if hook == "forward" {
			back = c.Verdict(reply)
		}
		chain := fmt.Sprintf("another program's chain %q of table \"%s %s\"", c.Name, c.Family, c.Table)
		switch {
		case there == survey.Dropped || back == survey.Dropped:
			what, next := "it", "accept it in that chain"
			if there != survey.Dropped {
				what = "the reply"
			}
			if links, _ := w.blockedLinks(c); links.Match(p.In) || links.Match(p.Out) {
				next = w.acceptCommand(c)
			}
			w.drop(placeHost, fmt.Sprintf("%s drops %s: %s", chain, what, whyDropped(c)), "", next)
			return false
		case there|back == survey.Undecided:
			w.step(placeHost, fmt.Sprintf("%s drops it, unless a rule that is not evaluated here accepts it: %s", chain, whyDropped(c)), "", "")
			w.undecided = w.undecided || hook == "forward"
		}
	}
	return true
}

func whyDropped(c survey.Chain) string { return cmp.Or(c.Why, "it has a matching rule") }

// uplink returns the link by which an unnamed outside client most likely arrives.
func (w *walk) uplink() string {
	for _, r := range w.machine.Host.Routes {
		if r.Destination.Bits() == 0 && r.Destination.Contains(w.destination) {
			return r.Link
		}
	}
	return otherLink
}

// bridged is foreign for a packet that stays on a bridge: br_netfilter shows it to the IP forward chains.
func (w *walk) bridged(bridge string) bool {
	key := map[bool]string{false: keyBridged4, true: keyBridged6}[w.destination.Is6()]
	return bridge == "" || w.machine.Sysctls[key] != "1" || w.foreign("forward", bridge, bridge)
}

// meshPacket is a packet for a published service, as it enters this host.
type meshPacket struct {
	packet
	in      string
	service engine.PublishedService
}

// followMesh checks the host firewalls and policies on the way to the backends of other hosts.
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
	if w.arrived = m.in == "" || w.forwards() && w.foreign("forward", m.in, m.Ingress); !w.arrived {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	slices.Sort(ids)
	if _, masqueraded := w.inSubnet(m.Source); masqueraded && m.Source.Is4() {
		m.Source = w.hostAddress(w.uplink(), false)
	} else if masqueraded { // the kernel prefers a unique local address, like that of the next hop
		m.Source = w.hostAddress(m.in, true)
	}
	var answers map[string]measurement
	hosts, err := o.hostsOf(ctx, ids...)
	if err == nil {
		_, answers, _ = o.gather(ctx, hostQuestion{Packet: &m.packet}, hosts, ids) // an error leaves all hosts silent
	}
	for _, id := range ids {
		if there := answers[id].Packet; there == nil {
			w.undecided = true
			w.step(fmt.Sprintf("host %q", called(hosts, id)), "its daemon did not report whether its firewall and policies allow the packet", "", "")
		} else if there.Refused {
			w.tell(called(hosts, id), there.Steps[:min(len(there.Steps), mostSteps)], drop)
			w.arrived, w.next = false, relayedAdvice(there.Next)
		}
	}
}

// hostsOf returns the cluster's hosts that have one of the ids.
func (o Options) hostsOf(ctx context.Context, ids ...string) (hosts []httpapi.ReachHost, _ error) {
	all, err := o.Engine.Cluster().Hosts(ctx)
	for _, h := range all {
		if slices.Contains(ids, h.ID) {
			hosts = append(hosts, httpapi.ReachHost{Host: httpapi.Host{ID: h.ID, Name: plain(h.Name), Seen: h.Seen}})
		}
	}
	return hosts, err
}

// receiveForwarded says whether the host firewall drops a packet from another host, or a policy one for a published service.
func receiveForwarded(ctx context.Context, o Options, p packet) arrival {
	machine, err := o.surveyPath(ctx)
	if err != nil {
		return arrival{}
	}
	w := &walk{scene: newScene(o.Engine.Inside().Records(), machine, o.Engine.Statistics().Firewall), protocol: p.Protocol, source: p.Source, destination: p.Address}
	passes := true
	if n := w.networks[p.Network]; n != nil {
		passes = w.bridged(bridgeOf(w.records, n).Name)
	} else if service, ok := o.Engine.Inside().PublishedAt(p.Protocol, p.Port, p.Address.Is6()); ok && p.Ingress != "" && len(service.Own) > 0 {
		way, _ := machine.Host.Way(service.Own[0].Addr())
		passes = w.forwards() && w.foreign("forward", p.Ingress, way.Link)
		if entry := w.toOwnBackend(service); passes && (!w.passesDocker() || entry != nil && !w.permitted(entry, sender{address: p.Source})) {
			return arrival{Steps: w.steps, Refused: true, Next: w.next}
		}
	}
	return arrival{Steps: w.steps, Refused: !passes, Next: doctorThere}
}
