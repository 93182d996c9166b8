package netplan

import (
	"encoding/binary"
	"hash/fnv"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
)

// This file chooses the subnets of the networks for which the Compose file sets none.

const (
	// composePool is the part of 172.16.0.0/12, which many settings trust, that Docker's default pools leave out.
	composePool = "172.16.0.0/16"
	// composePoolSize gives a network as many addresses as the maximum number of ports on a bridge.
	composePoolSize = 22
	// smallestSubnet is the longest prefix that is taken from a pool of Docker's. Each host keeps spare addresses.
	smallestSubnet = 24
	// mostCandidates limits the subnets that are tried in one pool.
	mostCandidates = 64
)

// listPreferredSubnets returns the subnets that a new overlay should get, best first: that of the bridge which it replaces,
// the one that it had before "down", and those of a pool. The daemon takes the first that is free.
func (p *Planner) listPreferredSubnets(key string, create httpapi.NetworkCreate) []netip.Prefix {
	if !p.Cluster.IsWritable() || !p.project.ConvertsToOverlay(key) || p.clusterNetwork(create.Name) != nil {
		return nil
	}

	var taken []netip.Prefix
	for _, n := range p.Cluster.Networks {
		taken = append(taken, poolsOf(n)...)
	}
	for other := range p.overrides.Overlays {
		if otherCreate, _ := p.project.NetworkOf(other, p.overrides.HasOneInterface(other)); other != key {
			taken = slices.Concat(taken, requestedSubnets(otherCreate), p.listEarlierSubnets(other))
		}
	}

	needsIPv4 := project.HasIPv4(p.project.Model.Networks[key]) && len(create.IPv4Conf) == 0
	needsIPv6 := create.EnableIPv6 && len(create.IPv6Conf) == 0

	var preferred []netip.Prefix
	for _, subnet := range slices.Concat(p.listEarlierSubnets(key), p.listPoolSubnets(create.Name)) {
		isNeeded := (subnet.Addr().Is4() && needsIPv4) || (subnet.Addr().Is6() && needsIPv6)
		if isNeeded && !slices.ContainsFunc(taken, subnet.Overlaps) && p.FindHostWithRoute(p.project, subnet) == "" {
			lists.AddOnce(&preferred, subnet.Masked())
		}
	}

	return preferred
}

// listEarlierSubnets returns the subnets that a network would keep. A bridge's subnet is kept only with one interface. Otherwise the
// host gets no route to that subnet, and Docker would give it to its next network.
func (p *Planner) listEarlierSubnets(key string) (out []netip.Prefix) {
	name := p.overrides.Overlays[key]
	if p.overrides.HasOneInterface(key) {
		out = p.bridgeSubnets(name)
	}

	return append(out, p.Record.SubnetsOf(name)...)
}

// listPoolSubnets returns the subnets that a new network may get: from the first host whose Docker is configured with address pools,
// or else from composePool.
func (p *Planner) listPoolSubnets(name string) (out []netip.Prefix) {
	for _, h := range p.ListedHosts() {
		for _, pool := range h.AddressPools {
			out = append(out, cutPool(pool, name)...)
		}
		if len(out) > 0 {
			return out
		}
	}

	return cutPool(dockerapi.AddressPool{Base: netip.MustParsePrefix(composePool), Size: composePoolSize}, name)
}

// cutPool returns the subnets of an IPv4 pool from its upper end down, since Docker and most sites begin at the lower end. The
// first one depends on the network's name, so that a new project rarely takes the subnet of one that is down.
func cutPool(pool dockerapi.AddressPool, name string) (out []netip.Prefix) {
	if !pool.Base.Addr().Is4() {
		return nil
	}

	size := max(min(pool.Size, smallestSubnet), pool.Base.Bits())
	count := uint32(1) << (size - pool.Base.Bits())
	candidates := min(count, mostCandidates)

	hash := fnv.New32a()
	_, _ = hash.Write([]byte(name)) // it cannot fail
	first := hash.Sum32() % max(candidates/2, 1)

	base := pool.Base.Masked().Addr().As4()
	for i := range candidates {
		index := count - 1 - (first+i)%candidates
		var address [4]byte
		binary.BigEndian.PutUint32(address[:], binary.BigEndian.Uint32(base[:])+index<<(32-size))
		out = append(out, netip.PrefixFrom(netip.AddrFrom4(address), size))
	}

	return out
}

// expectedSubnets returns the subnets that a new network is to get, as far as the plan knows them.
func expectedSubnets(create httpapi.NetworkCreate) []netip.Prefix {
	out := requestedSubnets(create)
	for _, ipv4 := range []bool{true, false} {
		if i := slices.IndexFunc(create.PreferredSubnets, func(s netip.Prefix) bool { return s.Addr().Is4() == ipv4 }); i >= 0 {
			out = append(out, create.PreferredSubnets[i])
		}
	}

	return out
}
