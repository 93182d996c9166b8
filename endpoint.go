package libnetwork

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/label"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/types"
)

// endpoint is the one implementation of Endpoint, EndpointInfo and InterfaceInfo.
type endpoint struct {
	n *network
	// last is the most recently seen record, so that the handle still works after the endpoint is deleted.
	last atomic.Pointer[cnm.Endpoint]
	// draft is true while the endpoint exists only in memory, because CreateOptionRecordWithJoin has deferred storing
	// it until it joins a sandbox.
	draft atomic.Bool
}

func (ep *endpoint) record() *cnm.Endpoint {
	return cmp.Or(ep.n.c.View().Endpoint(ep.last.Load().ID), ep.last.Load())
}

func (ep *endpoint) ID() string { return ep.last.Load().ID }

func (ep *endpoint) Name() string { return ep.record().Name }

func (ep *endpoint) Network() string { return ep.n.Name() }

func (ep *endpoint) Info() EndpointInfo { return ep }

func (ep *endpoint) DriverInfo() (map[string]interface{}, error) {
	c := ep.n.c
	rec := c.View().Endpoint(ep.ID())
	if rec == nil && !ep.draft.Load() {
		return nil, &UnknownEndpointError{Name: ep.last.Load().Name, ID: ep.ID()}
	}
	rec = cmp.Or(rec, ep.last.Load())
	info := make(map[string]interface{})
	if !rec.MAC.IsZero() {
		info[netlabel.MacAddress] = rec.MAC.HardwareAddr()
	}
	exposed := rec.ExposedPorts
	if sb := c.View().Sandbox(rec.SandboxID); sb != nil {
		if first := c.Publishing(sb.ID); first != nil && first.ID == rec.ID {
			for _, port := range sb.ExposedPorts {
				if !slices.Contains(exposed, port) {
					exposed = append(slices.Clip(exposed), port)
				}
			}
		}
	}
	if exposed != nil {
		info[netlabel.ExposedPorts] = portsTo(exposed)
	}
	switch {
	case rec.Published != nil:
		info[netlabel.PortMap] = bindingsTo(rec.Published)
	case rec.PortBindings != nil:
		info[netlabel.PortMap] = bindingsTo(rec.PortBindings)
	}
	more, err := c.EndpointInfo(context.Background(), rec)
	for key, value := range more {
		if _, ours := info[key]; !ours {
			info[key] = value
		}
	}
	if err != nil {
		return nil, published(err)
	}
	return info, nil
}

func (ep *endpoint) Iface() InterfaceInfo {
	rec := ep.record()
	if rec.MAC.IsZero() && !rec.IPv4.IsValid() && !rec.IPv6.IsValid() {
		return nil
	}
	return ep
}

func (ep *endpoint) Gateway() net.IP { return gatewayTo(ep.record().Gateway4) }

func (ep *endpoint) GatewayIPv6() net.IP { return gatewayTo(ep.record().Gateway6) }

func (ep *endpoint) StaticRoutes() []*types.StaticRoute {
	var out []*types.StaticRoute
	for _, r := range ep.record().Routes {
		route := &types.StaticRoute{Destination: ipNetTo(r.Destination), RouteType: types.CONNECTED}
		if r.NextHop.IsValid() {
			route.RouteType, route.NextHop = types.NEXTHOP, ipTo(r.NextHop)
		}
		out = append(out, route)
	}
	return out
}

func (ep *endpoint) Sandbox() Sandbox {
	// Avoid returning a non-nil interface that holds a nil *sandbox.
	if rec := ep.n.c.View().Sandbox(ep.record().SandboxID); rec != nil {
		return ep.n.c.sandbox(rec)
	}
	return nil
}

// LoadBalancer implements EndpointInfo. It reports whether the endpoint represents a service; such an endpoint holds
// virtual IPs and never joins a sandbox.
func (ep *endpoint) LoadBalancer() bool { return ep.record().Balanced }

func (ep *endpoint) SrcName() string { return ep.record().Interface }

func (ep *endpoint) MacAddress() net.HardwareAddr { return ep.record().MAC.HardwareAddr() }

func (ep *endpoint) Address() *net.IPNet { return ipNetTo(ep.record().IPv4) }

func (ep *endpoint) AddressIPv6() *net.IPNet { return ipNetTo(ep.record().IPv6) }

func (ep *endpoint) LinkLocalAddresses() []*net.IPNet { return ipNetsTo(ep.record().LinkLocal) }

func (ep *endpoint) Join(sandbox Sandbox, options ...EndpointOption) error {
	return ep.JoinContext(context.Background(), sandbox, options...)
}

func (ep *endpoint) JoinContext(ctx context.Context, public Sandbox, options ...EndpointOption) error {
	sb, err := ep.n.c.ours(public)
	if err != nil {
		return err
	}
	spec := endpointSpec{}
	if err := spec.apply(options); err != nil {
		return operationError("join "+quote("endpoint", ep.Name())+" on "+quote("network", ep.Network())+" to "+quote("sandbox of container", sb.ContainerID()), err)
	}
	err = ep.n.c.Join(ctx, engine.Attachment{
		Endpoint: ep.last.Load(), NewEndpoint: ep.draft.Load(), Sandbox: sb.last.Load(), NewSandbox: sb.draft.Load(), Priorities: map[string]int{ep.ID(): spec.priority},
		Edit: func(rec *cnm.Endpoint) {
			edited := endpointSpec{record: *rec}
			_ = edited.apply(options) // cannot fail: the same options were applied without error above
			*rec = edited.record
		},
	})
	if err == nil {
		ep.draft.Store(false)
		sb.draft.Store(false)
	}
	return published(err)
}

// ours converts a Sandbox to its concrete type. It returns ErrInvalidJoin unless this controller created the sandbox.
func (c *controller) ours(public Sandbox) (*sandbox, error) {
	sb, ok := public.(*sandbox)
	if !ok || sb == nil || sb.c != c {
		return nil, ErrInvalidJoin{}
	}
	return sb, nil
}

func (ep *endpoint) Leave(sandbox Sandbox, options ...EndpointOption) error {
	return ep.LeaveContext(context.Background(), sandbox, options...)
}

func (ep *endpoint) LeaveContext(ctx context.Context, public Sandbox, options ...EndpointOption) error {
	sb, err := ep.n.c.ours(public)
	if err != nil {
		return err
	}
	spec := endpointSpec{record: *ep.record()}
	if err := spec.apply(options); err != nil {
		return operationError("leave "+quote("endpoint", ep.Name()), err)
	}
	return published(ep.n.c.Leave(ctx, ep.record(), sb.last.Load()))
}

func (ep *endpoint) Delete(force bool) error { return ep.DeleteContext(context.Background(), force) }

func (ep *endpoint) DeleteContext(ctx context.Context, force bool) error {
	if ep.draft.Load() {
		return nil
	}
	return published(ep.n.c.DeleteEndpoint(ctx, ep.record(), force))
}

// EndpointOption configures the creation, join or leave of an endpoint.
type EndpointOption func(ep *endpointSpec)

// endpointSpec collects the result of applying EndpointOptions: the endpoint's settings and any errors.
type endpointSpec struct {
	record   cnm.Endpoint
	priority int // set by JoinOptionPriority
	// recordWithJoin is set by CreateOptionRecordWithJoin.
	recordWithJoin bool
	// The "managed" field is true if a swarm manager created the endpoint's network. The "ingress" field is true if
	// that network is the swarm's ingress network.
	managed, ingress bool
	errs             []error
}

func (ep *endpointSpec) fail(err error) { ep.errs = append(ep.errs, err) }

func (ep *endpointSpec) apply(options []EndpointOption) error {
	for _, option := range options {
		if option != nil {
			option(ep)
		}
	}
	return joinErrors("", ep.errs)
}

// CreateOptionIpam requests specific addresses for the endpoint, and passes options to the IPAM driver. If ipV4 or ipV6
// is nil, the IPAM driver chooses that address.
func CreateOptionIpam(ipV4, ipV6 net.IP, llIPs []net.IP, ipamOptions map[string]string) EndpointOption {
	ipamOptions = maps.Clone(ipamOptions)
	return func(ep *endpointSpec) {
		linkLocal := make([]netip.Addr, len(llIPs))
		for i, ip := range llIPs {
			linkLocal[i] = ep.address(ip)
		}
		ep.record.SetAddresses(ep.address(ipV4), ep.address(ipV6), linkLocal)
		ep.record.IPAMOptions = ipamOptions
	}
}

func (ep *endpointSpec) address(ip net.IP) netip.Addr {
	address, err := addrFrom(ip)
	if err != nil {
		ep.fail(err)
	}
	return address
}

// EndpointOptionGeneric sets options by label: netlabel.MacAddress, netlabel.PortMap, netlabel.ExposedPorts,
// netlabel.DNSServers, and driver-specific ones.
func EndpointOptionGeneric(generic map[string]interface{}) EndpointOption {
	generic = maps.Clone(generic)
	return func(ep *endpointSpec) {
		options, err := label.Flatten(generic)
		if err != nil {
			ep.fail(err)
		}
		for key, value := range options {
			if err := ep.label(key, value); err != nil {
				ep.fail(fmt.Errorf("option %q: %w", key, err))
			}
		}
	}
}

func (ep *endpointSpec) label(key string, value any) error {
	switch key {
	case netlabel.PortMap:
		bindings, ok := value.([]types.PortBinding)
		if !ok {
			return invalid("value of type %T: want []types.PortBinding", value)
		}
		CreateOptionPortMapping(bindings)(ep)
		return nil
	case netlabel.ExposedPorts:
		ports, ok := value.([]types.TransportPort)
		if !ok {
			return invalid("value of type %T: want []types.TransportPort", value)
		}
		CreateOptionExposedPorts(ports)(ep)
		return nil
	case netlabel.DNSServers:
		servers, ok := value.([]string)
		if !ok {
			return invalid("value of type %T: want []string", value)
		}
		CreateOptionDNS(servers)(ep)
		return nil
	}
	text, err := label.Text(value)
	if err != nil {
		return err
	}
	return ep.record.SetOption(key, text)
}

// CreateOptionExposedPorts records the ports that the container serves.
func CreateOptionExposedPorts(exposedPorts []types.TransportPort) EndpointOption {
	ports := portsFrom(exposedPorts)
	return func(ep *endpointSpec) { ep.record.ExposedPorts = ports }
}

// CreateOptionPortMapping publishes container ports on the host while the endpoint is in a sandbox. Endpoint.DriverInfo
// returns the host ports that were allocated.
func CreateOptionPortMapping(portBindings []types.PortBinding) EndpointOption {
	bindings, err := bindingsFrom(portBindings)
	return func(ep *endpointSpec) {
		if err != nil {
			ep.fail(err)
		}
		ep.record.PortBindings = bindings
	}
}

// CreateOptionDNS sets the upstream servers that the embedded DNS server uses for this endpoint's container.
func CreateOptionDNS(dns []string) EndpointOption {
	dns = slices.Clone(dns)
	return func(ep *endpointSpec) { ep.record.DNS = dns }
}

// CreateOptionLabels sets user labels on the endpoint.
func CreateOptionLabels(labels map[string]string) EndpointOption {
	labels = maps.Clone(labels)
	return func(ep *endpointSpec) { ep.record.Labels = labels }
}

// CreateOptionAnonymous keeps the endpoint's name out of name resolution.
func CreateOptionAnonymous() EndpointOption {
	return func(ep *endpointSpec) { ep.record.Anonymous = true }
}

// CreateOptionDisableResolution disables the embedded DNS server for the sandbox.
func CreateOptionDisableResolution() EndpointOption {
	return func(ep *endpointSpec) { ep.record.DisableResolution = true }
}

// CreateOptionRecordWithJoin defers storing the endpoint until it joins a sandbox, which saves a commit and its two
// disk syncs. Use it for endpoints that join immediately. An endpoint that has not joined has no kernel state, and is
// lost when the process exits.
func CreateOptionRecordWithJoin() EndpointOption {
	return func(ep *endpointSpec) { ep.recordWithJoin = true }
}

// CreateOptionMACFromIP derives the MAC address from the IP address instead of choosing it at random. An explicitly
// requested MAC address takes precedence.
func CreateOptionMACFromIP() EndpointOption {
	return func(ep *endpointSpec) { ep.record.MACFromIP = true }
}

// CreateOptionAlias adds a DNS alias for another endpoint, identified by name. Only this endpoint's sandbox can resolve
// the alias.
func CreateOptionAlias(name string, alias string) EndpointOption {
	return func(ep *endpointSpec) {
		if ep.record.Aliases == nil {
			ep.record.Aliases = make(map[string]string)
		}
		ep.record.Aliases[alias] = name
	}
}

// CreateOptionMyAlias adds a DNS name for the endpoint, visible in the whole network.
func CreateOptionMyAlias(alias string) EndpointOption {
	return func(ep *endpointSpec) { ep.record.MyAliases = append(ep.record.MyAliases, alias) }
}

// CreateOptionService makes the endpoint a backend of the named service in its network. The library allocates the
// service's VIP when the first backend is added, so vip must be nil. The id parameter is ignored. The ingressPorts are
// published for the service on all hosts of a cluster, and the aliases are additional DNS names of the endpoint.
//
// In a network created by a swarm manager (NetworkOptionDynamic), the manager owns the service. It supplies the id, the
// vip and the service's aliases, and publishes ports through its ingress network. The endpoint then receives
// connections only after Sandbox.EnableService, which Docker calls once the task is healthy.
func CreateOptionService(name, id string, vip net.IP, ingressPorts []*PortConfig, aliases []string) EndpointOption {
	return func(ep *endpointSpec) {
		ports, err := taskPorts(name, ingressPorts)
		switch {
		case err != nil:
			ep.fail(err)
		case ep.managed:
			ep.record.Task = &cnm.Task{Service: name, ServiceID: id, VirtualIP: ep.address(vip), Aliases: slices.Clone(aliases)}
			if ep.ingress {
				ep.record.Task.Ports = ports
			}
			ep.record.MyAliases = append(append(ep.record.MyAliases, name), aliases...)
			ep.record.Disabled = true
		case vip != nil:
			ep.fail(unsupported(fmt.Sprintf("service %q: the library chooses its address", name)))
		default:
			for _, p := range ports {
				ep.record.IngressPorts = append(ep.record.IngressPorts, cnm.PortBinding{Protocol: p.Protocol, Port: p.Target, HostPort: p.Published})
			}
			ep.record.Service = name
			ep.record.MyAliases = append(ep.record.MyAliases, aliases...)
		}
	}
}

func taskPorts(service string, ports []*PortConfig) (out []cnm.TaskPort, _ error) {
	for _, p := range ports {
		if p.TargetPort == 0 || max(p.TargetPort, p.PublishedPort) > math.MaxUint16 {
			return nil, invalid("service %q: port %d published as %d: want 1 to 65535", service, p.TargetPort, p.PublishedPort)
		}
		transport, known := map[PortConfig_Protocol]netstate.Protocol{ProtocolTCP: netstate.TCP, ProtocolUDP: netstate.UDP, ProtocolSCTP: netstate.SCTP}[p.Protocol]
		if !known {
			return nil, invalid("service %q: port %d has the unknown protocol %d", service, p.TargetPort, p.Protocol)
		}
		out = append(out, cnm.TaskPort{Name: p.Name, Protocol: uint8(transport), Target: uint16(p.TargetPort), Published: uint16(p.PublishedPort)})
	}
	return out, nil
}

// CreateOptionLoadBalancer is unsupported, and makes CreateEndpoint fail. Services need no load balancer endpoint in
// this library; see CreateOptionService.
func CreateOptionLoadBalancer() EndpointOption {
	return func(ep *endpointSpec) {
		ep.fail(unsupported("endpoints that balance load: services have their addresses without them"))
	}
}

// JoinOptionPriority sets the endpoint's priority for providing the sandbox's default route. The highest wins, and the
// default is 0.
func JoinOptionPriority(prio int) EndpointOption {
	return func(ep *endpointSpec) { ep.priority = prio }
}
