//go:build !linux

package agent

import "context"

// listRoutes returns none, because only Linux hosts join a cluster.
func listRoutes(context.Context) ([]Route, error) { return nil, nil }
