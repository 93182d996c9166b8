//go:build dockerengine

package libnetwork

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"

	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/iptables"
	_ "github.com/docker/libnetwork/internal/legacy/dockerd" // run-time support that only Docker Engine needs
	"github.com/docker/libnetwork/ipamutils"
)

// inEngine is true when the library is built into Docker Engine. It has two effects:
//
//   - MAC addresses are derived from IP addresses, which lets Docker users find containers in switch tables.
//   - Containers that Docker does not list as active are assumed to have exited with the previous Docker daemon.
const inEngine = true

// firewall returns the firewall backend to use. It returns the requested backend unchanged if one is given, or if the
// bridge driver's settings disable iptables. Otherwise it selects iptables, if installed, and removes any rules left by
// a Docker Engine that used the legacy libnetwork.
//
// iptables is preferred because Docker users keep rules in the DOCKER-USER chain, and because their hosts' FORWARD
// chain may drop packets by default.
func firewall(ctx context.Context, asked string, bridge map[string]string) string {
	if asked != "" || bridge["EnableIPTables"] == "false" {
		return asked
	}
	for _, ipv6 := range []bool{false, true} {
		if ipv6 && bridge["EnableIP6Tables"] != "true" {
			continue
		}
		err := iptables.SucceedDocker(ctx, ipv6)
		if errors.Is(err, cnm.Unsupported) && !ipv6 {
			slog.WarnContext(ctx, "rules in the chain DOCKER-USER do not count for containers; install the package iptables, or have them in a table of nftables", "error", err)
			return asked
		}
		if err != nil {
			slog.ErrorContext(ctx, "rules of an engine with the former library may be left; restart the host", "error", err)
		}
	}
	return kernel.IPTables
}

// setDefaultBridgePools copies the IPv4 address pools to package ipamutils. Docker chooses the subnet of docker0 from
// there, through netutils.ElectInterfaceAddresses, instead of asking the controller.
func setDefaultBridgePools(pools []config.PoolPrefix) error {
	const maxBits = 16 // ipamutils holds each subnet in memory, so it gets only the first 65,536 of a pool
	var ranges []*ipamutils.NetworkToSplit
	for _, pool := range pools {
		if pool.Base.Addr().Is4() {
			base := netip.PrefixFrom(pool.Base.Addr(), max(pool.Base.Bits(), pool.Size-maxBits))
			ranges = append(ranges, &ipamutils.NetworkToSplit{Base: base.String(), Size: pool.Size})
		}
	}
	return ipamutils.ConfigLocalScopeDefaultNetworks(ranges)
}
