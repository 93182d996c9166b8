package diag

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolvconf"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// StaleServers returns an obstacle if Docker forwards a container's queries to no name server, or only to servers that the
// host no longer uses and that do not answer. That cannot happen to a container that has our DNS server in front of Docker's.
func (o Options) StaleServers(ctx context.Context, sb *cnm.Sandbox, resolvConf []byte) Obstacle {
	inherited, isKnown := resolvconf.InheritedByDocker(resolvConf)
	inherited = inherited[:min(len(inherited), maxServers)]
	hostServers, _ := o.NameServers() // the check resolv-conf reports the error
	isCurrent := func(server netip.Addr) bool {
		return slices.ContainsFunc(hostServers, func(own netip.Addr) bool { return own.WithZone("") == server.Unmap().WithZone("") })
	}
	if !isKnown || len(hostServers) == 0 || slices.ContainsFunc(inherited, isCurrent) {
		return Obstacle{}
	}
	if e := o.Engine; e.Naming.FollowsHost(sb.ID) || (len(inherited) == 0 && HasOnlyInternalNetworks(e.View(), sb)) {
		return Obstacle{}
	}

	// The container can write its resolv.conf, so these addresses are never queried from the host's namespace.
	containerServers := ServersIn(resolvConf)
	queries := QueryServers(ctx, sb.NamespacePath(), slices.Concat(containerServers, inherited)...)

	// Any reply shows that an inherited server is alive. A server of resolv.conf must resolve the query, because
	// Docker's embedded server also replies when its forwarding fails.
	inheritedQueries := queries[len(containerServers):]
	resolves := slices.ContainsFunc(queries, func(q Query) bool { return q.Resolves })
	if resolves || slices.ContainsFunc(inheritedQueries, Query.Answered) {
		return Obstacle{}
	}

	what := "Docker started it before the host had a name server, and forwards none of its DNS queries"
	if len(inherited) > 0 {
		what = fmt.Sprintf("Docker still forwards its DNS queries to %s, which does not answer", inherited[0])
	}
	return Obstacle{
		What: fmt.Sprintf("%s; the host now uses %s", what, hostServers[0]),
		Fix: "restart the containers that started before the name server changed: " +
			shellcmd.Line("docker restart", sb.Called()),
	}
}

// HasOnlyInternalNetworks reports whether a container has no way out: neither by a network of dnet, nor by a bridge of its runtime.
func HasOnlyInternalNetworks(v *cnm.View, sb *cnm.Sandbox) bool {
	return len(sb.Runtime.Uplink.Addresses()) == 0 && !slices.ContainsFunc(v.Members(sb.ID), func(ep *cnm.Endpoint) bool {
		n := v.Network(ep.NetworkID)
		return n != nil && !n.Internal
	})
}
