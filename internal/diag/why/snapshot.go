package why

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/netstate"
)

// snapshot is what a trace reads about this host and its cluster. Following a packet does not change it.
type snapshot struct {
	*diag.Scene
	// options are not set in the trace of a packet that another host sends here.
	options diag.Options

	// names returns the DNS names of a network's containers and services, on all hosts.
	names func(networkID string) cnm.Names
	// remoteEndpoints returns the endpoints that other hosts have in a network. It is nil if the trace does not need
	// them.
	remoteEndpoints func(networkID string) []*cluster.RemoteEndpoint
	// serviceAt returns the service published at a host port, if there is one.
	serviceAt func(protocol netstate.Protocol, port uint16, address netip.Addr) (engine.PublishedService, bool)
	// unusableNetworks names the cluster networks that this host cannot use.
	unusableNetworks []string
	floating         []engine.FloatingAddress
	// hostID is this host's ID.
	hostID string

	// containerCache caches the result of allContainers.
	containerCache []container
}

func (s *snapshot) inNetworksOf(sb *cnm.Sandbox, address netip.Addr) bool {
	return slices.ContainsFunc(s.Members[sb.ID], func(ep *cnm.Endpoint) bool {
		return ep.IPv4.Contains(address) || ep.IPv6.Contains(address)
	})
}

func (s *snapshot) hostFilter() filter {
	return filter{where: diag.PlaceHost, chains: s.Machine.Chains}
}

func (s *snapshot) findAllowRule(from, to string) (netstate.Intent, bool) {
	return s.Intent(func(i netstate.Intent) bool { return i.Kind == netstate.Allow && i.From == from && i.Link == to })
}

func (s *snapshot) mtuOf(link string) int {
	l, _ := s.Machine.Host.Link(link)
	return l.MTU
}

// runtimeBridgeSandboxAt is receiverOnRuntimeBridge for any address.
func (s *snapshot) runtimeBridgeSandboxAt(address netip.Addr) *cnm.Sandbox {
	for _, sb := range s.Records.Sandboxes {
		if slices.Contains(sb.Runtime.Uplink.Addresses(), address) && len(s.Members[sb.ID]) > 0 {
			return sb
		}
	}
	return nil
}

func (s *snapshot) networkContaining(address netip.Addr) (*cnm.Network, bool) {
	for _, n := range s.Records.Networks {
		for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
			if address.IsValid() && subnet.Pool.Prefix.Contains(address) {
				return n, true
			}
		}
	}
	return nil, false
}

// sandboxAt returns the local container that has an address, on a network of dnet or on its runtime's bridge, or nil.
func (s *snapshot) sandboxAt(address netip.Addr) *cnm.Sandbox {
	if ep := s.Holder(address); ep != nil {
		return s.Sandboxes[ep.SandboxID]
	}
	return s.runtimeBridgeSandboxAt(address)
}

func (s *snapshot) attachmentsOf(sandboxID string) cnm.Attached {
	return cnm.Attached{Ranked: s.Members[sandboxID], Network: func(id string) *cnm.Network { return s.Networks[id] }}
}

// macvlanLink returns an endpoint's macvlan or ipvlan link, or the zero Link if it has none.
func (s *snapshot) macvlanLink(ep *cnm.Endpoint) netstate.Link {
	for _, p := range s.Records.Parts(ep.Owner()) {
		for _, l := range p.Links {
			if p.Namespace != "" && (l.Kind == netstate.Macvlan || l.Kind == netstate.IPvlan) {
				return l
			}
		}
	}
	return netstate.Link{}
}

// shimOf returns the name of the host's shim link to a macvlan or ipvlan network, or "" if there is none.
func (s *snapshot) shimOf(n *cnm.Network) string {
	if n == nil {
		return ""
	}
	for _, p := range s.Records.Parts(n.Owner()) {
		for _, l := range p.Links {
			if p.Namespace == "" && (l.Kind == netstate.Macvlan || l.Kind == netstate.IPvlan) {
				return l.Name
			}
		}
	}
	return ""
}

func (s *snapshot) linkHasAddress(link string, address netip.Addr) bool {
	l, found := s.Machine.Host.Link(link)
	if !found {
		return false
	}
	for _, own := range l.Addresses {
		if own.Addr() == address {
			return true
		}
	}
	return false
}

// tunnelTo looks up which remote host has a container address in an overlay network. It returns the IP address and UDP
// port of that host's end of the tunnel. The result is invalid if no remote host has the container address.
func (s *snapshot) tunnelTo(networkID string, address netip.Addr) (host netip.AddrPort) {
	n := s.Networks[networkID]
	if n == nil {
		return host
	}

	var port uint16
	hosts := make(map[netstate.MAC]netip.Addr)
	macs := make(map[netip.Addr]netstate.MAC)
	for _, p := range s.Records.Parts(n.Owner()) {
		for _, link := range p.Links {
			port = max(port, link.Tunnel.Port)
		}
		for _, forward := range p.Forwards {
			hosts[forward.MAC] = forward.Host
		}
		for _, neighbor := range p.Neighbors {
			macs[neighbor.IP] = neighbor.MAC
		}
	}
	return netip.AddrPortFrom(hosts[macs[address]], port)
}

func (s *snapshot) bridgeOf(ep *cnm.Endpoint) string {
	if n := s.Networks[ep.NetworkID]; n != nil {
		return diag.BridgeOf(s.Records, n).Name
	}
	return ""
}

func (s *snapshot) hasAddress(sb *cnm.Sandbox, address netip.Addr) bool {
	for _, ep := range s.Members[sb.ID] {
		if diag.HasAddress(ep, address) {
			return true
		}
	}
	return false
}

// reachedByLoopback reports whether packets sent to the host's IPv4 loopback address can be DNATed to the given
// container address.
func (s *snapshot) reachedByLoopback(target netip.Addr) bool {
	ep := s.Holder(target)
	if ep == nil {
		return false
	}
	_, ok := s.LinkIntent(netstate.Loopback, s.bridgeOf(ep), false)
	return ok
}

// describeNetwork names a network as the place of a step.
func (s *snapshot) describeNetwork(id string) string {
	return fmt.Sprintf("network %q", s.NetworkName(id))
}
