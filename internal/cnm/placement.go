package cnm

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// This file decides when a container's connections to a VIP stay on its host. If the container is one of several replicas
// whose own load is balanced, and the VIP's backends are spread over the hosts like these replicas, then balancing a second
// time would only add a hop. The VIP rules and dnet why both use it.

// Placement identifies the proportions in which a service's ready backends are spread over the hosts. Two services have the
// same Placement if each host has the same share of both. The zero Placement matches nothing.
type Placement string

// Spread says how the backends that get a VIP's new connections are spread over the hosts.
type Spread struct {
	Placement Placement
	// Local has the sorted addresses of the backends on this host.
	Local []netip.Addr
}

// SpreadOf describes the backends that [Directory.BehindVIP] has chosen. It returns the zero Spread unless they are ready,
// are on this host and on others, and share the service's connections equally.
func (d Directory) SpreadOf(service *Named, chosen []Backend, rank Rank, ipv4 bool) Spread {
	if rank != RankReady || service.Affinity || service.PreferLocal || d.ResolvesToBackends(service) {
		return Spread{}
	}

	var local []netip.Addr
	perHost := make(map[string]int)
	for _, b := range chosen {
		perHost[b.Host]++
		if b.Host == "" {
			local = append(local, TargetOf(b, ipv4))
		}
	}
	if len(local) == 0 || len(perHost) == 1 {
		return Spread{}
	}

	slices.SortFunc(local, netip.Addr.Compare)
	return Spread{placementOf(perHost), local}
}

func placementOf(perHost map[string]int) Placement {
	divisor := 0
	for _, count := range perHost {
		for count != 0 {
			divisor, count = count, divisor%count
		}
	}

	var text strings.Builder
	for _, host := range slices.Sorted(maps.Keys(perHost)) {
		fmt.Fprintf(&text, "%q=%d ", host, perHost[host]/divisor)
	}
	return Placement(text.String())
}

// Replica is a container in its role as a client whose own load is balanced over several hosts. The zero Replica stands for
// any other client.
type Replica struct {
	// Service names a service of which the container is a backend.
	Service   string
	placement Placement
	addresses []netip.Addr
}

// ReplicaOf returns the Replica for the endpoints of a sandbox. It is zero unless the container is a ready backend of each of
// its services, all of these have the same Placement, and no host port leads to the container alone. A published port must also
// lead to it. Only that shows that its load is balanced: a worker has a VIP too, but no clients, and one replica may do all the work.
func ReplicaOf(v *View, members []*Endpoint) (out Replica) {
	if slices.ContainsFunc(members, func(ep *Endpoint) bool { return hasOwnPort(v, ep) }) {
		return Replica{}
	}

	isPublished := false
	for _, ep := range members {
		out.addresses = append(out.addresses, Addresses(ep)...)
		if len(ep.MemberOf()) == 0 {
			continue
		}

		d := DirectoryOf(v, ep.NetworkID)
		for _, name := range d.Get(ep.ID).AllNames() {
			service := d.Service(name) // without VIPs if the name is a plain alias
			for _, vip := range service.Addresses {
				placement := d.placementAround(ep.ID, &service, vip.Is4())
				if placement == "" || (out.placement != "" && placement != out.placement) {
					return Replica{}
				}
				out.Service, out.placement = service.Names[0], placement
			}
			if !isPublished && len(service.Addresses) > 0 {
				isPublished = len(PortsByBackend(v, ep.NetworkID, service)[ep.ID]) > 0
			}
		}
	}

	if !isPublished {
		return Replica{}
	}
	return out
}

// hasOwnPort reports whether a container gets connections that are not balanced over the hosts.
func hasOwnPort(v *View, ep *Endpoint) bool {
	sb := v.Sandbox(ep.SandboxID)
	return ep.PublishLocal || len(ep.Published) > 0 || (sb != nil && len(sb.Runtime.Published) > 0)
}

// placementAround returns a service's Placement if the endpoint is one of its ready backends.
func (d Directory) placementAround(endpointID string, service *Named, ipv4 bool) Placement {
	chosen, rank := d.BehindVIP(*service, ipv4)
	if !slices.ContainsFunc(chosen, func(b Backend) bool { return b.ID == endpointID }) {
		return ""
	}

	return d.SpreadOf(service, chosen, rank, ipv4).Placement
}

// StaysLocal reports whether the replica uses only the backends in s.Local. It never does so for its own service, whose name
// it may use to find the other replicas.
func (r Replica) StaysLocal(s Spread) bool {
	isOwn := func(address netip.Addr) bool { return slices.Contains(r.addresses, address) }
	return r.placement != "" && r.placement == s.Placement && !slices.ContainsFunc(s.Local, isOwn)
}

// Equal reports whether two replicas use the same backends of every VIP.
func (r Replica) Equal(o Replica) bool {
	return r.placement == o.placement && (r.placement == "" || slices.Equal(r.addresses, o.addresses))
}
