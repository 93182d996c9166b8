package cni

import (
	"cmp"
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/netconfig"
)

// conflictingKey compares n with an existing network, but only in the configuration keys that were set explicitly. It
// returns the name of a key that differs, or "" if they all match.
func (n *network) conflictingKey(existing httpapi.Network) string {
	current := recordOf(existing)
	request, err := n.requestFor(current)
	if err != nil {
		return `key "subnets"`
	}

	conflicts := netconfig.Conflicts(current, request)
	if len(conflicts) == 0 {
		return ""
	}

	// Translate the setting's name to the CNI configuration's key. The remaining settings all come from "subnets".
	keyOfSetting := map[string]string{
		"driver": "driver", "driver_opts": "options", "internal": "internal", "enable_ipv4": "ipv4", "enable_ipv6": "ipv6",
	}
	return fmt.Sprintf("key %q", cmp.Or(keyOfSetting[conflicts[0].Setting], "subnets"))
}

// hasOptions reports whether the given driver options mean the same as n's.
func (n *network) hasOptions(options map[string]string) bool {
	own := &cnm.Network{Driver: n.Driver, Options: n.Options}
	other := &cnm.Network{Driver: n.Driver, Options: options}
	return len(netconfig.Differences(own, other)) == 0
}

// requestFor returns a network request with the settings that the CNI configuration gives explicitly, for comparison
// with an existing network. It fails if a subnet is invalid.
func (n *network) requestFor(existing *cnm.Network) (*cnm.Network, error) {
	request := netconfig.Request(existing) // starts out without any conflict
	if n.given["driver"] {
		request.Driver = n.Driver
	}
	if n.given["options"] {
		request.Options = n.Options
	}
	if n.given["internal"] {
		request.Internal = n.Internal
	}
	if n.given["ipv4"] {
		request.EnableIPv4 = n.IPv4
	}
	if n.given["ipv6"] {
		request.EnableIPv6 = n.IPv6
	}
	if !n.given["subnets"] {
		return request, nil
	}

	for _, s := range n.Subnets {
		if existing.Driver == driverOverlay && n.podman == "" { // a CNI call, as opposed to podman's netavark
			s.Gateway = "" // generated CNI configurations always name one, and an overlay network needs none
		}
		pool, err := cnm.ParsePoolConfig(s.Subnet, s.Range, s.Gateway, nil)
		if err != nil {
			return nil, err
		}
		addPool(request, pool)
	}
	return request, nil
}

// recordOf converts a network from its form in the REST API to a cnm.Network. It copies only the settings that a CNI
// configuration can specify.
func recordOf(in httpapi.Network) *cnm.Network {
	n := &cnm.Network{
		Driver: in.Type, Options: in.DriverOpts, Internal: in.Internal, EnableIPv4: in.EnableIPv4, EnableIPv6: in.EnableIPv6,
		IPAM: cnm.IPAMConfig{Driver: in.IPAMDriver},
	}
	for _, s := range in.Subnets {
		addPool(n, cnm.PoolConfig{Pool: s.Pool, SubPool: s.Range})
		allocated := cnm.Subnet{Pool: cnm.Pool{Prefix: s.Pool}, Gateway: netip.PrefixFrom(s.Gateway, s.Pool.Bits())}
		if s.Pool.Addr().Is4() {
			n.Subnets4 = append(n.Subnets4, allocated)
		} else {
			n.Subnets6 = append(n.Subnets6, allocated)
		}
	}
	return n
}

func addPool(n *cnm.Network, pool cnm.PoolConfig) {
	if pool.Pool.Addr().Is6() {
		n.IPAM.IPv6 = append(n.IPAM.IPv6, pool)
	} else {
		n.IPAM.IPv4 = append(n.IPAM.IPv4, pool)
	}
}
