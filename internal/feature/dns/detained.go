package dns

import (
	"context"
	"net/netip"

	"github.com/docker/libnetwork/internal/dns/resolver"
)

// Detention reports whether the container's own firewall or routes keep the container from reaching its upstream DNS
// servers. It tests this by sending empty datagrams with a TTL of 1. The sandbox's DNS server runs the same test for a
// query that it cannot answer from its cache.
func (f *Feature) Detention(ctx context.Context, sandboxID string) resolver.Detention {
	b, sb := f.known(sandboxID), f.Core.View().Sandbox(sandboxID)
	// The test needs a running DNS server. The servers of Docker containers and of access sandboxes (routers for
	// outside clients) do not run it.
	if b == nil || sb == nil || !b.serves() || isDockerSandbox(sb) || sb.Access.Kind != "" {
		return resolver.NotDetained
	}

	// An upstream server is queried from the host's namespace (its Key is empty) or from the container's.
	var viaHost, viaContainer, fallbackBlocked bool
	for _, u := range b.nameServers() {
		viaHost = viaHost || u.Key == ""
		viaContainer = viaContainer || u.Key != ""
		fallbackBlocked = fallbackBlocked || (u.Fallback != nil && u.Fallback.Barred(ctx))
	}

	anyServer := netip.Addr{}
	hostPathBlocked := viaHost && b.detained(sb, anyServer)(ctx)
	switch {
	case hostPathBlocked && !viaContainer:
		return resolver.Detained
	case hostPathBlocked, fallbackBlocked:
		return resolver.PartlyDetained
	}
	return resolver.NotDetained
}
