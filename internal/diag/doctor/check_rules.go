package doctor

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// fixRoutingRules is a shell command that makes the kernel use the main routing table for the addresses of our tunnels
// between hosts: the WireGuard tunnel, and the two tunnels for published services.
const fixRoutingRules = "ip -6 rule add pref 100 to fd48:abaf:7430::/44 lookup main; ip rule add pref 100 to 247.88.0.0/15 lookup main"

func (x *examination) checkRoutingRules(ctx context.Context, e *engine.Engine) []complaint {
	return slices.Concat(x.divertedHosts(e), x.divertedTunnel(e), x.divertedContainers(ctx, e))
}

// divertedHosts returns a finding if a routing rule takes the subnet that this host shares with a host that is down. That host
// then only seems to be off, and so may the etcd members.
func (x *examination) divertedHosts(e *engine.Engine) []complaint {
	for _, p := range diag.ClusterStateOf(e).Peers {
		if !p.Down() || !p.Address.IsValid() {
			continue
		}
		if found := x.DivertedNeighbour(e, p.Address.WithZone("")); found.What != "" {
			return []complaint{wrong(found.Fix, "host %q cannot be reached: %s", diag.Plain(p.Name), found.What)}
		}
	}
	return nil
}

// divertedTunnel returns a finding if a routing rule, such as a VPN's, diverts packets from the encrypted tunnel to
// another link.
func (x *examination) divertedTunnel(e *engine.Engine) []complaint {
	tunnel := netstate.EncryptedHosts()
	if !slices.ContainsFunc(x.Machine.Host.Routes, func(r survey.Route) bool { return r.Destination == tunnel && r.Link != "lo" }) {
		return nil
	}
	way, _ := survey.RouteOf(e.HostNamespace(), "", netip.Addr{}, tunnel.Addr().Next()) // after an error, it has no link
	if way.Link == "" || strings.HasPrefix(way.Link, netstate.WireGuardPrefix) {
		return nil
	}
	return []complaint{wrong(fixRoutingRules, "a routing rule before the main table sends packets for encrypted networks by link %q, so they do not reach other hosts", way.Link)}
}

// divertedContainers returns a finding for each bridge whose containers the host routes elsewhere.
func (x *examination) divertedContainers(ctx context.Context, e *engine.Engine) (out []complaint) {
	var addresses []netip.Addr
	for _, sb := range x.Records.Sandboxes {
		addresses = append(addresses, sb.Runtime.Uplink.Addresses()...)
		for _, ep := range x.Members[sb.ID] {
			for _, address := range cnm.Addresses(ep) {
				if way, _ := x.Machine.Host.Way(address); x.Bridges[way.Link] != nil { // the check "subnets" covers the main table
					addresses = append(addresses, address)
				}
			}
		}
	}
	all, err := x.Detours(ctx, e, addresses...)
	if err != nil {
		return []complaint{unchecked("%v", err)}
	}
	seen := make(map[netip.Prefix]bool)
	for _, d := range all {
		if !seen[d.Subnet] {
			seen[d.Subnet], out = true, append(out, wrong(x.DetourAdvice(d), "%s", d))
		}
	}
	return out
}
