// Package netutils provides helpers for addresses, interface names and the host's networks. It exists for compatibility
// with the legacy libnetwork API.
package netutils

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/docker/libnetwork/ipamutils"
	"github.com/docker/libnetwork/resolvconf"
	"github.com/docker/libnetwork/types"
)

var (
	// ErrNetworkOverlapsWithNameservers is returned for a subnet that contains one of the host's DNS servers.
	ErrNetworkOverlapsWithNameservers = errors.New("requested network overlaps with nameserver")
	// ErrNetworkOverlaps is returned for a subnet that overlaps one of the host's routes.
	ErrNetworkOverlaps = errors.New("requested network overlaps with existing network")
	// ErrNoDefaultRoute reports a missing default route. It exists for legacy callers.
	ErrNoDefaultRoute = errors.New("no default route")
)

// prefix converts a subnet to a netip.Prefix. The result is invalid for nil or a non-contiguous mask.
func prefix(subnet *net.IPNet) netip.Prefix {
	if subnet == nil {
		return netip.Prefix{}
	}
	address, _ := netip.AddrFromSlice(subnet.IP)
	ones, bits := subnet.Mask.Size()
	if address = address.Unmap(); bits == 128 && address.Is4() {
		ones -= 96
	}
	if bits == 0 || ones < 0 {
		return netip.Prefix{}
	}
	return netip.PrefixFrom(address, ones).Masked()
}

// NetworkOverlaps reports whether two subnets have an address in common. An invalid subnet overlaps nothing.
func NetworkOverlaps(netX *net.IPNet, netY *net.IPNet) bool {
	return prefix(netX).Overlaps(prefix(netY))
}

// NetworkRange returns the first and last address of a subnet: for IPv4, the network and broadcast addresses. Both are
// nil for an invalid subnet.
func NetworkRange(network *net.IPNet) (net.IP, net.IP) {
	p := prefix(network)
	if !p.IsValid() {
		return nil, nil
	}
	first, last := p.Addr().AsSlice(), p.Addr().AsSlice()
	for i := p.Bits(); i < 8*len(last); i++ {
		last[i/8] |= 0x80 >> (i % 8)
	}
	return first, last
}

// CheckNameserverOverlaps returns ErrNetworkOverlapsWithNameservers if toCheck contains one of the name servers, given
// in the form that resolvconf.GetNameserversAsCIDR returns.
func CheckNameserverOverlaps(nameservers []string, toCheck *net.IPNet) error {
	for _, text := range nameservers {
		_, server, err := net.ParseCIDR(text)
		if err != nil {
			return types.BadRequestErrorf("name server %q: is no address in CIDR form, such as 192.0.2.1/32", text)
		}
		if NetworkOverlaps(toCheck, server) {
			return ErrNetworkOverlapsWithNameservers
		}
	}
	return nil
}

// CheckRouteOverlaps returns ErrNetworkOverlaps if the host has a route into the subnet, other than a default route.
// Routes are checked only on Linux.
func CheckRouteOverlaps(toCheck *net.IPNet) error {
	destinations, err := destinations()
	if err != nil {
		return fmt.Errorf("read the host's routes: %w", err)
	}
	for _, destination := range destinations {
		if NetworkOverlaps(toCheck, destination) {
			return ErrNetworkOverlaps
		}
	}
	return nil
}

// FindAvailableNetwork returns the first subnet in list that overlaps neither the host's DNS servers nor its routes.
func FindAvailableNetwork(list []*net.IPNet) (*net.IPNet, error) {
	var servers []string
	if file, err := resolvconf.Get(); err == nil { // an unreadable resolv.conf counts as listing no name servers
		servers = resolvconf.GetNameserversAsCIDR(file.Content)
	}
	for _, subnet := range list {
		if err := CheckNameserverOverlaps(servers, subnet); err != nil {
			continue
		}
		switch err := CheckRouteOverlaps(subnet); {
		case err == nil:
			return subnet, nil
		case !errors.Is(err, ErrNetworkOverlaps):
			return nil, err
		}
	}
	return nil, fmt.Errorf("no available network: the host uses all of %d subnets; configure others", len(list))
}

// addresses returns the IPv4 and IPv6 addresses of the named interface.
func addresses(name string) (v4, v6 []*net.IPNet, err error) {
	link, err := net.InterfaceByName(name)
	if err != nil {
		return nil, nil, fmt.Errorf("interface %q: %w", name, err)
	}
	all, err := link.Addrs()
	if err != nil {
		return nil, nil, fmt.Errorf("addresses of interface %q: %w", name, err)
	}
	for _, address := range all {
		subnet, ok := address.(*net.IPNet)
		switch {
		case !ok:
		case subnet.IP.To4() != nil:
			v4 = append(v4, types.GetMinimalIPNet(subnet))
		default:
			v6 = append(v6, subnet)
		}
	}
	return v4, v6, nil
}

// ElectInterfaceAddresses returns an interface's IPv4 and IPv6 addresses with their prefix lengths. If the interface
// does not exist or has no IPv4 address, the IPv4 result is the first subnet of ipamutils.GetLocalScopeDefaultNetworks
// that the host does not use.
func ElectInterfaceAddresses(name string) ([]*net.IPNet, []*net.IPNet, error) {
	v4, v6, err := addresses(name)
	if err != nil && !isMissing(name) {
		return nil, nil, err
	}
	if len(v4) == 0 {
		subnet, err := FindAvailableNetwork(ipamutils.GetLocalScopeDefaultNetworks())
		if err != nil {
			return nil, nil, fmt.Errorf("choose a subnet for interface %q: %w", name, err)
		}
		v4 = append(v4, subnet)
	}
	return v4, v6, nil
}

// isMissing reports whether no interface has the given name. Package net has no distinct error for that.
func isMissing(name string) bool {
	all, err := net.Interfaces()
	for _, one := range all {
		if one.Name == name {
			return false
		}
	}
	return err == nil
}

// GetIfaceAddr returns the first IPv4 address and all IPv6 addresses of an interface. It fails if there is no IPv4
// address.
func GetIfaceAddr(name string) (net.Addr, []net.Addr, error) {
	v4, v6, err := addresses(name)
	if err != nil {
		return nil, nil, err
	}
	if len(v4) == 0 {
		return nil, nil, fmt.Errorf("interface %q: has no IPv4 address", name)
	}
	var out []net.Addr
	for _, address := range v6 {
		out = append(out, address)
	}
	return v4[0], out, nil
}

// macPrefix is the prefix of containers' MAC addresses. It is locally administered and unicast.
var macPrefix = [2]byte{0x02, 0x42}

// GenerateRandomMAC returns a MAC address for a container.
func GenerateRandomMAC() net.HardwareAddr { return GenerateMACFromIP(nil) }

// GenerateMACFromIP returns a MAC address derived from the last four bytes of ip, or a random one if ip is nil.
func GenerateMACFromIP(ip net.IP) net.HardwareAddr {
	mac := make(net.HardwareAddr, 6)
	copy(mac, macPrefix[:])
	if len(ip) < 4 {
		_, _ = rand.Read(mac[2:]) // it never fails
		return mac
	}
	copy(mac[2:], ip[len(ip)-4:])
	return mac
}

// GenerateRandomName returns prefix followed by size random hexadecimal digits. size must be at most 64.
func GenerateRandomName(prefix string, size int) (string, error) {
	var id [32]byte
	if size < 0 || size > 2*len(id) {
		return "", types.BadRequestErrorf("random name %s...: %d digits: choose from 0 to %d", prefix, size, 2*len(id))
	}
	if _, err := io.ReadFull(rand.Reader, id[:]); err != nil {
		return "", err
	}
	return prefix + hex.EncodeToString(id[:])[:size], nil
}

// GenerateIfaceName is like GenerateRandomName, but returns a name that no interface in nlh's namespace has. A nil nlh
// means the calling thread's namespace. It works only on Linux.
func GenerateIfaceName(nlh *netlink.Handle, prefix string, len int) (string, error) {
	find := netlink.LinkByName
	if nlh != nil {
		find = nlh.LinkByName
	}
	for range 3 {
		name, err := GenerateRandomName(prefix, len)
		if err != nil {
			return "", err
		}
		if _, err = find(name); err == nil {
			continue
		}
		if errors.As(err, new(netlink.LinkNotFoundError)) {
			return name, nil
		}
		return "", fmt.Errorf("look for interface %q: %w", name, err)
	}
	return "", types.InternalErrorf("interface %s...: %d digits are not enough to find a free name", prefix, len)
}

// ReverseIP returns the reverse DNS form of an address, without the in-addr.arpa or ip6.arpa suffix: its IPv4 bytes or
// IPv6 nibbles in reverse order, separated by dots. It returns "" for an invalid address.
func ReverseIP(IP string) string {
	address, err := netip.ParseAddr(IP)
	if err != nil {
		return ""
	}
	parts := strings.Split(address.String(), ".")
	if address.Is6() {
		bytes := address.As16()
		parts = strings.Split(hex.EncodeToString(bytes[:]), "")
	}
	var out strings.Builder
	for i := len(parts) - 1; i >= 0; i-- {
		out.WriteString(parts[i])
		if i > 0 {
			out.WriteByte('.')
		}
	}
	return out.String()
}

// ParseAlias parses "CONTAINER:ALIAS" and returns both parts. Without a colon, the alias is the container's name.
func ParseAlias(val string) (string, string, error) {
	container, alias, both := strings.Cut(val, ":")
	if !both {
		alias = container
	}
	if container == "" || alias == "" || strings.Contains(alias, ":") {
		return "", "", types.BadRequestErrorf("alias %q: bad format; write CONTAINER or CONTAINER:ALIAS", val)
	}
	return container, alias, nil
}

// ValidateAlias checks that ParseAlias accepts val, and returns ParseAlias's error if not. It always returns val
// unchanged.
func ValidateAlias(val string) (string, error) {
	_, _, err := ParseAlias(val)
	return val, err
}
