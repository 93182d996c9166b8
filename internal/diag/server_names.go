package diag

import "net/netip"

// UncheckedGateway returns a gateway of a container through which its connections escape the check of their server names, or
// the zero Addr. Frames to a gateway other than the host stay on the bridge, where the check needs br_netfilter.
func (s *Scene) UncheckedGateway(sandboxID string, ipv6 bool) netip.Addr {
	for _, ep := range s.Members[sandboxID] {
		gateway, key := ep.Gateway4, KeyBridged4
		if ipv6 {
			gateway, key = ep.Gateway6, KeyBridged6
		}
		if gateway.IsValid() && !s.Machine.Host.Local(gateway) && s.Machine.Sysctls[key] != "1" {
			return gateway
		}
	}

	return netip.Addr{}
}
