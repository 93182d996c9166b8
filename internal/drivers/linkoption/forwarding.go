package linkoption

import "github.com/docker/libnetwork/internal/netstate"

// Forwarding returns the sysctl that enables IPv4 forwarding, or IPv6 forwarding if ipv6 is set. It affects the whole
// host, so a warning is logged when it changes.
func Forwarding(ipv6 bool) netstate.Sysctl {
	if ipv6 {
		return netstate.Sysctl{Key: netstate.Forwarding6, Value: "1", Warning: "the host now forwards IPv6 packets, for all of its links"}
	}
	return netstate.Sysctl{Key: netstate.Forwarding4, Value: "1", Warning: "the host now forwards IPv4 packets, for all of its links"}
}
