package why

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
)

// Values for the ipv6 parameter of diag.Scene's methods.
const (
	forIPv4 = false
	forIPv6 = true
)

// anyExternalLink makes Scene.HostAddress search all links other than loopback and dnet's bridges.
const anyExternalLink = ""

// snapshot is what a trace reads about this host and its cluster. Following a packet does not change it.
type snapshot struct {
	*diag.Scene
	// options are not set in the trace of a packet that another host sends here.
	options diag.Options

	// forWorker is true if a worker has asked. Its question gets no ARP probes and no DNS queries to outside servers.
	forWorker bool

	// names returns the DNS names of a network's containers and services, on all hosts.
	names func(networkID string) cnm.Names
	// remoteEndpoints returns the endpoints that other hosts have in a network. It returns none in the trace of a
	// DNS query, which does not need them.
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

// inNetworksOf reports whether an address is in the subnet of one of the sandbox's endpoints.
func (s *snapshot) inNetworksOf(sb *cnm.Sandbox, address netip.Addr) bool {
	return s.endpointOnSubnet(sb, address) != nil
}

// endpointOnSubnet returns the sandbox's endpoint that has an address in its subnet, or nil.
func (s *snapshot) endpointOnSubnet(sb *cnm.Sandbox, address netip.Addr) *cnm.Endpoint {
	for _, ep := range s.Members[sb.ID] {
		if ep.IPv4.Contains(address) || ep.IPv6.Contains(address) {
			return ep
		}
	}
	return nil
}

// isAccessSandbox reports whether a sandbox is not a container, but the router through which the host or a WireGuard
// peer reaches container networks.
func isAccessSandbox(sb *cnm.Sandbox) bool { return sb.Access.Kind != "" }

// isDockerContainer reports whether dnet hands the sandbox's interfaces over to another engine, which is taken to be
// Docker.
func isDockerContainer(sb *cnm.Sandbox) bool { return sb.Namespace.Kind == cnm.Handover }

// isDnetOverlay reports whether a network is an overlay that dnet manages, rather than a swarm manager.
func isDnetOverlay(n *cnm.Network) bool { return n.TunnelID != 0 && !n.Dynamic }

// hostFilter returns the firewall chains of the host's network namespace.
func (s *snapshot) hostFilter() filter {
	return filter{where: diag.PlaceHost, chains: s.Machine.Chains}
}

// findAllowRule returns our firewall rule that allows all forwarding from one link to another, if there is one.
func (s *snapshot) findAllowRule(inLink, outLink string) (netstate.Intent, bool) {
	return s.Intent(func(rule netstate.Intent) bool {
		return rule.Kind == netstate.Allow && rule.From == inLink && rule.Link == outLink
	})
}

func (s *snapshot) mtuOf(link string) int {
	l, _ := s.Machine.Host.Link(link)
	return l.MTU
}

// runtimeBridgeSandboxAt returns the container that has an address on a runtime's own bridge, such as docker0, or nil.
// Only containers that also have an endpoint on one of dnet's networks count.
func (s *snapshot) runtimeBridgeSandboxAt(address netip.Addr) *cnm.Sandbox {
	for _, sb := range s.Records.Sandboxes {
		if slices.Contains(sb.Runtime.Uplink.Addresses(), address) && s.isConnected(sb) {
			return sb
		}
	}
	return nil
}

// isConnected reports whether a container has an endpoint, or is closed, and so is still followed without one.
func (s *snapshot) isConnected(sb *cnm.Sandbox) bool {
	return len(s.Members[sb.ID]) > 0 || sb.Closed.Any()
}

// networkContaining returns the dnet network that has the address in one of its subnets, if there is one.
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

// attachmentsOf returns a sandbox's endpoints, in order of priority, with a function that looks up their networks.
func (s *snapshot) attachmentsOf(sandboxID string) cnm.Attached {
	return cnm.Attached{Ranked: s.Members[sandboxID], Network: func(id string) *cnm.Network { return s.Networks[id] }}
}

// macvlanLink returns an endpoint's macvlan or ipvlan link, or the zero Link if it has none.
func (s *snapshot) macvlanLink(ep *cnm.Endpoint) netstate.Link {
	return s.findChildLink(ep.Owner(), func(namespace string) bool { return namespace != "" })
}

// findChildLink returns an owner's macvlan or ipvlan link in a namespace that matches, or the zero Link.
func (s *snapshot) findChildLink(owner string, matches func(namespace string) bool) netstate.Link {
	for _, part := range s.Records.Parts(owner) {
		for _, link := range part.Links {
			if matches(part.Namespace) && (link.Kind == netstate.Macvlan || link.Kind == netstate.IPvlan) {
				return link
			}
		}
	}
	return netstate.Link{}
}

// shimOf returns the name of the host's shim link to a macvlan or ipvlan network, or "" if there is none. A shim is the
// host's own macvlan or ipvlan link on the network's parent; without it, host and containers cannot reach each other.
func (s *snapshot) shimOf(n *cnm.Network) string {
	if n == nil {
		return ""
	}
	return s.findChildLink(n.Owner(), func(namespace string) bool { return namespace == "" }).Name
}

// tunnelTo looks up which remote host has a container address in an overlay network. It returns the IP address and UDP
// port of that host's end of the tunnel. The result is invalid if no remote host has the container address.
func (s *snapshot) tunnelTo(networkID string, address netip.Addr) netip.AddrPort {
	n := s.Networks[networkID]
	if n == nil {
		return netip.AddrPort{}
	}

	var port uint16
	hostByMAC := make(map[netstate.MAC]netip.Addr)
	macByIP := make(map[netip.Addr]netstate.MAC)
	for _, part := range s.Records.Parts(n.Owner()) {
		for _, link := range part.Links {
			port = max(port, link.Tunnel.Port) // zero for all links but the tunnel
		}
		for _, forward := range part.Forwards {
			hostByMAC[forward.MAC] = forward.Host
		}
		for _, neighbor := range part.Neighbors {
			macByIP[neighbor.IP] = neighbor.MAC
		}
	}
	return netip.AddrPortFrom(hostByMAC[macByIP[address]], port)
}

// bridgeOf returns the name of the bridge of an endpoint's network, or "" if it has none.
func (s *snapshot) bridgeOf(ep *cnm.Endpoint) string {
	if n := s.Networks[ep.NetworkID]; n != nil {
		return diag.BridgeOf(s.Records, n).Name
	}
	return ""
}

// reachedByLoopback reports whether packets sent to the host's IPv4 loopback address can be DNATed to the given
// container address. That needs a Loopback rule on the container's bridge.
func (s *snapshot) reachedByLoopback(target netip.Addr) bool {
	ep := s.Holder(target)
	if ep == nil {
		return false
	}
	_, hasRule := s.findLoopbackRule(s.bridgeOf(ep))
	return hasRule
}

// findLoopbackRule returns our firewall rule for traffic between 127.0.0.0/8 and a bridge, if there is one.
func (s *snapshot) findLoopbackRule(bridge string) (netstate.Intent, bool) {
	return s.LinkIntent(netstate.Loopback, bridge, forIPv4)
}

// describeNetwork names a network for a step's Where field, such as `network "shop"`.
func (s *snapshot) describeNetwork(id string) string {
	return fmt.Sprintf("network %q", s.NetworkName(id))
}
