package kernel

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/kernel/resolved"
	"github.com/docker/libnetwork/internal/netstate"
)

// gateways implements Gateways.
type gateways struct{ container }

// Gateways implements Host.
func (h *host) Gateways() Gateways { return gateways{container{h}} }

func (g gateways) Set(_ context.Context, namespace string, want netstate.Gateway) error {
	return g.within("set the gateway's firewall", namespace, func() error {
		closeSocket, err := nft.Gateway(want)
		g.closeLater(closeSocket)
		return err
	})
}

func (g gateways) Present(ctx context.Context, namespace, link string) (there bool, err error) {
	links, err := g.Statistics(ctx, namespace, []string{link})
	if err != nil || len(links) == 0 {
		return false, err
	}
	err = g.within("look for the gateway's firewall", namespace, func() (err error) {
		there, err = nft.HasGateway()
		return err
	})
	return there, err
}

func (g gateways) Do(namespace string, do func() error) error { return g.within("", namespace, do) }

func (g gateways) SplitDNS(ctx context.Context, link string, server netip.Addr, domains []string) error {
	host, err := g.h.space("")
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
	return resolved.Route(ctx, resolved.Link{Namespace: g.h.Namespaces().HostPath(), Index: found.Index, Server: server, Domains: domains})
}
