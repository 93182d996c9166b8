//go:build !linux

package agent

import "context"

// routes returns none, because only Linux hosts join a cluster.
func routes(context.Context) ([]Route, error) { return nil, nil }
