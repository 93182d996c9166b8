//go:build !dockerengine

package libnetwork

import (
	"context"

	"github.com/docker/libnetwork/config"
)

// inEngine reports whether the library is built into Docker Engine, which is not the case in this build.
const inEngine = false

// firewall returns the configured firewall backend unchanged.
func firewall(_ context.Context, asked string, _ map[string]string) string { return asked }

// setDefaultBridgePools does nothing: outside Docker Engine, each controller has its own address pools.
func setDefaultBridgePools([]config.PoolPrefix) error { return nil }
