package engine

import (
	"fmt"
	"maps"
	"net/netip"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/netconfig"
)

// NetworkOption configures a network for EnsureNetwork. It edits the network's record before the network is created, so
// callers can write their own options for fields that no With function covers. If another caller creates the network at
// the same time, an option is called a second time, with a new draft.
type NetworkOption func(draft *Network) error

// WithDriver selects the network driver: "bridge" (the default), "macvlan", "ipvlan", "overlay", or the name of a
// plugin. A new overlay network is encrypted by default; see [WithEncryption].
func WithDriver(name string) NetworkOption {
	return func(draft *Network) error { draft.Driver = name; return nil }
}

// WithEncryption encrypts and authenticates an overlay network's traffic between hosts with WireGuard. That is the default for a
// new network, but this option also refuses an existing one that is plaintext. The program must import package
// [github.com/docker/libnetwork/encryption] on every host. To choose plaintext, use WithOption("encrypted", "false").
func WithEncryption() NetworkOption { return WithOption(cnm.OptEncrypted, "true") }

// WithSubnet adds a subnet in CIDR form, such as "10.88.0.0/24" or "fd00:88::/64". An IPv6 subnet enables IPv6. By
// default a free IPv4 subnet is allocated.
func WithSubnet(subnet string) NetworkOption {
	return func(draft *Network) error {
		pool, err := cnm.ParsePoolConfig(subnet, "", "", nil)
		if err == nil && !pool.Pool.IsValid() {
			err = invalid("subnet: is empty; want one in CIDR form, as 10.88.0.0/24")
		}
		if err != nil {
			return err
		}
		return WithPool(pool)(draft)
	}
}

// WithPool is like WithSubnet, but can also set the gateway, the range for automatic addresses, and reserved addresses.
func WithPool(pool PoolConfig) NetworkOption {
	return func(draft *Network) error {
		if !pool.Pool.IsValid() {
			return invalid("subnet: is missing; give Pool a prefix")
		}
		if pool.Pool.Addr().Is4() {
			draft.IPAM.IPv4 = append(draft.IPAM.IPv4, pool)
			return nil
		}
		draft.EnableIPv6, draft.IPAM.IPv6 = true, append(draft.IPAM.IPv6, pool)
		return nil
	}
}

// WithIPv6 enables IPv6 in addition to IPv4. A subnet is allocated unless WithSubnet specifies one.
func WithIPv6() NetworkOption {
	return func(draft *Network) error { draft.EnableIPv6 = true; return nil }
}

// WithIPAM selects the IPAM driver: "default", "null", "dhcp", or the name of a plugin. "dhcp" leases addresses from
// the LAN's DHCP server, and requires importing package dhcp.
func WithIPAM(name string) NetworkOption {
	return func(draft *Network) error { draft.IPAM.Driver = name; return nil }
}

// WithInternal makes the network internal: its containers can reach only each other.
func WithInternal() NetworkOption {
	return func(draft *Network) error { draft.Internal = true; return nil }
}

// WithRoute gives the network's containers static routes, each in the form DESTINATION,GATEWAY[,METRIC], such as
// "10.9.0.0/16,10.88.0.254". The gateway must be in a subnet of the network.
func WithRoute(routes ...string) NetworkOption {
	return func(draft *Network) (err error) {
		draft.Options, err = netconfig.AddRoutes(draft.Options, routes...)
		return err
	}
}

// WithOption sets a driver option, such as "com.docker.network.driver.mtu". docs/reference/options.md lists them.
func WithOption(key, value string) NetworkOption {
	return func(draft *Network) error { return draft.SetOption(key, value) }
}

// WithLabel sets a user label on the network if it is created. An existing network's labels are not changed.
func WithLabel(key, value string) NetworkOption {
	return func(draft *Network) error {
		if draft.Labels == nil {
			draft.Labels = make(map[string]string)
		}
		draft.Labels[key] = value
		return nil
	}
}

// EndpointOption configures a container's attachment to a network. It edits the endpoint's record before the endpoint
// is created.
type EndpointOption func(draft *Endpoint) error

// WithAddress requests a static IP address in the network, at most one each for IPv4 and IPv6. By default a free
// address is allocated.
func WithAddress(address string) EndpointOption {
	return func(draft *Endpoint) error {
		a, err := netip.ParseAddr(address)
		if err != nil || a.Zone() != "" {
			return invalid("address %q: want an IP address, such as 10.88.0.10", address)
		}
		a = a.Unmap()
		to := &draft.IPv4
		if a.Is6() {
			to = &draft.IPv6
		}
		if to.IsValid() {
			return invalid("address %q: one of this IP family is already set: %s", address, to.Addr())
		}
		*to = netip.PrefixFrom(a, a.BitLen())
		return nil
	}
}

// WithMAC sets the MAC address of the container's interface. By default one is generated.
func WithMAC(address string) EndpointOption {
	return func(draft *Endpoint) error { return draft.SetMAC(address) }
}

// WithAlias adds DNS names under which other containers in the network can resolve this one.
func WithAlias(names ...string) EndpointOption {
	return func(draft *Endpoint) error { draft.AddNames(names...); return nil }
}

// WithService makes the container a backend of the named service. Other containers in the network reach the backends
// through that name.
func WithService(name string) EndpointOption {
	return func(draft *Endpoint) error { draft.Service = name; return nil }
}

// WithEndpointLabel sets a label on the endpoint, which policies can use to select the container.
func WithEndpointLabel(key, value string) EndpointOption {
	return func(draft *Endpoint) error {
		labels := maps.Clone(draft.Labels)
		if labels == nil {
			labels = make(map[string]string)
		}
		labels[key] = value
		draft.Labels = labels
		return nil
	}
}

// PublishService publishes ports of the service named by WithService on all hosts of the cluster: "8080:80", or "80"
// for the same host port. Backends see the client's source address.
func PublishService(ports ...string) EndpointOption {
	return func(draft *Endpoint) error {
		return addPorts(&draft.IngressPorts, ports)
	}
}

// ContainerDraft collects the settings that ContainerOption values apply before AddContainer creates the container.
type ContainerDraft struct {
	Sandbox Sandbox
	// Endpoints holds the settings of one endpoint for each network to connect to. Each endpoint's NetworkID selects
	// the network.
	Endpoints []Endpoint
	// Replace deletes an existing container with the same ID first. The Replace option sets it.
	Replace bool
}

// ContainerOption configures a container for AddContainer. It edits the container's settings before the container is
// created.
type ContainerOption func(draft *ContainerDraft) error

// WithNetwork connects the container to a network. If several of the container's networks have external connectivity,
// the one whose name sorts first provides the default route.
func WithNetwork(n *Network, options ...EndpointOption) ContainerOption {
	return func(draft *ContainerDraft) error {
		ep, err := newEndpointDraft(draft.Sandbox.ContainerID, n, options)
		draft.Endpoints = append(draft.Endpoints, ep)
		return err
	}
}

// Replace deletes any existing container with the same ID, such as one left by an earlier run of the program. Without
// it, AddContainer returns Exists.
//
// The old container stays if the new one has invalid settings, names a deleted network, or asks for an address or a host
// port that another container on this host has. After any later failure, such as a plugin's, the old container is gone.
func Replace() ContainerOption {
	return func(draft *ContainerDraft) error { draft.Replace = true; return nil }
}

// newEndpointDraft returns the settings for a new endpoint that attaches a container to n, with the options applied. It
// does not create the endpoint.
func newEndpointDraft(containerID string, n *Network, options []EndpointOption) (Endpoint, error) {
	if n == nil {
		return Endpoint{}, invalid("network: is nil; create one with EnsureNetwork")
	}
	ep := Endpoint{Name: containerID, NetworkID: n.ID}
	for _, option := range options {
		if err := option(&ep); err != nil {
			return ep, named(fmt.Sprintf("network %q", n.Name), err)
		}
	}
	return ep, nil
}

// Publish forwards host ports to the container, in Docker's syntax: "8080:80", "53:53/udp", "127.0.0.1:8080:80",
// "[::1]:8080:80" or "8000-8009:80-89". A bare "80" picks a free host port, which Container.Ports returns.
func Publish(ports ...string) ContainerOption {
	return func(draft *ContainerDraft) error {
		return addPorts(&draft.Sandbox.PortBindings, ports)
	}
}

func addPorts(to *[]PortBinding, texts []string) error {
	for _, text := range texts {
		bindings, err := ParsePort(text)
		if err != nil {
			return err
		}
		*to = append(*to, bindings...)
	}
	return nil
}

// ParsePort parses a port mapping in the syntax of Publish. A container port range without host ports yields one
// binding per port.
func ParsePort(text string) ([]PortBinding, error) {
	m, err := httpapi.ParsePortMapping(text)
	if err != nil {
		return nil, err
	}
	b := PortBinding{Protocol: protocols[m.Protocol], Port: m.ContainerPort, HostIP: m.HostIP.Unmap(), HostPort: m.HostPort}
	if m.ContainerPortEnd == 0 {
		b.HostPortEnd = m.HostPortEnd
	} else {
		b.PortEnd = m.ContainerPortEnd
	}
	if b.PortEnd == 0 || b.HostPort != 0 {
		return []PortBinding{b}, nil
	}
	out := make([]PortBinding, b.Count())
	b.PortEnd = 0
	for i := range out {
		out[i] = b
		b.Port++
	}
	return out, nil
}

// Protocols of ports, for PortBinding.Protocol.
const (
	TCP  = uint8(netstate.TCP)
	UDP  = uint8(netstate.UDP)
	SCTP = uint8(netstate.SCTP)
)

var protocols = map[string]uint8{"tcp": TCP, "udp": UDP, "sctp": SCTP}

// WithHostname sets the container's host name.
func WithHostname(name string) ContainerOption {
	return func(draft *ContainerDraft) error { draft.Sandbox.Hostname = name; return nil }
}

// WithHost adds an entry to the container's hosts file. The special address "host-gateway" resolves to the host.
func WithHost(name, address string) ContainerOption {
	return func(draft *ContainerDraft) error {
		draft.Sandbox.ExtraHosts = append(draft.Sandbox.ExtraHosts, HostEntry{Name: name, IP: address})
		return nil
	}
}

// WithDNS sets the upstream DNS servers for names that are not containers. By default the host's servers are used.
func WithDNS(servers ...string) ContainerOption {
	return func(draft *ContainerDraft) error {
		draft.Sandbox.DNS = append(draft.Sandbox.DNS, servers...)
		return nil
	}
}

// WithNamespace uses the existing network namespace at path, such as /proc/PID/ns/net. The engine never removes it. By
// default the engine creates a namespace.
func WithNamespace(path string) ContainerOption {
	return func(draft *ContainerDraft) error {
		return draft.Sandbox.SetNamespace(Namespace{Kind: Given, Path: path})
	}
}

// AwaitNamespace defers the network namespace to a container runtime, which creates it later and passes it in through
// Container.SetNamespace or the libnetwork-setkey hook.
func AwaitNamespace() ContainerOption {
	return func(draft *ContainerDraft) error { return draft.Sandbox.SetNamespace(Namespace{Kind: Awaited}) }
}
