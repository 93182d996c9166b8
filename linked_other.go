//go:build !dockerengine

package libnetwork

import "context"

// inEngine is true in a Docker Engine.
const inEngine = false

// firewall returns the configured firewall backend unchanged.
func firewall(_ context.Context, asked string, _ map[string]string) string { return asked }
