package doctor

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// nearlyFull is the share of its addresses, in percent, from which a cluster network is reported. A subnet cannot grow, and
// re-creating such a network stops containers on many hosts, so operators need time.
const nearlyFull = 80

// checkAddresses reports the networks that have no address left for another container, or soon will, and the IP and MAC
// addresses that several containers have.
func (*examination) checkAddresses(ctx context.Context, e *engine.Engine) (out []complaint) {
	ctx, cancel := context.WithTimeout(ctx, readTime)
	defer cancel()
	v := e.View()
	for _, n := range v.Networks() {
		for _, conflict := range e.Agent.AddressConflicts(ctx, n) {
			out = append(out, addressHeldTwice(conflict, e.ID(), e.Shared.NameOf))
		}
		out = append(out, sharedMACs(v, n)...)
		uses, err := e.AddressUse(n.ID)
		if err != nil {
			out = append(out, unchecked("%v", err))
			continue
		}
		advice := "remove containers, or re-create the network with a larger --subnet; this lists the addresses: " + shellcmd.Line("dnet network inspect", n.Name)
		for _, ipv6 := range []bool{false, true} {
			family := slices.DeleteFunc(slices.Clone(uses), func(u engine.SubnetUse) bool { return u.Pool.Addr().Is6() != ipv6 })
			if len(family) == 0 || slices.ContainsFunc(family, func(u engine.SubnetUse) bool { return !u.Known }) {
				continue
			}
			subnet := fmt.Sprintf("subnet %s of network %q", cmp.Or(family[0].Range, family[0].Pool), n.Name)
			switch used, free := countAddresses(family); {
			case free == 0:
				out = append(out, warn(advice, "%s is full: no further container can start on it", subnet))
				for _, service := range servicesWithoutVIP(v, n) {
					out = append(out, wrong(advice, "service %q has no VIP, because %s is full", service, subnet))
				}
			case n.Scope == cnm.Global && 100*used >= nearlyFull*(used+free):
				out = append(out, warn(advice, "%s is %.0f %% full: %.0f addresses are left", subnet, 100*used/(used+free), free))
			}
		}
	}
	return out
}

// sharedMACs reports the local containers of an overlay network that share their MAC address with a container on another host. Hosts that start
// them at the same moment, or without quorum, cannot know of each other.
func sharedMACs(v *cnm.View, n *cnm.Network) (out []complaint) {
	if n.TunnelID == 0 {
		return nil
	}
	local, twice := make(map[netstate.MAC]*cnm.Sandbox), diag.HeldTwice(v, n.ID)
	for _, ep := range v.EndpointsOf(n.ID) {
		if sb := v.Sandbox(ep.SandboxID); sb != nil && !ep.MAC.IsZero() {
			local[ep.MAC] = sb
		}
	}
	for _, other := range cnm.RemotesOf(v, n.ID).All() {
		// Skip containers whose IP address is a duplicate too. The MAC address is derived from it, and the duplicate IP address has its
		// own finding.
		if sb := local[other.MAC]; sb != nil && !slices.ContainsFunc(other.Addresses, func(a netip.Addr) bool { return twice[a] }) {
			out = append(out, wrong(diag.FixSharedMAC,
				"container %q has the MAC address %s on network %q, and so has %q on another host: both lose traffic",
				sb.Called(), other.MAC, n.Name, cmp.Or(cnm.RemoteName(other), other.Name)))
		}
	}
	return out
}

// countAddresses returns how many of the addresses that subnets allocate automatically are used, and how many are free.
func countAddresses(subnets []engine.SubnetUse) (used, free float64) {
	for _, u := range subnets {
		for _, h := range u.Holders {
			if cmp.Or(u.Range, u.Pool).Contains(h.Address) {
				used++
			}
		}
		free += float64(u.Available)
	}
	return used, free
}

// servicesWithoutVIP returns the services that this host's containers name in a network, but that do not exist.
func servicesWithoutVIP(v *cnm.View, n *cnm.Network) (names []string) {
	for _, ep := range v.EndpointsOf(n.ID) {
		if _, exists := cnm.ServiceCheck(v, n.ID, ep.Service); ep.Service != "" && ep.SandboxID != "" && !exists {
			names = append(names, ep.Service)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
