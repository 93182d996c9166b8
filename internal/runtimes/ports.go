package runtimes

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

// publishedPorts returns the ports that Docker itself publishes for a container, one binding per port. Docker's list
// may also include ports that the dnet daemon publishes; those are left out.
func publishedPorts(c container, members []*cnm.Endpoint) (out []cnm.PortBinding, _ error) {
	type hostPort struct {
		protocol uint8
		port     int
		ipv6     bool // Docker may publish one family, and dnet the other
	}
	ours := make(map[hostPort]bool)
	for _, ep := range members {
		for _, b := range ep.Published {
			for i := range b.Count() {
				ours[hostPort{b.Protocol, int(b.HostPort) + i, b.HostIP.Is6()}] = true
			}
		}
	}
	for port, bindings := range c.NetworkSettings.Ports {
		for _, b := range bindings {
			if b.HostPort == "" || b.HostPort == "0" { // on a routed network, a published port has no host port
				continue
			}
			parsed, err := engine.ParsePort(b.HostPort + ":" + port)
			if err != nil {
				return nil, err
			}
			for _, one := range parsed {
				one.HostIP, _ = netip.ParseAddr(b.HostIP)
				if !ours[hostPort{one.Protocol, int(one.HostPort), one.HostIP.Is6()}] { // an empty HostIP means all host addresses
					out = append(out, one)
				}
			}
		}
	}
	return out, nil
}

// unsettledPorts returns cnm.Runtime.UnsettledPorts, given the host ports that Docker and dnet have opened. Docker opens no
// host ports while all the container's networks are internal, and may open them in only one IP family.
func (c container) unsettledPorts(open []cnm.PortBinding, hostHasIPv6 func() bool) bool {
	everywhere := false
	for _, bindings := range c.HostConfig.PortBindings {
		for _, b := range bindings {
			if fixed, _ := strconv.Atoi(b.HostPort); fixed == 0 || len(open) == 0 { // a range gives zero too
				return true
			}
			everywhere = everywhere || b.HostIP == ""
		}
	}
	at := func(address netip.Addr) bool {
		return slices.ContainsFunc(open, func(b cnm.PortBinding) bool { return b.HostIP == address })
	}
	if ipv4, ipv6 := at(netip.IPv4Unspecified()), at(netip.IPv6Unspecified()); everywhere && ipv4 != ipv6 && hostHasIPv6() {
		return true
	}
	return c.HostConfig.PublishAllPorts && len(c.Config.ExposedPorts) > len(c.HostConfig.PortBindings)
}

// hostHasIPv6 reports whether the host may have the address ::1. Docker opens no IPv6 port without it.
func hostHasIPv6() bool {
	addresses, err := net.InterfaceAddrs()
	return err != nil || slices.ContainsFunc(addresses, func(a net.Addr) bool { return a.String() == "::1/128" })
}

// predatesPorts reports whether the inspect request that c answers is older than the container's recorded host ports. The response
// may then lack a port that Docker has opened since, and storing its list would take that port out of the container's policies.
func (c container) predatesPorts(r cnm.Runtime) bool { return c.asked.Before(r.PortsVersion) }

// inRanges merges single-port bindings into port ranges. Two bindings are merged if both their container ports and
// their host ports are consecutive.
func inRanges(ports []cnm.PortBinding) (out []cnm.PortBinding) {
	for _, b := range slices.SortedFunc(slices.Values(ports), func(a, b cnm.PortBinding) int {
		return cmp.Or(a.HostIP.Compare(b.HostIP), cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.HostPort, b.HostPort), cmp.Compare(a.Port, b.Port))
	}) {
		if len(out) > 0 {
			last := &out[len(out)-1]
			if n := last.Count(); last.HostIP == b.HostIP && last.Protocol == b.Protocol && int(last.Port)+n == int(b.Port) && int(last.HostPort)+n == int(b.HostPort) {
				last.PortEnd = b.Port
				continue
			}
		}
		out = append(out, b)
	}
	return out
}

// overlapping returns a function that reports whether a binding shares a host port with one of these.
func overlapping(ports []cnm.PortBinding) func(cnm.PortBinding) bool {
	return func(a cnm.PortBinding) bool {
		return slices.ContainsFunc(ports, func(b cnm.PortBinding) bool {
			everywhere := !a.HostIP.IsValid() || !b.HostIP.IsValid()
			wildcard := a.HostIP.Is4() == b.HostIP.Is4() && (a.HostIP.IsUnspecified() || b.HostIP.IsUnspecified())
			samePort := a.Protocol == b.Protocol && (a.HostPorts().Contains(b.HostPort) || b.HostPorts().Contains(a.HostPort))
			return samePort && (everywhere || wildcard || a.HostIP == b.HostIP)
		})
	}
}
