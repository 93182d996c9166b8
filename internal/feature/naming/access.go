package naming

import (
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/files/resolvconf"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/resolver"
)

// readUpstreams are the host's upstream servers as they were at one time.
type readUpstreams struct {
	servers []resolver.Upstream
	at      time.Time
}

// hostUpstreams returns the servers that access sandboxes forward to, from the host. They are never systemd-resolved or the
// host's access sandbox, which would send the query back.
func (f *Feature) hostUpstreams() []resolver.Upstream {
	if known := f.upstreams.Load(); known != nil && time.Since(known.at) < ownFor {
		return known.servers
	}
	servers := HostNames().Servers
	if slices.ContainsFunc(servers, resolvconf.IsResolvedStub) {
		servers = resolvedUpstreams()
	}
	gateway, _ := netstate.HostGateway()
	fresh := &readUpstreams{at: time.Now()}
	for _, server := range servers {
		if server != gateway.Addr() {
			fresh.servers = append(fresh.servers, resolver.Upstream{Address: netip.AddrPortFrom(server, dnsPort), Dial: f.Host.Ports().Dial})
		}
	}
	f.upstreams.Store(fresh)
	return fresh.servers
}
