package overlay

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/immutable"
)

// derive returns a Forwarding record with the remote containers that a network's tunnel can send to, and without admitted hosts.
// It starts from the previous record, which may be nil, so that its cost follows what has changed.
func derive(was *cnm.Forwarding, there *cnm.RemoteEndpoints, local netip.Addr, encrypted bool) *cnm.Forwarding {
	was = cmp.Or(was, &cnm.Forwarding{})
	is := &cnm.Forwarding{
		NetworkID: there.NetworkID, Source: there, Local: local, Encrypted: encrypted, Endpoints: was.Endpoints, ByAddress: was.ByAddress, ByMAC: was.ByMAC,
		Hosts: make(map[netip.Addr]int), Admitted: make(map[netip.Addr]time.Time),
	}
	maps.Copy(is.Hosts, was.Hosts)
	for id := range candidates(was, is) {
		before, now := was.Endpoints.Get(id), there.Endpoints.Get(id)
		if now != nil && !carries(is, now) {
			now = nil
		}
		if before == now {
			continue
		}
		is.Endpoints, is.Altered = is.Endpoints.Without(id), append(is.Altered, id)
		if now != nil {
			is.Endpoints = is.Endpoints.With(id, now)
		}
		tally(is, before, -1)
		tally(is, now, 1)
	}
	if overlaps(was, is) {
		for id := range is.Endpoints.All() {
			is.Altered = append(is.Altered, id)
		}
	}
	return is
}

// candidates returns the IDs of the endpoints that may enter, leave or change between two records.
func candidates(was, is *cnm.Forwarding) map[string]bool {
	ids, from := make(map[string]bool), was.Source
	if from == nil || was.Local != is.Local || was.Encrypted != is.Encrypted || !maps.Equal(from.Fenced, is.Source.Fenced) {
		for id := range was.Endpoints.All() {
			ids[id] = true
		}
		from = nil
	}
	for id := range cnm.ChangedRemotes(cnm.Pair[cnm.RemoteEndpoints]{Was: from, Is: is.Source}) {
		ids[id] = true
	}
	return ids
}

// carries reports whether a tunnel can send to a remote container. Its host must not be fenced off, and its address must be of
// the tunnel's IP family, because the kernel rejects other entries. For an encrypted network it must also be reached
// through WireGuard, or the frames would be sent in the clear.
func carries(f *cnm.Forwarding, r *cnm.RemoteEndpoint) bool {
	if !r.Host.IsValid() || r.MAC.IsZero() || f.Source.Fenced[r.Node] {
		return false
	}
	return !f.Local.IsValid() || (r.Host.Is4() == f.Local.Is4() && r.Host != f.Local && netstate.EncryptedHosts().Contains(r.Host) == f.Encrypted)
}

// tally adds an endpoint, which may be nil, to a record's counts, or removes it.
func tally(f *cnm.Forwarding, r *cnm.RemoteEndpoint, delta int) {
	if r == nil {
		return
	}
	if f.Hosts[r.Host] += delta; f.Hosts[r.Host] == 0 {
		delete(f.Hosts, r.Host)
	}
	f.ByMAC = add(f.ByMAC, r.MAC, delta)
	for _, address := range r.Addresses {
		f.ByAddress = add(f.ByAddress, address, delta)
	}
}

func add[K comparable](counts immutable.Map[K, int], key K, delta int) immutable.Map[K, int] {
	if sum := counts.Get(key) + delta; sum != 0 {
		return counts.With(key, sum)
	}
	return counts.Without(key)
}

// overlaps reports whether an altered endpoint shares an IP or MAC address with an unaltered one, as while an address moves.
// Their entries cannot be compared in isolation then.
func overlaps(was, is *cnm.Forwarding) bool {
	unaltered := &cnm.Forwarding{ByAddress: is.ByAddress, ByMAC: is.ByMAC, Hosts: make(map[netip.Addr]int)}
	for _, id := range is.Altered {
		tally(unaltered, is.Endpoints.Get(id), -1)
	}
	shares := func(r *cnm.RemoteEndpoint) bool {
		if r == nil {
			return false
		}
		count := unaltered.ByMAC.Get(r.MAC)
		for _, address := range r.Addresses {
			count += unaltered.ByAddress.Get(address)
		}
		return count > 0
	}
	for _, id := range is.Altered {
		if shares(was.Endpoints.Get(id)) || shares(is.Endpoints.Get(id)) {
			return true
		}
	}
	return false
}

// findVacant returns the held addresses that no container has, with their MAC addresses. Without an answer to ARP, a client
// would give up after three seconds.
func findVacant(v *cnm.View, n *cnm.Network, f *cnm.Forwarding) map[netip.Addr]netstate.MAC {
	vacant := make(map[netip.Addr]netstate.MAC)

	for _, h := range f.Source.Holds {
		isLocal := slices.ContainsFunc(v.EndpointsOf(n.ID), func(ep *cnm.Endpoint) bool {
			hasAddress := func(address netip.Addr) bool { return slices.Contains(h.Addresses, address) }
			return ep.SandboxID != "" && (ep.MAC == h.MAC || slices.ContainsFunc(cnm.Addresses(ep), hasAddress))
		})
		if isLocal || h.MAC.IsZero() || f.ByMAC.Get(h.MAC) > 0 {
			continue
		}

		for _, address := range h.Addresses {
			if f.ByAddress.Get(address) == 0 && cnm.PoolOf(n, address).ID != "" {
				vacant[address] = h.MAC
			}
		}
	}
	return vacant
}
