package engine

import (
	"fmt"
	"maps"
	"net/netip"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// NetworkOption says what a network shall be like. It changes a draft, so that a program can have options of its
// own for fields that no function below is for.
type NetworkOption func(draft *Network) error

// WithDriver chooses what connects the containers: "bridge", which is usual, "macvlan", "ipvlan", "overlay", or the
// name of a plugin.
func WithDriver(name string) NetworkOption {
	return func(draft *Network) error { draft.Driver = name; return nil }
}

// WithSubnet gives a network a subnet in CIDR form, such as "10.88.0.0/24" or "fd00:88::/64". One of IPv6 turns IPv6 on.
// Without it a free one of IPv4 is chosen.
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

// WithPool is WithSubnet for those who also choose the gateway, the range of automatic addresses, or addresses that no
// container gets.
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

// WithIPv6 gives containers IPv6 addresses too, in a subnet that is chosen unless WithSubnet names one.
func WithIPv6() NetworkOption {
	return func(draft *Network) error { draft.EnableIPv6 = true; return nil }
}

// WithIPAM chooses what gives the network its addresses: "default", "null", "dhcp" for the DHCP server of a LAN, which a program
// imports package dhcp for, or the name of a plugin.
func WithIPAM(name string) NetworkOption {
	return func(draft *Network) error { draft.IPAM.Driver = name; return nil }
}

// WithoutOutside makes a network whose containers reach each other only.
func WithoutOutside() NetworkOption {
	return func(draft *Network) error { draft.Internal = true; return nil }
}

// WithOption gives the driver one of its options, such as "com.docker.network.driver.mtu". The documentation of
// labels and options lists them.
func WithOption(key, value string) NetworkOption {
	return func(draft *Network) error { return draft.SetOption(key, value) }
}

// WithLabel notes something on a network that is made, for its user.
func WithLabel(key, value string) NetworkOption {
	return func(draft *Network) error {
		if draft.Labels == nil {
			draft.Labels = make(map[string]string)
		}
		draft.Labels[key] = value
		return nil
	}
}

// EndpointOption says what a container's place in a network shall be like. It changes a draft.
type EndpointOption func(draft *Endpoint) error

// WithAddress gives the container this address in the network: one of IPv4 and one of IPv6 at most. Without it a free
// one is chosen.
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

// WithMAC gives the container's interface this hardware address. Without it one is chosen.
func WithMAC(address string) EndpointOption {
	return func(draft *Endpoint) error { return draft.SetMAC(address) }
}

// WithAlias gives the container further names, by which others in the network find it.
func WithAlias(names ...string) EndpointOption {
	return func(draft *Endpoint) error { draft.AddNames(names...); return nil }
}

// WithService makes the container a member of a service: others in the network find all members by its name.
func WithService(name string) EndpointOption {
	return func(draft *Endpoint) error { draft.Service = name; return nil }
}

// Labeled gives the endpoint a label, by which policies know the container.
func Labeled(key, value string) EndpointOption {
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

// PublishService publishes ports of the container's service, which WithService names, on all hosts of the cluster: "8080:80", or "80"
// for the same port. Its members see the client's address.
func PublishService(ports ...string) EndpointOption {
	return func(draft *Endpoint) error {
		return addPorts(&draft.IngressPorts, ports)
	}
}

// ContainerDraft is what a container is to have.
type ContainerDraft struct {
	Sandbox Sandbox
	// Endpoints are its places in networks, by their NetworkID.
	Endpoints []Endpoint
	// Replace is what the option Replace says.
	Replace bool
}

// ContainerOption says what the network stack of a container shall be like. It changes a draft.
type ContainerOption func(draft *ContainerDraft) error

// WithNetwork connects the container to a network. Of several that have a way out, the first by name gives the default
// route.
func WithNetwork(n *Network, options ...EndpointOption) ContainerOption {
	return func(draft *ContainerDraft) error {
		ep, err := newPlace(draft.Sandbox.ContainerID, n, options)
		draft.Endpoints = append(draft.Endpoints, ep)
		return err
	}
}

// Replace deletes a container of the same id that is there already, such as one that an earlier run of the program left.
// Without it that is an error of the kind Exists.
func Replace() ContainerOption {
	return func(draft *ContainerDraft) error { draft.Replace = true; return nil }
}

// newPlace returns a draft of a container's place in a network.
func newPlace(containerID string, n *Network, options []EndpointOption) (Endpoint, error) {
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

// Publish makes ports of the container reachable at ports of the host, as container engines write them:
// "8080:80", "53:53/udp", "127.0.0.1:8080:80", "[::1]:8080:80", "8000-8009:80-89", or "80" for any free port of the
// host, which Container.Ports tells.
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

// ParsePort reads what Publish takes. A range whose ports of the host are free to choose is a binding for each port.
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

// WithHostname is what the container sees as the host's name.
func WithHostname(name string) ContainerOption {
	return func(draft *ContainerDraft) error { draft.Sandbox.Hostname = name; return nil }
}

// WithHost adds a line to the container's hosts file. The address "host-gateway" is the host's.
func WithHost(name, address string) ContainerOption {
	return func(draft *ContainerDraft) error {
		draft.Sandbox.ExtraHosts = append(draft.Sandbox.ExtraHosts, HostEntry{Name: name, IP: address})
		return nil
	}
}

// WithDNS are the name servers that answer what no container is called; without it the host's.
func WithDNS(servers ...string) ContainerOption {
	return func(draft *ContainerDraft) error {
		draft.Sandbox.DNS = append(draft.Sandbox.DNS, servers...)
		return nil
	}
}

// WithNamespace connects the network namespace at a path, which another program has made and will remove, such as
// /proc/PID/ns/net. Without it the engine makes one.
func WithNamespace(path string) ContainerOption {
	return func(draft *ContainerDraft) error {
		return draft.Sandbox.SetNamespace(Namespace{Kind: Given, Path: path})
	}
}

// AwaitNamespace leaves the network namespace to a container runtime, which makes it later: Container.SetNamespace or the
// hook libnetwork-setkey names it then.
func AwaitNamespace() ContainerOption {
	return func(draft *ContainerDraft) error { return draft.Sandbox.SetNamespace(Namespace{Kind: Awaited}) }
}
