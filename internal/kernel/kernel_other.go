//go:build !linux

package kernel

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/internal/cnm"
)

// Open returns Unsupported: only Linux has network namespaces.
func Open(Options) (Host, error) {
	return nil, cnm.E("open host", cnm.Unsupported, errors.New("this system has no network namespaces; run on Linux"))
}

// Release returns "" on systems other than Linux.
func Release() string { return "" }

// Features returns Unsupported on systems other than Linux.
func Features(context.Context) ([]FeatureStatus, error) {
	return nil, cnm.E("look for features of the kernel", cnm.Unsupported, errors.New("this system is not Linux"))
}

// RemoveBridge returns Unsupported on systems other than Linux.
func RemoveBridge(_ context.Context, _, name string) error {
	return cnm.E("remove bridge "+name, cnm.Unsupported, errors.New("this system is not Linux"))
}

// GrowNeighborTables does nothing on systems other than Linux.
func GrowNeighborTables(string) ([]string, error) { return nil, nil }
