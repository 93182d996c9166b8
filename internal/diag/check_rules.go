package diag

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// fixRoutingRules is a shell command that makes the kernel use the main routing table for the addresses of our tunnels
// between hosts: the WireGuard tunnel, and the two tunnels for published services.
const fixRoutingRules = "ip -6 rule add pref 100 to fd48:abaf:7430::/44 lookup main; ip rule add pref 100 to 247.88.0.0/15 lookup main"

// divertedTunnel returns a finding if a routing rule, such as a VPN's, diverts packets from the encrypted tunnel to
// another link.
func (x *examination) divertedTunnel(ctx context.Context, e engine.Inside) []complaint {
	tunnel := netstate.EncryptedHosts()
	if !slices.ContainsFunc(x.machine.Host.Routes, func(r survey.Route) bool { return r.Destination == tunnel && r.Link != "lo" }) {
		return nil
	}
	source := e.Source(ctx, tunnel.Addr().Next())
	if !source.IsValid() || tunnel.Contains(source) {
		return nil
	}
	by := "address " + source.String()
	for _, link := range x.machine.Host.Links {
		if slices.ContainsFunc(link.Addresses, func(p netip.Prefix) bool { return p.Addr() == source }) {
			by = fmt.Sprintf("link %q", link.Name)
		}
	}
	return []complaint{wrong(fixRoutingRules, "a routing rule before the main table sends packets for encrypted networks by %s, so they do not reach other hosts", by)}
}
