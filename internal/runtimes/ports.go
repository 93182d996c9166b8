package runtimes

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
)

// publishedPorts returns the ports that Docker itself publishes for a container, one binding per port. Docker's list
// may also include ports that the dnet daemon publishes; those are left out.
func publishedPorts(c container, members []*cnm.Endpoint) (out []cnm.PortBinding, _ error) {
	type hostPort struct {
		protocol uint8
		port     int
	}
	ours := make(map[hostPort]bool)
	for _, ep := range members {
		for _, b := range ep.Published {
			for i := range b.Count() {
				ours[hostPort{b.Protocol, int(b.HostPort) + i}] = true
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
				if !ours[hostPort{one.Protocol, int(one.HostPort)}] { // an empty HostIP means all host addresses
					out = append(out, one)
				}
			}
		}
	}
	return out, nil
}

// unsettledPorts returns cnm.Runtime.UnsettledPorts. A container's ports are not open while it has only internal networks.
func (c container) unsettledPorts(open bool) bool {
	for _, bindings := range c.HostConfig.PortBindings {
		for _, b := range bindings {
			if fixed, _ := strconv.Atoi(b.HostPort); fixed == 0 || !open { // a range gives zero too
				return true
			}
		}
	}
	return c.HostConfig.PublishAllPorts && len(c.Config.ExposedPorts) > len(c.HostConfig.PortBindings)
}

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
