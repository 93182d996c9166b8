package doctor

import (
	"fmt"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/nat/relay"
	"github.com/docker/libnetwork/internal/diag"
)

// pathComplaints reports the hosts that are reached through a relay, or not at all.
func pathComplaints(h diag.PathHealth, peers []agent.Peer) (out []complaint) {
	if h.Trouble != nil {
		out = append(out, wrong("", "hosts behind NAT or a firewall may be unreachable: %s", diag.Plain(h.Trouble.Error())))
	}
	open := fmt.Sprintf("check that both hosts and the path between them admit UDP ports %d-%d", cluster.OtherPort, cluster.EncryptedPort)
	for _, p := range peers {
		switch path, steered := h.Paths[p.ID]; {
		case !steered || path.Endpoint.IsValid():
		case path.Relay == "":
			out = append(out, warn(fmt.Sprintf("if its daemon runs, allow TCP and UDP port %d on a host that both reach, or %s", relay.Port, open),
				"host %q answers neither directly nor through a relay", diag.Plain(p.Name)))
		case h.Self.UsesIPv6() != p.UsesIPv6():
			out = append(out, inform("", "host %q is reached through a relay: the two hosts use different IP families", diag.Plain(p.Name)))
		case h.Self.Reach.NAT && p.Reach != nil && p.Reach.NAT:
			out = append(out, inform("", "host %q is reached through a relay: both hosts are behind NAT, and have found no direct path", diag.Plain(p.Name)))
		default:
			out = append(out, warn(open, "host %q is reached through a relay, which is slower: direct UDP gets no answer", diag.Plain(p.Name)))
		}
	}
	return out
}
