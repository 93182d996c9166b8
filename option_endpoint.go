package libnetwork

import (
	"fmt"
	"maps"
	"math"
	"net"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/label"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/types"
)

// EndpointOption changes how an endpoint is made, joins or leaves.
type EndpointOption func(ep *endpointSpec)

// endpointSpec gathers options: the record that they describe, and their errors.
type endpointSpec struct {
	record   cnm.Endpoint
	priority int // of a join
	// recordWithJoin is CreateOptionRecordWithJoin.
	recordWithJoin bool
	// managed says that the network is one of a cluster's manager, and ingress that it carries the published ports.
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

// CreateOptionIpam asks for addresses, and gives options to the address manager.
// Nil addresses leave the choice to it.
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

// EndpointOptionGeneric gives labels: netlabel.MacAddress, netlabel.PortMap,
// netlabel.ExposedPorts, netlabel.DNSServers, and what the driver knows.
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

// CreateOptionPortMapping publishes ports of the container on the host, whenever the
// endpoint is in a sandbox. Endpoint.DriverInfo has the ports of the host that they got.
func CreateOptionPortMapping(portBindings []types.PortBinding) EndpointOption {
	bindings, err := bindingsFrom(portBindings)
	return func(ep *endpointSpec) {
		if err != nil {
			ep.fail(err)
		}
		ep.record.PortBindings = bindings
	}
}

// CreateOptionDNS names servers that the endpoint's network wants to be asked; they
// are recorded for the embedded resolver.
func CreateOptionDNS(dns []string) EndpointOption {
	dns = slices.Clone(dns)
	return func(ep *endpointSpec) { ep.record.DNS = dns }
}

// CreateOptionLabels gives labels of the user's, which nothing here interprets.
func CreateOptionLabels(labels map[string]string) EndpointOption {
	labels = maps.Clone(labels)
	return func(ep *endpointSpec) { ep.record.Labels = labels }
}

// CreateOptionAnonymous keeps the endpoint's name out of name resolution.
func CreateOptionAnonymous() EndpointOption {
	return func(ep *endpointSpec) { ep.record.Anonymous = true }
}

// CreateOptionDisableResolution keeps the sandbox without the embedded resolver.
func CreateOptionDisableResolution() EndpointOption {
	return func(ep *endpointSpec) { ep.record.DisableResolution = true }
}

// CreateOptionRecordWithJoin leaves it to the join to record the endpoint, in the one commit
// that this takes anyway: each commit waits for the disk twice. It is for endpoints that join
// at once. An endpoint that has not joined is lost with the process, as if it had not been
// made; it has nothing in the kernel.
func CreateOptionRecordWithJoin() EndpointOption {
	return func(ep *endpointSpec) { ep.recordWithJoin = true }
}

// CreateOptionMACFromIP makes a MAC address that is not chosen follow from the IP address, in place
// of a random one.
func CreateOptionMACFromIP() EndpointOption {
	return func(ep *endpointSpec) { ep.record.MACFromIP = true }
}

// CreateOptionAlias lets the sandbox call the endpoint name by alias; it is
// recorded for the embedded resolver.
func CreateOptionAlias(name string, alias string) EndpointOption {
	return func(ep *endpointSpec) {
		if ep.record.Aliases == nil {
			ep.record.Aliases = make(map[string]string)
		}
		ep.record.Aliases[alias] = name
	}
}

// CreateOptionMyAlias gives the endpoint a further name for the whole network; it
// is recorded for the embedded resolver.
func CreateOptionMyAlias(alias string) EndpointOption {
	return func(ep *endpointSpec) { ep.record.MyAliases = append(ep.record.MyAliases, alias) }
}

// CreateOptionService makes the endpoint a member of a service, by the service's name in the network. The service gets an
// address with its first member: the id counts for nothing, and an address of one's own choice is unsupported. The ports are
// published for the service on all hosts of a cluster. The aliases are further names of the endpoint.
//
// In a network that the manager of a cluster has made (NetworkOptionDynamic) the service is the manager's: it says the id, the
// address, and the aliases of the service, and publishes ports by its ingress network. The endpoint gets connections
// there after Sandbox.EnableService, which an engine calls when the task is healthy.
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

// CreateOptionLoadBalancer makes the endpoint one that balances the load of a network's services. In this library services
// have their addresses without one: see CreateOptionService.
func CreateOptionLoadBalancer() EndpointOption {
	return func(ep *endpointSpec) {
		ep.fail(unsupported("endpoints that balance load: services have their addresses without them"))
	}
}

// JoinOptionPriority sets the priority of the endpoint that joins, when the sandbox chooses its default route: the
// highest wins. It is 0 otherwise.
func JoinOptionPriority(prio int) EndpointOption {
	return func(ep *endpointSpec) { ep.priority = prio }
}
