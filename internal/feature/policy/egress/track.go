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
// eBPF fast path. Conntrack has seen only the handshakes of those connections. Without an entry, their segments would
// be dropped by any egress policy that does not allow the destination.
//
// The connections are read from the container's sockets. The sockets can be trusted only now: a container on the fast
// path has no egress policy, so it was allowed to open all of them. Entries are added even if the container leaves the
// fast path for a reason other than a policy, because a policy may be added later.
func (f *Feature) trackOpenConnections(v *cnm.View, c *cnm.Change) {
	for _, owner := range leftFastPath(c.Applied) {
		ep := v.Endpoint(core.OwnerID("endpoint", owner))
		if ep == nil {
			continue
		}
		sb, n := v.Sandbox(ep.SandboxID), v.Network(ep.NetworkID)
		if sb == nil || n == nil || sb.NamespacePath() == "" {
			continue
		}

		c.AfterUnlock(func(ctx context.Context) {
			err := f.Firewall.Track(ctx, sb.NamespacePath(), cnm.Addresses(ep), func(a netip.Addr) bool { return isNeighbour(n, a) })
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

// isNeighbour reports whether an address is in one of the network's subnets and is not the gateway. The gateway is
// excluded because it is the host, and connections to the host never take the fast path.
func isNeighbour(n *cnm.Network, address netip.Addr) bool {
	return slices.ContainsFunc(slices.Concat(n.Subnets4, n.Subnets6), func(s cnm.Subnet) bool {
		return s.Pool.Prefix.Contains(address) && address != s.Gateway.Addr()
	})
}
