//go:build !linux

package kernel

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/internal/cnm"
)

// AbortHandshakes returns Unsupported.
func AbortHandshakes(context.Context, string, []cnm.PortBinding) error {
	return cnm.E("abort early connections", cnm.Unsupported, errors.ErrUnsupported)
}
