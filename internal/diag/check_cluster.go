package diag

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/hoststate"
	"github.com/docker/libnetwork/internal/cluster/liveness"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// clusterState is the cluster's state as this host sees it. Reading it needs no quorum.
type clusterState struct {
	member bool
	outage *store.Outage
	// live is true if the store has answered since the daemon started.
	live bool
	// trouble is the error that prevents this host from writing its records to the cluster store, or nil.
	trouble  error
	peers    []agent.Peer
	legacy   []string
	paths    pathHealth
	ignored  []store.Ignored
	failures []core.Failure
}

// clusterHealth adds the results of doctor's requests to the cluster's state.
type clusterHealth struct {
	clusterState
	lagging []lag
	// laggingErr is the reason why lagging may be incomplete.
	laggingErr error
	// inquiries has what doctor has learned about each peer, by host ID.
	inquiries map[string]inquiry
}

// lag is a host, by ID and name, that does not yet enforce the current policies of a network, by name.
type lag struct{ host, hostName, network string }

func healthOf(e engine.Inside) clusterState {
	h := clusterState{member: e.Shared != nil, failures: e.Failures()}
	if h.member {
		h.outage, h.live, h.trouble, h.peers, h.legacy = e.Shared.Outage(), e.Shared.Synced(), e.Shared.PublishError(), e.Agent.Peers(), e.Shared.Legacy()
		h.paths, h.ignored = pathsOf(e), e.Shared.Ignored()
	}
	return h
}

func (h *clusterState) quorum() bool { return h.outage == nil && h.live }

func (h *clusterState) stateOf(p agent.Peer) hoststate.State { return hoststate.Of(p, h.outage) }

// findLagging fills in h.lagging from the store, waiting at most answerTime.
func (h *clusterHealth) findLagging(ctx context.Context, e engine.Inside) {
	if !h.member {
		return
	}
	if !h.quorum() {
		h.laggingErr = errors.New("the cluster store does not answer")
		return
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	for _, n := range e.View().Networks() {
		nodes, err := e.Shared.Acks.Lagging(ctx, n)
		if err != nil {
			h.laggingErr = err
			continue
		}
		for _, node := range nodes {
			h.lagging = append(h.lagging, lag{node, plain(e.Shared.NameOf(node)), n.Name})
		}
	}
}

func (x *examination) checkQuorum() []complaint {
	const fix = "start the etcd members and check the path to them; until then, this host works from its last view"
	switch h := x.cluster; {
	case h.outage != nil:
		found := wrong(fix, "the cluster store is unreachable or has no quorum (for %s): networks, services and policies cannot change: %s",
			time.Since(h.outage.Since).Round(time.Second), plain(h.outage.Err.Error()))
		if i := slices.IndexFunc(h.peers, func(p agent.Peer) bool { return h.stateOf(p).Daemon == httpapi.DaemonRunning }); i >= 0 {
			found.message += fmt.Sprintf("; host %q reaches the store, so the others have quorum", plain(h.peers[i].Name))
			found.fix = "restore this host's path to the etcd members; until then, it works from its last view"
		}
		return []complaint{found}
	case h.member && !h.live:
		return []complaint{warn(fix, "the cluster store has not answered since the daemon started")}
	case h.trouble != nil:
		return []complaint{warn("", "some endpoints of this host are not visible to other hosts: %s", plain(h.trouble.Error()))}
	}
	return nil
}

func (x *examination) checkPeers() (out []complaint) {
	for _, p := range x.cluster.peers {
		if found := x.absence(p); found != nil {
			out = append(out, x.explained(*found, withID(p.ID)))
		}
		for _, network := range p.Fenced {
			found := warn("start its daemon", "host %q is cut off from network %q: addresses that it knows have been reassigned", plain(p.Name), network)
			out = append(out, x.explained(found, withID(p.ID)))
		}
	}
	for _, l := range x.cluster.lagging {
		found := warn(fixDaemon, "host %q does not enforce the current policies of network %q yet", l.hostName, l.network)
		out = append(out, x.explained(found, withID(l.host)))
	}
	if err := x.cluster.laggingErr; err != nil && len(x.cluster.peers) > 0 {
		out = append(out, unchecked("whether other hosts are behind: %s", plain(err.Error())))
	}
	out = append(out, pathComplaints(x.cluster.paths, x.cluster.peers)...)
	if len(x.cluster.legacy) > 0 {
		out = append(out, inform("upgrade them to 0.3.0 or later",
			"hosts %s run an earlier release: their liveness is based on heartbeats, and no host keeps spare addresses",
			plain(strings.Join(x.cluster.legacy, ", "))))
	}
	return out
}

const fixTunnel = "allow the tunnel's UDP ports between the hosts, also in a provider's firewall or security group; this shows the direction: dnet cluster top"

func (x *examination) onlyTunnelIsDown(p agent.Peer) bool {
	state := x.cluster.stateOf(p)
	return state.Status == httpapi.HostDown && state.Daemon == httpapi.DaemonRunning
}

// absence returns the finding about a host whose tunnel or daemon does not answer, or nil if both do.
func (x *examination) absence(p agent.Peer) *complaint {
	const noProbes = "host %q answers no probes through %s%s: its backends get no new connections"
	name, state, found := plain(p.Name), x.cluster.stateOf(p), x.cluster.inquiries[p.ID]
	remove := "" // without quorum no host can be removed, and this one may be the host that is cut off
	if x.cluster.quorum() {
		remove = "; if it is lost: " + shellcmd.Line("dnet cluster rm", p.Name)
	}
	switch cause := x.obstacles[p.ID]; {
	case cause.what != "" && x.onlyTunnelIsDown(p):
		return new(warn(x.tunnelAdvice(cause.fix), noProbes+"; %s", name, downTunnels(p), ", although its daemon runs", cause.what))
	case cause.what != "":
		return new(warn(x.tunnelAdvice("if its daemon runs, "+cause.fix+remove), noProbes+"; %s", name, downTunnels(p), ", and its daemon is not heard", cause.what))
	case x.onlyTunnelIsDown(p):
		return new(warn(x.tunnelAdvice(fixTunnel),
			noProbes, name, downTunnels(p), ", although its daemon runs, so a firewall or a route blocks the tunnel"))
	case state.Status == httpapi.HostDown:
		return new(warn(x.tunnelAdvice(fixHost+remove),
			noProbes, name, downTunnels(p), ", and its daemon is not heard, so it is off or cut off"))
	case state.Daemon == httpapi.DaemonSilent:
		return new(warn(fixDaemon+remove, "the daemon of host %q has sent no heartbeat for %s: it is stopped, or does not reach the cluster store",
			name, time.Since(p.Seen).Round(time.Second)))
	case found.asked && !found.answered:
		return new(warn(fixDaemon, "the daemon of host %q did not answer within %s: it is stopped, or does not reach the cluster store", name, inquiryTime))
	}
	return nil
}

const (
	fixHost   = "start the host; if it is up, check the firewalls between the hosts with: dnet cluster top"
	fixDaemon = "start that host's daemon; if it runs, run there: dnet doctor"
)

// tunnelAdvice returns the given advice for a tunnel that fails, unless this host's own routes or firewall are known to be at fault.
func (x *examination) tunnelAdvice(otherwise string) string {
	if diverted := x.measured["routing-rules"]; len(diverted) > 0 {
		return diverted[0].fix
	}
	if slices.ContainsFunc(x.closedClusterPorts(), func(c complaint) bool { return c.runs }) {
		return "open this host's firewall: dnet doctor --fix"
	}
	return otherwise
}

func downTunnels(p agent.Peer) string {
	var tunnels []string
	if p.Encrypted == liveness.Down {
		tunnels = append(tunnels, fmt.Sprintf("the encrypted tunnel (UDP %d and %d)", cluster.OtherPort, cluster.EncryptedPort))
	}
	if p.Plain == liveness.Down {
		tunnels = append(tunnels, fmt.Sprintf("the unencrypted tunnel (UDP %d)", overlay.UDPPort))
	}
	return strings.Join(tunnels, " or ")
}

func (x *examination) checkQueue() (out []complaint) {
	for _, f := range x.cluster.failures {
		subject := f.Kind
		if n := x.networks[f.ID]; n != nil {
			subject += fmt.Sprintf(" in network %q", n.Name)
		}
		out = append(out, warn("", "%s cannot be applied (failing for %s): %s", subject, time.Since(f.Since).Round(time.Second), plain(f.Err.Error())))
	}
	return out
}

// cluster adds cluster metrics to the sample, such as whether the store has a quorum and which other hosts are up.
func (s *sample) cluster() {
	h := healthOf(s.options.Engine.Inside())
	s.put(metricFailed, float64(len(h.failures)))
	if !h.member {
		return
	}
	s.put(metricQuorum, digit(h.quorum()))
	for _, p := range h.peers {
		id := cluster.ShortNode(p.ID)
		s.put(metricPeerUp, digit(!p.Down()), p.Name, id)
		s.put(metricPeerSeen, time.Since(p.Seen).Seconds(), p.Name, id)
		s.put(metricPeerReads, float64(cmp.Or(p.Reads, cluster.RecordVersion)), p.Name, id)
	}
}

func digit(is bool) float64 {
	if is {
		return 1
	}
	return 0
}
