//go:build dockerengine

package libnetwork

import (
	"context"
	"errors"
	"log/slog"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/iptables"
	_ "github.com/docker/libnetwork/internal/legacy/dockerd" // what an engine has beside what it calls
)

// inEngine says that this is a part of a Docker Engine: the MAC addresses of endpoints follow from their IP addresses, by which users of
// Docker find containers in the tables of switches, and containers that the engine does not name have ended with the last one.
const inEngine = true

// firewall returns the back end of the packet filter for the settings of the driver "bridge". Users of Docker have rules in the
// chain DOCKER-USER, and on a host whose chain FORWARD drops the rest. Both count for containers with iptables, where it is
// installed. What an engine with the former library has left there is removed.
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
