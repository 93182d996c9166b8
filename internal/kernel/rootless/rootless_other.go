//go:build !linux

package rootless

import (
	"context"
	"errors"
	"log/slog"

	"github.com/docker/libnetwork/internal/cnm"
)

// Enter does nothing on systems other than Linux.
func Enter([]string) error { return nil }

// Active returns false.
func Active() bool { return false }

// EnterProgram does nothing on systems other than Linux.
func EnterProgram() error { return nil }

// InProgram returns false.
func InProgram() bool { return false }

// Uplink exists only on Linux.
type Uplink struct{}

// StartUplink returns Unsupported.
func StartUplink(context.Context, string, *slog.Logger) (*Uplink, error) {
	return nil, cnm.E("", cnm.Unsupported, errors.New("network namespaces: supported only on Linux"))
}

// Close does nothing.
func (*Uplink) Close() error { return nil }
