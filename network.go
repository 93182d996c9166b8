package libnetwork

import (
	"cmp"
	"context"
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
		draft, err := n.c.Inside().DraftEndpoint(spec.record)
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
