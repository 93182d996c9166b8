package kernel

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/resolved"
)

// SplitDNS implements Host. It tells systemd-resolved to send queries for the domains to a server on a host link.
func (h *host) SplitDNS(ctx context.Context, link string, server netip.Addr, domains []string) error {
	host, err := h.space("")
	if err != nil {
		return err
	}
	defer host.release()
	links, err := host.links(ctx, []string{link})
	if err != nil {
		return err
	}
	found, ok := links[link]
	if !ok {
		return cnm.E("", cnm.NotFound, fmt.Errorf("link %q: does not exist", link))
	}
	return resolved.Route(ctx, resolved.Link{Namespace: h.Namespaces().HostPath(), Index: found.Index, Server: server, Domains: domains})
}

// WatchSplitDNS implements Host. It calls the callback whenever systemd-resolved may have lost the settings made by
// SplitDNS, for example after a restart.
func (h *host) WatchSplitDNS(lost func()) (stop func(), err error) {
	return resolved.Watch(h.ctx, lost)
}
