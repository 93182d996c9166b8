package diag

import (
	"fmt"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/nat/relay"
)

// pathHealth is the state of NAT traversal on this host: the direct or relayed paths to the hosts that it can reach
// only through NAT or a firewall.
type pathHealth struct {
	self    cluster.Host
	paths   map[string]cluster.Path
	trouble error
}

func pathsOf(e engine.Inside) pathHealth {
	site := e.Config.Site
	if site == nil {
		return pathHealth{}
	}
	status := site.Status()
	return pathHealth{self: e.Self(), paths: status.Paths, trouble: status.Trouble}
}

// behindNAT reports whether this host is behind NAT and accepts no inbound connections, so that it needs no open port.
func (h pathHealth) behindNAT() bool { return h.self.Reach != nil && h.self.Reach.NAT }

// mayRelay reports whether this host offers to relay traffic, and some host in the cluster needs NAT traversal.
func (h pathHealth) mayRelay() bool { return len(h.paths) > 0 && h.self.Reach.Relay }

// pathComplaints reports the hosts that are reached through a relay, or not at all.
func pathComplaints(h pathHealth, peers []agent.Peer) (out []complaint) {
	if h.trouble != nil {
		out = append(out, wrong("", "hosts behind NAT or a firewall may be unreachable: %s", plain(h.trouble.Error())))
	}
	open := fmt.Sprintf("allow UDP ports %d-%d on both hosts and between them", cluster.OtherPort, cluster.EncryptedPort)
	for _, p := range peers {
		switch path, steered := h.paths[p.ID]; {
		case !steered || path.Endpoint.IsValid():
		case path.Relay == "":
			out = append(out, warn(fmt.Sprintf("if its daemon runs, allow TCP and UDP port %d on a host that both reach, or %s", relay.Port, open),
				"host %q answers neither directly nor through a relay", plain(p.Name)))
		case h.self.UsesIPv6() != p.UsesIPv6():
			out = append(out, inform("", "host %q is reached through a relay: the two hosts use different IP families", plain(p.Name)))
		case h.self.Reach.NAT && p.Reach != nil && p.Reach.NAT:
			out = append(out, inform("", "host %q is reached through a relay: both hosts are behind NAT that blocks direct UDP", plain(p.Name)))
		default:
			out = append(out, warn(open, "host %q is reached through a relay, which is slower: direct UDP is blocked", plain(p.Name)))
		}
	}
	return out
}
