package libnetwork

import (
	"fmt"
	"net"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/types"
)

// This file converts between the loosely typed values of the legacy API, such as net.IP, and the stricter types that
// the rest of the module uses, such as netip.Addr.

func portsFrom(ports []types.TransportPort) []cnm.Port {
	var out []cnm.Port
	for _, p := range ports {
		out = append(out, cnm.Port{Protocol: uint8(p.Proto), Port: p.Port})
	}
	return out
}

func portsTo(ports []cnm.Port) []types.TransportPort {
	var out []types.TransportPort
	for _, p := range ports {
		out = append(out, types.TransportPort{Proto: types.Protocol(p.Protocol), Port: p.Port})
	}
	return out
}

func bindingsFrom(bindings []types.PortBinding) ([]cnm.PortBinding, error) {
	var out []cnm.PortBinding
	for _, b := range bindings {
		ip, err := addrFrom(b.IP)
		if err != nil {
			return nil, err
		}
		hostIP, err := addrFrom(b.HostIP)
		if err != nil {
			return nil, err
		}
		out = append(out, cnm.PortBinding{
			Protocol: uint8(b.Proto), IP: ip, Port: b.Port, HostIP: hostIP, HostPort: b.HostPort, HostPortEnd: b.HostPortEnd,
		})
	}
	return out, nil
}

func bindingsTo(bindings []cnm.PortBinding) []types.PortBinding {
	var out []types.PortBinding
	for _, b := range bindings {
		for i := range uint16(b.Count()) {
			one := types.PortBinding{Proto: types.Protocol(b.Protocol), IP: ipTo(b.IP), Port: b.Port + i, HostIP: ipTo(b.HostIP)}
			if b.HostPort != 0 {
				one.HostPort, one.HostPortEnd = b.HostPort+i, max(b.HostPort+i, b.HostPortEnd)
			}
			out = append(out, one)
		}
	}
	return out
}

// addrFrom converts a net.IP to a netip.Addr. An empty IP yields the zero Addr.
func addrFrom(ip net.IP) (netip.Addr, error) {
	if len(ip) == 0 {
		return netip.Addr{}, nil
	}
	address, ok := netip.AddrFromSlice(ip)
	if !ok {
		return netip.Addr{}, invalid("IP address of %d bytes: want 4 or 16", len(ip))
	}
	return address.Unmap(), nil
}

// ipTo converts a netip.Addr to a net.IP. The zero Addr yields nil.
func ipTo(address netip.Addr) net.IP {
	if !address.IsValid() {
		return nil
	}
	return net.IP(address.AsSlice())
}

// ipNetTo converts a prefix to a net.IPNet, keeping the host bits. The zero Prefix yields nil.
func ipNetTo(prefix netip.Prefix) *net.IPNet {
	if !prefix.IsValid() {
		return nil
	}
	return &net.IPNet{
		IP:   ipTo(prefix.Addr()),
		Mask: net.CIDRMask(prefix.Bits(), prefix.Addr().BitLen()),
	}
}

func ipNetsTo(prefixes []netip.Prefix) []*net.IPNet {
	var out []*net.IPNet
	for _, p := range prefixes {
		out = append(out, ipNetTo(p))
	}
	return out
}

// gatewayTo converts a gateway address to a net.IP. The unspecified address, which means an on-link route, yields nil.
func gatewayTo(address netip.Addr) net.IP {
	if address.IsUnspecified() {
		return nil
	}
	return ipTo(address)
}

// quote formats an object's kind and name for an error message, as in `network "web"`.
func quote(what, name string) string { return fmt.Sprintf("%s %q", what, name) }
