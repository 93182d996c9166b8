package engine

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	impl "github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
)

// Endpoint is a container's attachment to a network: a name, addresses and an interface.
type Endpoint struct {
	ID, Name, NetworkID string
	SandboxID           string            // empty while the endpoint is in no sandbox
	Labels              map[string]string // policies select the container by these
	Options             map[string]string // the driver's options for this endpoint
	IPv4, IPv6          netip.Prefix      // with the subnet's prefix length; zero if there is none
	Gateway4, Gateway6  netip.Addr
	MAC                 MAC
	Interface           string        // the interface's name in the container
	MyAliases           []string      // further DNS names in the network
	DNS                 []string      // upstream DNS servers for the container
	Priority            int           // the endpoint with the highest priority provides the default route
	Published           []PortBinding // the container's published ports, with the host ports that were reserved
	Service             string        // the service of which the container is a backend
	IngressPorts        []PortBinding // the service's ports that all hosts publish
}

// MAC is an Ethernet address. The zero value means none.
type MAC [6]byte

// String returns the address in the form 02:42:0a:58:00:02.
func (m MAC) String() string { return netstate.MAC(m).String() }

// MarshalText implements [encoding.TextMarshaler].
func (m MAC) MarshalText() ([]byte, error) { return netstate.MAC(m).MarshalText() }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (m *MAC) UnmarshalText(text []byte) error { return (*netstate.MAC)(m).UnmarshalText(text) }

// PortBinding publishes a container's port, or a range of ports, on the host.
type PortBinding struct {
	Protocol      uint8      // TCP, UDP or SCTP
	Port, PortEnd uint16     // the container's port, and the last port of a range or zero
	HostIP        netip.Addr // zero means the default, which is usually all addresses
	HostPort      uint16     // zero means any free port
	HostPortEnd   uint16     // if not zero, one free port from HostPort to this one is chosen
	Floating      bool       // HostIP is a floating address; see PublishFloating
}

// Protocols of ports, as IANA numbers them.
const (
	TCP  uint8 = 6
	UDP  uint8 = 17
	SCTP uint8 = 132
)

// PortRange is the ports from First to Last.
type PortRange struct{ First, Last uint16 }

// HostPorts returns the host ports of a binding whose HostPort is set.
func (b PortBinding) HostPorts() PortRange { return PortRange(importBinding(b).HostPorts()) }

// EndpointOption edits the draft of an endpoint. Write your own for a field that no With function sets.
type EndpointOption func(draft *Endpoint) error

func wrapEndpointOption(option impl.EndpointOption) EndpointOption {
	return wrapOption(option, importEndpoint, exportEndpoint)
}

// WithAddress requests a static IP address, at most one each for IPv4 and IPv6.
func WithAddress(address string) EndpointOption { return wrapEndpointOption(impl.WithAddress(address)) }

// WithMAC sets the MAC address of the container's interface.
func WithMAC(address string) EndpointOption { return wrapEndpointOption(impl.WithMAC(address)) }

// WithAlias adds DNS names under which the network's other containers find this one.
func WithAlias(names ...string) EndpointOption { return wrapEndpointOption(impl.WithAlias(names...)) }

// WithEndpointLabel sets a label by which policies can select the container.
func WithEndpointLabel(key, value string) EndpointOption {
	return wrapEndpointOption(impl.WithEndpointLabel(key, value))
}

// WithService makes the container a backend of a service. Connections to the service's name are balanced over its backends.
func WithService(name string) EndpointOption { return wrapEndpointOption(impl.WithService(name)) }

// PublishService publishes ports of that service on all hosts: "8080:80", or "80" for the same host port.
func PublishService(ports ...string) EndpointOption {
	return wrapEndpointOption(impl.PublishService(ports...))
}

// PublishFloating publishes ports of that service at a floating address, as in "192.0.2.100:443:443".
func PublishFloating(ports ...string) EndpointOption {
	return wrapEndpointOption(impl.PublishFloating(ports...))
}

func exportEndpoint(r *cnm.Endpoint) *Endpoint {
	if r == nil {
		return nil
	}

	return &Endpoint{
		ID: r.ID, Name: r.Name, NetworkID: r.NetworkID, SandboxID: r.SandboxID, Labels: maps.Clone(r.Labels), Options: maps.Clone(r.Options),
		IPv4: r.IPv4, IPv6: r.IPv6, Gateway4: r.Gateway4, Gateway6: r.Gateway6, MAC: MAC(r.MAC), Interface: r.Interface,
		MyAliases: slices.Clone(r.MyAliases), DNS: slices.Clone(r.DNS), Priority: r.Priority, Published: convertAll(r.Published, exportBinding),
		Service: r.Service, IngressPorts: convertAll(r.IngressPorts, exportBinding),
	}
}

// importEndpoint copies the settings of a draft into a record. It leaves out what the engine sets when the endpoint joins.
func importEndpoint(ep *Endpoint, r *cnm.Endpoint) {
	r.ID, r.Name, r.NetworkID = ep.ID, ep.Name, ep.NetworkID
	r.Labels, r.Options = maps.Clone(ep.Labels), maps.Clone(ep.Options)
	r.IPv4, r.IPv6, r.MAC = ep.IPv4, ep.IPv6, netstate.MAC(ep.MAC)
	r.MyAliases, r.DNS, r.Priority = slices.Clone(ep.MyAliases), slices.Clone(ep.DNS), ep.Priority
	r.Service, r.IngressPorts = ep.Service, convertAll(ep.IngressPorts, importBinding)
}

func exportBinding(b cnm.PortBinding) PortBinding {
	return PortBinding{
		Protocol: b.Protocol, Port: b.Port, PortEnd: b.PortEnd, HostIP: b.HostIP, HostPort: b.HostPort, HostPortEnd: b.HostPortEnd, Floating: b.Floating,
	}
}

func importBinding(b PortBinding) cnm.PortBinding {
	return cnm.PortBinding{
		Protocol: b.Protocol, Port: b.Port, PortEnd: b.PortEnd, HostIP: b.HostIP, HostPort: b.HostPort, HostPortEnd: b.HostPortEnd, Floating: b.Floating,
	}
}
