//go:build !dockerengine

package libnetwork

import "context"

// inEngine reports whether the library is built into Docker Engine, which is not the case in this build.
const inEngine = false

// firewall returns the configured firewall backend unchanged.
func firewall(_ context.Context, asked string, _ map[string]string) string { return asked }
