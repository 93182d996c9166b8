package libnetwork

import (
	"errors"
	"maps"
	"net"
	"net/netip"

	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/label"
)

// NetworkOption configures a network in NewNetwork.
type NetworkOption func(n *networkSpec)

// networkSpec collects the result of applying NetworkOptions: the network's settings and any errors.
type networkSpec struct {
	// swarm is true if the requested scope was "swarm".
	swarm  bool
	record cnm.Network
	errs   []error
}

func (n *networkSpec) fail(err error) { n.errs = append(n.errs, err) }

// NetworkOptionGeneric sets network options from a map keyed by label. Driver-independent labels, such as
// netlabel.EnableIPv6, go at the top level. Driver options go in a nested map under netlabel.GenericData. Each driver
// option must be a string, or a value that converts to one, such as an integer or an address.
func NetworkOptionGeneric(generic map[string]interface{}) NetworkOption {
	generic = maps.Clone(generic)
	return func(n *networkSpec) { n.options(generic) }
}

func (n *networkSpec) options(given any) {
	options, err := label.Texts(given)
	if err != nil {
		n.fail(err)
	}
	for key, text := range options {
		if err := n.record.SetOption(key, text); err != nil {
			n.fail(err)
		}
	}
}

// NetworkOptionScope sets the network's scope: "local" for this host, "global" for all hosts that share a store, or
// "swarm". By default the driver decides. Drivers that attach to a parent interface, such as macvlan, accept any of
// these scopes, because their containers on different hosts share a LAN segment.
func NetworkOptionScope(scope string) NetworkOption {
	swarm := scope == datastore.SwarmScope
	if swarm {
		scope = datastore.GlobalScope
	}
	return func(n *networkSpec) { n.record.Scope, n.swarm = cnm.Scope(scope), swarm }
}

// NetworkOptionDriverOpts sets driver-specific options.
func NetworkOptionDriverOpts(opts map[string]string) NetworkOption {
	opts = maps.Clone(opts)
	return func(n *networkSpec) { n.options(opts) }
}

// NetworkOptionLabels sets user labels on the network.
func NetworkOptionLabels(labels map[string]string) NetworkOption {
	labels = maps.Clone(labels)
	return func(n *networkSpec) { n.record.Labels = labels }
}

// NetworkOptionIpam selects the IPAM driver and its address space, pools and options. Empty names mean the defaults.
func NetworkOptionIpam(ipamDriver string, addrSpace string, ipV4 []*IpamConf, ipV6 []*IpamConf, opts map[string]string) NetworkOption {
	opts = maps.Clone(opts)
	return func(n *networkSpec) {
		n.record.IPAM.Driver = ipamDriver
		n.record.IPAM.AddressSpace = addrSpace
		n.record.IPAM.Options = opts
		n.record.IPAM.IPv4, n.record.IPAM.IPv6 = n.pools(ipV4), n.pools(ipV6)
	}
}

func (n *networkSpec) pools(confs []*IpamConf) []cnm.PoolConfig {
	var pools []cnm.PoolConfig
	for _, conf := range confs {
		if conf == nil {
			n.fail(invalid("address configuration: is nil"))
			continue
		}
		pool, err := conf.parse()
		if err != nil {
			n.fail(err)
			continue
		}
		pools = append(pools, pool)
	}
	return pools
}

// NetworkOptionEnableIPv6 gives the network's endpoints IPv6 addresses.
func NetworkOptionEnableIPv6(enableIPv6 bool) NetworkOption {
	return func(n *networkSpec) { n.record.EnableIPv6 = enableIPv6 }
}

// NetworkOptionEnableIPv4 sets whether the network's endpoints have IPv4
// addresses; they do by default.
func NetworkOptionEnableIPv4(enableIPv4 bool) NetworkOption {
	return func(n *networkSpec) { n.record.EnableIPv4 = enableIPv4 }
}

// NetworkOptionDNS adds the IP address of an upstream DNS server, used by the network's containers unless they or their
// endpoints specify others. Containers on an internal network use no upstream server.
func NetworkOptionDNS(dns string) NetworkOption {
	return func(n *networkSpec) { n.record.DNS = append(n.record.DNS, dns) }
}

// NetworkOptionInternalNetwork makes the network internal: its endpoints get no default route.
func NetworkOptionInternalNetwork() NetworkOption {
	return func(n *networkSpec) { n.record.Internal = true }
}

// NetworkOptionAttachable marks a swarm network as open to standalone containers. The flag is only recorded, for the
// swarm manager.
func NetworkOptionAttachable(attachable bool) NetworkOption {
	return func(n *networkSpec) { n.record.Attachable = attachable }
}

// NetworkOptionIngress marks the network as the one that carries connections to the published ports of a swarm's services.
// It needs NetworkOptionDynamic and NetworkOptionLBEndpoint.
func NetworkOptionIngress(ingress bool) NetworkOption {
	return func(n *networkSpec) { n.record.Ingress = ingress }
}

// NetworkOptionDynamic marks the network as created by a swarm manager. The manager then assigns the network's VNI,
// subnets and endpoint addresses. An overlay network with this option interoperates with the swarm's Docker Engines.
func NetworkOptionDynamic() NetworkOption {
	return func(n *networkSpec) { n.record.Dynamic = true }
}

// NetworkOptionPersist sets whether the network survives a restart. If persist is false, the next controller on the
// same data directory deletes the network, unless containers are still attached.
func NetworkOptionPersist(persist bool) NetworkOption {
	return func(n *networkSpec) { n.record.Temporary = !persist }
}

// NetworkOptionDeferIPv6Alloc sets whether each endpoint's MAC address is used as the last 48 bits of its IPv6 address.
// If so, the subnet's prefix length must be 80 or less.
func NetworkOptionDeferIPv6Alloc(enable bool) NetworkOption {
	return func(n *networkSpec) { n.record.IPv6FromMAC = enable }
}

// NetworkOptionConfigOnly creates a network that only holds settings for other networks, which refer to it with
// NetworkOptionConfigFrom. It has no kernel state and no endpoints, and its driver is "null".
func NetworkOptionConfigOnly() NetworkOption {
	return func(n *networkSpec) { n.record.ConfigOnly = true }
}

// NetworkOptionConfigFrom copies the subnets, IPAM driver, options, labels and IPv6 setting from the named config-only
// network. The new network cannot have such settings of its own.
func NetworkOptionConfigFrom(name string) NetworkOption {
	return func(n *networkSpec) { n.record.ConfigFrom = name }
}

// NetworkOptionLBEndpoint sets the address that the swarm manager reserved for this host's load balancer in the
// network. Only the ingress network uses it; elsewhere, containers balance their own connections.
func NetworkOptionLBEndpoint(ip net.IP) NetworkOption {
	address, _ := netip.AddrFromSlice(ip) // an invalid address is rejected later, for ingress networks
	return func(n *networkSpec) { n.record.BalancerIP = address.Unmap() }
}

// NetworkDeleteOption changes how a network is deleted.
type NetworkDeleteOption func(p *networkDeleteParams)

type networkDeleteParams struct {
	// removeLB is set by NetworkDeleteOptionRemoveLB.
	removeLB bool
}

// NetworkDeleteOptionRemoveLB makes Network.Delete also delete this host's load balancer endpoint in the network. Only
// the ingress network has such an endpoint. Deleting the ingress network fails without this option.
func NetworkDeleteOptionRemoveLB(p *networkDeleteParams) { p.removeLB = true }

func unsupported(what string) error { return cnm.E("", cnm.Unsupported, errors.New(what)) }
