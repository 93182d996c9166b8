package egress

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
)

// trackOpenConnections adds conntrack entries for the open connections of containers that a change has taken off the
// eBPF fast path. Conntrack has seen only the handshakes of those connections, and an egress policy drops any segment
// that it does not allow and that matches no conntrack entry.
//
// The connections are read from the container's sockets, which can be trusted only at this moment: no egress policy
// applied to it on the fast path, so it was free to open any of them. This is done whatever the reason for leaving the
// fast path, because a policy may be added later.
func (f *Feature) trackOpenConnections(v *cnm.View, c *cnm.Change) {
	for _, owner := range leftFastPath(c.Applied) {
		ep := v.Endpoint(core.OwnerID("endpoint", owner))
		if ep == nil {
			continue
		}
		sb, n := v.Sandbox(ep.SandboxID), v.Network(ep.NetworkID)
		if sb == nil || n == nil || namespaceOf(sb) == "" {
			continue
		}
		c.Later(func(ctx context.Context) {
			err := f.Firewall.Track(ctx, namespaceOf(sb), cnm.Addresses(ep), func(a netip.Addr) bool { return isNeighbour(n, a) })
			if err != nil && !errors.Is(err, cnm.NotFound) { // NotFound: the container has exited
				f.Log.Warn("cannot track open connections; under an egress policy, those that it does not allow stall until the peer sends",
					"container", sb.Called(), "network", n.Name, "error", err)
			}
		})
	}
}

// leftFastPath returns the owner tags ("endpoint/ID") of the links that the applied changes took off the fast path and
// did not put back.
func leftFastPath(applied netstate.Changes) (owners []string) {
	for _, change := range applied {
		if _, is := change.Object.(netstate.FastPath); !is {
			continue
		}
		if change.Verb == netstate.Remove {
			owners = append(owners, change.Owner)
		} else {
			owners = slices.DeleteFunc(owners, func(owner string) bool { return owner == change.Owner })
		}
	}
	return owners
}

// isNeighbour reports whether an address is on a network and is not its gateway. Connections to the host never take the fast path.
func isNeighbour(n *cnm.Network, address netip.Addr) bool {
	return slices.ContainsFunc(slices.Concat(n.Subnets4, n.Subnets6), func(s cnm.Subnet) bool {
		return s.Pool.Prefix.Contains(address) && address != s.Gateway.Addr()
	})
}
