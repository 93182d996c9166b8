package dhcp

import (
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"github.com/docker/libnetwork/internal/cnm"
)

// forever is the lease time, in seconds, that means infinity (RFC 2131 section 3.3).
const forever = 1<<32 - 1

// shortest is the minimum interval between renewals, whatever lease times a server sets.
const shortest = time.Second

// leastMTU is the datagram size that every host must accept (RFC 791). maxRoutes is the maximum number of routes that
// are accepted from a DHCP server for one lease.
const leastMTU, maxRoutes = 576, 256

// granted converts a DHCP offer or acknowledgement to a lease. It ignores all options but the mask, routers, routes,
// MTU and times.
func (c *client) granted(answer *dhcpv4.DHCPv4) (cnm.Lease, error) {
	address, server := ipv4(answer.YourIPAddr), ipv4(answer.ServerIdentifier())
	bits, size := answer.SubnetMask().Size()
	switch {
	case !unicast(address) || !unicast(server):
		return cnm.Lease{}, fmt.Errorf("address %s of server %s: is not a valid host address", address, server)
	case size != 32 || bits == 0:
		return cnm.Lease{}, fmt.Errorf("subnet mask %s: is invalid", answer.SubnetMask())
	}
	lease := c.lease
	lease.Address, lease.Server, lease.Gateway = netip.PrefixFrom(address, bits), server, netip.Addr{}
	lease.Renew, lease.Rebind, lease.End = time.Time{}, time.Time{}, time.Time{}
	for _, router := range answer.Router() {
		if gateway := ipv4(router); lease.Address.Masked().Contains(gateway) && gateway != address {
			lease.Gateway = gateway
			break
		}
	}
	lease.Routes, lease.MTU = nil, 0
	classless(&lease, answer.ClasslessStaticRoute())
	if mtu, err := dhcpv4.GetUint16(dhcpv4.OptionInterfaceMTU, answer.Options); err == nil && mtu >= leastMTU && int(mtu) < c.linkMTU {
		lease.MTU = int(mtu)
	}
	length := answer.IPAddressLeaseTime(0)
	if length == forever*time.Second {
		return lease, nil
	}
	if length < shortest {
		return cnm.Lease{}, fmt.Errorf("lease of %s: is shorter than %s", length, shortest)
	}
	// If the server sends no renewal or rebinding time, use the defaults of RFC 2131 section 4.4.5.
	renew, rebind := answer.IPAddressRenewalTime(length/2), answer.IPAddressRebindingTime(length/8*7)
	if renew <= 0 || renew > rebind || rebind > length {
		renew, rebind = length/2, length/8*7
	}
	now := time.Now().Round(0) // use the wall clock, since the lease keeps running while the host sleeps
	lease.Renew, lease.Rebind, lease.End = now.Add(max(renew, shortest)), now.Add(rebind), now.Add(length)
	return lease, nil
}

// classless adds the classless static routes of DHCP option 121 to a lease. A default route among them takes precedence
// over the router option (RFC 3442).
func classless(lease *cnm.Lease, routes []*dhcpv4.Route) {
	subnet := lease.Address.Masked()
	for _, r := range routes {
		bits, _ := r.Dest.Mask.Size()
		route := cnm.StaticRoute{Destination: netip.PrefixFrom(ipv4(r.Dest.IP), bits).Masked(), NextHop: ipv4(r.Router)}
		switch usable := subnet.Contains(route.NextHop) && route.NextHop != lease.Address.Addr() && route.NextHop != subnet.Addr() && subnet.Contains(route.NextHop.Next()); {
		case !route.Destination.IsValid() || len(lease.Routes) == maxRoutes:
		case bits == 0:
			if usable {
				lease.Gateway = route.NextHop
			}
		case route.Destination.Addr().IsLoopback():
		case route.NextHop.IsUnspecified(): // an on-link route
			lease.Routes = append(lease.Routes, cnm.StaticRoute{Destination: route.Destination})
		case usable:
			lease.Routes = append(lease.Routes, route)
		}
	}
}

func ipv4(ip net.IP) netip.Addr {
	address, _ := netip.AddrFromSlice(ip.To4())
	return address
}

func unicast(address netip.Addr) bool {
	return address.IsValid() && !address.IsUnspecified() && !address.IsMulticast() && !address.IsLoopback() && address.As4()[0] < 240
}
