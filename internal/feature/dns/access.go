package dns

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolvconf"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/netstate"
)

// readUpstreams caches the host's upstream DNS servers, with the time they were read.
type readUpstreams struct {
	servers []resolver.Upstream
	at      time.Time
}

// hostUpstreams returns the DNS servers that access sandboxes forward to, from the host's namespace. It excludes
// systemd-resolved and our own servers, which would loop the query back or answer for other networks.
func (f *Feature) hostUpstreams() []resolver.Upstream {
	if known := f.upstreams.Load(); known != nil && time.Since(known.at) < ownFor {
		return known.servers
	}
	servers := HostNames().Servers
	if slices.ContainsFunc(servers, resolvconf.IsResolvedStub) {
		servers = resolvedUpstreams()
	}
	fresh := &readUpstreams{at: time.Now()}
	for _, server := range servers {
		if !f.servesHost(server) {
			fresh.servers = append(fresh.servers, resolver.Upstream{Address: netip.AddrPortFrom(server, dnsPort), Dial: f.Host.Ports().Dial})
		}
	}
	f.upstreams.Store(fresh)
	return fresh.servers
}

// servesHost reports whether server is one of the DNS servers that we run for the host. Such a server knows names in
// networks that a container is not on, and forwards all other queries to the host's other servers, so a container loses
// nothing by skipping it.
func (f *Feature) servesHost(server netip.Addr) bool {
	gateway, _ := netstate.HostGateway()
	return server.Unmap() == gateway.Addr() || server.Unmap() == f.Outside.Unmap()
}

func hasHostAccess(p cnm.Pair[cnm.Network]) bool {
	return p.Was != nil && p.Was.HostAccess || p.Is != nil && p.Is.HostAccess
}

// readHostDomains refreshes the cached names of the networks that have host access enabled.
func (f *Feature) readHostDomains() {
	f.mu.Lock()
	defer f.mu.Unlock()
	var domains []string
	for _, n := range f.Core.View().Networks() {
		if n.HostAccess {
			domains = append(domains, strings.ToLower(n.Name))
		}
	}
	f.hostDomains.Store(&domains)
}

// splitDomains returns the domains that the sandbox must not ask its upstream servers for. systemd-resolved routes the
// names of networks with host access to the host's access sandbox, which would answer even if the container is not on
// that network.
func (b *sandboxDNS) splitDomains() []string {
	if domains := b.f.hostDomains.Load(); domains != nil && b.asksResolved.Load() {
		return *domains
	}
	return nil
}
