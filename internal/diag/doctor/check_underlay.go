package doctor

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

// This file looks for the reasons why a host does not answer through the tunnel.

// claimTime is how long to wait for another machine to answer an ARP request for this host's address. Normally none does, so every run of
// doctor waits the full time.
const claimTime = 160 * time.Millisecond

// checkOwnAddress reports another machine that answers ARP for this host's address.
func (x *examination) checkOwnAddress(_ context.Context, e *engine.Engine) []complaint {
	address := x.linkAddress()
	host := x.Machine.Host
	link := diag.LinkWith(host, address)
	if link == "" || !x.cluster.Member {
		return nil
	}

	// Two kinds of ARP reply are no conflict: from this host's other links on the segment, and from a gateway, since
	// some providers' routers answer for every address.
	var ignoredMACs []string
	for _, l := range host.Links {
		ignoredMACs = append(ignoredMACs, l.MAC.String())
	}
	for _, n := range host.Neighbors {
		if slices.ContainsFunc(host.Routes, func(r survey.Route) bool { return r.Gateway == n.Address }) {
			ignoredMACs = append(ignoredMACs, n.MAC)
		}
	}

	probeSource := netip.IPv4Unspecified() // changes no ARP cache
	mac, err := survey.Claimant(e.HostNamespace(), link, probeSource, address, ignoredMACs, claimTime)
	switch {
	case err != nil && !errors.Is(err, errors.ErrUnsupported):
		return []complaint{unchecked("whether another machine has the address %s: %v", address, err)}
	case !mac.IsZero():
		return []complaint{warn("give one of the two another address",
			"another machine (%s) answers for this host's address %s on link %q", mac, address, link)}
	}
	return nil
}

// findObstacles examines the hosts that are down, and returns the results by ID.
func (x *examination) findObstacles(ctx context.Context) map[string]diag.Obstacle {
	down := slices.DeleteFunc(slices.Clone(x.cluster.Peers), func(p agent.Peer) bool { return !p.Down() })
	found := make([]diag.Obstacle, min(len(down), diag.MaxPingTests))
	var group sync.WaitGroup
	for i := range found {
		group.Go(func() { found[i] = x.ObstacleTo(ctx, x.options, down[i].ID, nil) })
	}
	group.Wait()
	out := make(map[string]diag.Obstacle)
	for i := range found {
		out[down[i].ID] = found[i]
	}
	return out
}
