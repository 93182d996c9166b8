package diag

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/echo"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// packet describes a packet for a container on another host, as sent to that host's daemon.
type packet struct {
	// Host is the ID of the destination host. Network is the ID of the network that carries the packet.
	Host     string            `json:"host"`
	Network  string            `json:"network"`
	Address  netip.Addr        `json:"address"`
	Source   netip.Addr        `json:"source,omitzero"`
	Port     uint16            `json:"port,omitempty"`
	Protocol netstate.Protocol `json:"protocol"`
	// Ingress is the name of the link on which a packet for a published service arrives. It is empty for other packets.
	// If Ingress is set, Host and Network are empty.
	Ingress string `json:"ingress,omitempty"`
}

// arrival is the destination host's report of what happens to a packet there.
type arrival struct {
	// Steps are the trace steps that the packet is certain to take on the destination host.
	Steps []httpapi.Step `json:"steps"`
	// Filters name the firewall chains that may be to blame if the packet does not arrive.
	Filters []httpapi.Step `json:"filters"`
	// Refused is true if a policy or the host's firewall drops the packet.
	Refused bool `json:"refused,omitempty"`
	// Next is advice on how to allow the packet.
	Next string `json:"next,omitempty"`
	// Unsure is true if one of the steps may drop the packet.
	Unsure bool `json:"unsure,omitempty"`
	// Gone is true if the destination container no longer exists.
	Gone bool `json:"gone"`
	// Unheard is true if no process in the container listens on the port.
	Unheard bool `json:"unheard"`
}

// maxSteps is how many trace steps are taken from another host's answer.
const maxSteps = 10

// maxText is the maximum length in bytes of a text from another host that is shown to the user.
const maxText = 500

// pingTime is the timeout for pinging a remote container, enough for two rounds of pings.
const pingTime = 2*echo.Limit + 1500*time.Millisecond

// receive traces a packet that another host sends to this host, starting at its arrival here.
func receive(ctx context.Context, o Options, p packet) arrival {
	forwarded := receiveForwarded(ctx, o, p)
	if forwarded.Refused || p.Ingress != "" {
		return forwarded
	}
	v := o.Engine.View()
	w := &walk{scene: newScene(o.Engine.Inside().Records(), nil, ""), protocol: p.Protocol, destination: p.Address, port: p.Port, elsewhere: o.Engine.Inside().Elsewhere}
	w.source, w.steps = p.Source, forwarded.Steps
	for _, ep := range v.EndpointsOf(p.Network) {
		if ep.SandboxID == "" || !hasAddress(ep, p.Address) {
			continue
		}
		if w.reached = v.Sandbox(ep.SandboxID); p.Source.IsValid() && w.reached != nil && !w.permitted(ep, sender{p.Source, true}) {
			return arrival{Steps: w.steps, Refused: true, Next: w.next}
		}
	}
	if w.reached == nil {
		w.drop(placeHost, fmt.Sprintf("no container on this host has the address %s any more", p.Address), "", askAgain)
		return arrival{Steps: w.steps, Gone: true}
	}
	where := fmt.Sprintf("container %q", w.reached.Called())
	inside, err := survey.Chains(ctx, w.reached.NamespacePath())
	if err != nil {
		w.drop(where, "it cannot be inspected, and may have exited: "+err.Error(), "", askAgain)
		return arrival{Steps: w.steps, Gone: true}
	}
	if w.entersReceiver(ctx) {
		w.listening(ctx)
	} else if !w.unknown {
		return arrival{Steps: w.steps, Refused: true, Next: w.next}
	}
	out := arrival{Steps: w.steps, Unheard: w.noListener, Unsure: forwarded.Unsure || w.undecided}
	host, _ := survey.Chains(ctx, o.Engine.HostNamespace()) // on error, the report omits the host's chains
	out.Filters = slices.Concat(droppingChains(where, inside, p.Address), droppingChains(placeHost, host, p.Address))
	return out
}

// droppingChains returns a trace step for each prerouting or input chain that belongs to another program and drops
// packets by default. It considers only the chains that can see traffic for the given address.
func droppingChains(where string, chains []survey.Chain, address netip.Addr) (out []httpapi.Step) {
	for _, c := range chains {
		family := coversFamily(c.Family, address) || (where == placeHost && c.Family != "arp") // on the host, the tunnel's outer packets may be of either IP family
		if c.Drops && !ours(c) && family && slices.Contains([]string{"prerouting", "input"}, c.Hook) {
			out = append(out, httpapi.Step{Where: where, What: fmt.Sprintf("chain %q of table \"%s %s\" drops traffic by default: %s", c.Name, c.Family, c.Table, c.Why)})
		}
	}
	return out
}

// called returns the name of a host, or its short ID if it has no name.
func called(hosts []httpapi.ReachHost, id string) string {
	if i := slices.IndexFunc(hosts, func(h httpapi.ReachHost) bool { return h.ID == id && h.Name != "" }); i >= 0 {
		return hosts[i].Name
	}
	return cluster.ShortNode(id)
}

// follow traces a packet to a container on another host, by pinging the container and asking that host's daemon.
func (w *walk) follow(ctx context.Context, o Options) {
	p, network, size := *w.remote, fmt.Sprintf("network %q", w.networkName(w.remote.Network)), longest(o.Engine, w.by)
	place := placeOf(o.Engine, p.Network, p.Address)
	if place == nil {
		w.doubt(network, "the container has just been removed", askAgain)
		return
	}
	p.Host, w.remote.Host = place.Node, place.Node
	if !pingable(o.Engine, w.by, place, p.Address) {
		w.followUnpinged(ctx, o, p)
		return
	}
	pings := make(chan pingTest, 1)
	go func() {
		ctx, cancel := context.WithTimeout(ctx, pingTime)
		defer cancel()
		one := []pingTest{{from: w.container.NamespacePath(), asked: []netip.Addr{p.Address}, size: size}}
		cross(ctx, one, true)
		pings <- one[0]
	}()
	r, there, err := askReceiver(ctx, o, p)
	ping := <-pings
	name := called(r.Hosts, p.Host)
	w.pinged(network, ping)
	if ping.trip != 0 && !w.arrived { // the path is too narrow
		if there != nil {
			w.conclude(name, there)
		}
		return
	}
	explained := there != nil && (there.Gone || there.Refused)
	if !w.arrived && !explained && disconnected(r) {
		w.blameTunnel(r)
		if there != nil {
			w.tell(name, there.Filters, "")
		}
		return
	}
	if there == nil {
		w.unexplained(name, err)
		return
	}
	if !w.arrived && !there.Gone && !there.Refused {
		w.step(network, "the container answers no pings", "", "")
		w.arrived = w.crossesTunnel(ctx, o.Engine.Inside(), w.networks[p.Network], p.Host) // it may ignore pings and still accept the traced packet
		if len(there.Filters) > 0 {
			w.tell(name, there.Filters, drop)
			w.arrived, w.next = false, doctorThere
		}
	}
	w.conclude(name, there)
}

// pinged adds the result of pinging the destination to the trace.
func (w *walk) pinged(network string, ping pingTest) {
	switch w.arrived = ping.trip != 0; {
	case !w.arrived:
	case ping.loss() != "":
		w.step(network, "pings are answered, but with "+ping.loss(), "", "")
		w.next = fixLoss
	case ping.whole:
		w.step(network, fmt.Sprintf("pings are answered in %s", ping.trip.Round(time.Microsecond)), "", pass)
	case ping.err != nil:
		w.doubt(network, "a small ping is answered, but a full-size one could not be sent: "+ping.err.Error(), askAgain)
	default:
		w.drop(network, fmt.Sprintf("a small ping is answered, but one of %d bytes is not: connections will stall", ping.size), "", fixNarrow)
		w.arrived = false
	}
}

// followUnpinged traces a packet to a container on another host, when policies forbid pinging that container. It tests
// the tunnel with a probe, and with pings between other containers.
func (w *walk) followUnpinged(ctx context.Context, o Options, p packet) {
	w.step(fmt.Sprintf("network %q", w.networkName(p.Network)), "policies do not allow pings to the container, so none is sent", "", "")
	r, there, err := askReceiver(ctx, o, p)
	name := called(r.Hosts, p.Host)
	switch {
	case there != nil && (there.Gone || there.Refused):
	case there != nil && disconnected(r):
		w.blameTunnel(r)
		return
	case !w.crossesTunnel(ctx, o.Engine.Inside(), w.networks[p.Network], p.Host):
		w.arrived = false
		return
	case there == nil:
		w.unexplained(name, err)
		return
	default:
		w.blameNarrow(r, longest(o.Engine, w.by))
	}
	w.conclude(name, there)
}

// blameNarrow adds a step if pings between other containers of the two hosts show that packets of the given size are lost.
func (w *walk) blameNarrow(r httpapi.ClusterReach, size int) {
	if i := slices.IndexFunc(r.Pairs, func(p httpapi.ReachPair) bool { return p.Microseconds != 0 && !p.Whole && p.Size <= size }); i >= 0 {
		w.drop(betweenHosts, fmt.Sprintf("between other containers, a small ping is answered, but one of %d bytes is not: connections will stall", r.Pairs[i].Size), "", fixNarrow)
		w.arrived = false
	}
}

func (w *walk) blameTunnel(r httpapi.ClusterReach) {
	w.arrived, w.silent = false, tunnel{w.remote.Host, w.networks[w.remote.Network]}
	for _, problem := range r.Problems {
		w.drop(betweenHosts, problem.Message, "", problem.Fix)
	}
}

// tunnel is the way of a network's packets to the host with an ID.
type tunnel struct {
	host    string
	network *cnm.Network
}

// betweenHosts is the place of the steps that concern a tunnel.
const betweenHosts = "between the hosts"

// crossesTunnel looks for evidence that a network's tunnel to a host carries packets. It returns false if the host is known to be
// down, by the liveness that services and the list of hosts use. Otherwise a probe must be answered now, or the trace is undecided.
func (w *walk) crossesTunnel(ctx context.Context, e engine.Inside, n *cnm.Network, hostID string) bool {
	const next = "run on both hosts: dnet doctor"
	if e.Shared == nil {
		w.doubt(betweenHosts, "the hosts of a swarm answer no probes", next)
		return true
	}
	host := plain(e.Shared.NameOf(hostID))
	if e.Agent.Down(n, hostID) {
		w.silent = tunnel{hostID, n}
		w.drop(betweenHosts, fmt.Sprintf("host %q answers no probes through the tunnel", host), "", next)
		return false
	}
	switch answered, err := e.Probe(ctx, hostID, e.Plan(n).Encrypted); {
	case err != nil:
		w.doubt(betweenHosts, fmt.Sprintf("no probe could be sent to host %q: %v", host, err), next)
	case !answered:
		w.silent = tunnel{hostID, n}
		w.doubt(betweenHosts, fmt.Sprintf("host %q did not answer a probe through the tunnel just now", host), next)
	default:
		w.step(betweenHosts, fmt.Sprintf("host %q answers a probe through the tunnel", host), "", pass)
	}
	return true
}

// conclude finishes the trace with the destination host's answer.
func (w *walk) conclude(name string, there *arrival) {
	w.noListener, w.undecided = w.arrived && there.Unheard, w.undecided || there.Unsure
	verdict := ""
	if there.Gone {
		verdict, w.arrived, w.next = drop, false, askAgain
	} else if there.Refused {
		verdict, w.arrived, w.next = drop, false, relayedAdvice(there.Next)
	}
	w.tell(name, there.Steps, verdict)
}

// unexplained finishes the trace when the destination host did not answer. err is the reason, if known.
func (w *walk) unexplained(host string, err error) {
	what := "its daemon did not report whether a process listens"
	if n := w.networks[w.remote.Network]; w.arrived && (len(n.Policies) > 0 || n.PolicyRevision > 0) {
		w.unknown, what = true, what+", nor which policies it enforces"
	}
	if err != nil {
		what += ": " + err.Error()
	}
	if !w.arrived {
		w.silent = tunnel{w.remote.Host, w.networks[w.remote.Network]}
		w.drop(betweenHosts, "no answer: the other host is down, or its tunnel's UDP port is blocked for this host", "", "check that it is running: dnet cluster ls")
	}
	w.step(fmt.Sprintf("host %q", host), what, "", "")
}

// tell appends steps reported by another host.
func (w *walk) tell(host string, steps []httpapi.Step, verdict string) {
	for _, s := range steps {
		w.step(fmt.Sprintf("host %q, %s", host, plain(s.Where)), plain(s.What), plain(s.Rule), verdict)
	}
}

// disconnected reports whether the tunnel between the two hosts in r loses all packets in at least one direction.
func disconnected(r httpapi.ClusterReach) bool {
	answered := slices.ContainsFunc(r.Pairs, func(p httpapi.ReachPair) bool { return p.Microseconds != 0 })
	deaf := slices.ContainsFunc(r.Pairs, func(p httpapi.ReachPair) bool { return !p.Arrives })
	return len(r.Problems) > 0 && !answered && (deaf || len(r.Pairs) < 2)
}

// askReceiver asks the destination host what happens to a packet there. It returns the results of connectivity tests
// between that host and this one, and that host's report on the packet. The report is nil if the host did not answer.
func askReceiver(ctx context.Context, o Options, p packet) (httpapi.ClusterReach, *arrival, error) {
	if o.Engine.Inside().Shared == nil { // swarm hosts cannot be queried
		return httpapi.ClusterReach{}, nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	hosts, err := hostsOf(ctx, o, p.Host, o.Engine.ID())
	if err != nil {
		return httpapi.ClusterReach{}, nil, err
	}
	r, answers, err := o.gather(ctx, hostQuestion{Packet: &p}, hosts, []string{o.Engine.ID(), p.Host})
	there := answers[p.Host].Packet
	if err != nil || there == nil {
		return r, nil, err
	}
	there.Steps, there.Filters = there.Steps[:min(len(there.Steps), maxSteps)], there.Filters[:min(len(there.Filters), maxSteps)]
	return r, there, nil
}

// plain removes control characters from text sent by another host, and truncates it to maxText bytes.
func plain(text string) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return -1
	}, text[:min(len(text), maxText)])
	return strings.ToValidUTF8(text, "")
}

// placeOf returns the record of another host's endpoint at an address in a network, or nil if there is none.
func placeOf(e *engine.Engine, networkID string, address netip.Addr) *cluster.RemoteEndpoint {
	places := e.Inside().Elsewhere(networkID)
	i := slices.IndexFunc(places, func(p *cluster.RemoteEndpoint) bool { return slices.Contains(p.Addresses, address) })
	if i < 0 {
		return nil
	}
	return places[i]
}
