package cnm

import (
	"net/netip"
	"slices"
)

// This file decides which backends get a service's new connections. VIPs, published ports, DNS and dnet why all use it.

// Rank is a backend's priority for new connections. They all go to the backends of the highest rank that has any.
type Rank int

// The ranks, in ascending order.
const (
	// Unranked backends get no connections, even if there are no others.
	Unranked Rank = iota
	// RankHostDown is for a ready backend whose host answers no probes. It is a last resort, in case the host is in fact up.
	RankHostDown
	// RankSlow is for a backend that was ready, and whose health check has only timed out. It may just be busy.
	RankSlow
	// RankSilentStopping and RankSilent are for backends that are not listening on a port yet. They are not excluded,
	// because some containers work without ever listening, such as a router.
	RankSilentStopping
	RankSilent
	// RankStopping is for a healthy backend that has received its stop signal. It may keep serving until it is killed.
	RankStopping
	RankReady
	// RankLocal is for a ready backend on this host, if its service has the option PreferLocal.
	RankLocal
)

// RankOf ranks a backend. preferLocal is the service's option, or false for DNS, which ignores it.
func RankOf(b Backend, preferLocal bool) Rank {
	stopping := b.Reason == BackendStopping && !b.Down
	switch {
	case b.Silent && b.Reason == "":
		return RankSilent
	case b.Silent && stopping:
		return RankSilentStopping
	case b.Reason == "" && preferLocal && b.Host == "":
		return RankLocal
	case b.Reason == "":
		return RankReady
	case stopping:
		return RankStopping
	case b.Reason == BackendSlow && !b.Down:
		return RankSlow
	case b.Reason == BackendHostDown, b.Reason == BackendSlow:
		return RankHostDown
	}
	return Unranked
}

// Best returns the candidates that have the highest rank, in their original order, and that rank. The callback returns a
// candidate's [RankOf], or Unranked if the connection cannot reach it, for example because it lacks the IP family.
func Best[T any](candidates []T, rank func(T) Rank) (out []T, best Rank) {
	for _, one := range candidates {
		switch its := rank(one); {
		case its > best:
			out, best = append(out[:0], one), its
		case its == best && its != Unranked:
			out = append(out, one)
		}
	}
	return out, best
}

// BehindVIP returns the backends that get new connections to a service's VIP in one IP family, sorted by name.
func (d Directory) BehindVIP(service Named, ipv4 bool) ([]Backend, Rank) {
	return Best(d.Backends(service), func(b Backend) Rank {
		if !TargetOf(b, ipv4).IsValid() {
			return Unranked
		}
		return RankOf(b, service.PreferLocal)
	})
}

// TargetOf returns the address to which a VIP is translated for a backend, or the zero Addr if it has none in the family.
func TargetOf(b Backend, ipv4 bool) netip.Addr {
	i := slices.IndexFunc(b.Addresses, func(a netip.Addr) bool { return a.Is4() == ipv4 && !a.IsLinkLocalUnicast() })
	if i < 0 {
		return netip.Addr{}
	}
	return b.Addresses[i]
}

// RankByName returns a container's rank in DNS answers for one of its names, which may be a service name or a plain alias.
func RankByName(container *Named, name string) Rank {
	backend, is := BackendOf(Named{Names: []string{name}}, *container)
	if !is {
		return Unranked
	}
	return RankOf(backend, false)
}

// BestByName returns the highest [RankByName] of any container.
func (d Directory) BestByName(name string) (best Rank) {
	for one := range d.ContainersCalled(name) {
		if best = max(best, RankByName(one, name)); best == RankReady {
			break
		}
	}
	return best
}

// Outranked reports whether, in at least one of the endpoint's services, other backends get the new connections instead of
// it.
func (d Directory) Outranked(id string) bool {
	one := d.Get(id)
	return slices.ContainsFunc(one.AllNames(), func(name string) bool {
		if !d.IsService(name) {
			return false
		}
		chosen, _ := Best(d.Backends(d.Service(name)), func(b Backend) Rank { return RankOf(b, false) })
		return len(chosen) > 0 && !slices.ContainsFunc(chosen, func(b Backend) bool { return b.ID == id })
	})
}
