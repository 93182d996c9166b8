package nodeport

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file decides how many of a published port's new connections stay on the host at which they arrive. Each host keeps
// about as many for each of its backends as the host with the fewest clients gets, and spreads the others by their slots.
// So if any host with a backend has no clients, or reports no count, all connections are spread.

const (
	// stayTolerance is how many times more connections a backend may get than the backend with the fewest.
	stayTolerance = 1.25
	// leastArrivals is the lowest count that shows that clients use a host. It is more than a monitor's checks add up to.
	leastArrivals = 5
)

// sharedPort is a port that has ready backends on this host and on others.
type sharedPort struct {
	tunnel cnm.IngressTunnel
	// backends counts the backends that get new connections, by their host's engine ID. The key for this host is "".
	backends map[string]int
}

// findSharedPorts returns the ports whose connections may stay on this host. It omits those whose clients depend on
// getting the same backend from every host: UDP, ranges, session affinity and floating addresses.
func (f *Feature) findSharedPorts(ports map[portKey]publication) map[netstate.ServicePort]sharedPort {
	out := make(map[netstate.ServicePort]sharedPort)
	for key, p := range ports {
		if key.protocol != uint8(netstate.TCP) || key.floating.IsValid() || p.affinity || p.inRange(key) {
			continue
		}

		for _, family := range []int{four, six} {
			chosen, rank := f.chosen(p, family)
			backends := make(map[string]int)
			for _, m := range chosen {
				backends[m.host]++
			}
			if rank == cnm.RankReady && backends[""] > 0 && len(backends) > 1 {
				tunnel := cnm.IngressTunnel{Encrypted: f.Drivers.PlanOf(p.network).Encrypted}
				out[netstate.ServicePort{Port: key.port, IPv6: family == six}] = sharedPort{tunnel, backends}
			}
		}
	}
	return out
}

// listSharedPorts returns the value for netstate.Ingress.MayStay.
func (f *Feature) listSharedPorts(ports map[portKey]publication) []netstate.ServicePort {
	order := func(p netstate.ServicePort) int {
		if p.IPv6 {
			return -int(p.Port)
		}
		return int(p.Port)
	}
	return slices.SortedFunc(maps.Keys(f.findSharedPorts(ports)), func(a, b netstate.ServicePort) int {
		return cmp.Compare(order(a), order(b))
	})
}

// countStayingParts returns how many of the netstate.StayParts of the port's new connections stay on this host. The callback
// returns a host's recent connections, or zero if they are unknown.
func (p sharedPort) countStayingParts(arrivals func(host string) uint32) int {
	perBackend := func(host string) float64 { return float64(arrivals(host)) / float64(p.backends[host]) }

	least := math.Inf(1)
	for host := range p.backends {
		if arrivals(host) < leastArrivals {
			return 0
		}
		least = min(least, perBackend(host))
	}
	return int(netstate.StayParts * min(1, stayTolerance*least/perBackend("")))
}
