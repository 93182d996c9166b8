package iptables

import (
	"errors"
	"fmt"
	"net"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// ErrConntrackNotConfigurable is returned if the kernel's conntrack table cannot be modified.
var ErrConntrackNotConfigurable = errors.New("conntrack is not available")

// IsConntrackProgrammable reports whether nlh can modify the conntrack table, which requires a NETLINK_NETFILTER
// socket.
func IsConntrackProgrammable(nlh *netlink.Handle) bool {
	return nlh != nil && nlh.SupportsNetlinkFamily(unix.NETLINK_NETFILTER)
}

// DeleteConntrackEntries deletes the conntrack entries that have one of the addresses as source or destination, before
// or after NAT. It returns the number of IPv4 and IPv6 entries deleted.
func DeleteConntrackEntries(nlh *netlink.Handle, ipv4List []net.IP, ipv6List []net.IP) (uint, uint, error) {
	if !IsConntrackProgrammable(nlh) {
		return 0, 0, ErrConntrackNotConfigurable
	}
	v4, err := forget(nlh, unix.AF_INET, ipv4List)
	v6, err6 := forget(nlh, unix.AF_INET6, ipv6List)
	return v4, v6, errors.Join(err, err6)
}

func forget(nlh *netlink.Handle, family netlink.InetFamily, addresses []net.IP) (count uint, err error) {
	if len(addresses) == 0 {
		return 0, nil
	}
	var filters []netlink.CustomConntrackFilter
	for _, address := range addresses {
		filters = append(filters, touches{address})
	}
	if count, err = nlh.ConntrackDeleteFilters(netlink.ConntrackTable, family, filters...); err != nil {
		return count, fmt.Errorf("forget connections: %w", err)
	}
	return count, nil
}

// touches is a conntrack filter that matches the entries involving an address.
type touches struct{ address net.IP }

// MatchConntrackFlow implements netlink.CustomConntrackFilter.
func (t touches) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	for _, address := range []net.IP{flow.Forward.SrcIP, flow.Forward.DstIP, flow.Reverse.SrcIP, flow.Reverse.DstIP} {
		if address.Equal(t.address) {
			return true
		}
	}
	return false
}
