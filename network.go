package libnetwork

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/driverapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/swarm"
	"github.com/docker/libnetwork/internal/util/label"
	"github.com/docker/libnetwork/ipamapi"
	"github.com/docker/libnetwork/networkdb"
)

// network is the one implementation of Network and NetworkInfo.
type network struct {
	c *controller
	// last is the most recently seen record, so that the handle still works after the network is deleted.
	last atomic.Pointer[cnm.Network]
}

func (n *network) record() *cnm.Network {
	return cmp.Or(n.c.View().Network(n.last.Load().ID), n.last.Load())
}

func (n *network) Name() string { return n.last.Load().Name }

func (n *network) ID() string { return n.last.Load().ID }

func (n *network) Type() string { return n.last.Load().Driver }

func (n *network) ConfigOnly() bool { return n.last.Load().ConfigOnly }

func (n *network) ConfigFrom() string { return n.last.Load().ConfigFrom }

func (n *network) Info() NetworkInfo { return n }

func (n *network) Endpoints() []Endpoint {
	var out []Endpoint
	for _, rec := range n.c.View().EndpointsOf(n.ID()) {
		out = append(out, n.endpoint(rec))
	}
	return out
}

func (n *network) WalkEndpoints(walker EndpointWalker) {
	for _, ep := range n.Endpoints() {
		if walker(ep) {
			return
		}
	}
}

func (n *network) EndpointByName(name string) (Endpoint, error) {
	if name == "" {
		return nil, ErrInvalidName(name)
	}
	for _, rec := range n.c.View().EndpointsOf(n.ID()) {
		if rec.Name == name {
			return n.endpoint(rec), nil
		}
	}
	return nil, ErrNoSuchEndpoint(name)
}

func (n *network) EndpointByID(id string) (Endpoint, error) {
	if id == "" {
		return nil, ErrInvalidID(id)
	}
	if rec := n.c.View().Endpoint(id); rec != nil && rec.NetworkID == n.ID() {
		return n.endpoint(rec), nil
	}
	return nil, ErrNoSuchEndpoint(id)
}

// IpamConfig implements NetworkInfo. It reports the default IPAM driver even for networks without addresses.
func (n *network) IpamConfig() (string, map[string]string, []*IpamConf, []*IpamConf) {
	ipam := n.record().IPAM
	return cmp.Or(ipam.Driver, ipamapi.DefaultIPAM), maps.Clone(ipam.Options), ipamConfs(ipam.IPv4), ipamConfs(ipam.IPv6)
}

func ipamConfs(pools []cnm.PoolConfig) []*IpamConf {
	var out []*IpamConf
	for _, p := range pools {
		conf := &IpamConf{}
		if p.Pool.IsValid() {
			conf.PreferredPool = p.Pool.String()
		}
		if p.SubPool.IsValid() {
			conf.SubPool = p.SubPool.String()
		}
		if p.Gateway.IsValid() {
			conf.Gateway = p.Gateway.String()
		}
		for name, address := range p.Aux {
			if conf.AuxAddresses == nil {
				conf.AuxAddresses = make(map[string]string)
			}
			conf.AuxAddresses[name] = address.String()
		}
		out = append(out, conf)
	}
	return out
}

func (n *network) IpamInfo() ([]*IpamInfo, []*IpamInfo) {
	rec := n.record()
	return ipamInfos(rec.IPAM.AddressSpace, rec.Subnets4), ipamInfos(rec.IPAM.AddressSpace, rec.Subnets6)
}

func ipamInfos(space string, subnets []cnm.Subnet) []*IpamInfo {
	var out []*IpamInfo
	for _, s := range subnets {
		info := &IpamInfo{PoolID: s.Pool.ID, Meta: maps.Clone(s.Pool.Meta), IPAMData: driverapi.IPAMData{
			AddressSpace: space, Pool: ipNetTo(s.Pool.Prefix), Gateway: ipNetTo(s.Gateway),
		}}
		for name, address := range s.Aux {
			if info.AuxAddresses == nil {
				info.AuxAddresses = make(map[string]*net.IPNet)
			}
			info.AuxAddresses[name] = ipNetTo(netip.PrefixFrom(address, s.Pool.Prefix.Bits()))
		}
		out = append(out, info)
	}
	return out
}

// DriverOptions implements NetworkInfo. It returns a copy of the options, and never nil, because callers would encode a
// nil map as JSON null.
func (n *network) DriverOptions() map[string]string {
	options := make(map[string]string)
	maps.Copy(options, n.record().Options)
	return options
}

func (n *network) Scope() string {
	rec := n.record()
	if rec.Dynamic {
		return datastore.SwarmScope
	}
	return string(rec.Scope)
}

func (n *network) IPv6Enabled() bool { return n.record().EnableIPv6 }

func (n *network) Internal() bool { return n.record().Internal }

func (n *network) Attachable() bool { return n.record().Attachable }

func (n *network) Ingress() bool { return n.record().Ingress }

func (n *network) Labels() map[string]string { return maps.Clone(n.record().Labels) }

func (n *network) Dynamic() bool { return n.record().Dynamic }

func (n *network) Created() time.Time { return n.record().Created }

func (n *network) Peers() []networkdb.PeerInfo { return n.c.Cluster().Peers(n.ID()) }

func (n *network) Services() (out map[string]ServiceInfo) {
	places := n.c.Places(n.ID())
	for _, service := range n.c.Services(context.Background(), n.ID()) {
		var info ServiceInfo
		if len(service.Addresses) > 0 {
			info.VIP = service.Addresses[0].String()
		}
		for _, p := range n.c.IngressPorts(n.ID(), service.Names[0]) {
			for i := range uint16(p.Count()) {
				info.Ports = append(info.Ports, fmt.Sprintf("Target: %d, Publish: %d", p.Port+i, p.HostPort+i))
			}
		}
		for _, member := range service.Members {
			task := Task{Name: member.Names[0], EndpointID: member.ID}
			if len(member.Addresses) > 0 {
				task.EndpointIP = member.Addresses[0].String()
			}
			if p := places[member.ID]; p != nil && p.Host.IsValid() {
				task.Info = map[string]string{"Host IP": p.Host.String()}
			}
			info.Tasks = append(info.Tasks, task)
		}
		if out == nil {
			out = make(map[string]ServiceInfo)
		}
		out[service.Names[0]] = info
	}
	return out
}

func (n *network) Delete(options ...NetworkDeleteOption) error {
	return n.DeleteContext(context.Background(), options...)
}

func (n *network) DeleteContext(ctx context.Context, options ...NetworkDeleteOption) error {
	var params networkDeleteParams
	for _, option := range options {
		if option != nil {
			option(&params)
		}
	}
	if n.Ingress() && !params.removeLB { // keep the ingress network: Docker tries to delete a task's networks whenever the task ends
		return published(&cnm.ActiveEndpointsError{Name: n.Name(), ID: n.ID(), Endpoints: []string{swarm.BalancerEndpoint}})
	}
	return published(n.c.DeleteNetwork(ctx, n.last.Load()))
}

func (n *network) CreateEndpoint(name string, options ...EndpointOption) (Endpoint, error) {
	return n.CreateEndpointContext(context.Background(), name, options...)
}

func (n *network) CreateEndpointContext(ctx context.Context, name string, options ...EndpointOption) (Endpoint, error) {
	spec := endpointSpec{record: cnm.Endpoint{Name: name, NetworkID: n.ID(), MACFromIP: inEngine}, managed: n.Dynamic(), ingress: n.Ingress()}
	op := "create " + quote("endpoint", name) + " on " + quote("network", n.Name())
	if err := spec.apply(options); err != nil {
		return nil, operationError(op, err)
	}
	if spec.recordWithJoin {
		draft, err := n.c.DraftEndpoint(spec.record)
		if err != nil {
			return nil, operationError(op, err)
		}
		ep := n.endpoint(draft)
		ep.draft.Store(true)
		return ep, nil
	}
	rec, err := n.c.CreateEndpoint(ctx, spec.record)
	if err != nil {
		return nil, published(err)
	}
	return n.endpoint(rec), nil
}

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
