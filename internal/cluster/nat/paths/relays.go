package paths

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/nat/relay"
)

// maxRelays is the maximum number of hosts in a cluster that act as relays.
const maxRelays = 4

// relaysOf selects the hosts that act as relays; every host computes the same list. etcd members are preferred, because
// every host can reach at least one of them.
func relaysOf(hosts []cluster.Host, members []netip.Addr) []cluster.Host {
	out := slices.DeleteFunc(slices.Clone(hosts), func(h cluster.Host) bool { return h.Reach == nil || !h.Reach.Relay || !h.Address.IsValid() })
	order := func(h cluster.Host) int {
		switch {
		case slices.Contains(members, h.Address):
			return 0
		case h.Reach.Blocked:
			return 2
		}
		return 1
	}
	slices.SortFunc(out, func(a, b cluster.Host) int { return cmp.Or(order(a)-order(b), cmp.Compare(a.ID, b.ID)) })
	return out[:min(len(out), maxRelays)]
}

// relayConfig returns the configuration for dnet-relay, or nil if no peer needs NAT traversal.
func (s *search) relayConfig() *relay.Config {
	var steered []string
	for _, p := range s.peers {
		if p.steered {
			steered = append(steered, p.ID)
		}
	}
	if len(steered) == 0 {
		return nil
	}
	slices.Sort(steered)
	c := &relay.Config{Node: s.self.ID, Membership: s.Membership, Servers: make(map[string]relay.Server), Routes: make(map[netip.Addr]relay.Route)}
	for _, h := range relaysOf(append(slices.Clone(s.others), s.self), s.members) {
		if h.ID == s.self.ID {
			s.serve(c)
		} else if p := s.peers[relay.IDOf(h.ID)]; p != nil {
			c.Servers[h.ID] = relay.Server{Name: h.Address, Addresses: s.addressesOf(h), Password: p.secret.password}
		}
	}
	for _, server := range slices.Sorted(maps.Keys(c.Servers)) {
		for _, node := range steered {
			for _, port := range []uint16{cluster.OtherPort, cluster.EncryptedPort} {
				addRoute(c.Routes, relay.Route{Server: server, Node: node, Port: port})
			}
		}
	}
	return c
}

// serve configures c to run a relay server on this host. The server accepts every host of the cluster as a client,
// including this host.
func (s *search) serve(c *relay.Config) {
	loopback := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	own, _ := agree(s.Key, s.Key.Public()) // cannot fail with this host's own key
	c.Listen, c.Passwords = append(s.links.addresses(), loopback), map[string]string{s.self.ID: own.password}
	if address := s.self.Address; !s.Translated && !slices.Contains(c.Listen, address) {
		c.Listen = append(c.Listen, address)
	}
	for _, p := range s.peers {
		c.Passwords[p.ID] = p.secret.password
	}
	c.Servers[s.self.ID] = relay.Server{Name: s.self.Address, Addresses: []netip.Addr{loopback}, Password: own.password}
}

// addRoute assigns a loopback address to r, a path through a relay server, and stores r in routes under that address.
// The address is derived from a hash of r, so it stays the same across daemon restarts.
func addRoute(routes map[netip.Addr]relay.Route, r relay.Route) {
	for sum := sha256.Sum256(fmt.Append(nil, r)); ; sum = sha256.Sum256(sum[:]) {
		address := netip.AddrFrom4([4]byte{127, 128 | sum[0]&0x3f, sum[1], sum[2]})
		if _, taken := routes[address]; !taken {
			routes[address] = r
			return
		}
	}
}
