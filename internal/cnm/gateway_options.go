package cnm

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
)

const (
	// OptHostBinding is the host address of the published ports that name none.
	OptHostBinding = "com.docker.network.bridge.host_binding_ipv4"
	// OptTrustedInterfaces lists the host's interfaces from which all ports of a network's containers are open. It is the only
	// driver option that can change while the network exists.
	OptTrustedInterfaces = "com.docker.network.bridge.trusted_host_interfaces"
)

// IsGatewayOption reports whether an option of the bridge driver configures the network's gateway. An overlay network with
// one_interface obeys these options on every host.
func IsGatewayOption(name string) bool {
	short, isDockers := strings.CutPrefix(name, "com.docker.network.")

	return isDockers && slices.Contains([]string{
		"bridge.host_binding_ipv4", "bridge.enable_ip_masquerade", "bridge.gateway_mode_ipv4", "bridge.gateway_mode_ipv6",
		"bridge.trusted_host_interfaces", "host_ipv4", "host_ipv6",
	}, short)
}

// CanTrustInterfaces reports whether OptTrustedInterfaces has an effect on the network.
func (n *Network) CanTrustInterfaces() bool {
	return !n.Internal && !n.ConfigOnly && (n.Driver == "bridge" || n.OneInterface())
}

// TrustedInterfaces returns the value of OptTrustedInterfaces: names, separated by colons.
func (n *Network) TrustedInterfaces() string { return n.Options[OptTrustedInterfaces] }

// SetTrustedInterfaces changes OptTrustedInterfaces in a draft, without modifying the map that it shares with other records.
func (n *Network) SetTrustedInterfaces(names string) {
	if n.TrustedInterfaces() == names {
		return
	}

	n.Options = maps.Collect(maps.All(n.Options))
	n.Options[OptTrustedInterfaces] = names
	if names == "" {
		delete(n.Options, OptTrustedInterfaces)
	}
	n.DefaultedOptions = slices.DeleteFunc(slices.Clone(n.DefaultedOptions), func(key string) bool { return key == OptTrustedInterfaces })
}

// DefaultBinding returns the address in OptHostBinding, or the zero Addr if ports are published on all addresses by default.
// The network may be nil.
func (n *Network) DefaultBinding() netip.Addr {
	if n == nil {
		return netip.Addr{}
	}

	for name, value := range n.Options {
		if name != OptHostBinding && !strings.EqualFold(name, "DefaultBindingIP") {
			continue
		}
		if address, _ := netip.ParseAddr(strings.TrimSpace(value)); address != netip.IPv4Unspecified() { // the driver refuses a bad value
			return address.Unmap()
		}
	}
	return netip.Addr{}
}

// BindServicePorts returns a service's ports with the host addresses at which the network publishes them. A port without an
// address gets the network's default. A port at 0.0.0.0 overrides that default, and gets the zero Addr, which stands for all
// addresses. A port is left out if a service cannot publish it at the default address.
func (n *Network) BindServicePorts(ports []PortBinding) []PortBinding {
	fallback := n.DefaultBinding()
	bound := make([]PortBinding, 0, len(ports))

	for _, b := range ports {
		switch {
		case b.HostIP == netip.IPv4Unspecified():
			b.HostIP = netip.Addr{}
		case !b.HostIP.IsValid() && fallback.IsValid():
			if b.HostIP = fallback; checkBoundPort(b) != nil {
				continue
			}
		}
		bound = append(bound, b)
	}
	return bound
}

// CheckServicePorts returns an error if a service's ports do not fit the network's default address.
func (n *Network) CheckServicePorts(ports []PortBinding) error {
	fallback := n.DefaultBinding()

	for _, b := range ports {
		switch {
		case b.HostIP == netip.IPv4Unspecified() && !fallback.IsValid():
			return invalid("port %d of a service: %s is the unspecified address; omit it to publish on all addresses", b.Port, b.HostIP)
		case !b.HostIP.IsValid() && fallback.IsValid():
			b.HostIP = fallback
			if err := checkBoundPort(b); err != nil {
				return invalid("port %d of a service gets the network's default address: %v", b.Port, err)
			}
		}
	}
	return nil
}

func checkBoundPort(b PortBinding) error {
	if err := b.checkIngressAddress(); err != nil {
		return err
	}
	return checkIngressRanges([]PortBinding{b})
}
