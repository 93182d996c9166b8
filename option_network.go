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

// NetworkOption changes how NewNetwork makes a network.
type NetworkOption func(n *networkSpec)

// networkSpec gathers options: the record that they describe, and their errors.
type networkSpec struct {
	// swarm says that the scope is that of a cluster with a manager.
	swarm  bool
	record cnm.Network
	errs   []error
}

func (n *networkSpec) fail(err error) { n.errs = append(n.errs, err) }

// NetworkOptionGeneric gives labels. Those that concern every driver, such as
// netlabel.EnableIPv6, may stand beside netlabel.GenericData, whose value is the
// driver's own options: a map, with values that are text or have a plain text form.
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

// NetworkOptionScope makes the network one of this host ("local"), of all hosts that
// share a store ("global"), or of a cluster ("swarm"); without it the driver decides. Networks of some drivers can be
// either: containers of several hosts are on one segment by the parents of their links.
func NetworkOptionScope(scope string) NetworkOption {
	swarm := scope == datastore.SwarmScope
	if swarm {
		scope = datastore.GlobalScope
	}
	return func(n *networkSpec) { n.record.Scope, n.swarm = cnm.Scope(scope), swarm }
}

// NetworkOptionDriverOpts gives the driver's own options as text.
func NetworkOptionDriverOpts(opts map[string]string) NetworkOption {
	opts = maps.Clone(opts)
	return func(n *networkSpec) { n.options(opts) }
}

// NetworkOptionLabels gives labels of the user's, which nothing here interprets.
func NetworkOptionLabels(labels map[string]string) NetworkOption {
	labels = maps.Clone(labels)
	return func(n *networkSpec) { n.record.Labels = labels }
}

// NetworkOptionIpam chooses the address manager, by name, with its address space,
// pools and options. Empty names mean the defaults.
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

// NetworkOptionDNS adds a name server, by its IP address, which the network's containers
// ask unless they, or their endpoints, were given others. Containers of an internal
// network ask none.
func NetworkOptionDNS(dns string) NetworkOption {
	return func(n *networkSpec) { n.record.DNS = append(n.record.DNS, dns) }
}

// NetworkOptionInternalNetwork gives the network's endpoints no default route.
func NetworkOptionInternalNetwork() NetworkOption {
	return func(n *networkSpec) { n.record.Internal = true }
}

// NetworkOptionAttachable marks the network as one that single containers may use;
// it is recorded for the cluster's manager.
func NetworkOptionAttachable(attachable bool) NetworkOption {
	return func(n *networkSpec) { n.record.Attachable = attachable }
}

// NetworkOptionIngress marks the network as the one that carries connections to the published ports of a swarm's services.
// It needs NetworkOptionDynamic and NetworkOptionLBEndpoint.
func NetworkOptionIngress(ingress bool) NetworkOption {
	return func(n *networkSpec) { n.record.Ingress = ingress }
}

// NetworkOptionDynamic marks the network as one that the manager of a cluster has made, and that has what it says: number of
// the tunnel, subnets, and addresses of endpoints. An overlay network is then one with Docker Engines in the cluster.
func NetworkOptionDynamic() NetworkOption {
	return func(n *networkSpec) { n.record.Dynamic = true }
}

// NetworkOptionPersist with false asks that the network end with the controller: the next one on the same data dir deletes
// it, unless containers are in it.
func NetworkOptionPersist(persist bool) NetworkOption {
	return func(n *networkSpec) { n.record.Temporary = !persist }
}

// NetworkOptionDeferIPv6Alloc with true puts the MAC address of an endpoint into its IPv6 address, as the last 48 bits.
// The subnet must leave them free: its length is 80 at most.
func NetworkOptionDeferIPv6Alloc(enable bool) NetworkOption {
	return func(n *networkSpec) { n.record.IPv6FromMAC = enable }
}

// NetworkOptionConfigOnly makes a network of settings for others, which name it with NetworkOptionConfigFrom. It has
// nothing in the kernel, takes no endpoints, and its driver is "null".
func NetworkOptionConfigOnly() NetworkOption {
	return func(n *networkSpec) { n.record.ConfigOnly = true }
}

// NetworkOptionConfigFrom gives the network the settings of another, by its name: subnets, address manager, options,
// labels, and whether there is IPv6. It can have none of its own.
func NetworkOptionConfigFrom(name string) NetworkOption {
	return func(n *networkSpec) { n.record.ConfigFrom = name }
}

// NetworkOptionLBEndpoint names the address that a cluster's manager keeps free for what balances the load of the network's
// services on this host. Only the ingress network uses it: containers balance their own connections.
func NetworkOptionLBEndpoint(ip net.IP) NetworkOption {
	address, _ := netip.AddrFromSlice(ip) // an ingress network is refused without one
	return func(n *networkSpec) { n.record.BalancerIP = address.Unmap() }
}

// NetworkDeleteOption changes how a network is deleted.
type NetworkDeleteOption func(p *networkDeleteParams)

type networkDeleteParams struct {
	// removeLB is NetworkDeleteOptionRemoveLB.
	removeLB bool
}

// NetworkDeleteOptionRemoveLB deletes the endpoint that balances the load of the network's services on this host, too. Only
// the ingress network has one, and is not deleted without this option.
func NetworkDeleteOptionRemoveLB(p *networkDeleteParams) { p.removeLB = true }

func unsupported(what string) error { return cnm.E("", cnm.Unsupported, errors.New(what)) }
