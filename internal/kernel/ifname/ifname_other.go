//go:build !linux

package ifname

import (
	"context"

	"github.com/docker/libnetwork/internal/cnm"
)

// Of returns Unsupported.
func Of(context.Context, string, string) (string, error) { return "", cnm.Unsupported }

// Set returns Unsupported.
func Set(context.Context, string, string, string) error { return cnm.Unsupported }
