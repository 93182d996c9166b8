package engine

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Guest holds the settings of a VM that takes a container's place.
type Guest struct {
	Tap                string
	MAC                netstate.MAC
	MTU                int
	IPv4, IPv6         netip.Prefix
	Gateway4, Gateway6 netip.Addr
	DNS                netip.Addr
	KernelArg          string
}

// Guest returns the settings for the VM behind the container's tap.
func (c *Container) Guest() (Guest, error) {
	op, v := fmt.Sprintf("guest of container %q", c.ID()), c.engine.View()
	sb := v.Sandbox(c.sandbox.ID)
	switch {
	case sb == nil:
		return Guest{}, cnm.E(op, NotFound, errors.New("the container has been deleted"))
	case sb.Tap == nil:
		return Guest{}, cnm.E(op, Invalid, errors.New("the container has no tap; add it with WithTap"))
	}

	link, err := c.engine.guests.DescribeLink(v, sb)
	if err != nil {
		return Guest{}, cnm.Wrap(op, err)
	}

	_, mac := netstate.GuestMACs()
	g := Guest{Tap: netstate.GuestLink, MAC: mac, MTU: link.MTU}
	for _, gateway := range link.Gateways {
		if gateway.Addr().Is4() {
			g.IPv4, g.Gateway4, g.DNS = netstate.GuestAddress(gateway), gateway.Addr(), gateway.Addr()
		} else {
			g.IPv6, g.Gateway6 = netstate.GuestAddress(gateway), gateway.Addr()
		}
	}

	// The fields are those of Documentation/admin-guide/nfs/nfsroot.rst.
	mask := net.IP(net.CIDRMask(g.IPv4.Bits(), g.IPv4.Addr().BitLen()))
	g.KernelArg = fmt.Sprintf("ip=%s::%s:%s:%s:eth0:off:%s", g.IPv4.Addr(), g.Gateway4, mask, sb.Hostname, g.DNS)
	return g, nil
}
