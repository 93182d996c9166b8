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

// hostUpstreams returns the upstream DNS servers for the sandboxes that serve host access and WireGuard peers. These
// servers are queried from the host's namespace. The list excludes systemd-resolved's stub and our own DNS servers.
// Forwarding to those could create a loop, or reveal names in other networks.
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

// servesHost reports whether the address belongs to a DNS server that we run for the host's own processes. Containers
// must not use such a server as an upstream, because it would reveal names in networks that they are not on. Containers
// lose nothing by skipping it: for all other names, it only forwards to the host's remaining DNS servers.
func (f *Feature) servesHost(server netip.Addr) bool {
	gateway, _ := netstate.HostGateway()
	return server.Unmap() == gateway.Addr() || server.Unmap() == f.Outside.Unmap()
}

func hasHostAccess(p cnm.Pair[cnm.Network]) bool {
	return (p.Was != nil && p.Was.HostAccess) || (p.Is != nil && p.Is.HostAccess)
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

// splitDomains returns the domains that the sandbox's DNS server must not forward to systemd-resolved. These domains are
// the names of the networks that have host access enabled. systemd-resolved sends queries for them to the DNS server
// that we run for the host. That server would answer even a container that is not on the network.
func (b *sandboxDNS) splitDomains() []string {
	if domains := b.f.hostDomains.Load(); domains != nil && b.asksResolved.Load() {
		return *domains
	}
	return nil
}
