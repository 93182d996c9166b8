package diag

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/liveness"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// clusterHealth is the cluster's state as seen from this host. Only the "lagging" field needs a cluster store with a
// quorum. The other fields are available without one.
type clusterHealth struct {
	member bool
	outage *store.Outage
	// live is true if the store has answered since the daemon started.
	live bool
	// trouble is the error that prevents this host from writing its records to the cluster store, or nil.
	trouble error
	peers   []agent.Peer
	legacy  []string
	paths   pathHealth
	ignored []store.Ignored
	// lagging lists the hosts that do not yet enforce a network's current policies, as {network name, host name} pairs.
	lagging  [][2]string
	failures []core.Failure
}

func healthOf(e engine.Inside) clusterHealth {
	h := clusterHealth{member: e.Shared != nil, failures: e.Failures()}
	if h.member {
		h.outage, h.live, h.trouble, h.peers, h.legacy = e.Shared.Outage(), e.Shared.Live(), e.Shared.Trouble(), e.Agent.Peers(), e.Shared.Legacy()
		h.paths, h.ignored = pathsOf(e), e.Shared.Ignored()
	}
	return h
}

func (h *clusterHealth) quorum() bool { return h.outage == nil && h.live }

// findLagging fills in h.lagging from the store, waiting at most answerTime.
func (h *clusterHealth) findLagging(ctx context.Context, e engine.Inside) {
	if !h.member || !h.quorum() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	for _, n := range e.View().Networks() {
		if nodes, err := e.Shared.Acks.Lagging(ctx, n); err == nil {
			for _, node := range nodes {
				h.lagging = append(h.lagging, [2]string{n.Name, plain(e.Shared.NameOf(node))})
			}
		}
	}
}

func (x *examination) checkQuorum() []complaint {
	const fix = "start the etcd members and check the path to them; until then, this host works from its last view"
	switch h := x.cluster; {
	case h.outage != nil:
		return []complaint{wrong(fix, "the cluster store is unreachable or has no quorum (for %s): networks, services and policies cannot change: %s",
			time.Since(h.outage.Since).Round(time.Second), plain(h.outage.Err.Error()))}
	case h.member && !h.live:
		return []complaint{warn(fix, "the cluster store has not answered since the daemon started")}
	case h.trouble != nil:
		return []complaint{warn("", "some endpoints of this host are not visible to other hosts: %s", plain(h.trouble.Error()))}
	}
	return nil
}

func (x *examination) checkPeers() (out []complaint) {
	for _, p := range x.cluster.peers {
		name := plain(p.Name)
		if p.Down() {
			out = append(out, warn("if it is up, check the firewalls between the hosts with: dnet cluster top; if it is lost: "+shellcmd.Line("dnet cluster rm", p.Name),
				"host %q answers no probes through %s: its backends get no new connections", name, downTunnels(p)))
		}
		for _, network := range p.Fenced {
			out = append(out, warn("start its daemon", "host %q is cut off from network %q: addresses that it knows have been reassigned", name, network))
		}
	}
	for _, l := range x.cluster.lagging {
		out = append(out, warn("check that its daemon is running and can reach the cluster store",
			"host %q does not enforce the current policies of network %q yet", l[1], l[0]))
	}
	out = append(out, x.cluster.paths.complaints(x.cluster.peers)...)
	if len(x.cluster.legacy) > 0 {
		out = append(out, inform("upgrade them", "hosts %s run an earlier release: their liveness is based on heartbeats, and no host keeps spare addresses",
			plain(strings.Join(x.cluster.legacy, ", "))))
	}
	return out
}

func downTunnels(p agent.Peer) string {
	var tunnels []string
	if p.Encrypted == liveness.Down {
		tunnels = append(tunnels, fmt.Sprintf("the encrypted tunnel (UDP %d and %d)", cluster.OtherPort, cluster.EncryptedPort))
	}
	if p.Plain == liveness.Down {
		tunnels = append(tunnels, "the unencrypted tunnel")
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
