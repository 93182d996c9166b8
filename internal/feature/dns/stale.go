package dns

import (
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/dns/resolver"
)

// Docker copies the host's DNS servers when it starts a container, and keeps them until the container restarts. Our server
// is in front of Docker's. If the host has other servers by now, it sends the queries for outside names to those.

// followsHost reports whether a Docker container's outside names go to the host's current DNS servers, because Docker has
// none or older ones. The parameter is the path of the container's network namespace.
func (b *sandboxDNS) followsHost(namespace string) bool {
	inherited, isInherited := b.f.docker.Load().inherited[namespace]
	current := b.f.hostServers.Load()
	if !isInherited || current == nil || len(*current) == 0 {
		return false
	}

	hasOnlyInternalNetworks := len(b.nameServers()) == 0
	return !hasOnlyInternalNetworks && !slices.Equal(inherited, *current)
}

// FollowsHost reports whether a Docker container's queries for outside names bypass the outdated servers that Docker has
// for it.
func (f *Feature) FollowsHost(sandboxID string) bool {
	b := f.known(sandboxID)
	if b == nil || !b.serves() {
		return false
	}
	sb := b.ahead.Load()
	return sb != nil && b.followsHost(sb.NamespacePath())
}

// bypassDocker returns the host's DNS servers if they should get a query instead of Docker's server, and otherwise nil.
func (b *sandboxDNS) bypassDocker(namespace, name string) []resolver.Upstream {
	if !b.followsHost(namespace) || b.mayBeDockerName(name) {
		return nil
	}
	return b.trustedServers()
}

// mayBeDockerName reports whether Docker's server may have a name on one of the networks that it resolves itself. Docker's
// report can be late, and lacks the other nodes of a swarm, so all names that look like a container's count.
func (b *sandboxDNS) mayBeDockerName(name string) bool {
	networks := b.dockerNetworks()
	if len(networks) == 0 {
		return false
	}

	if !strings.Contains(strings.TrimPrefix(name, allMembers), ".") || resolver.Delegates(b.currentView(), name) {
		return true
	}
	return slices.ContainsFunc(networks, func(network string) bool { return strings.HasSuffix(name, "."+strings.ToLower(network)) })
}

// dockerNetworks returns Docker's names for those of the container's networks whose names Docker's server resolves.
func (b *sandboxDNS) dockerNetworks() (networks []string) {
	scope := b.surroundings.Load()
	if scope == nil {
		return nil
	}

	for _, l := range scope.layers(b.f.docker.Load()) {
		if l.ours == nil {
			networks = append(networks, l.docker)
		}
	}
	return networks
}
