package cnm

import (
	"net/netip"
	"slices"
)

// This file decides which backends get a service's new connections. VIPs, published ports, DNS and dnet why all ask here.

// Rank is a backend's claim to new connections. The highest rank that has backends gets them all.
type Rank int

// The ranks, in ascending order.
const (
	// Unranked backends get no connections, even if there are no others.
	Unranked Rank = iota
	// RankHostDown is for a ready backend whose host answers no probes. The probes may be wrong.
	RankHostDown
	// RankSilentStopping and RankSilent are for backends that have not listened yet. Some never do, yet serve: they forward
	// packets, or are only looked up by name.
	RankSilentStopping
	RankSilent
	// RankStopping is for a healthy backend after its stop signal. It may serve until it is killed.
	RankStopping
	RankReady
	// RankLocal is for a ready backend on this host, if its service prefers those.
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
	case b.Reason == BackendHostDown:
		return RankHostDown
	}
	return Unranked
}

// Best returns the candidates of the highest rank, in their order, and that rank. The callback returns [RankOf] a
// candidate, or Unranked if the connection has no way to it, as in another IP family.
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

// RankByName ranks a container for the DNS answers to one of its names, which may be a service's or a plain alias.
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

// Outranked reports whether other backends get the new connections of at least one service that an endpoint is a backend of.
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
