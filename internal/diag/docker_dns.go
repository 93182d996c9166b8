package diag

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// InheritedServers returns the name servers that Docker copied from the host when it started a container. Docker 26
// and later list them in a comment of the container's resolv.conf. It returns nil if that comment is missing, or if
// the user has chosen the servers.
func InheritedServers(resolvConf []byte) []netip.Addr {
	var servers []netip.Addr
	for line := range strings.Lines(string(resolvConf)) {
		if strings.HasPrefix(line, "# Overrides:") && strings.Contains(line, "nameservers") {
			return nil
		}
		list, found := strings.CutPrefix(line, "# ExtServers:")
		if !found {
			continue
		}

		for _, entry := range strings.Fields(list) { // such as: [host(127.0.0.53) 192.0.2.1]
			entry = strings.TrimPrefix(strings.Trim(entry, "[])"), "host(")
			if server, err := netip.ParseAddr(entry); err == nil {
				servers = append(servers, server.Unmap().WithZone(""))
			}
		}
	}
	return servers[:min(len(servers), maxServers)]
}

// StaleServers returns an obstacle if Docker forwards a container's queries only to name servers that the host no
// longer uses, and that do not answer.
func (o Options) StaleServers(ctx context.Context, sb *cnm.Sandbox, resolvConf []byte) Obstacle {
	inherited := InheritedServers(resolvConf)
	hostServers, _ := o.NameServers() // the check resolv-conf reports the error
	isInherited := func(server netip.Addr) bool { return slices.Contains(inherited, server.WithZone("")) }
	if len(inherited) == 0 || len(hostServers) == 0 || slices.ContainsFunc(hostServers, isInherited) {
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

	return Obstacle{
		What: fmt.Sprintf("Docker still forwards its DNS queries to %s, which does not answer; the host now uses %s",
			inherited[0], hostServers[0]),
		Fix: "restart the containers that started before the name server changed: " +
			shellcmd.Line("docker restart", sb.Called()),
	}
}
